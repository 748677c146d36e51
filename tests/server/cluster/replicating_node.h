// ReplicatingNode: a ReplicationDriver with its store on a MemoryNetwork. What a ClusterNode would
// tell it, the test does.
//
// Thread safety: none.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/replication/replication_driver.h"
#include "tests/server/cluster/replication/session_pair.h"
#include "tests/server/cluster/test_work.h"
#include "tests/support/memory_transport.h"

namespace syntropy::testing {

class ReplicatingNode final : private TransportHandler {
 public:
  /// `number` 1 to 250: of its id, its host and the writer of its rows.
  ReplicatingNode(MemoryNetwork& network, uint8_t number)
      : network_(network),
        self_{*NodeId::from_bytes(std::string(NodeId::kBytes, static_cast<char>(number))),
              {"10.0.0." + std::to_string(number), kBusPort}},
        random_(number),
        store_(number),
        work_(store_.engine,
              [this](TestWork::Job job) {
                network_.at(network_.now(), [alive = std::weak_ptr(alive_), job = std::move(job)] {
                  if (!alive.expired()) job();
                });
              }),
        transport_(MemoryTransport::make(network, self_.address.host, bus_options(self_.id))),
        driver_(std::make_unique<ReplicationDriver>(
            *store_.keyspace, *store_.trees, *transport_, work_, random_, options(),
            ReplicationDriver::Events{.locate = [this](const NodeId&) { return primary_; },
                                      .others_of_shard = [this] { return others_; },
                                      .settled = [] {},
                                      .pumped = [this] { rearm(); }})) {
    EXPECT_TRUE(transport_->listen(self_.address).ok());
    EXPECT_TRUE(transport_->start(*this).ok());
  }
  ~ReplicatingNode() override {
    alive_.reset();
    transport_->stop();
    driver_->stop();
  }

  const Peer& peer() const { return self_; }
  const NodeId& id() const { return self_.id; }
  const std::string& host() const { return self_.address.host; }
  Store& store() { return store_; }
  MemoryEngine& engine() { return store_.engine; }
  TestWork& work() { return work_; }
  ReplicationDriver& driver() { return *driver_; }

  void lead(Term term = 1, bool is_reset = false) {
    driver_->lead(/*lost_clock=*/0, term, is_reset);
    rearm();
  }
  void follow(const Peer& primary) {
    primary_ = primary;
    driver_->follow(primary.id, LogApplier::Keep::kLog);
    rearm();
  }
  /// The other nodes of its shard, whether they are there or not; nullopt: that can't be told.
  void set_others(std::optional<std::vector<NodeId>> others) { others_ = std::move(others); }

  /// Whether so many replicas say that they hold the log as it is now, asked for `ms` of the
  /// network's time.
  bool held_by(size_t replicas, TimeMs ms) {
    std::optional<bool> met;
    driver_->wait(store_.log().offset(), replicas, network_.now() + ms,
                  [&met](bool enough, uint64_t) { met = enough; });
    rearm();
    network_.run_until([&met] { return met.has_value(); }, network_.now() + ms + 1);
    return met.value_or(false);
  }
  /// Whether there is a row of the key, be it a tombstone.
  bool has_row(const std::string& key) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    return get(store_.engine, row_key).has_value();
  }

 private:
  static constexpr uint16_t kBusPort = 17000;

  static BusOptions bus_options(const NodeId& self) {
    BusOptions options;
    options.self = self;
    return options;
  }
  static ReplicationDriver::Options options() {
    ReplicationSessionOptions session;
    session.heartbeat_ms = 50;
    session.timeout_ms = 60'000;
    session.check_interval_ms = 50;
    session.backoff_min_ms = 10;
    session.backoff_max_ms = 20;
    return {session, session, {.interval_ms = 50, .rows_per_step = 100, .pause_ms = 5}};
  }

  void rearm() { transport_->set_alarm(driver_->next_deadline()); }

  // TransportHandler
  Status on_message(const Remote&, uint8_t, std::string_view) override { return {}; }
  void on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) override {
    if (!driver_->on_open(stream, remote, purpose)) transport_->close_stream(stream);
    rearm();
  }
  Status on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) override {
    const Status taken = driver_->on_frame(stream, type, payload);
    rearm();
    return taken;
  }
  void on_stream_writable(StreamId stream) override {
    driver_->on_writable(stream);
    rearm();
  }
  void on_stream_closed(StreamId stream, const Status&) override {
    driver_->on_closed(stream);
    rearm();
  }
  void on_alarm(TimeMs now) override {
    driver_->tick(now);
    rearm();
  }

  MemoryNetwork& network_;
  const Peer self_;
  SeededRandom random_;
  Store store_;
  TestWork work_;
  Peer primary_;
  std::optional<std::vector<NodeId>> others_ = std::vector<NodeId>();
  std::shared_ptr<int> alive_ = std::make_shared<int>();
  std::unique_ptr<MemoryTransport> transport_;
  std::unique_ptr<ReplicationDriver> driver_;
};

}  // namespace syntropy::testing
