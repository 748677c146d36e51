// Origins: what this node sees of where the members are, as far as that isn't what they tell.
//
// A node that nobody told which address to announce (cluster-announce-ip) goes on telling the one
// that it had. When it has moved, those to whom it speaks notice first, and say so to it
// (GossipPush::your_host); what it makes of that is its own business. Many have a good reason to tell
// another address than the one that they speak from, and are told again ever more rarely.
//
// Where another node answers at a member's address, the member isn't there any more (Redis: noaddr).
//
// Thread safety: none.
#pragma once

#include <map>
#include <set>
#include <string_view>

#include "membership/base/entry.h"
#include "membership/base/node_id.h"

namespace syntropy {

class Origins {
 public:
  /// `member` tells that it is at `told`, and has spoken from `host`. Whether to say so to it now.
  bool differs(const NodeId& member, std::string_view host, std::string_view told, TimeMs now);
  /// Another node answers at the address that it tells.
  void displace(const NodeId& member) { displaced_.insert(member); }
  bool is_displaced(const NodeId& member) const { return displaced_.contains(member); }
  /// It is gone, has begun anew, or tells another address.
  void forget(const NodeId& member) {
    elsewhere_.erase(member);
    displaced_.erase(member);
  }

 private:
  struct Notice {
    TimeMs next_at = 0;
    TimeMs wait = 0;
  };
  std::map<NodeId, Notice> elsewhere_;  // those that differ
  std::set<NodeId> displaced_;
};

}  // namespace syntropy
