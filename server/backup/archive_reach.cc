#include "server/backup/archive_reach.h"

#include <algorithm>
#include <vector>

#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

// Raises what is proved for the block's shard. False: the block is malformed.
bool note_block(const std::string& block, uint64_t covered_ms, std::vector<uint64_t>* proved_ms) {
  const Result<std::vector<BackupItem>> items = parse_backup_items(block);
  if (!items.ok() || items->front().kind != BackupItem::Kind::kShard ||
      items->front().number >= proved_ms->size())
    return false;
  uint64_t& shard_ms = (*proved_ms)[items->front().number];
  const bool is_mark = items->size() == 2;
  for (const BackupItem& item : *items) {
    if (item.kind != BackupItem::Kind::kTime || item.number == 0) continue;
    // The next block may have more commits of the same millisecond.
    const uint64_t before_ms = item.number - 1;
    shard_ms = std::max(shard_ms, is_mark ? before_ms : std::min(before_ms, covered_ms));
  }
  return true;
}

}  // namespace

// A commit without items, which readers pass over.
std::string archive_mark(size_t shard, uint64_t complete_ms) {
  std::string block;
  put_backup_item(&block, {BackupItem::Kind::kShard, shard});
  put_backup_item(&block, {BackupItem::Kind::kTime, complete_ms + 1});
  return block;
}

Status measure_archive(const BlockFile& changes, Backup* backup) {
  const uint64_t covered_ms = backup->archived_ms;
  Status named = BlockReader::open(changes, backup->changes_bytes).status();
  if (named.is(StatusCode::kIoError)) return named;
  if (!named.ok() && backup->changes_bytes != 0) {
    backup->archive_cut = named;
    backup->archived_ms = backup->changes_bytes = 0;
  }
  Result<BlockReader> file = BlockReader::open(changes, BlockReader::kWholeFile);
  backup->has_changes_file = file.ok();
  if (!file.ok()) return file.status().is(StatusCode::kIoError) ? file.status() : Status();
  std::vector<uint64_t> proved_ms(backup->shards.size(), backup->archived_ms);
  for (file->seek(backup->changes_bytes); !file->at_end();) {
    const Result<std::string> block = file->next();
    if (block.status().is(StatusCode::kIoError)) return block.status();
    if (!block.ok() || !note_block(*block, covered_ms, &proved_ms)) break;
    backup->changes_bytes = file->offset();
  }
  backup->archived_ms = std::ranges::min(proved_ms);
  return {};
}

}  // namespace syntropy
