// UnitTable: the units (storage/row/unit.h) at the end of a node's replication log.
//
// The units of one commit are one local record. It is a part of that commit, and an item of its log
// record, so the replicas store it too. A replica that copies has the records of the log that it skips.
//
//   key   := 80 "unit/" offset:u64       where the log record begins (big-endian)
//   value := floor:varint units          all members of the shard had the log up to `floor`
//
// A record goes when it is below a floor and kMinAgeMs old, because a replica with `everysec` may lose
// what it has acknowledged. Beyond kMaxBytes the oldest records go whatever the floor is.
//
// Thread safety: is_recording(), set_floor() and end() from any thread; read() and store_origins() while
// nothing commits to the log; all else under the keyspace's lock, held exclusively.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/log/lineage.h"
#include "storage/row/unit.h"

namespace syntropy {

class UnitTable {
 public:
  static constexpr uint64_t kMinAgeMs = 2500;
  static constexpr uint64_t kMaxBytes = uint64_t{256} << 20;

  struct Record {
    std::string key;
    std::string value;
  };
  struct LoggedUnit {
    uint64_t offset = 0;  // of its log record
    Unit unit;
  };

  /// `now_ms` is monotonic. Errors are the engine's.
  Status load(Engine& engine, uint64_t now_ms);

  /// Whether this node writes a log that other nodes merge after a failover.
  bool is_recording() const { return floor_.load(std::memory_order_relaxed) != kOff; }
  /// Unset: it isn't recording.
  void set_floor(std::optional<uint64_t> offset) { floor_ = offset.value_or(kOff); }

  /// `units` are encoded.
  Record make_record(uint64_t offset, std::string_view units) const;
  /// kCorruption if that is no unit record.
  static Status check(std::string_view key, std::string_view value);
  /// Adds a checked record to the batch, and erases those that may go.
  void store(const Record& record, uint64_t now_ms, EngineBatch& batch);
  /// The log ends at `offset` from now on.
  void cut(uint64_t offset, EngineBatch& batch);

  /// Those from `offset` on, in their order. Errors are the engine's, or kCorruption.
  static Result<std::vector<LoggedUnit>> read(Engine& engine, uint64_t offset);
  using Visitor = std::function<Status(std::string_view key, std::string_view value)>;
  /// Shows the records from `offset` on, until an error of `visit`. `snapshot` may be null.
  static Status walk(Engine& engine, const EngineSnapshot* snapshot, uint64_t offset,
                     const Visitor& visit);
  /// Stores Unit::first_origin in each unit that lacks it, for a log that is about to drop `history`. Takes
  /// several writes, and may be repeated. Errors as read().
  static Status store_origins(Engine& engine, const History& history);
  /// The units of a record's value, or kCorruption.
  static Result<std::vector<Unit>> decode(std::string_view value);
  /// The offset of the last record plus 1. 0: there is none.
  uint64_t end() const { return end_.load(); }

 private:
  static constexpr uint64_t kOff = UINT64_MAX;

  struct Stored {
    uint64_t offset = 0;
    uint64_t bytes = 0;
    uint64_t at_ms = 0;
  };

  void add(const Stored& stored);

  std::atomic<uint64_t> floor_{kOff};
  std::atomic<uint64_t> end_{0};
  std::deque<Stored> stored_;  // ascending
  uint64_t bytes_ = 0;
};

}  // namespace syntropy
