// ClusterHome: the SiteHome of a node in a cluster or a replica set. It also spreads the list of sites
// between the primaries, and each node's address for links, over the cluster's bus (kSitesType):
//
//   message := wants_answer:u8 address:text hash:u64 list:text unloaded:slots
//
// `hash` is XXH3-64 of the sender's list, and `unloaded` is SiteMarks::unloaded() of its store.
//
// A linked node sends one without a list to all nodes when it starts, and to one node each second. If two
// primaries have different hashes, each sends its list and joins the other's.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/sites/site_home.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

class ClusterHome final : public SiteHome {
 public:
  /// Gets the list of another primary of this site, on the cluster's loop. It must not wait.
  using ListListener = std::function<void(SiteList)>;

  /// Both outlive this.
  ClusterHome(Cluster& cluster, Keyspace& keyspace, ListListener listener)
      : cluster_(cluster), keyspace_(keyspace), listener_(std::move(listener)) {}

  void set_write_acks(WriteAcks acks) { write_acks_ = acks; }
  /// BroadcastListeners::receive_sites.
  Result<std::vector<std::string>> receive(const NodeId& from, std::string_view bytes);

  bool is_alone() const override { return false; }
  LedSlots slots() const override;
  std::vector<SlotAddress> owners() const override;
  std::vector<std::string> addresses() const override;
  SlotRanges loaded_elsewhere() const override;
  void announce(const std::string& address, TimeMs now) override;
  bool may_discard(uint64_t offset) const override;
  void await_commit(uint64_t offset, const Done& done) override;
  void await_copies(const Done& done) override;
  void await_shard_synced(const Done& done) override;

 private:
  // All with mutex_ held.
  const std::map<NodeId, SlotRanges>& slots_by_node(
      const std::shared_ptr<const Routing>& routing) const;
  bool refresh_list();
  std::string message(bool has_list, bool wants_answer) const;

  Cluster& cluster_;
  Keyspace& keyspace_;
  const ListListener listener_;
  std::atomic<WriteAcks> write_acks_{WriteAcks::kMajority};

  mutable std::mutex mutex_;                        // guards all below
  mutable std::shared_ptr<const Routing> routing_;  // that `slots_` are of
  mutable std::map<NodeId, SlotRanges> slots_;
  std::map<NodeId, std::string> addresses_;
  std::map<NodeId, SlotRanges> unloaded_;  // of the other nodes
  std::string address_;
  std::shared_ptr<const SiteList> list_;  // that the next two are of
  std::string encoded_list_;
  uint64_t hash_ = 0;
  uint64_t announced_hash_ = 0;
  TimeMs announce_at_ = 0;
  uint64_t turn_ = 0;
};

}  // namespace syntropy
