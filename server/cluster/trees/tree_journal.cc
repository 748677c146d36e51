#include "server/cluster/trees/tree_journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <vector>

#include "server/cluster/trees/tree_file.h"
#include "storage/base/coding.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr std::string_view kJournalMagic = "SYNJOUR1";
constexpr std::string_view kJournalPrefix = "journal-";
constexpr uint8_t kClearsFlag = 1;
constexpr uint8_t kDeadRowsFlag = 2;

void put_marks(const std::vector<RowMark>& marks, std::string* out) {
  put_varint64(out, marks.size());
  ByteWriter writer = append_room(out, marks.size() * sizeof(RowMark));
  for (const RowMark& mark : marks) {
    writer.write_le<uint64_t>(mark.element);
    writer.write_le<uint64_t>(mark.check);
  }
}

// Reads a count, and calls `read_item` so many times.
template <class ReadItem>
bool read_items(ByteReader* in, const ReadItem& read_item) {
  uint64_t count = 0;
  if (!in->read_varint64(&count)) return false;
  for (; count > 0; --count) {
    if (!read_item()) return false;
  }
  return true;
}

bool read_marks(ByteReader* in, std::vector<RowMark>* marks) {
  return read_items(in, [&] {
    RowMark& mark = marks->emplace_back();
    return in->read_fixed64_le(&mark.element) && in->read_fixed64_le(&mark.check);
  });
}

}  // namespace

std::string encode_tree_changes(const TreeChanges& changes) {
  std::string bytes(kJournalMagic);
  put_log_point(changes.from, &bytes);
  put_log_point(changes.to, &bytes);
  put_le<uint8_t>(&bytes,
                  (changes.clears ? kClearsFlag : 0) | (changes.dead_rows ? kDeadRowsFlag : 0));
  put_fixed64_le(&bytes, changes.databases);
  put_varint64(&bytes, changes.stale.count());
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (changes.stale[slot]) put_fixed16_le(&bytes, slot);
  }
  const auto unchanged = static_cast<size_t>(std::ranges::count(changes.keys, 0));
  put_varint64(&bytes, changes.keys.size() - unchanged);
  for (size_t slot = 0; slot < changes.keys.size(); ++slot) {
    if (changes.keys[slot] == 0) continue;
    put_fixed16_le(&bytes, static_cast<uint16_t>(slot));
    put_fixed32_le(&bytes, static_cast<uint32_t>(changes.keys[slot]));
  }
  put_marks(changes.removed, &bytes);
  put_marks(changes.added, &bytes);
  append_file_check(&bytes);
  return bytes;
}

Result<TreeChanges> decode_tree_changes(std::string_view bytes) {
  const Status malformed = Status::corruption("a file of the trees' journal is damaged");
  const std::optional<std::string_view> body = checked_file_body(bytes, kJournalMagic);
  if (!body) return malformed;
  ByteReader in(*body);
  TreeChanges changes;
  uint8_t flags = 0;
  uint16_t slot = 0;
  const auto read_stale = [&] {
    if (!in.read_fixed16_le(&slot) || slot >= kSlotCount) return false;
    changes.stale.set(slot);
    return true;
  };
  const auto read_keys = [&] {
    uint32_t delta = 0;
    if (!in.read_fixed16_le(&slot) || slot >= kSlotCount || !in.read_fixed32_le(&delta))
      return false;
    changes.keys.resize(kSlotCount);
    changes.keys[slot] = static_cast<int32_t>(delta);
    return true;
  };
  const bool is_sound = read_log_point(&in, &changes.from) && read_log_point(&in, &changes.to) &&
                        in.read_u8(&flags) && in.read_fixed64_le(&changes.databases) &&
                        read_items(&in, read_stale) && read_items(&in, read_keys) &&
                        read_marks(&in, &changes.removed) && read_marks(&in, &changes.added) &&
                        in.at_end() && changes.to.offset > changes.from.offset;
  if (!is_sound) return malformed;
  changes.clears = (flags & kClearsFlag) != 0;
  changes.dead_rows = (flags & kDeadRowsFlag) != 0;
  return changes;
}

std::string TreeJournal::path_of(uint64_t offset) const {
  return fmt::format("{}/{}{:016x}", dir_, kJournalPrefix, offset);
}

Status TreeJournal::replay(const LogPoint& checkpoint, StoredTree* tree) {
  const uint64_t first = tree->point.offset;
  while (tree->point.offset < checkpoint.offset) {
    const std::string path = path_of(tree->point.offset);
    const Result<std::string> bytes = read_tree_file(path);
    if (bytes.status().is(StatusCode::kNotFound)) break;
    if (!bytes.ok()) return bytes.status();
    const Result<TreeChanges> changes = decode_tree_changes(*bytes);
    if (!changes.ok()) return Status::corruption(path + " is damaged");
    if (changes->from != tree->point) break;
    tree->apply(*changes);
    const std::lock_guard lock(mutex_);
    files_[changes->from.offset] = bytes->size();
  }
  if (tree->point != checkpoint) {
    return Status::incomplete(fmt::format(
        "the saved trees are not those of the store: they end at offset {} of {} log, and the "
        "store's tables at offset {}",
        tree->point.offset, tree->point.lineage == checkpoint.lineage ? "its" : "another",
        checkpoint.offset));
  }
  forget(first);
  return {};
}

void TreeJournal::append(const TreeChanges& changes) {
  const uint64_t offset = changes.from.offset;
  const std::string bytes = encode_tree_changes(changes);
  {
    // First, so that forget() leaves the file alone.
    const std::lock_guard lock(mutex_);
    files_[offset] = bytes.size();
  }
  Status written = write_tree_file(path_of(offset), bytes);
  if (written.ok()) return;
  const std::lock_guard lock(mutex_);
  files_.erase(offset);
  status_ = std::move(written);
  failed_offset_ = offset;
}

void TreeJournal::forget(uint64_t offset) {
  std::vector<std::pair<std::string, std::optional<uint64_t>>> found;  // paths and offsets
  std::error_code ignored;
  for (std::filesystem::directory_iterator at(dir_, ignored), end; at != end; at.increment(ignored)) {
    const std::string name = at->path().filename().string();
    if (!name.starts_with(kJournalPrefix)) continue;
    const std::string digits = name.substr(kJournalPrefix.size(), 2 * sizeof(uint64_t));
    found.emplace_back(at->path().string(), parse_number<uint64_t>(digits, 16));
  }
  {
    const std::lock_guard lock(mutex_);
    files_.erase(files_.begin(), files_.lower_bound(offset));
    if (failed_offset_ < offset) status_ = {};
    std::erase_if(found, [&](const auto& file) {
      return file.second && files_.contains(*file.second);
    });
  }
  for (const auto& [path, file_offset] : found) std::filesystem::remove(path, ignored);
}

TreeJournal::Stats TreeJournal::stats() const {
  const std::lock_guard lock(mutex_);
  Stats stats{.files = files_.size(), .status = status_};
  for (const auto& [offset, bytes] : files_) stats.bytes += bytes;
  return stats;
}

}  // namespace syntropy
