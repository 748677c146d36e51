// MemberAddresses: this node's address, and which members are not at the address that they publish.
//
// A node that has no address to announce (cluster-announce-ip) goes on publishing the one that it
// had. When it has moved, its peers notice first and send it a notice (GossipPush::your_host). Many
// nodes have a good reason to publish another address than the one that they connect from, so the
// notices become ever rarer.
//
// A member is *displaced* if another node answers at its address (Redis: noaddr).
//
// Thread safety: belongs to one thread.
#pragma once

#include <map>
#include <set>
#include <string_view>

#include "membership/base/entry.h"
#include "membership/base/facts.h"

namespace syntropy {

class MemberAddresses {
 public:
  const AddressFact& own() const { return own_; }
  /// An empty host keeps the host that the node has.
  void set_own(const AddressFact& address);
  /// Takes from the node's own record what set_own() hasn't given since the start.
  void recall(const MemberRecord& own);

  /// `member` has sent a message from `host` (empty: unknown). Whether to send it a notice now.
  bool needs_notice(const MemberRecord& member, std::string_view host, TimeMs now);
  void displace(const NodeId& member) { displaced_.insert(member); }
  bool is_displaced(const NodeId& member) const { return displaced_.contains(member); }
  /// The member is gone, has restarted, or publishes another address.
  void forget(const NodeId& member);

 private:
  enum class Given : uint8_t { kNothing, kAllButHost, kAll };  // by the last set_own()
  struct Notice {
    TimeMs next_at = 0;
    TimeMs wait_ms = 0;
  };

  AddressFact own_;
  Given given_ = Given::kNothing;
  std::map<NodeId, Notice> notices_;  // of the members that connect from another host
  std::set<NodeId> displaced_;
};

}  // namespace syntropy
