// A store that merges what others have written, in memory: of several such, each writes for itself.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "storage/base/random.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/row_merger.h"
#include "storage/row/collection.h"
#include "storage/row/local_keys.h"
#include "tests/storage/keyspace/derived_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy::testing {

inline constexpr uint16_t kDatabases = 2;

using Rows = std::map<std::string, std::string>;
using Flushes = std::map<uint16_t, HlcStamp>;

// What one commit has changed.
struct Change {
  Rows rows;
  Flushes flushes;
};

inline uint16_t db_of(std::string_view row_key) { return decode_row_key(row_key)->db; }

inline std::string row_key(uint16_t db, std::string_view key, std::string_view subkey = {}) {
  std::string out;
  encode_row_key(db, key, subkey, &out);
  return out;
}

inline std::string row(RowKind kind, Version version, std::string_view payload,
                       uint64_t expiry = 0) {
  std::string out;
  encode_row({kind, version, expiry, payload}, &out);
  return out;
}

class MergingNode {
 public:
  explicit MergingNode(WriterId writer, PartLimits limits = {}, bool is_site = true)
      : next_writer_(writer), limits_(limits), is_site_(is_site) {
    open();
  }

  Keyspace& keyspace() { return *keyspace_; }
  MemoryEngine& engine() { return engine_; }
  ManualClock& clock() { return clock_; }

  void open() {
    KeyspaceOptions options;
    options.databases = kDatabases;
    options.new_writer_id = next_writer_++;
    options.is_site = is_site_;
    options.part_limits = limits_;
    purge_ = std::make_unique<PurgePolicy>(is_site_ ? PurgePolicy::Mode::kNever
                                                    : PurgePolicy::Mode::kImmediate);
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, *purge_, options));
    purge_->set_mode(keyspace_->purge_mode());
  }

  /// A standalone store becomes a site, and keeps its rows.
  void join_cluster() {
    keyspace_.reset();
    is_site_ = true;
    open();
  }

  /// Drops what a compaction may drop.
  void compact() {
    ASSERT_TRUE(keyspace_->settle_purge().ok());
    const auto batch = engine_.new_batch();
    for (auto& [key, value] : scan(engine_, {}, {})) {
      if (purge_->may_drop(key, value)) batch->erase(key);
    }
    ASSERT_TRUE(engine_.write(*batch).ok());
  }

  void lose_power() {
    keyspace_.reset();
    engine_.lose_unsynced();
    open();
  }

  Rows rows() {
    Rows rows;
    for (auto& [key, value] : scan(engine_, {}, kRowKeysEnd)) rows.emplace(key, value);
    return rows;
  }

  Flushes flushes() { return flush_stamps(engine_); }

  /// Rows that no flush has killed: those that all nodes must agree on.
  Rows standing_rows() {
    Rows standing;
    Flushes flushed = flushes();
    for (auto& [key, value] : rows()) {
      if (stamp_of(value) > flushed[db_of(key)]) standing.emplace(key, value);
    }
    return standing;
  }

  /// One tick; returns what it changed.
  template <class Body>
  Change run(Body&& body) {
    const Rows rows_before = rows();
    const Flushes flushes_before = flushes();
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    EXPECT_TRUE(tick.error().ok()) << tick.error().message();
    EXPECT_TRUE(tick.commit().ok());
    Change change;
    for (auto& [key, value] : rows()) {
      const auto old = rows_before.find(key);
      if (old != rows_before.end() && old->second == value) continue;
      change.rows.emplace(key, value);
      const RowView row = *decode_row(value);
      const Status sound = is_collection(row.kind) ? check_collection(row) : Status();
      EXPECT_TRUE(sound.ok()) << sound.message();
    }
    for (auto& [db, stamp] : flushes()) {
      const auto old = flushes_before.find(db);
      if (old == flushes_before.end() || old->second != stamp) change.flushes.emplace(db, stamp);
    }
    return change;
  }

  void merge(const Change& change) {
    run([&](Tick& tick) {
      for (auto& [db, stamp] : change.flushes)
        ASSERT_TRUE(RowMerger(tick).merge_flush(db, stamp).ok());
      for (auto& [key, value] : change.rows) {
        const Result<bool> merged = RowMerger(tick).merge_row(key, value);
        ASSERT_TRUE(merged.ok()) << merged.status().message();
      }
    });
  }

  /// Counts and the expiry index against the rows that are stored.
  void check_derived() { testing::check_derived(*keyspace_, clock_.wall_ms()); }

 private:
  WriterId next_writer_;
  PartLimits limits_;
  bool is_site_;
  ManualClock clock_;
  MemoryEngine engine_;
  std::unique_ptr<PurgePolicy> purge_;
  std::unique_ptr<Keyspace> keyspace_;
};

}  // namespace syntropy::testing
