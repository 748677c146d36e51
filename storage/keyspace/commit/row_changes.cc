#include "storage/keyspace/commit/row_changes.h"

#include <algorithm>
#include <string>

#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {

bool RowCoverage::drained_early(const RowView& row, std::string_view row_key) const {
  if (row.expires_at_ms == 0 || row.expires_at_ms > overrun.until_ms ||
      watermark.covers(row.expires_at_ms, row_key)) {
    return false;
  }
  std::string record;
  encode_expiry_key(row.expires_at_ms, row_key, &record);
  if (snapshot == nullptr) {
    std::string stamp;
    return engine->get(record, ReadTier::kDisk, &stamp).is(StatusCode::kNotFound);
  }
  const auto index = engine->iterate(record, record + '\0', snapshot);
  index->seek(record);
  return !index->valid() && index->status().ok();
}

bool RowCoverage::has_elements(const RowView& row, std::string_view row_key,
                               uint64_t now_ms) const {
  if (!is_spread(row)) return true;
  const std::string record = part_record_key(kPartSummaryPrefix, row_key, row.kind);
  const auto at = engine->iterate(record, record + '\0', snapshot);
  at->seek(record);
  if (!at->valid()) return !at->status().ok();
  const Result<PartSummary> summary = decode_part_summary(at->value());
  return !summary.ok() || summary->has_living(row, now_ms);
}

HlcStamp RowCoverage::flush_stamp(uint16_t db) const {
  return db < flush_stamps.size() ? flush_stamps[db] : 0;
}

bool RowCoverage::was_drained(const RowView& row, std::string_view row_key) const {
  return watermark.covers(row.expires_at_ms, row_key) || drained_early(row, row_key);
}

bool RowCoverage::covers(const RowKeyView& key, const RowView& row,
                         std::string_view row_key) const {
  if (hides_libraries && is_library_row(row_key)) return false;
  // Where dead rows are covered it doesn't matter, and may cost a look into the store.
  const auto is_drained = [&] {
    return !dead_rows && key.subkey.empty() && was_drained(row, row_key);
  };
  return is_covered(life_of(row, flush_stamp(key.db), is_drained), dead_rows, row_key);
}

bool RowCoverage::covers_index_record(std::string_view value) const {
  const std::optional<PartRecord> record = decode_part_record(value);
  return record && record->stamp > flush_stamp(record->db);
}

bool RowCoverage::counts(const RowView& row, std::string_view row_key) const {
  const auto is_drained = [&] { return was_drained(row, row_key); };
  return !has_subkey(row_key) && life_of(row, 0, is_drained) == Life::kCounted &&
         has_elements(row, row_key, 0) && !is_library_row(row_key);
}

bool RowCoverage::is_live(const RowKeyView& key, const RowView& row, std::string_view row_key,
                          uint64_t now_ms) const {
  if (!key.subkey.empty() || !has_elements(row, row_key, now_ms)) return false;
  if (key.db >= flush_stamps.size() || !is_there(row, flush_stamp(key.db))) return false;
  if (row.expired(std::max(now_ms, watermark.expires_at_ms))) return false;
  return overrun.returns || !drained_early(row, row_key);
}

}  // namespace syntropy
