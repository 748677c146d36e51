#include "storage/merge/set_aside.h"

#include <xxhash.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <tuple>

#include "storage/base/text_coding.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/libraries.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

using namespace std::string_view_literals;

constexpr uint8_t kSetAsideFormat = 1;
constexpr std::string_view kEntryName = "\0entry/"sv;
constexpr std::string_view kRollbackId = "rollback-";
constexpr std::string_view kConflictId = "conflict-";

std::string joined(std::string_view a, std::string_view b) { return std::string(a).append(b); }

std::string shard_row_key(std::string_view name) {
  std::string row_key;
  encode_row_key(kLibraryDb, joined(kLibraryPrefix, name), {}, &row_key);
  return row_key;
}

// Unset: there is no such row, or it is deleted.
Result<std::optional<std::string>> read_shard_row(Tick& tick, std::string_view name) {
  TickRows& rows = tick.store().rows();
  const TickRows::UseDisk disk(rows);
  const std::string row_key = shard_row_key(name);
  const RowPlace at = rows.find(kLibraryDb, row_key);
  if (!at.known) return rows.outcome();
  if (!at.row) return std::optional<std::string>();
  const Result<RowView> row = decode_row(at.row->value());
  if (!row.ok()) return row.status();
  return row->kind == RowKind::kString ? std::optional<std::string>(row->payload) : std::nullopt;
}

Status ill_formed_entry() {
  return Status::corruption("an entry that was set aside is ill-formed");
}

// Reads an entry up to its first unit.
bool read_summary(ByteReader* reader, SetAsideSummary* summary) {
  summary->bytes = reader->rest().size();
  uint8_t format = 0;
  return reader->read_u8(&format) && format == kSetAsideFormat &&
         reader->read_fixed64_le(&summary->time_ms) && reader->read_varint64(&summary->units) &&
         reader->read_varint64(&summary->rows) && read_text(reader, &summary->first_key);
}

std::string id_of(std::string_view contents) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const uint64_t hash = XXH3_64bits(contents.data(), contents.size());
  std::string id;
  for (int shift = 60; shift >= 0; shift -= 4) id.push_back(kDigits[hash >> shift & 15]);
  return id;
}

bool is_conflict(const SetAsideSummary& entry) { return entry.id.starts_with(kConflictId); }

// The entry of these rows, and the name that it has with that kind of id.
std::pair<std::string, std::string> encode_entry(const std::vector<EncodedRow>& rows,
                                                 std::string_view kind, uint64_t now_ms) {
  std::string bytes(1, static_cast<char>(kSetAsideFormat));
  put_fixed64_le(&bytes, now_ms);
  const size_t header = bytes.size();
  put_varint64(&bytes, 0);  // units
  put_varint64(&bytes, rows.size());
  put_text(&bytes, rows.empty() ? std::string_view() : decode_row_key(rows.front().first)->key);
  encode_rows(rows, &bytes);
  std::string name = joined(kEntryName, kind) + id_of(std::string_view(bytes).substr(header));
  return {std::move(bytes), std::move(name)};
}

Status store_entry(Tick& tick, std::string_view name, std::string_view bytes) {
  const Result<std::optional<std::string>> present = read_shard_row(tick, name);
  if (!present.ok() || *present) return present.status();
  SetAsideTotals& totals = tick.store_to_write().shared().set_aside;
  if (totals.bytes >= kMaxSetAsideBytes) {
    return Status::unavailable(
        "the primary has no room for writes that it must set aside: see 'syntropy set-aside'");
  }
  ++totals.entries;  // a move of slots must not wait for the next count
  return write_library(tick, name, bytes);
}

void note_conflicts(const std::vector<SetAsideSummary>& oldest_first, SetAsideTotals* totals) {
  uint64_t bytes = 0;
  for (const SetAsideSummary& entry : oldest_first) bytes += entry.bytes;
  totals->conflicts = oldest_first.size();
  totals->conflict_bytes = bytes;
  totals->oldest_conflict_ms = oldest_first.empty() ? 0 : oldest_first.front().time_ms;
}

}  // namespace

bool is_set_aside_row(std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  return key.ok() && key->db == kLibraryDb &&
         key->key.starts_with(joined(kLibraryPrefix, kEntryName));
}

Result<SetAsideEntry> decode_set_aside(std::string_view bytes) {
  ByteReader reader(bytes);
  SetAsideSummary summary;
  bool is_sound = read_summary(&reader, &summary);
  SetAsideEntry entry{summary.time_ms};
  while (is_sound && entry.units.size() < summary.units) {
    is_sound = decode_unit(&reader, &entry.units.emplace_back());
  }
  is_sound = is_sound && decode_rows(&reader, &entry.rows);
  // The points say where each unit was logged, which nothing needs.
  LogPoint origin;
  for (size_t left = reader.at_end() ? 0 : entry.units.size(); is_sound && left != 0; --left)
    is_sound = read_log_point(&reader, &origin);
  if (is_sound && reader.at_end()) return entry;
  return ill_formed_entry();
}

void encode_rows(const std::vector<EncodedRow>& rows, std::string* out) {
  put_varint64(out, rows.size());
  for (const auto& [key, row] : rows) {
    put_text(out, key);
    put_text(out, row);
  }
}

bool decode_rows(ByteReader* reader, std::vector<EncodedRow>* rows) {
  uint64_t count = 0;
  for (reader->read_varint64(&count); count != 0; --count) {
    auto& [row_key, value] = rows->emplace_back();
    if (!read_text(reader, &row_key) || !read_text(reader, &value)) return false;
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(value);
    if (!key.ok() || !row.ok() || !check_row(*key, *row).ok()) return false;
  }
  return reader->ok();
}

Result<std::vector<SetAsideSummary>> list_set_aside(Tick& tick) {
  const std::string prefix = joined(kLibraryPrefix, kEntryName);
  std::vector<SetAsideSummary> list;
  bool is_sound = true;
  walk_library_rows(tick.store().rows(), [&](std::string_view row_key, std::string_view value) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(value);
    if (!key.ok() || !key->key.starts_with(prefix)) return true;
    if (row.ok() && row->kind != RowKind::kString) return true;
    list.emplace_back().id = key->key.substr(prefix.size());
    ByteReader reader(row.ok() ? row->payload : std::string_view());
    is_sound = read_summary(&reader, &list.back());
    return is_sound;
  });
  if (!tick.error().ok()) return tick.error();
  if (!is_sound) return ill_formed_entry();
  std::ranges::sort(list, {}, [](const SetAsideSummary& s) { return std::tie(s.time_ms, s.id); });
  return list;
}

Status count_set_aside(Keyspace& keyspace) {
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  Result<std::vector<SetAsideSummary>> list = list_set_aside(tick);
  if (!list.ok()) return list.status();
  SetAsideTotals& totals = keyspace.shared().set_aside;
  std::vector<SetAsideSummary> conflicts;
  std::ranges::copy_if(*list, std::back_inserter(conflicts), is_conflict);
  note_conflicts(conflicts, &totals);
  std::erase_if(*list, is_conflict);
  uint64_t transactions = 0;
  uint64_t bytes = 0;
  for (const SetAsideSummary& entry : *list) {
    transactions += entry.units;
    bytes += entry.bytes;
  }
  totals.entries = list->size();
  totals.rollbacks = static_cast<uint64_t>(std::ranges::count_if(
      *list, [](const SetAsideSummary& entry) { return entry.id.starts_with(kRollbackId); }));
  totals.transactions = transactions;
  totals.bytes = bytes;
  return {};
}

Result<SetAsideEntry> read_set_aside(Tick& tick, std::string_view id) {
  const Result<std::optional<std::string>> bytes = read_shard_row(tick, joined(kEntryName, id));
  if (!bytes.ok()) return bytes.status();
  if (!*bytes) return Status::not_found("nothing with this id is set aside in this shard");
  return decode_set_aside(**bytes);
}

Result<bool> drop_set_aside(Tick& tick, std::string_view id) {
  const std::string name = joined(kEntryName, id);
  const Result<std::optional<std::string>> bytes = read_shard_row(tick, name);
  if (!bytes.ok()) return bytes.status();
  if (!*bytes) return false;
  if (Status dropped = write_library(tick, name, std::nullopt); !dropped.ok()) return dropped;
  return true;
}

Status write_set_aside(Tick& tick, const std::vector<EncodedRow>& rows, SetAsideKind kind) {
  const auto [bytes, name] = encode_entry(rows, kind == SetAsideKind::kRollback ? kRollbackId : "",
                                          tick.store().shared().clock.wall_ms());
  return store_entry(tick, name, bytes);
}

Status adopt_set_aside(Tick& tick, const EncodedRow& row) {
  const std::string_view name = decode_row_key(row.first)->key.substr(kLibraryPrefix.size());
  const RowView entry = *decode_row(row.second);
  if (entry.kind != RowKind::kString || name.starts_with(joined(kEntryName, kConflictId)))
    return {};
  const Status sound = decode_set_aside(entry.payload).status();
  return sound.ok() ? store_entry(tick, name, entry.payload) : sound;
}

Status write_conflict(Tick& tick, std::vector<EncodedRow> rows) {
  SharedState& shared = tick.store_to_write().shared();
  SetAsideTotals& totals = shared.set_aside;
  if (totals.conflicts >= 2 * kMaxConflictEntries || totals.conflict_bytes >= 2 * kMaxConflictBytes)
    return {};
  std::vector<EncodedRow> kept;
  uint64_t room = kMaxConflictBytes / 16;
  for (EncodedRow& row : rows) {
    const uint64_t row_bytes = row.first.size() + row.second.size();
    if (row_bytes > room) continue;
    room -= row_bytes;
    kept.push_back(std::move(row));
  }
  if (kept.empty()) return {};
  const auto [bytes, name] = encode_entry(kept, kConflictId, shared.clock.wall_ms());
  ++totals.conflicts;
  totals.conflict_bytes += bytes.size();
  if (totals.oldest_conflict_ms == 0) totals.oldest_conflict_ms = shared.clock.wall_ms();
  return write_library(tick, name, bytes);
}

bool has_excess_conflicts(const SetAsideTotals& totals, uint64_t now_ms) {
  const uint64_t oldest_ms = totals.oldest_conflict_ms;
  return totals.conflicts > kMaxConflictEntries || totals.conflict_bytes > kMaxConflictBytes ||
         (oldest_ms != 0 && oldest_ms + kMaxConflictAgeMs < now_ms);
}

Status trim_conflicts(Tick& tick) {
  Result<std::vector<SetAsideSummary>> list = list_set_aside(tick);
  if (!list.ok()) return list.status();
  std::erase_if(*list, std::not_fn(is_conflict));
  SharedState& shared = tick.store_to_write().shared();
  const uint64_t now_ms = shared.clock.wall_ms();
  std::vector<SetAsideSummary> kept;
  uint64_t bytes = 0;
  std::ranges::reverse(*list);
  for (const SetAsideSummary& entry : *list) {
    bytes += entry.bytes;
    // A tenth below the limits, so that the next conflict needs no new walk.
    const bool fits =
        kept.size() < kMaxConflictEntries / 10 * 9 && bytes <= kMaxConflictBytes / 10 * 9;
    if (fits && entry.time_ms + kMaxConflictAgeMs >= now_ms) {
      kept.push_back(entry);
    } else if (Status dropped = drop_set_aside(tick, entry.id).status(); !dropped.ok()) {
      return dropped;
    }
  }
  std::ranges::reverse(kept);
  note_conflicts(kept, &shared.set_aside);
  return {};
}

}  // namespace syntropy
