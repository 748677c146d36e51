#include "tools/cli/backup/undo/later_writes.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/slot.h"
#include "storage/json/document_elements.h"
#include "storage/json/item_place.h"
#include "storage/row/counter.h"
#include "storage/row/life.h"
#include "storage/row/part.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

uint64_t hash_of_lost_key(uint16_t db, std::string_view key) {
  return XXH3_64bits_withSeed(key.data(), key.size(), db);
}

bool removes_row(const BackupItem& item) {
  if (item.kind != BackupItem::Kind::kRow) return false;
  const Result<RowView> row = decode_row(item.value);
  return !row.ok() || !is_there(*row, 0);
}

// Only these have elements whose later changes matter.
bool is_followed_by_element(RowKind kind) {
  return kind == RowKind::kHash || kind == RowKind::kJson;
}

// `name`: that of an element which sets or deletes a value.
DocumentAssignment& assignment_of(KeyHistory& history, std::string_view name) {
  return history.assignments[std::string(name.substr(0, name.size() - 1))];
}

// A row that holds the whole document brings each of its elements again with every change.
void note_array_element(KeyHistory& history, std::string_view name, const RowView& element) {
  const std::string_view path = member_path_of_element(name);
  const auto form = static_cast<ElementForm>(name[path.size()]);
  if (form != ElementForm::kItem && form != ElementForm::kItemStep && form != ElementForm::kRemoval)
    return;
  ArrayHistory& array = history.arrays[std::string(path)];
  const bool is_append = form == ElementForm::kItem && !element.payload.empty() &&
                         is_appended_place(name.substr(path.size() + 1));
  if (!is_append) {
    const Result<HlcStamp> written = newest_stamp_of(element);
    array.changed = written.ok() ? std::max(array.changed, *written) : UINT64_MAX;
  } else if (name > array.last_append) {
    array.last_append = name;
    array.appends.push_back(element.version.stamp);
  }
}

void note_document_element(KeyHistory& history, std::string_view name,
                           const std::optional<RowView>& element) {
  const bool is_there = element && element->kind != RowKind::kTombstone;
  const ElementForm form = form_of_element(name).value_or(ElementForm::kEnd);
  history.has_sums = history.has_sums || (is_there && form == ElementForm::kSum);
  if (is_there && form != ElementForm::kEnd) note_array_element(history, name, *element);
  // An element goes only when its value or a parent is set or deleted. A member that was set stays assigned.
  if (!is_there || (form != ElementForm::kSet && form != ElementForm::kDeletion)) return;
  const bool has_text = form == ElementForm::kSet && element->kind == RowKind::kString;
  assignment_of(history, name) = {
      element->version.stamp,
      std::string(has_text ? decode_set_element(element->payload).text : "")};
}

void note_element(KeyHistory& history, RowKind collection, std::string_view name,
                  const std::optional<RowView>& element) {
  if (collection == RowKind::kList && element && !history.first_push && !name.empty())
    history.first_push = static_cast<ListEnd>(name.front());
  if (collection == RowKind::kJson) note_document_element(history, name, element);
  if (collection != RowKind::kHash) return;
  if (element && element->kind != RowKind::kTombstone) {
    history.fields[std::string(name)].note_write(*element);
  } else if (const auto field = history.fields.find(name); field != history.fields.end()) {
    field->second.note_removal();
  }
}

void note_first_row(KeyHistory& history, std::string_view encoded) {
  const Result<RowView> row = decode_row(encoded);
  if (!row.ok() || !check_layout(*row).ok()) {
    history.doubt = KeyHistory::Doubt::kUnreadable;
    return;
  }
  history.kind = row->kind;
  history.counter.note_write(*row);
  if (!is_collection(row->kind)) return;
  ElementReader elements(encoded_elements(*row));
  for (ElementView element; elements.next(&element);)
    note_element(history, row->kind, element.name, element.row());
}

void note_patch(KeyHistory& history, const BackupItem& item) {
  if (!is_followed_by_element(history.kind)) return;
  if (history.first_row.apply(item)) return note_first_row(history, history.first_row.bytes());
  history.doubt = KeyHistory::Doubt::kUnreadable;
}

void note_change(KeyHistory& history, const RowKeyView& key, const BackupItem& item) {
  const Result<RowView> row = decode_row(item.value);
  // A commit lists its flush before all its rows, also before those that the flush has killed.
  if (item.kind == BackupItem::Kind::kRow && row.ok() && row->version.stamp <= history.flushed)
    return;
  if (!key.subkey.empty()) {
    if (item.is_patch() && owner_of(key).kind == RowKind::kJson &&
        form_of_element(name_of(key)) == ElementForm::kSet)
      assignment_of(history, name_of(key)).text.clear();
    if (item.kind != BackupItem::Kind::kRow) return;
    note_element(history, owner_of(key).kind, name_of(key),
                 row.ok() ? std::optional(*row) : std::nullopt);
  } else if (item.is_patch()) {
    note_patch(history, item);
  } else if (removes_row(item)) {
    history.counter.note_removal();
    for (auto& [name, field] : history.fields) field.note_removal();
  } else {
    note_first_row(history, item.value);
    history.first_row =
        PatchedRow(is_followed_by_element(history.kind) ? std::string(item.value) : "");
  }
}

}  // namespace

// An appended item that was removed has left no element, but it is missing from `size`.
bool ArrayHistory::has_only_grown(HlcStamp since, size_t size) const {
  const auto count =
      std::ranges::count_if(appends, [since](HlcStamp stamp) { return stamp > since; });
  return changed <= since && std::cmp_equal(count, size);
}

// An increment leaves a counter's version alone. Any other write gives the row a new one.
void CounterHistory::note_write(const RowView& row) {
  if (first) {
    const bool is_same_counter = row.kind == RowKind::kCounter && row.version == *first;
    only_increments = only_increments && (is_same_counter || is_marked_sum(row));
    return;
  }
  first = row.version;
  const Result<Counter> counter = parse_counter(row);
  only_increments = row.kind == RowKind::kCounter && counter.ok() && counter->base == 0;
}

Status LaterWrites::read(const BackupFolder& folder, uint64_t number, const BackupPulse& pulse) {
  ledgers_.clear();
  const BackupCatalog& catalog = folder.catalog();
  for (auto at = catalog.find(number); at != catalog.end(); ++at) {
    // An archive goes on until the next backup is complete. The next archive has that time too.
    const auto next = std::next(at);
    const bool goes_on = next != catalog.end() && next->second.damage.ok() &&
                         next->second.archived_ms != 0 &&
                         next->second.time_ms <= at->second.last_ms() + 1;
    const Status done =
        read_archive(folder, at->second, goes_on ? next->second.time_ms : UINT64_MAX, pulse);
    // Damage behind the restored moment must not prevent the restore.
    is_damaged_ = done.is(StatusCode::kCorruption);
    if (!done.ok() || !goes_on) return is_damaged_ ? Status() : done;
  }
  return {};
}

Status LaterWrites::read_archive(const BackupFolder& folder, const Backup& backup,
                                 uint64_t until_ms, const BackupPulse& pulse) {
  std::vector<Shard> shards;
  for (const BackupShard& saved : backup.shards) {
    Shard& shard = shards.emplace_back(Shard{saved.slots});
    const Result<std::vector<BackupItem>> items = parse_backup_items(saved.items);
    if (!items.ok()) return items.status();
    for (const BackupItem& item : *items) note(shard, item);
  }
  return read_backup_changes(folder, backup, until_ms, pulse,
                             [&](size_t shard, const BackupItem& item) {
                               note(shards[shard], item);
                               return Status();
                             });
}

void LaterWrites::note(Shard& shard, const BackupItem& item) {
  const bool is_later = shard.time_ms > after_ms_;
  const auto database_of = [&](uint16_t physical) -> std::optional<uint16_t> {
    if (physical >= shard.databases.size() / sizeof(uint16_t)) return std::nullopt;
    return load_le<uint16_t>(&shard.databases[physical * sizeof(uint16_t)]);
  };
  switch (item.kind) {
    case BackupItem::Kind::kTime:
      shard.time_ms = item.number;
      break;
    case BackupItem::Kind::kSlots: {
      ByteReader slots(item.value);
      shard.slots = *SlotRanges::decode(&slots);
      break;
    }
    case BackupItem::Kind::kDatabases:
      has_swap_ = has_swap_ || (is_later && shard.databases != item.value);
      shard.databases = item.value;
      break;
    case BackupItem::Kind::kFlush:
      if (const auto db = database_of(load_le<uint16_t>(item.key.data())); db && is_later)
        note_flush(*db, shard.slots, item.number);
      break;
    case BackupItem::Kind::kRow:
    case BackupItem::Kind::kRangePatch:
    case BackupItem::Kind::kElementPatch: {
      if (!is_later) break;
      const Result<RowKeyView> key = decode_row_key(item.key);
      const std::optional<uint16_t> db = key.ok() ? database_of(key->db) : std::nullopt;
      if (db) note_row(*db, shard.time_ms, *key, item);
      break;
    }
    case BackupItem::Kind::kShard:
    case BackupItem::Kind::kSpool:  // its rows follow
      break;
  }
}

void LaterWrites::note_flush(uint16_t db, const SlotRanges& slots, HlcStamp stamp) {
  flushed_[db].add(slots);
  if (slots.contains(slot_of(ledger_))) ledgers_.erase(db);
  for (auto& [key, history] : histories_[db]) {
    if (!slots.contains(slot_of(key))) continue;
    history = {};
    history.is_lost = true;
    history.flushed = stamp;
  }
}

void LaterWrites::note_row(uint16_t db, uint64_t time_ms, const RowKeyView& key,
                           const BackupItem& item) {
  if (key.key == ledger_) {
    if (key.subkey.empty()) note_ledger(db, time_ms, item);
    return;
  }
  const bool is_deletion = counts_deletions_ && key.subkey.empty() && removes_row(item);
  if (is_deletion) deleted_.insert(hash_of_lost_key(db, key.key));
  const auto followed = histories_[db].find(key.key);
  if (followed == histories_[db].end()) return;
  KeyHistory& history = followed->second;
  if (history.is_lost) {
    note_change(history, key, item);
    if (was_restoring(db, time_ms)) history.doubt = KeyHistory::Doubt::kMayBeRestored;
  } else if (is_deletion) {
    history.is_lost = true;
  } else if (key.subkey.empty() && (item.is_patch() || is_collection(peek_kind(item.value)))) {
    // The last pop of a queue looks like a deletion. Only a collection can vanish in that way.
    history.doubt = KeyHistory::Doubt::kChangedBeforeDeletion;
  }
}

void LaterWrites::note_ledger(uint16_t db, uint64_t time_ms, const BackupItem& item) {
  if (!removes_row(item)) {
    Ledger& ledger = ledgers_.try_emplace(db, Ledger{time_ms}).first->second;
    // Its first field only makes it exist.
    const Result<RowView> row = decode_row(item.value);
    ledger.names_keys =
        ledger.names_keys || item.is_patch() || is_spread(*row) || living_count(*row) > 1;
  } else if (auto ended = ledgers_.extract(db); ended && ended.mapped().names_keys) {
    ended.mapped().ended_ms = time_ms;
    ended_ledgers_[db].push_back(ended.mapped());
  }
}

bool LaterWrites::was_restoring(uint16_t db, uint64_t time_ms) const {
  const auto ended = ended_ledgers_.find(db);
  return ended != ended_ledgers_.end() &&
         std::ranges::any_of(ended->second, [&](const Ledger& ledger) {
           return ledger.begun_ms <= time_ms && time_ms <= ledger.ended_ms;
         });
}

bool LaterWrites::was_lost(uint16_t db, std::string_view key) const {
  const auto flushed = flushed_.find(db);
  return is_damaged_ || has_swap_ || deleted_.contains(hash_of_lost_key(db, key)) ||
         (flushed != flushed_.end() && flushed->second.contains(slot_of(key)));
}

const KeyHistory* LaterWrites::history(uint16_t db, std::string_view key) const {
  static const KeyHistory kUnreadable = [] {
    KeyHistory history;
    history.doubt = KeyHistory::Doubt::kUnreadable;
    return history;
  }();
  const auto keys = histories_.find(db);
  if (keys == histories_.end()) return nullptr;
  const auto found = keys->second.find(key);
  if (found == keys->second.end()) return nullptr;
  return is_damaged_ || has_swap_ ? &kUnreadable : &found->second;
}

}  // namespace syntropy
