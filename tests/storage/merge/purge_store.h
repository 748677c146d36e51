// A site's store for tests of purging, with a listener that keeps the covered rows as it is
// told of them.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/row/local_keys.h"
#include "tests/storage/keyspace/derived_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy::testing {

inline std::string row_key_of(std::string_view key, uint16_t db = 0) {
  std::string out;
  encode_row_key(db, key, {}, &out);
  return out;
}

inline std::string encoded(const RowView& row) {
  std::string out;
  encode_row(row, &out);
  return out;
}

/// The covered rows by what it was told. Rows that a flush kills it keeps until prune().
class CoveredRows final : public CommitListener {
 public:
  void committing(const CommitView& commit) override {
    const RowChanges& changes = commit.row_changes();
    const auto remove = [this](const RowBlock& row) {
      const auto at = rows.find(row.key());
      ASSERT_NE(at, rows.end()) << "a row that was never told of goes";
      EXPECT_EQ(at->second, row.value());
      staged[at->first] = std::nullopt;
    };
    for (const RowBlock* const row : changes.dropped) {
      if (is_row_key(row->key())) remove(*row);
    }
    for (const RowBlock* const row : changes.kept) staged[std::string(row->key())] = row->value();
    for (const RowChange& change : changes.rows) {
      if (!is_row_key(change.written->key())) continue;
      if (change.was_covered) remove(*change.replaced);
      if (change.is_covered) staged[std::string(change.written->key())] = change.written->value();
    }
  }
  void committed(const CommitView&, bool stored) override {
    for (auto& [key, value] : staged) {
      if (!stored) break;
      if (value) {
        rows[key] = *value;
      } else {
        rows.erase(key);
      }
    }
    staged.clear();
  }
  void rows_reset(KilledRows killed) override {
    if (killed == KilledRows::kAll) rows.clear();
  }

  void prune(std::map<uint16_t, HlcStamp> flushed) {
    std::erase_if(rows, [&](const auto& row) {
      return stamp_of(row.second) <= flushed[decode_row_key(row.first)->db];
    });
  }

  std::map<std::string, std::string, std::less<>> rows;
  std::map<std::string, std::optional<std::string>> staged;
};

class PurgeStore {
 public:
  explicit PurgeStore(WriterId writer) : next_writer_(writer) { open(); }

  void open() {
    keyspace_.reset();
    KeyspaceOptions options;
    options.databases = 2;
    options.new_writer_id = next_writer_++;
    options.is_site = true;
    keyspace_ = std::move(*Keyspace::open(engine_, clock, purge_, options));
    covered.rows.clear();
    for (auto& [key, value] : rows()) covered.rows[key] = value;
    covered.prune(flush_stamps(engine_));
    keyspace_->listeners().add(&covered);
  }

  void lose_power() {
    keyspace_.reset();
    engine_.lose_unsynced();
    open();
  }

  /// One tick of one command.
  template <class Body>
  Status run(Body&& body) {
    Tick tick(*keyspace_);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    EXPECT_TRUE(tick.error().ok());
    return tick.commit();
  }
  void put(std::string_view key, std::string_view value, uint64_t expires_at_ms = 0) {
    ASSERT_TRUE(
        run([&](Tick& tick) { tick.put(0, key, RowKind::kString, value, expires_at_ms); }).ok());
  }
  void erase(std::string_view key) {
    ASSERT_TRUE(run([&](Tick& tick) { EXPECT_TRUE(tick.erase(0, key)); }).ok());
  }
  bool purge(std::string_view key, HlcStamp stamp) {
    std::optional<Result<bool>> purged;
    EXPECT_TRUE(
        run([&](Tick& tick) { purged = RowPurger(tick).purge_row(row_key_of(key), stamp); }).ok());
    return **purged;
  }
  /// The row comes from a node that may have missed a purge.
  Status take_over(std::string_view key, std::string_view row) {
    return run([&](Tick& tick) {
      EXPECT_TRUE(RowMerger(tick).merge_unless_purged(row_key_of(key), row).ok());
    });
  }
  std::optional<std::string> get(std::string_view key) {
    Tick tick(*keyspace_);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(0, key);
    return row ? std::optional(std::string(row->payload)) : std::nullopt;
  }

  Pairs rows() { return scan(engine_, {}, kRowKeysEnd); }
  std::optional<std::string> row(std::string_view key) {
    return testing::get(engine_, row_key_of(key));
  }
  HlcStamp newest() {
    Tick tick(*keyspace_);
    return tick.latest_stamp();
  }

  /// Counts, index and listener against the rows.
  void check() {
    check_derived(*keyspace_, clock.wall_ms());
    std::map<uint16_t, HlcStamp> flushed = flush_stamps(engine_);
    covered.prune(flushed);
    Pairs standing = rows();
    std::erase_if(standing, [&](const auto& row) {
      return stamp_of(row.second) <= flushed[decode_row_key(row.first)->db];
    });
    EXPECT_EQ(Pairs(covered.rows.begin(), covered.rows.end()), standing);
  }

  Keyspace& keyspace() { return *keyspace_; }
  MemoryEngine& engine() { return engine_; }

  ManualClock clock;
  CoveredRows covered;

 private:
  WriterId next_writer_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryEngine engine_{&purge_};
  std::unique_ptr<Keyspace> keyspace_;
};

class PurgeTest : public ::testing::Test {
 protected:
  // A tombstone; returns its stamp.
  HlcStamp kill(std::string_view key) {
    writer_.put(key, "v");
    writer_.erase(key);
    return stamp_of(*writer_.row(key));
  }
  Status purge(HlcStamp watermark, std::vector<PurgedRow> rows) {
    return purge_rows(writer_.keyspace(), watermark, rows);
  }

  PurgeStore writer_{100};
};

}  // namespace syntropy::testing
