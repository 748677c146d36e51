// FakeCluster: a Cluster without loop, bus and time, around a real Membership that knows the
// members it is given. Jobs of the loop run at once, where they are posted; obey_membership()
// publishes the routing and drops what would be sent.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/cluster.h"
#include "storage/base/random.h"

namespace syntropy::testing {

/// A node id of 40 times the digit.
NodeId node_id(char digit);

struct FakeMember {
  NodeId id = {};
  NodeId primary = {};  // no node: it is one
  SlotRanges slots = {};
  uint64_t epoch = 0;
  uint64_t offset = 0;
  bool complete = true;
  uint16_t port = 0;  // on 127.0.0.1
  NodeId shard = {};  // no node: its primary's id, or its own
};

/// Moves nothing. A test ends an order by setting its outcome.
class FakeMoves final : public SlotMoves {
 public:
  std::map<uint16_t, Status> orders;
  std::vector<std::function<bool()>> watchers;

  /// Calls the watchers, as after a step of a move.
  void step() {
    std::erase_if(watchers, [](const std::function<bool()>& is_done) { return is_done(); });
  }

  void start(const SlotRanges&, const NodeId&) override {}
  size_t cancel() override { return 0; }
  std::vector<SlotMigration> migrations() const override { return {}; }
  SlotRanges leaving() const override { return {}; }
  SlotRanges arriving() const override { return {}; }
  Status order(uint16_t slot, const NodeId& target) override;
  std::optional<Status> take_outcome(uint16_t slot) override;
  void cancel_order(uint16_t slot) override { orders.erase(slot); }
  void watch(std::function<bool()> is_done) override { watchers.push_back(std::move(is_done)); }
};

class FakeCluster final : public Cluster {
 public:
  /// The term of the routing.
  static constexpr Term kTerm = 1;

  /// The first is this node. As a primary it has a lease, and all of its log is committed.
  explicit FakeCluster(const std::vector<FakeMember>& members);
  ~FakeCluster() override;

  /// This primary ends its start, and leads a shard of one. Only then can its slots change.
  void lead_shard();
  /// To be changed and published by a test.
  Routing current_routing() const;

  // What is answered, and what was asked.
  TimeMs now_ms = 1000;
  FakeMoves moves;
  ReplicationStatus status;
  std::vector<LinkInfo> link_list;
  TransportStats traffic_stats;
  uint64_t good = 0;
  Status store_result;
  int stores = 0;
  std::vector<bool> resets;  // hard
  SlotOffsets offsets;
  std::vector<WriteAcks> awaited;
  struct Wait {
    uint64_t replicas;
    uint64_t timeout_ms;
    std::function<void(uint64_t)> done;
  };
  std::vector<Wait> waits;
  std::function<void(Wait)> on_wait;  // if set, called instead, on the thread that asks
  std::vector<std::function<void(const Status&)>> awaits;
  std::vector<std::string> published;  // "[shard ]channel message"
  bool publishes = true;
  MembershipReady last_ready;  // of the last obey_membership()

  // Cluster
  void post(std::function<void()> job) override { job(); }
  void await(const Copies& copies, uint64_t timeout_ms,
             std::function<void(const Status&)> done) override;
  const SlotOffsets& slot_offsets() const override { return offsets; }
  void wait(uint64_t replicas, uint64_t timeout_ms, std::function<void(uint64_t)> done) override;
  uint64_t good_replicas(uint64_t) const override { return good; }
  ReplicationStatus replication() const override { return status; }
  bool publish(std::string channel, std::string message, bool to_shard) override;
  std::vector<LinkInfo> links() const override { return link_list; }
  TransportStats traffic() const override { return traffic_stats; }
  SlotMoves& mover() override { return moves; }
  Membership& membership() override { return *membership_; }
  void obey_membership() override;
  TimeMs now() const override { return now_ms; }
  Status reset(bool hard) override;
  Status store() override;

 private:
  SeededRandom random_{1};
  std::unique_ptr<Membership> membership_;
};

}  // namespace syntropy::testing
