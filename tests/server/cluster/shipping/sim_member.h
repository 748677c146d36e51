// SimMember: a process with a Driver, on a MemoryDisk and a MemoryNetwork. Its lanes and syncs take virtual time.
//
// Thread safety: none.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>

#include "server/cluster/shipping/driver.h"
#include "tests/server/cluster/shipping/engine_store.h"
#include "tests/support/memory_disk.h"
#include "tests/support/memory_transport.h"

namespace syntropy::shipping {

/// How slow a member's disk is. A test may change it at any time.
struct DiskPace {
  TimeMs max_job_ms = 0;     // each job and each sync takes from 0 up to so long
  bool holds_syncs = false;  // no sync of StoreWork ends
};

class SimWork final : public StoreWork {
 public:
  /// `after_job` is called after each job. No job runs once this is gone.
  SimWork(MemoryNetwork& network, Engine& engine, const DiskPace& pace,
          std::function<void()> after_job)
      : network_(network), engine_(engine), pace_(pace), after_job_(std::move(after_job)) {}

  void change(std::function<void()> job) override { add(&changes_free_at_, std::move(job)); }
  void read(std::function<void()> job) override { add(&reads_free_at_, std::move(job)); }
  void when_durable(std::function<void(const Status&)> done) override {
    when_synced(std::move(done));
  }
  void when_synced(std::function<void(const Status&)> done) override;
  DiskActivity disk_activity() const override { return {}; }

 private:
  void add(TimeMs* free_at, std::function<void()> job);

  MemoryNetwork& network_;
  Engine& engine_;
  const DiskPace& pace_;
  const std::function<void()> after_job_;
  const std::shared_ptr<int> alive_ = std::make_shared<int>();
  TimeMs changes_free_at_ = 0;
  TimeMs reads_free_at_ = 0;
  TimeMs syncs_free_at_ = 0;
};

/// One life of a member, from a start to its end.
class SimProcess final : public TransportHandler {
 public:
  static constexpr uint16_t kPort = 7000;

  struct Setup {
    NodeId id;
    std::string host;
    Options options;
    Driver::Events events;  // `pumped` is this class's
    std::function<void()> after_job;
    // In the place of store() and snapshots(), unless they are null.
    MemberStore* store = nullptr;
    SnapshotStore* snapshots = nullptr;
  };

  SimProcess(MemoryNetwork& network, Engine& engine, const DiskPace& pace, Setup setup);
  ~SimProcess() override;

  /// For questions. Whatever changes the driver goes through drive().
  const Driver& driver() const { return *driver_; }
  void drive(const std::function<void(Driver&)>& act);
  EngineStore& store() { return store_; }
  WholeSnapshots& snapshots() { return snapshots_; }
  /// How many messages of that kind have come.
  template <class Kind>
  uint64_t received() const {
    return received_[Message(Kind{}).index()];
  }
  /// The next Append with bytes gets a flipped bit on its way.
  void damage_next_append() { damages_append_ = true; }

  Status on_message(const Remote&, uint8_t, std::string_view) override { return {}; }
  void on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) override;
  Status on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) override;
  void on_stream_writable(StreamId stream) override;
  void on_stream_closed(StreamId stream, const Status& why) override;
  void on_alarm(TimeMs now) override;

 private:
  void set_alarm();

  const std::unique_ptr<MemoryTransport> transport_;
  SimWork work_;
  EngineStore store_;
  WholeSnapshots snapshots_;
  std::unique_ptr<Driver> driver_;
  std::array<uint64_t, std::variant_size_v<Message>> received_{};
  bool damages_append_ = false;
  TimeMs alarm_at_ = kNever;
};

}  // namespace syntropy::shipping
