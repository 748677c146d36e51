#include "server/backup/row_copier.h"

#include <algorithm>
#include <deque>
#include <map>

#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string first_key_of_slot(uint32_t slot) {
  if (slot == kSlotCount) return std::string(kRowKeysEnd);
  std::string key;
  put_fixed16_be(&key, static_cast<uint16_t>(slot));
  return key;
}

// Offers the hashes of the parent's rows, page by page. The node sends only the other rows.
class RowCopier {
 public:
  RowCopier(BackupRows known, BlockWriter& file, Backup& backup)
      : known_(std::move(known)), file_(file), backup_(backup) {}

  /// Copies some rows from `*from` on, before `end`, and advances `*from`.
  Status copy_page(FrozenShard& shard, std::string* from, const std::string& end) {
    const std::string to = offer_rows(end);
    if (!known_.status().ok()) return known_.status();
    const Result<BackupPage> page = shard.read_rows(*from, to, hashes_);
    if (!page.ok()) return page.status();
    const Result<std::vector<BackupItem>> rows = parse_backup_items(page->items);
    if (!rows.ok() || page->next <= *from || page->next > to ||
        page->found.size() != offered_.size())
      return Status::invalid_argument("a node has sent an unexpected page of rows");
    backup_.keys += page->keys;
    backup_.digest += page->digest;
    *from = page->next;
    return file_.append(differences(*rows, page->found, page->next));
  }

 private:
  static constexpr size_t kMostOffered = 4096;
  static constexpr size_t kMostOfferedBytes = size_t{1} << 20;

  // Returns the key before which all of the parent's rows are offered.
  std::string offer_rows(const std::string& end) {
    for (; known_.valid() && known_.row().key < end; known_.next()) {
      const BackupItem& row = known_.row();
      if (offered_.size() == kMostOffered || offered_bytes_ > kMostOfferedBytes)
        return std::string(row.key);
      offered_bytes_ += offered_.emplace_back(row.key).size();
      put_fixed64_le(&hashes_, backup_row_hash(row.key, row.value));
    }
    return end;
  }

  // The new rows, and removals of the offered ones before `next` that are gone, in order.
  std::string differences(const std::vector<BackupItem>& rows, std::string_view found,
                          const std::string& next) {
    std::string out;
    auto row = rows.begin();
    size_t passed = 0;
    for (; !offered_.empty() && offered_.front() < next; offered_.pop_front()) {
      const std::string& key = offered_.front();
      for (; row != rows.end() && row->key < key; ++row) put_backup_item(&out, *row);
      const bool is_replaced = row != rows.end() && row->key == key;
      if (found[passed++] != '1' && !is_replaced) put_backup_row(&out, key, {});
      offered_bytes_ -= key.size();
    }
    for (; row != rows.end(); ++row) put_backup_item(&out, *row);
    hashes_.erase(0, passed * sizeof(uint64_t));
    return out;
  }

  BackupRows known_;
  BlockWriter& file_;
  Backup& backup_;
  std::deque<std::string> offered_;  // row keys
  size_t offered_bytes_ = 0;
  std::string hashes_;  // of the offered rows
};

}  // namespace

Status copy_backup_rows(FrozenShards& frozen, BackupRows known, BlockWriter& file,
                        const BackupPulse& pulse, Backup* backup) {
  std::map<SlotRange, size_t> owners;
  for (size_t shard = 0; shard < frozen.shards.size(); ++shard) {
    for (const SlotRange& range : frozen.shards[shard].slots.ranges()) owners[range] = shard;
  }
  RowCopier copier(std::move(known), file, *backup);
  for (const auto& [range, shard] : owners) {
    FrozenShard& rows = *frozen.rows[shard];
    const std::string end = first_key_of_slot(range.last + 1u);
    Status done;
    for (std::string from = first_key_of_slot(range.first); done.ok() && from < end;) {
      done = pulse("copying", slot_of_row(from), kSlotCount);
      if (done.ok()) done = copier.copy_page(rows, &from, end);
    }
    if (done.ok() && range == frozen.shards[shard].slots.ranges().back()) done = rows.close_rows();
    if (!done.ok()) return done;
  }
  return {};
}

}  // namespace syntropy
