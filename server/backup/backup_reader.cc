#include "server/backup/backup_reader.h"

#include <algorithm>

#include "storage/log/backup_patched_row.h"
#include "storage/row/part.h"
#include "storage/row/spool_records.h"

namespace syntropy {
namespace {

Status check_archived_spool(const BackupItem& item) {
  if (item.value.empty()) return {};
  if (decode_spool_key(item.key)->is_header()) return decode_spool_header(item.value).status();
  std::vector<ElementChange> changes;
  return decode_spool_chunk(item.value, &changes);
}

Status check_archived(const BackupItem& item) {
  switch (item.kind) {
    case BackupItem::Kind::kRow:
      return check_backup_row(item.key, item.value);
    case BackupItem::Kind::kRangePatch:
    case BackupItem::Kind::kElementPatch:
      return check_backup_patch(item);
    case BackupItem::Kind::kSpool:
      return check_archived_spool(item);
    case BackupItem::Kind::kFlush:
    case BackupItem::Kind::kDatabases:
    case BackupItem::Kind::kTime:
    case BackupItem::Kind::kShard:
    case BackupItem::Kind::kSlots:
      break;  // parse_backup_items() has checked them
  }
  return {};
}

}  // namespace

BackupRows::BackupRows(const BackupFolder& folder, const Backup& backup) {
  const auto chain = chain_of(folder.catalog(), backup);
  status_ = chain.status();
  for (size_t i = 0; status_.ok() && i < chain->size(); ++i) {
    const Backup& link = *(*chain)[i];
    Result<BlockReader> file = BlockReader::open(folder.rows_file(link), link.rows_bytes);
    status_ = file.status();
    if (file.ok()) push(std::make_unique<Layer>(Layer{std::move(*file), link.number}));
  }
  if (valid() && row().value.empty()) next();
}

// Of equal keys, that of the newest backup comes first.
bool BackupRows::comes_later(const std::unique_ptr<Layer>& a, const std::unique_ptr<Layer>& b) {
  const int order = a->row().key.compare(b->row().key);
  return order != 0 ? order > 0 : a->number < b->number;
}

void BackupRows::push(std::unique_ptr<Layer> layer) {
  if (layer->at == layer->rows.size()) {
    if (layer->file.at_end()) return;
    Result<std::string> block = layer->file.next();
    status_ = block.status();
    if (!status_.ok()) return;
    layer->block = std::move(*block);
    Result<std::vector<BackupItem>> rows = parse_backup_items(layer->block);
    const auto is_row = [](const BackupItem& item) { return item.kind == BackupItem::Kind::kRow; };
    if (!rows.ok() || !std::all_of(rows->begin(), rows->end(), is_row)) {
      status_ = Status::corruption("the rows of backup " + std::to_string(layer->number) +
                                   " are malformed");
      return;
    }
    layer->rows = std::move(*rows);
    layer->at = 0;
  }
  heap_.push_back(std::move(layer));
  std::push_heap(heap_.begin(), heap_.end(), comes_later);
}

void BackupRows::next() {
  do {
    passed_key_ = row().key;
    std::pop_heap(heap_.begin(), heap_.end(), comes_later);
    std::unique_ptr<Layer> layer = std::move(heap_.back());
    heap_.pop_back();
    ++layer->at;
    push(std::move(layer));
  } while (valid() && (row().key == passed_key_ || row().value.empty()));
}

Result<std::string_view> BackupRows::skip_to(std::string_view row_key) {
  while (valid() && row().key < row_key) next();
  if (!status_.ok()) return status_;
  return valid() && row().key == row_key ? row().value : std::string_view();
}

Status read_backup_changes(const BackupFolder& folder, const Backup& backup, uint64_t until_ms,
                           const BackupPulse& pulse,
                           const std::function<Status(size_t shard, const BackupItem&)>& visit) {
  const uint64_t all_bytes = backup.archive_bytes();
  if (all_bytes == 0) return backup.archive_damage;
  std::vector<bool> is_past(backup.shards.size());
  const auto visit_block = [&](const std::string& block, const BlockFile& changes) {
    const Result<std::vector<BackupItem>> items = parse_backup_items(block);
    if (!items.ok() || items->front().kind != BackupItem::Kind::kShard ||
        items->front().number >= is_past.size())
      return Status::corruption(changes.path() + " is malformed");
    const size_t shard = items->front().number;
    Status done;
    for (auto item = items->begin() + 1; item != items->end() && done.ok() && !is_past[shard];
         ++item) {
      if (item->kind == BackupItem::Kind::kTime) is_past[shard] = item->number > until_ms;
      if (!is_past[shard]) done = visit(shard, *item);
    }
    return done;
  };
  const auto goes_on = [&] {
    return std::find(is_past.begin(), is_past.end(), false) != is_past.end();
  };
  uint64_t read_bytes = 0;
  for (size_t part = 0; part <= backup.parts.size() && goes_on(); ++part) {
    if (backup.part_bytes(part) == 0) continue;
    const BlockFile changes = folder.changes_file(backup, part);
    Result<BlockReader> file = BlockReader::open(changes, backup.part_bytes(part));
    if (!file.ok()) return file.status();
    while (!file->at_end() && goes_on()) {
      const Result<std::string> block = file->next();
      Status done = block.ok() ? pulse("reading changes", read_bytes + file->offset(), all_bytes)
                               : block.status();
      if (done.ok()) done = visit_block(*block, changes);
      if (!done.ok()) return done;
    }
    read_bytes += backup.part_bytes(part);
  }
  return {};
}

Status check_backup_row(std::string_view row_key, std::string_view value) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok() || value.empty()) return key.status();
  const Result<RowView> row = decode_row(value);
  return row.ok() ? check_row(*key, *row) : row.status();
}

Status verify_backup(const BackupFolder& folder, const Backup& backup, const BackupPulse& pulse) {
  constexpr uint64_t kRowsPerPulse = 256;
  BackupRows rows(folder, backup);
  uint64_t digest = 0;
  for (uint64_t count = 0; rows.valid(); rows.next()) {
    const BackupItem& row = rows.row();
    Status checked = check_backup_row(row.key, row.value);
    if (checked.ok() && ++count % kRowsPerPulse == 0)
      checked = pulse("verifying", slot_of_row(row.key), kSlotCount);
    if (!checked.ok()) return checked;
    digest += backup_row_hash(row.key, row.value);
  }
  if (!rows.status().ok()) return rows.status();
  if (digest != backup.digest)
    return Status::corruption(folder.rows_file(backup).path() +
                              " doesn't match the digest of its manifest");
  if (Status users = folder.read_users(backup).status();
      !users.ok() && !users.is(StatusCode::kNotFound))
    return users;
  return read_backup_changes(folder, backup, UINT64_MAX, pulse,
                             [](size_t, const BackupItem& item) { return check_archived(item); });
}

}  // namespace syntropy
