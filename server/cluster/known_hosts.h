// KnownHosts: tells a transport's HostCache (rpc/host_cache.h) the names of a node's peers, and keeps
// their last good answers over a restart.
//
// The answers are in one of the node's own records (Engine::get_own()). A store may lack it.
//
// Thread safety: the transport's loop; the constructor before the transport starts.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "membership/membership.h"
#include "rpc/resolver.h"
#include "rpc/transport.h"
#include "server/cluster/replication/store_work.h"
#include "storage/engine/engine.h"

namespace syntropy {

class KnownHosts {
 public:
  /// Restores the answers from the record `name`. The references outlive this and its jobs.
  KnownHosts(Transport& transport, Engine& engine, StoreWork& work, std::string_view name);

  /// Call it often. `hosts` gives those that this node may have to dial. The transport's alarm must be
  /// set afterwards.
  void tend(const std::function<std::set<std::string>()>& hosts);
  /// A message has come from that peer. The transport's alarm must be set afterwards.
  void note_origin(const Membership& membership, const Remote& from);
  /// Any thread. As Cluster::resolve(). The transport's alarm must be set afterwards.
  void resolve(const std::string& host, Resolver::Done done);

 private:
  void store(std::string record);

  Transport& transport_;
  Engine& engine_;
  StoreWork& work_;
  const std::string name_;
  std::string stored_;  // the record as it is on disk
  bool is_storing_ = false;
  bool is_stale_ = false;      // as the log has said last
  bool lacks_answer_ = false;  // HostCache::lacks_answer() at the last tend()
  TimeMs tend_at_ = 0;
};

/// The hosts that the members announce, this node included.
std::set<std::string> member_hosts(const Membership& membership);

}  // namespace syntropy
