#include "storage/keyspace/purge.h"

#include <algorithm>
#include <cstdlib>
#include <new>

#include "storage/base/coding.h"
#include "storage/row/life.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

constexpr size_t kDatabases = size_t{1} << 16;
constexpr size_t kDbOffset = 2;  // in a row key

void raise(std::atomic<uint64_t>& to, uint64_t value) {
  uint64_t seen = to.load(std::memory_order_relaxed);
  while (seen < value && !to.compare_exchange_weak(seen, value, std::memory_order_relaxed)) {
  }
}

std::atomic<HlcStamp>* make_stamps() {
  // All zero bytes are an atomic integer of zero on every platform that we build for.
  static_assert(sizeof(std::atomic<HlcStamp>) == sizeof(HlcStamp));
  void* memory = std::calloc(kDatabases, sizeof(std::atomic<HlcStamp>));
  if (memory == nullptr) throw std::bad_alloc();
  return static_cast<std::atomic<HlcStamp>*>(memory);
}

}  // namespace

void PurgePolicy::Free::operator()(std::atomic<HlcStamp>* stamps) const { std::free(stamps); }

PurgePolicy::PurgePolicy(Mode mode) : mode_(mode), flush_stamps_(make_stamps()) {}

bool PurgePolicy::may_drop(std::string_view key, std::string_view value) const {
  if (is_suspended_.load()) return false;
  // A leader that has copied its records may lack this one, and would then never drain it.
  if (const std::optional<ExpiryKeyView> due = decode_expiry_key(key)) {
    return due->row_key.size() >= kDbOffset + sizeof(uint16_t) && value.size() == sizeof(HlcStamp) &&
           load_le<HlcStamp>(value.data()) <=
               flush_stamps_[load_be<uint16_t>(due->row_key.data() + kDbOffset)].load();
  }
  if (is_part_record(key)) {
    const std::optional<PartRecord> record = decode_part_record(value);
    return record && record->stamp <= flush_stamps_[record->db].load(std::memory_order_relaxed);
  }
  if (!is_row_key(key) || key.size() < kDbOffset + sizeof(uint16_t)) return false;
  const Result<RowView> row = decode_row(value);
  if (!row.ok()) return false;
  const uint16_t db = database_of_row(key);
  const Life life = life_of(*row, flush_stamps_[db].load(std::memory_order_relaxed), [&] {
    return row->expired(drained_watermark_ms_.load(std::memory_order_relaxed));
  });
  const bool drops = !is_covered(life, mode() == Mode::kNever, key);
  if (drops && !has_subkey(key)) dropped_.note_dropped(key, row->version.stamp);
  return drops;
}

void PurgePolicy::set_drained_watermark(uint64_t expires_at_ms) {
  raise(drained_watermark_ms_, std::min(expires_at_ms, drained_limit_ms_.load() - 1));
}

void PurgePolicy::limit_drained_watermark(uint64_t expires_at_ms) {
  const uint64_t limit_ms = std::max<uint64_t>(expires_at_ms, 1);
  drained_limit_ms_.store(limit_ms);
  if (drained_watermark_ms_.load() >= limit_ms) drained_watermark_ms_.store(limit_ms - 1);
}

void PurgePolicy::set_flush_stamp(uint16_t db, HlcStamp stamp) { raise(flush_stamps_[db], stamp); }

void PurgePolicy::forget_flush_stamps() {
  for (size_t db = 0; db < kDatabases; ++db) {
    // Those that are zero are not written to, so that they still take no memory.
    std::atomic<HlcStamp>& stamp = flush_stamps_[db];
    if (stamp.load(std::memory_order_relaxed) != 0) stamp.store(0, std::memory_order_relaxed);
  }
}

}  // namespace syntropy
