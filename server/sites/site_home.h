// SiteHome: what links need of the shard that this node belongs to. That is a shard of a cluster or a
// replica set (cluster_home.h), or the node alone (LoneHome).
//
// Thread safety: any thread. Callbacks come on any thread, maybe before the call returns.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "membership/base/entry.h"
#include "server/sites/link_message.h"

namespace syntropy {

struct LedSlots {
  SlotRanges led;                    // that this node may write now; none on a replica
  SlotRanges owned;                  // `led`, and those that are about to leave
  uint64_t generation = UINT64_MAX;  // for Tick::set_routing_generation()
  uint64_t epoch = 0;                // Routing::config_epoch
};

class SiteHome {
 public:
  using Done = std::function<void(const Status&)>;

  virtual ~SiteHome() = default;

  /// True: there is no cluster.
  virtual bool is_alone() const = 0;
  virtual LedSlots slots() const = 0;
  /// Where other sites find the primaries of this site, as far as this node knows.
  virtual std::vector<SlotAddress> owners() const { return {}; }
  /// The same for all its nodes.
  virtual std::vector<std::string> addresses() const { return {}; }
  /// The slots of other primaries that they have loaded, as far as this node has heard.
  virtual SlotRanges loaded_elsewhere() const { return {}; }
  /// To be called often while the store is linked. `address` is this node's; empty for an edge.
  virtual void announce(const std::string& /*address*/, TimeMs /*now*/) {}

  /// Whether a failover could still discard the engine's log up to that offset. Such rows must not leave.
  virtual bool may_discard(uint64_t /*offset*/) const { return false; }
  /// Calls `done` when that is so no longer.
  virtual void await_commit(uint64_t /*offset*/, const Done& done) { done(Status()); }
  /// Calls `done` when a majority holds the present log, or all members if `cluster-write-acks` asks for that.
  virtual void await_copies(const Done& done) { done(Status()); }
  /// Cluster::await_shard_synced().
  virtual void await_shard_synced(const Done& done) { done(Status()); }
};

class LoneHome final : public SiteHome {
 public:
  bool is_alone() const override { return true; }
  LedSlots slots() const override { return {SlotRanges::all(), SlotRanges::all()}; }
};

}  // namespace syntropy
