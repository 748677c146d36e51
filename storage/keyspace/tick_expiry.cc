#include "storage/keyspace/tick_expiry.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// The bytes of the rows that leave the counts. A row that can't be read counts as empty.
uint64_t bytes_of_drained(const std::vector<DueKey>& drained, TickRows& rows) {
  uint64_t bytes = 0;
  for (const DueKey& due : drained) {
    bool is_known = false;
    const RowRef row =
        due.leaves_count ? rows.load(due.hash, due.row_key, ReadTier::kDisk, &is_known) : RowRef();
    if (row) bytes += due.row_key.size() + row->value_bytes();
  }
  return bytes;
}

}  // namespace

void TickExpiry::begin_command(uint64_t now_ms) {
  asked_ms_ = now_ms;
  now_ms_ = std::max(now_ms, has_watermark_
                                 ? watermark_.expires_at_ms
                                 : shared_.expiry.watermark_ms.load(std::memory_order_acquire));
}

void TickExpiry::follow_clock_back() {
  const uint64_t drained_ms = watermark().expires_at_ms;
  if (asked_ms_ >= drained_ms || shared_.is_follower) return;
  const uint64_t wall_ms = shared_.clock.wall_ms();
  if (wall_ms >= drained_ms) return;  // the command was begun with a time that is a moment old
  move_watermark({wall_ms, {}});
  overrun_.until_ms = std::max(overrun_.until_ms, drained_ms);
  now_ms_ = std::max(asked_ms_, wall_ms);
}

void TickExpiry::move_watermark(ExpiryWatermark to) {
  if (!has_watermark_) overrun_ = shared_.expiry.overrun;
  watermark_ = std::move(to);
  has_watermark_ = true;
}

Overrun TickExpiry::overrun() const {
  if (has_watermark_) return overrun_;
  return {shared_.expiry.overrun_ms.load(), shared_.expiry.overrun_returns.load()};
}

bool TickExpiry::is_indexed(uint64_t expires_at_ms, std::string_view row_key) {
  std::string stamp;
  const Status read =
      shared_.engine.get(expiry_key(expires_at_ms, row_key), ReadTier::kDisk, &stamp);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) rows_.fail(read);
  return read.ok();
}

bool TickExpiry::is_in_doubt(const RowView& row) const {
  if (row.expires_at_ms == 0 || row.expires_at_ms > overrun().until_ms) return false;
  // The tick may have set the watermark back itself, which `set_back_stamp` shows only after its commit.
  return has_watermark_ || row.version.stamp <= shared_.expiry.set_back_stamp.load();
}

bool TickExpiry::drained_early(const RowView& row, std::string_view row_key) {
  return is_in_doubt(row) && !watermark().covers(row.expires_at_ms, row_key) &&
         !is_indexed(row.expires_at_ms, row_key);
}

bool TickExpiry::stays_dead(const RowView& row, std::string_view row_key) {
  if (!is_in_doubt(row) || overrun().returns) return false;
  const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
  return rows_.overlay().find(hash, row_key) == nullptr && !is_indexed(row.expires_at_ms, row_key);
}

Status TickExpiry::drain_due(uint64_t limit) {
  const ExpiryWatermark from = watermark();
  uint64_t& due_from_ms = shared_.expiry.keys_due_from_ms;
  const std::string begin =
      std::max(expiry_key(from.expires_at_ms, from.row_key), expiry_position(due_from_ms));
  auto index =
      shared_.engine.iterate(begin, std::max(begin, expiry_position(now_ms_ + 1)), nullptr);
  index->seek(begin);
  for (; index->valid() && limit > 0; index->next()) {
    const std::optional<ExpiryKeyView> record = decode_expiry_key(index->key());
    Result<uint64_t> stamp = decode_u64(index->value());
    if (!record || !stamp.ok())
      return Status::corruption("a record of the expiry index is ill-formed");
    if (from.covers(record->expires_at_ms, record->row_key)) continue;
    Result<RowKeyView> key = decode_row_key(record->row_key);
    if (!key.ok()) return key.status();
    if (key->db >= shared_.databases.count) continue;
    ExpiryWatermark due{record->expires_at_ms, std::string(record->row_key)};
    if (feeds_.is_active() && !feeds_.note_due(due, *stamp)) return {};
    drained_.push_back({record->expires_at_ms, *stamp, key->db,
                        XXH3_64bits(record->row_key.data(), record->row_key.size()),
                        std::string(record->row_key)});
    move_watermark(std::move(due));
    --limit;
  }
  const bool all = index->status().ok() && limit > 0;
  // If the tick has drained something, its commit may fail and leave those records.
  if (all && !has_watermark_) due_from_ms = std::max(due_from_ms, now_ms_ + 1);
  // What was drained before its time has no record that would move the watermark over it. An overrun may last
  // for years, so that is worth a commit only now and then.
  constexpr uint64_t kOverrunStepMs = 10'000;
  const uint64_t drained_ms = watermark().expires_at_ms;
  const bool is_step_due = now_ms_ > std::min(overrun().until_ms, drained_ms + kOverrunStepMs);
  if (all && overrun().until_ms != 0 && now_ms_ > drained_ms && is_step_due) {
    move_watermark({now_ms_, {}});
    if (now_ms_ > overrun_.until_ms) overrun_ = {};
  }
  // Compaction drops only the rows before the watermark's millisecond. Many keys may share that one,
  // and no later expiry may come. A site purges them by proof.
  const bool is_passed =
      all && !has_watermark_ && !from.row_key.empty() && now_ms_ > from.expires_at_ms;
  if (is_passed && !shared_.keeps_dead_rows() && shared_.engine.health().ok())
    move_watermark({from.expires_at_ms + 1, {}});
  return index->status();
}

void TickExpiry::drain(DueKey key) {
  drained_.push_back(std::move(key));
  move_watermark(watermark());
}

void TickExpiry::settle_up_to(std::string row_key, const Overrun& overrun) {
  move_watermark(watermark());
  overrun_ = overrun;
  settled_to_ = std::move(row_key);
}

void TickExpiry::save(EngineBatch& batch) const {
  // At a site an expired row stays until it is purged, which counts as its deletion.
  if (!drained_.empty() && !shared_.keeps_dead_rows())
    shared_.dead_space.note_deleted(bytes_of_drained(drained_, rows_));
  for (const DueKey& due : drained_) {
    batch.erase(expiry_key(due.expires_at_ms, due.row_key));
  }
  for (const DueKey& due : recounted_) {
    shared_.expiry.keys_due_from_ms = std::min(shared_.expiry.keys_due_from_ms, due.expires_at_ms);
    batch.put(expiry_key(due.expires_at_ms, due.row_key), encode_u64(due.stamp));
  }
  if (has_watermark_) {
    batch.put(watermark_record_key(), encode_watermark(watermark_));
    if (overrun_ == Overrun{}) {
      if (shared_.expiry.overrun != overrun_) batch.erase(overrun_record_key());
    } else if (shared_.expiry.overrun != overrun_) {
      batch.put(overrun_record_key(), encode_overrun(overrun_));
    }
  }
}

void TickExpiry::publish() {
  if (!has_watermark_) return;
  shared_.expiry.set_overrun(overrun_);  // before readers see a watermark that was set back
  if (settled_to_) shared_.expiry.settled_to = *settled_to_;
  shared_.set_watermark(watermark_);
  shared_.expiry.expired_keys.fetch_add(drained_.size(), std::memory_order_relaxed);
}

void TickExpiry::clear() {
  drained_.clear();
  recounted_.clear();
  settled_to_.reset();
  has_watermark_ = false;
}

}  // namespace syntropy
