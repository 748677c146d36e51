#include "server/commands/server/commit_undo.h"

#include <optional>
#include <unordered_map>

#include "storage/engine/logged/value_patch.h"
#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

// A row as it was before the commits that are undone so far.
struct UndoneRow {
  std::string bytes;
  std::optional<size_t> patched_by =
      {};  // the oldest of those commits, if it has a patch of the row
};

// False: `row` is not what the patch has made.
bool undo_patch(const BackupItem& undo, std::string* row) {
  if (backup_row_name(undo.key, *row, row->size()) != undo.number) return false;
  ByteReader reader(undo.value);
  std::vector<Splice> splices;
  if (!read_patch(&reader, &splices)) return false;
  std::string_view dropped = reader.rest();
  size_t shift = 0;  // wraps around if the row has become shorter
  for (Splice& splice : splices) {
    const Splice reverse{splice.offset + shift, splice.added.size(),
                         dropped.substr(0, splice.dropped)};
    dropped.remove_prefix(splice.dropped);
    shift += splice.added.size() - splice.dropped;
    splice = reverse;
  }
  splice_string(splices, row);
  return true;
}

}  // namespace

void put_undo_item(std::string* undo, const RowBlock& base, const RowBlock& row,
                   std::string_view patch) {
  if (patch.empty()) return put_backup_row(undo, base.key(), base.value());
  std::string value(patch);
  ByteReader reader(patch);
  std::vector<Splice> splices;
  read_patch(&reader, &splices);
  for (const Splice& splice : splices) value += base.value().substr(splice.offset, splice.dropped);
  put_backup_item(undo, {BackupItem::Kind::kPatch, backup_row_name(row), row.key(), value});
}

Result<std::vector<std::string>> find_patch_bases(std::span<const std::string_view> undos,
                                                  const StoredRowReader& read, size_t max_bytes) {
  std::unordered_map<std::string_view, UndoneRow> rows;
  size_t bytes = 0;
  for (size_t commit = undos.size(); commit-- != 0;) {
    const Result<std::vector<BackupItem>> items = parse_backup_items(undos[commit]);
    if (!items.ok()) return items.status();
    for (const BackupItem& item : *items) {
      const auto [at, is_new] = rows.try_emplace(item.key);
      UndoneRow& row = at->second;
      bytes -= row.bytes.size();
      if (item.kind == BackupItem::Kind::kRow) {
        row = {std::string(item.value)};
      } else {
        const Status found = is_new ? read(item.key, &row.bytes) : Status();
        if (!found.ok() && !found.is(StatusCode::kNotFound)) return found;
        if (!found.ok() || !undo_patch(item, &row.bytes))
          return Status::unavailable("a row has changed outside this node's record");
        row.patched_by = commit;
      }
      bytes += row.bytes.size();
      if (bytes > max_bytes) return Status::unavailable("too many long rows have changed");
    }
  }
  std::vector<std::string> bases(undos.size());
  for (auto& [key, row] : rows) {
    if (row.patched_by) put_backup_row(&bases[*row.patched_by], key, row.bytes);
    std::string().swap(row.bytes);
  }
  return bases;
}

}  // namespace syntropy
