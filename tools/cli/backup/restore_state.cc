#include "tools/cli/backup/restore_state.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "server/backup/local_store.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/part.h"
#include "tools/cli/backup/row_loader.h"
#include "tools/cli/backup/sorted_parts.h"

namespace syntropy {
namespace {

constexpr size_t kTempCacheBytes = size_t{32} << 20;

}  // namespace

RestoreState::~RestoreState() {
  changes_.reset();
  std::error_code ignored;
  if (!temp_.empty()) std::filesystem::remove_all(temp_, ignored);
}

Result<std::unique_ptr<Engine>> RestoreState::open_store(const std::string& name) const {
  RocksOptions options;
  options.dir = temp_ + "/" + name;
  options.block_cache_bytes = kTempCacheBytes;
  options.max_open_files = 256;
  return open_rocks_engine(options, nullptr);
}

Status RestoreState::load(const std::string& temp_dir) {
  std::string path = temp_dir + "/syntropy-restore-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr)
    return file_error("create a temporary folder in", temp_dir);
  temp_ = path;
  Result<std::unique_ptr<Engine>> store = open_store("changes");
  if (!store.ok()) return store.status();
  changes_.emplace(std::move(*store));
  for (const BackupShard& saved : point_.backup->shards) {
    const size_t shard = shards_.size();
    shards_.emplace_back();
    set_slots(shard, saved.slots);
    const Result<std::vector<BackupItem>> items = parse_backup_items(saved.items);
    if (!items.ok()) return items.status();
    for (const BackupItem& item : *items) {
      if (Status applied = apply(shard, item); !applied.ok()) return applied;
    }
  }
  if (!point_.changes_until_ms) return {};
  const Status read =
      read_backup_changes(folder_, *point_.backup, *point_.changes_until_ms, pulse_,
                          [&](size_t shard, const BackupItem& item) { return apply(shard, item); });
  if (!read.ok()) return read;
  std::optional<BackupRows> saved;  // read only if a patch needs a row
  const auto saved_row = [&](std::string_view row_key) {
    if (!saved) saved.emplace(folder_, *point_.backup);
    return saved->skip_to(row_key);
  };
  return changes_->finish(saved_row, pulse_);
}

void RestoreState::set_slots(size_t shard, SlotRanges slots) {
  for (const SlotRange& range : slots.ranges())
    std::fill_n(shard_of_slot_.begin() + range.first, range.count(), shard);
  shards_[shard].slots = std::move(slots);
}

HlcStamp RestoreState::flush_stamp(const RowKeyView& key) const {
  HlcStamp stamp = 0;
  const auto flushes = flushes_.find(key.db);
  if (flushes == flushes_.end()) return stamp;
  for (const Flush& flush : flushes->second) {
    if (flush.slots.contains(key.slot)) stamp = std::max(stamp, flush.stamp);
  }
  return stamp;
}

Status RestoreState::apply(size_t index, const BackupItem& item) {
  Shard& shard = shards_[index];
  if (item.kind == BackupItem::Kind::kSlots) {
    ByteReader slots(item.value);
    set_slots(index, *SlotRanges::decode(&slots));
  }
  if (item.kind == BackupItem::Kind::kDatabases) {
    shard.databases = item.value;
    databases_ = std::max(databases_, static_cast<uint32_t>(item.value.size() / sizeof(uint16_t)));
  }
  if (item.kind == BackupItem::Kind::kFlush) {
    std::vector<Flush>& flushes = flushes_[load_le<uint16_t>(item.key.data())];
    std::erase_if(flushes, [&](const Flush& earlier) {
      return earlier.stamp <= item.number && shard.slots.contains(earlier.slots);
    });
    flushes.push_back({shard.slots, item.number});
  }
  if (item.kind == BackupItem::Kind::kSpool) return changes_->add(index, item);
  if (item.kind == BackupItem::Kind::kRow && is_library_row(item.key) &&
      is_saved_with_libraries(item.key)) {
    shard.libraries[std::string(item.key)] = item.value;
    return check_backup_row(item.key, item.value);
  }
  const bool changes_row = item.kind == BackupItem::Kind::kRow || item.is_patch();
  if (!changes_row || !selection_.has_slot(slot_of_row(item.key))) return {};
  return changes_->add(index, item);
}

std::map<std::string_view, std::string_view> RestoreState::library_rows() const {
  std::map<std::string_view, std::string_view> newest;
  for (const Shard& shard : shards_) {
    for (const auto& [key, value] : shard.libraries) {
      if (value.empty()) continue;
      std::string_view& known = newest[key];
      if (known.empty() || decode_row(known)->version < decode_row(value)->version) known = value;
    }
  }
  return newest;
}

std::vector<std::string> RestoreState::libraries() const {
  std::vector<std::string> code;
  for (const auto& [key, row] : library_rows()) {
    if (holds_code(key)) code.emplace_back(decode_row(row)->payload);
  }
  return code;
}

std::vector<std::string> RestoreState::feeds() const {
  std::vector<std::string> definitions;
  for (const auto& [key, row] : library_rows()) {
    if (feed_row_of(key) != FeedRow::kDefinition) continue;
    if (!selection_.db || selection_.db == database_of_feed_key(decode_row_key(key)->key))
      definitions.emplace_back(decode_row(row)->payload);
  }
  return definitions;
}

std::optional<uint16_t> RestoreState::database_of(uint16_t slot, uint16_t physical_db) const {
  const std::string& numbers = shards_[shard_of_slot_[slot]].databases;
  if (physical_db >= numbers.size() / sizeof(uint16_t)) return std::nullopt;
  return load_le<uint16_t>(&numbers[physical_db * sizeof(uint16_t)]);
}

std::optional<uint16_t> RestoreState::client_database(uint16_t physical_db,
                                                      std::string_view key) const {
  const bool is_feed = physical_db == kLibraryDb && client_name_of(key) != key;
  return is_feed ? database_of_feed_key(key) : database_of(slot_of(key), physical_db);
}

Status RestoreState::visit_if_selected(const BackupItem& item, const RowVisitor& visit) {
  if (item.value.empty() || !selection_.has_slot(slot_of_row(item.key))) return {};
  if (Status checked = check_backup_row(item.key, item.value); !checked.ok()) return checked;
  const RowKeyView key = *decode_row_key(item.key);
  const RowView row = *decode_row(item.value);
  if (is_library_row(item.key) && !shows_feeds_) return {};
  const std::optional<uint16_t> db = client_database(key.db, key.key);
  if (!db || (selection_.db && selection_.db != db) ||
      (selection_.key && *selection_.key != key.key))
    return {};
  return is_there(row, flush_stamp(key)) ? visit(item, key, row) : Status();
}

Status RestoreState::walk(std::string_view work, const RowVisitor& visit) {
  constexpr uint64_t kRowsPerPulse = 256;
  BackupRows saved(folder_, *point_.backup);
  ArchivedRows::Cursor changed = changes_->rows();
  for (uint64_t count = 0;; ++count) {
    if (!saved.status().ok()) return saved.status();
    if (!changed.valid() && (!saved.valid() || !changed.status().ok())) return changed.status();
    const bool is_changed =
        changed.valid() && (!saved.valid() || changed.row().key <= saved.row().key);
    const BackupItem item = is_changed ? changed.row() : saved.row();
    const uint16_t slot = slot_of_row(item.key);
    if (selection_.slots && slot > selection_.slots->ranges().back().last) return {};
    Status done = visit_if_selected(item, visit);
    if (done.ok() && count % kRowsPerPulse == 0) done = pulse_(work, slot, kSlotCount);
    if (!done.ok()) return done;
    if (saved.valid() && saved.row().key == item.key) saved.next();
    if (is_changed) changed.next();
  }
}

Result<RestoreState::Survey> RestoreState::survey() {
  Survey found;
  const uint64_t then_ms = point_.time_ms();
  const uint64_t begun_ms = now_ms();
  const Status read =
      walk("checking", [&](const BackupItem&, const RowKeyView& key, const RowView& row) {
        if (key.subkey.empty() && !row.expired(then_ms))
          ++(row.expired(begun_ms) ? found.expired : found.keys[*database_of(key.slot, key.db)]);
        return Status();
      });
  if (!read.ok()) return read;
  return found;
}

Result<std::unique_ptr<Keyspace>> RestoreState::open_keyspace(Engine& engine) {
  KeyspaceOptions options;
  options.databases = databases_;
  options.row_cache_bytes = kTempCacheBytes;
  options.new_writer_id = point_.backup->id;
  return Keyspace::open(engine, clock_, purge_, options);
}

Result<std::string> RestoreState::write_store() {
  const Result<std::unique_ptr<Engine>> store = open_store("whole");
  const auto keyspace = store.ok() ? open_keyspace(**store) : store.status();
  if (!keyspace.ok()) return keyspace.status();
  RowLoader loader(**keyspace);
  std::string row_key;
  Status done = walk(
      "reading the backup", [&](const BackupItem& item, const RowKeyView& key, const RowView&) {
        row_key.clear();
        encode_row_key(*database_of(key.slot, key.db), key.key, key.subkey, &row_key);
        return loader.add(row_key, item.value);
      });
  for (const auto& [key, row] : library_rows()) {
    if (done.ok() && holds_code(key)) done = loader.add(key, row);
  }
  if (done.ok()) done = loader.commit();
  if (done.ok()) done = (*store)->sync();
  if (!done.ok()) return done;
  return temp_ + "/whole";
}

Status RestoreState::for_each(const Visitor& visit, bool with_feeds) {
  // The archive of a shard that has given slots away lacks the later rows of its streams.
  shows_feeds_ = with_feeds && std::ranges::any_of(shards_, [](const Shard& shard) {
                   return shard.slots.count() == kSlotCount;
                 });
  const Result<std::unique_ptr<Engine>> store = open_store("merged");
  const auto keyspace = store.ok() ? open_keyspace(**store) : store.status();
  if (!keyspace.ok()) return keyspace.status();
  Result<std::unique_ptr<Engine>> sorted = open_store("sorted");
  if (!sorted.ok()) return sorted.status();
  SortedParts parts(std::move(*sorted), **keyspace, [this] { return now_ms(); });
  Tick reader(**keyspace);  // for a value in one row it only tells the time
  reader.begin_command(now_ms(), ReadTier::kDisk);
  Status walked =
      walk("restoring", [&](const BackupItem& item, const RowKeyView& key, const RowView& row) {
        if (row.expired(reader.now_ms())) return Status();
        if (!key.subkey.empty() || has_parts(row)) return parts.add(item.key, item.value);
        return visit(*client_database(key.db, key.key),
                     RestoredValue::of(reader, {key.db, key.key, row}));
      });
  if (!walked.ok()) return walked;
  return parts.for_each(pulse_, [&](const RestoredValue& value) {
    return visit(*client_database(value.physical_db, value.key), value);
  });
}

}  // namespace syntropy
