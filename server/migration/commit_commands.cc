#include "server/migration/commit_commands.h"

#include <algorithm>
#include <cassert>
#include <vector>

#include "server/commands/common/values.h"
#include "server/migration/element_changes.h"
#include "server/protocol/resp/reply.h"
#include "storage/keyspace/checked_row.h"
#include "storage/row/library_row.h"
#include "storage/row/long_string.h"
#include "storage/row/stream_elements.h"
#include "storage/types/ordered_reader.h"
#include "storage/types/string_reader.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

// nullopt: it is absent, a tombstone, or as old as `floor`.
std::optional<RowView> row_above(std::string_view encoded, Version floor = {}) {
  if (encoded.empty()) return std::nullopt;  // saves making an error
  const Result<RowView> row = decode_row(encoded);
  if (!row.ok() || row->kind == RowKind::kTombstone || row->version <= floor) return std::nullopt;
  return *row;
}

std::string_view bytes_of(const RowRef& row) { return row ? row->value() : ""; }

using OldValue = ChangeRecord::OldValue;

// The commands for a key that exists after the commit.
class KeyCommands {
 public:
  KeyCommands(Tick& tick, const StoredValue& value, ChangeRecord& record, const WrittenKey& written,
              CommandWriter& out)
      : tick_(tick), value_(value), record_(record), written_(written), out_(out) {}

  /// `before` is the first row of what the replica has. False: nothing was written; use write_whole().
  bool write_changes(const RowView& before) {
    const std::optional<ChangedElements> changes = changes_since(before);
    if (!changes || !write_changed(before, *changes)) return false;
    if (key_expiry(before) != key_expiry(row_)) write_expiry();
    return true;
  }

  /// `replaces`: the replica may have something at the key.
  void write_whole(bool replaces) {
    if (replaces && shape_ != ValueShape::kString) out_.add({"DEL", key_});
    if (shape_ == ValueShape::kStream) {
      write_stream();
    } else {
      export_unsorted(tick_, value_, [&](const ExportedElement& element) {
        write_element(element);
        return true;
      });
    }
    if (key_expiry(row_) != 0 && shape_ != ValueShape::kString) write_expiry();
  }

 private:
  static bool is_unchanged(const ChangedElement& element) {
    const auto& [before, after] = element;
    if (!before || !after) return !before && !after;
    return before->kind == after->kind && before->payload == after->payload &&
           before->expires_at_ms == after->expires_at_ms;
  }

  ChangedElements changed_elements(OldValue old_value) const {
    ChangedElements changes;
    const Version floor = has_parts(row_) ? part_floor(row_, row_.kind) : Version{};
    for (const WrittenElement& written : record_.elements_of(written_, old_value)) {
      // Parts of an earlier value may be swept in this commit.
      if (written.owner != row_.kind || (written.is_part && !has_parts(row_))) continue;
      const ChangedElement element{row_above(written.before, floor),
                                   row_above(written.after, floor)};
      if (!is_unchanged(element)) changes[written.name] = element;
    }
    return changes;
  }

  // nullopt: the record doesn't show them.
  std::optional<ChangedElements> changes_since(const RowView& before) const {
    if (before.kind != row_.kind || !continues(before)) return std::nullopt;
    return changed_elements(OldValue::kContinues);
  }

  // Whether the changed elements are all that differs from `before`, which is of the same kind.
  bool continues(const RowView& before) const {
    if (has_parts(before))
      return has_parts(row_) && part_floor(before, row_.kind) == part_floor(row_, row_.kind);
    if (shape_ != ValueShape::kStream) return is_collection(row_.kind) && !has_parts(row_);
    // Commands can't turn a stream into one that was made anew.
    return cleared_of(before) == cleared_of(row_) && (!has_parts(row_) || all_stream_elements());
  }

  // As new ones. nullopt: the stream has parts that other commits have written.
  std::optional<ChangedElements> all_stream_elements() const {
    ChangedElements all = changed_elements(OldValue::kGone);
    const auto is_new = [](const auto& element) { return !element.second.before; };
    if (has_parts(row_) &&
        (all.size() != OrderedReader(tick_, value_).size() || !std::ranges::all_of(all, is_new)))
      return std::nullopt;
    return all;
  }

  void write_expiry() {
    if (key_expiry(row_) == 0) return out_.add({"PERSIST", key_});
    out_.add({"PEXPIREAT", key_, std::to_string(key_expiry(row_))});
  }

  void write_element(const ExportedElement& element) {
    DoubleText score;
    switch (shape_) {
      case ValueShape::kString:
        if (row_.expires_at_ms == 0) return out_.add({"SET", key_, element.value});
        return out_.add({"SET", key_, element.value, "PXAT", std::to_string(row_.expires_at_ms)});
      case ValueShape::kList:
        return out_.extend("RPUSH", key_, {element.name});
      case ValueShape::kSet:
        return out_.extend("SADD", key_, {element.name});
      case ValueShape::kSortedSet:
        return out_.extend("ZADD", key_, {format_double(element.score, &score), element.name});
      case ValueShape::kHash:
        out_.extend("HSET", key_, {element.name, element.value});
        if (element.expires_at_ms == 0) return;
        return out_.add_last({"HPEXPIREAT", key_, std::to_string(element.expires_at_ms), "FIELDS",
                              "1", element.name});
      case ValueShape::kJson:
        warn_once_of_documents();
        return out_.add({"JSON.SET", key_, "$", element.value});
      case ValueShape::kStream:
        assert(false && "write_stream() sends the entries");
    }
  }

  // False: nothing was written.
  bool write_changed(const RowView& before, const ChangedElements& changes) {
    switch (shape_) {
      case ValueShape::kList:
        return write_list_changes(tick_, value_, changes, out_);
      case ValueShape::kStream:
        return write_stream_changes(tick_, value_, changes, out_);
      case ValueShape::kJson:
        return false;
      case ValueShape::kString:
        write_pieces(before, changes);
        break;
      case ValueShape::kHash:
        write_elements(changes, "HDEL");
        break;
      case ValueShape::kSet:
        write_elements(changes, "SREM");
        break;
      case ValueShape::kSortedSet:
        write_elements(changes, "ZREM");
    }
    return true;
  }

  // Removals come last, so that the key is never empty.
  void write_elements(const ChangedElements& changes, std::string_view remove_command) {
    DigitsBuffer digits;
    for (const auto& [name, change] : changes) {
      if (change.after) write_element(export_element(row_.kind, name, *change.after, &digits));
    }
    for (const auto& [name, change] : changes) {
      if (!change.after) out_.extend(remove_command, key_, {name});
    }
  }

  void write_pieces(const RowView& before, const ChangedElements& pieces) {
    StringReader string(tick_, value_);
    uint64_t size = parse_long_string(before)->bytes;
    const auto write_from = [&](uint64_t offset) {
      const std::string_view bytes = string.read(offset, kPieceBytes);
      out_.add({"SETRANGE", key_, std::to_string(offset), bytes});
      size = std::max(size, offset + bytes.size());
    };
    for (const auto& [name, piece] : pieces) {
      if (const uint64_t offset = piece_number(name) * kPieceBytes; offset < size)
        write_from(offset);
    }
    // Pieces of what it has grown by may have come ahead of the head.
    while (size < string.size() && tick_.error().ok()) write_from(size);
  }

  // Tools that listen would rather see XADD than a dump.
  void write_stream() {
    const std::optional<ChangedElements> all = all_stream_elements();
    if (!all || !all->contains(kStreamMetaName) || !write_stream_changes(tick_, value_, *all, out_))
      out_.add({"RESTORE", key_, "0", dump_payload(tick_, value_)});
  }

  Tick& tick_;
  const StoredValue value_;
  const RowView& row_ = value_.row;
  const std::string_view key_ = value_.key;
  const ValueShape shape_ = type_of(row_.kind).shape;
  ChangeRecord& record_;
  const WrittenKey& written_;
  CommandWriter& out_;
};

class CommitCommands {
 public:
  CommitCommands(const CommitView& commit, CommandWriter& out) : commit_(commit), out_(out) {}

  /// False: commands can't do it, or reading failed.
  bool write() {
    if (databases_.rearranged() && !write_databases()) return false;
    write_libraries();
    for (const WrittenKey& key : record_.keys()) write_key(key);
    return tick_.error().ok();
  }

 private:
  // Swaps come first, so that all else can go by the new numbers.
  bool write_databases() {
    std::vector<uint16_t> physical = commit_.mapping_before();
    for (size_t db = 0; db < physical.size(); ++db) {
      const uint16_t wanted = databases_.physical(static_cast<uint16_t>(db));
      if (physical[db] != wanted) {
        const auto other = std::ranges::find(physical, wanted);
        out_.add({"SWAPDB", std::to_string(db), std::to_string(other - physical.begin())});
        std::swap(physical[db], *other);
      }
      if (databases_.survivors(wanted).keys != 0) return false;
    }
    const auto is_flushed = [&](uint16_t db) { return databases_.flushed_here(db); };
    if (std::ranges::all_of(physical, is_flushed)) {
      out_.add({"FLUSHALL"});
      return true;
    }
    for (size_t db = 0; db < physical.size(); ++db) {
      out_.use(static_cast<uint16_t>(db));
      if (is_flushed(physical[db])) out_.add({"FLUSHDB"});
    }
    return true;
  }

  // All old ones go first, because a function may have moved to another library.
  void write_libraries() {
    const auto has_code = [](const WrittenKey& key) {
      return key.db == kLibraryDb && key.first_row != nullptr &&
             holds_code(key.first_row->current->key());
    };
    for (const WrittenKey& key : record_.keys()) {
      if (has_code(key) && row_above(bytes_of(key.first_row->base)))
        out_.add({"FUNCTION", "DELETE", key.key.substr(kLibraryPrefix.size())});
    }
    for (const WrittenKey& key : record_.keys()) {
      if (!has_code(key)) continue;
      if (const auto code = row_above(key.first_row->current->value()))
        out_.add({"FUNCTION", "LOAD", "REPLACE", code->payload});
    }
  }

  std::optional<RowView> checked(const RowRef& block) {
    const std::optional<RowView> row = row_above(bytes_of(block));
    return row && check_payload(*block.get(), *row).ok() ? row : std::nullopt;
  }

  void write_key(const WrittenKey& written) {
    const uint16_t physical_db = written.db;
    const std::string_view key = written.key;
    const std::optional<uint16_t> db = databases_.logical(physical_db);
    if (!db) return;
    out_.use(*db);
    const RowRef counted = commit_.counted_row(physical_db, key);
    const std::optional<RowView> after = row_above(bytes_of(counted));
    const bool exists = after.has_value();
    const Overlay::Entry* const first = written.first_row;
    const bool existed =
        (first == nullptr ? exists : first->base_counted) && !databases_.flushed_here(physical_db);
    if (!exists) {
      if (existed || written.has_expired) out_.add({"DEL", key});
      return;
    }
    if (first == nullptr && !written.has_expired && !has_parts(*after))
      return;  // dead parts are swept
    const std::optional<RowView> before = first == nullptr ? after : checked(first->base);
    KeyCommands commands(tick_, {physical_db, key, *after}, record_, written, out_);
    if (existed && before && !written.has_expired && commands.write_changes(*before)) return;
    commands.write_whole(existed || written.has_expired);
  }

  const CommitView& commit_;
  Tick& tick_ = commit_.begin_reading();
  const TickDatabases& databases_ = commit_.databases();
  CommandWriter& out_;
  ChangeRecord record_ = commit_.record();
};

}  // namespace

std::optional<std::string> commands_of_commit(const CommitView& commit,
                                              std::optional<uint16_t>* selected,
                                              uint64_t most_bytes) {
  CommandWriter out(selected, most_bytes);
  return CommitCommands(commit, out).write() ? out.finish() : std::nullopt;
}

}  // namespace syntropy
