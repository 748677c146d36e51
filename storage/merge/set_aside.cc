#include "storage/merge/set_aside.h"

#include <xxhash.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <tuple>

#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/libraries.h"
#include "storage/merge/row_merger.h"
#include "storage/row/library_row.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

using namespace std::string_view_literals;

constexpr uint8_t kSetAsideFormat = 1;
constexpr std::string_view kEntryName = "\0entry/"sv;
constexpr std::string_view kRollbackId = "rollback-";
constexpr std::string_view kConflictId = "conflict-";
constexpr std::string_view kLineageName = "\0lineage/"sv;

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

std::string first_key_of(const SetAsideEntry& entry) {
  if (!entry.rows.empty()) return std::string(decode_row_key(entry.rows.front().first)->key);
  const bool has_key = !entry.units.empty() && !entry.units.front().keys.empty();
  return has_key ? entry.units.front().keys.begin()->first.key : std::string();
}

std::string id_of(std::string_view contents) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const uint64_t hash = XXH3_64bits(contents.data(), contents.size());
  std::string id;
  for (int shift = 60; shift >= 0; shift -= 4) id.push_back(kDigits[hash >> shift & 15]);
  return id;
}

bool is_conflict(const SetAsideSummary& entry) { return entry.id.starts_with(kConflictId); }

// The entry without its origins, and the name that it has with that kind of id.
std::pair<std::string, std::string> encode_entry(const SetAsideEntry& entry, std::string_view kind,
                                                 uint64_t now_ms) {
  std::string bytes(1, static_cast<char>(kSetAsideFormat));
  put_fixed64_le(&bytes, now_ms);
  const size_t header = bytes.size();
  put_varint64(&bytes, entry.units.size());
  put_varint64(&bytes, entry.rows.size());
  put_text(&bytes, first_key_of(entry));
  for (const Unit& unit : entry.units) encode_unit(unit, &bytes);
  encode_rows(entry.rows, &bytes);
  std::string name = joined(kEntryName, kind) + id_of(std::string_view(bytes).substr(header));
  return {std::move(bytes), std::move(name)};
}

void note_conflicts(const std::vector<SetAsideSummary>& oldest_first, SetAsideTotals* totals) {
  uint64_t bytes = 0;
  for (const SetAsideSummary& entry : oldest_first) bytes += entry.bytes;
  totals->conflicts = oldest_first.size();
  totals->conflict_bytes = bytes;
  totals->oldest_conflict_ms = oldest_first.empty() ? 0 : oldest_first.front().time_ms;
}

}  // namespace

bool is_set_aside_key(const UnitKey& key) {
  return key.db == kLibraryDb && key.key.starts_with(joined(kLibraryPrefix, kEntryName));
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
  if (!reader.at_end()) entry.origins.resize(entry.units.size());
  for (LogPoint& origin : entry.origins) is_sound = is_sound && read_log_point(&reader, &origin);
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
  Result<SetAsideEntry> entry = decode_set_aside(**bytes);
  if (entry.ok()) entry->is_rollback = id.starts_with(kRollbackId);
  return entry;
}

Result<bool> drop_set_aside(Tick& tick, std::string_view id) {
  const std::string name = joined(kEntryName, id);
  const Result<std::optional<std::string>> bytes = read_shard_row(tick, name);
  if (!bytes.ok()) return bytes.status();
  if (!*bytes) return false;
  if (Status dropped = write_library(tick, name, std::nullopt); !dropped.ok()) return dropped;
  return true;
}

Status write_set_aside(Tick& tick, const SetAsideEntry& entry) {
  SharedState& shared = tick.store_to_write().shared();
  auto [bytes, name] =
      encode_entry(entry, entry.is_rollback ? kRollbackId : "", shared.clock.wall_ms());
  const Result<std::optional<std::string>> present = read_shard_row(tick, name);
  if (!present.ok() || *present) return present.status();
  if (shared.set_aside.bytes >= kMaxSetAsideBytes) {
    return Status::unavailable(
        "the primary has no room for writes that it must set aside: see 'syntropy set-aside'");
  }
  ++shared.set_aside.entries;  // a move of slots must not wait for the next count
  for (const auto& [row_key, row] : entry.rows) tick.feeds().note_undone(row_key, row);
  for (const LogPoint& origin : entry.origins) put_log_point(origin, &bytes);
  if (!entry.units.empty()) {
    Unit unit{shared.clock.wall_ms()};
    unit.note_key({kLibraryDb, joined(kLibraryPrefix, name)}, /*is_written=*/true);
    tick.add_unit(unit);
  }
  return write_library(tick, name, bytes);
}

Status write_conflict(Tick& tick, std::vector<EncodedRow> rows) {
  SharedState& shared = tick.store_to_write().shared();
  SetAsideTotals& totals = shared.set_aside;
  if (totals.conflicts >= 2 * kMaxConflictEntries || totals.conflict_bytes >= 2 * kMaxConflictBytes)
    return {};
  SetAsideEntry entry;
  uint64_t room = kMaxConflictBytes / 16;
  for (EncodedRow& row : rows) {
    const uint64_t row_bytes = row.first.size() + row.second.size();
    if (row_bytes > room) continue;
    room -= row_bytes;
    entry.rows.push_back(std::move(row));
  }
  if (entry.rows.empty()) return {};
  const auto [bytes, name] = encode_entry(entry, kConflictId, shared.clock.wall_ms());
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

Result<uint64_t> read_resolved_offset(Tick& tick, const LineageId& lineage) {
  const auto bytes = read_shard_row(tick, joined(kLineageName, lineage.bytes()));
  if (!bytes.ok()) return bytes.status();
  return *bytes ? decode_u64(**bytes) : uint64_t{0};
}

Status raise_resolved_offset(Tick& tick, const LineageId& lineage, uint64_t offset) {
  const Result<uint64_t> resolved = read_resolved_offset(tick, lineage);
  if (!resolved.ok() || *resolved >= offset) return resolved.status();
  return write_library(tick, joined(kLineageName, lineage.bytes()), encode_u64(offset));
}

std::optional<LineageId> resolved_lineage_of(std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok() || key->db != kLibraryDb || !key->subkey.empty()) return std::nullopt;
  const std::string prefix = joined(kLibraryPrefix, kLineageName);
  if (!key->key.starts_with(prefix)) return std::nullopt;
  return LineageId::from_bytes(key->key.substr(prefix.size()));
}

Status merge_resolved_offset(Tick& tick, const LineageId& lineage, std::string_view row_value) {
  const Result<uint64_t> own = read_resolved_offset(tick, lineage);
  if (!own.ok()) return own.status();
  const Result<RowView> row = decode_row(row_value);
  const Result<uint64_t> theirs = row.ok() ? decode_u64(row->payload) : row.status();
  if (!theirs.ok()) return theirs.status();
  const std::string row_key = shard_row_key(joined(kLineageName, lineage.bytes()));
  const Status merged = RowMerger(tick).merge_row(row_key, row_value).status();
  return merged.ok() ? raise_resolved_offset(tick, lineage, std::max(*own, *theirs)) : merged;
}

}  // namespace syntropy
