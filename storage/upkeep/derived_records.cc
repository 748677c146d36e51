#include "storage/upkeep/derived_records.h"

#include <algorithm>
#include <memory>
#include <string>

#include "storage/base/hlc.h"
#include "storage/base/slot.h"
#include "storage/keyspace/commit/tick_commit.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/store_home.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/counter.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/local_keys.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

constexpr size_t kBatchBytes = size_t{256} << 10;
constexpr uint64_t kProgressRows = 10'000;

class Making {
 public:
  Making(Engine& engine, uint64_t wall_ms, uint64_t max_drift_ms,
         const std::function<void(uint64_t)>& progress)
      : engine_(engine),
        batch_(engine.new_batch()),
        wall_(hlc_stamp(std::min(wall_ms, kHlcMaxMs), 0)),
        followed_(hlc_stamp(std::min(wall_ms + max_drift_ms, kHlcMaxMs), UINT16_MAX)),
        clock_(wall_),
        progress_(progress) {}

  Result<DerivedRecords> run() {
    Status done = read_records();
    if (done.ok()) done = erase(kPartRecordsBegin, kPartRecordsEnd);
    if (done.ok()) done = make_part_records();
    if (done.ok()) done = erase(expiry_position(0), expiry_keys_end());
    if (done.ok()) done = erase(count_records_begin(), end_of(count_records_begin()));
    if (done.ok()) done = read_rows();
    if (!done.ok()) return done;
    for (const auto& [db, counts] : made_.databases) {
      batch_->put(count_record_key(db), encode_counts(counts));
    }
    for (const std::string& key : {purged_record_key(), overrun_record_key()}) {
      batch_->erase(key);
    }
    batch_->put(clock_record_key(), encode_u64(clock_));
    if (ahead_ > clock_) batch_->put(ahead_record_key(), encode_u64(ahead_));
    done = write();
    if (done.ok()) done = forget_writer_id(engine_);
    if (!done.ok()) return done;
    return std::move(made_);
  }

 private:
  Status read_records() {
    const Result<uint64_t> bound = read_number(engine_, clock_record_key());
    if (!bound.ok()) return bound.status();
    const Result<uint64_t> ahead = read_number(engine_, ahead_record_key());
    if (!ahead.ok()) return ahead.status();
    const Result<uint64_t> purged = read_number(engine_, purged_record_key());
    if (!purged.ok()) return purged.status();
    clock_ = std::max(clock_, *bound);
    ahead_ = *ahead;
    note_stamp(*purged);
    const Result<std::optional<std::string>> record = read_record(engine_, watermark_record_key());
    if (!record.ok()) return record.status();
    if (*record) {
      const Result<ExpiryWatermark> watermark = decode_watermark(**record);
      if (!watermark.ok()) return watermark.status();
      watermark_ = *watermark;
    }
    const std::string flushes = flush_records_begin();
    return walk_records(engine_, flushes, end_of(flushes),
                        [&](std::string_view key, std::string_view value) {
                          const Result<uint16_t> db = database_of_record(key);
                          if (!db.ok()) return db.status();
                          const Result<uint64_t> stamp = decode_u64(value);
                          if (!stamp.ok()) return stamp.status();
                          flushed_[*db] = *stamp;
                          note_stamp(*stamp);
                          return Status();
                        });
  }

  Status erase(const std::string& begin, const std::string& end) {
    const Status walked =
        walk_records(engine_, begin, end, [&](std::string_view key, std::string_view) {
          batch_->erase(key);
          return write_when_full();
        });
    return walked.ok() ? write() : walked;
  }

  // Slot by slot, in ticks of their own. What these make of the counts is replaced afterwards.
  Status make_part_records() {
    SystemClock clock;
    PurgePolicy purge(PurgePolicy::Mode::kNever);
    SharedState shared{engine_,
                       clock,
                       purge,
                       RowCache(0),
                       VersionClock(clock, {.writer = clock_}, 0),
                       CommittedDatabases(uint32_t{UINT16_MAX} + 1)};
    for (const auto& [db, stamp] : flushed_) shared.databases.at[db].flush_stamp = stamp;
    TickStore store(shared);
    TickCommit commit(store);
    for (const uint16_t slot : slots_with_parts(store.rows(), 0, kSlotCount - 1)) {
      Parts::rebuild(store, slot);
      const Status done = store.rows().ok() ? commit.write().status() : store.rows().outcome();
      if (!done.ok()) return done;
    }
    return store.rows().outcome();
  }

  Status read_rows() {
    return walk_records(
        engine_, {}, kRowKeysEnd, [&](std::string_view key, std::string_view value) {
          if (++made_.rows % kProgressRows == 0 && progress_) progress_(made_.rows);
          const Result<RowKeyView> at = decode_row_key(key);
          const Result<RowView> row = decode_row(value);
          const Result<HlcStamp> newest = row.ok() ? newest_stamp_of(*row) : row.status();
          if (!at.ok() || !newest.ok()) {
            ++made_.unreadable;
            return Status();
          }
          note_stamp(*newest);
          if (at->subkey.empty() && !is_library_row(key)) count(*at, *row, key);
          return write_when_full();
        });
  }

  void count(const RowKeyView& at, const RowView& row, std::string_view key) {
    const auto flushed = flushed_.find(at.db);
    const auto is_drained = [&] { return watermark_.covers(row.expires_at_ms, key); };
    const Life life = life_of(row, flushed == flushed_.end() ? 0 : flushed->second, is_drained);
    RowCoverage coverage;
    coverage.engine = &engine_;
    if (life != Life::kCounted || !coverage.has_elements(row, key, 0)) return;
    DatabaseCounts& counts = made_.databases[at.db];
    ++counts.keys;
    for (const uint64_t time_ms : field_expiry_times(row)) {
      batch_->put(part_expiry_key(time_ms, key),
                  encode_part_record({at.db, row.version.stamp, {}}));
    }
    if (row.expires_at_ms == 0) return;
    ++counts.expiring;
    std::string record;
    encode_expiry_key(row.expires_at_ms, key, &record);
    batch_->put(record, encode_u64(row.version.stamp));
  }

  // The clock follows no stamp that is too far ahead; such a one is remembered beside it.
  void note_stamp(HlcStamp stamp) {
    HlcStamp& above = stamp <= followed_ ? clock_ : ahead_;
    above = std::max(above, stamp);
  }

  Status write_when_full() { return batch_->bytes() < kBatchBytes ? Status() : write(); }

  Status write() {
    if (batch_->empty()) return {};
    const Status written = engine_.write(*batch_);
    batch_->clear();
    return written;
  }

  Engine& engine_;
  const std::unique_ptr<EngineBatch> batch_;
  const HlcStamp wall_;
  const HlcStamp followed_;
  HlcStamp clock_;
  HlcStamp ahead_ = 0;
  const std::function<void(uint64_t)>& progress_;
  ExpiryWatermark watermark_;
  std::map<uint16_t, HlcStamp> flushed_;
  DerivedRecords made_;
};

}  // namespace

Result<DerivedRecords> make_derived_records(Engine& engine, uint64_t wall_ms, uint64_t max_drift_ms,
                                            const std::function<void(uint64_t rows)>& progress) {
  return Making(engine, wall_ms, max_drift_ms, progress).run();
}

}  // namespace syntropy
