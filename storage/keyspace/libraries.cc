#include "storage/keyspace/libraries.h"

#include <algorithm>

#include "storage/keyspace/tick.h"
#include "storage/row/library_row.h"

namespace syntropy {

void walk_library_rows(TickRows& rows, const TickRows::Visitor& visit) {
  std::string begin;
  std::string end;
  encode_row_position(library_slot(), kLibraryDb, 0, &begin);
  encode_row_position(library_slot(), kLibraryDb + 1, 0, &end);
  rows.walk(begin, end, [&](std::string_view key, std::string_view value) {
    return !is_library_row(key) || visit(key, value);
  });
}

void walk_library_rows(Tick& tick, const TickRows::Visitor& visit) {
  walk_library_rows(tick.store().rows(), [&](std::string_view key, std::string_view value) {
    return !holds_code(key) || visit(key, value);
  });
}

LibrarySlotParts parts_in_library_slot(TickRows& rows) {
  LibrarySlotParts found;
  rows.walk(part_records_of_slot(kPartSummaryPrefix, library_slot()),
            part_records_of_slot(kPartSummaryPrefix, library_slot() + 1U),
            [&](std::string_view key, std::string_view) {
              const Result<PartOwner> owner = owner_of_record(key);
              (owner.ok() && owner->db == kLibraryDb ? found.of_feeds : found.of_keys) = true;
              return true;
            });
  return found;
}

LibrarySlotParts parts_in_library_slot(Tick& tick) {
  return parts_in_library_slot(tick.store().rows());
}

void walk_saved_library_rows(Tick& tick, const TickRows::Visitor& visit) {
  walk_library_rows(tick.store().rows(), [&](std::string_view key, std::string_view value) {
    return !is_saved_with_libraries(key) || visit(key, value);
  });
}

size_t count_live_library_rows(Tick& tick) {
  size_t count = 0;
  walk_library_rows(tick.store().rows(), [&](std::string_view, std::string_view value) {
    const Result<RowView> row = decode_row(value);
    count += row.ok() && row->kind != RowKind::kTombstone ? 1 : 0;
    return true;
  });
  return count;
}

std::vector<StoredLibrary> read_libraries(Tick& tick) {
  TickRows& rows = tick.store().rows();
  if (tick.has_writes()) rows.note_uncommitted();
  std::vector<StoredLibrary> libraries;
  if (const Status readable = tick.store().shared().check_readable(); !readable.ok()) {
    rows.fail(readable);
    return libraries;
  }
  walk_library_rows(tick, [&](std::string_view key, std::string_view value) {
    const std::string_view name = decode_row_key(key)->key.substr(kLibraryPrefix.size());
    const Result<RowView> row = decode_row(value);
    if (!row.ok()) {
      rows.fail_at(name, row.status());
    } else if (row->kind == RowKind::kString) {
      libraries.push_back({std::string(name), std::string(row->payload), row->version});
    }
    return row.ok();
  });
  std::sort(libraries.begin(), libraries.end(),
            [](const StoredLibrary& a, const StoredLibrary& b) { return a.version < b.version; });
  return libraries;
}

Status write_library(Tick& tick, std::string_view name, std::optional<std::string_view> code) {
  TickStore& store = tick.store_to_write();
  if (store.shared().databases.count > kLibraryDb) {
    return Status::invalid_argument("functions need 'databases' to be at most " +
                                    std::to_string(kLibraryDb));
  }
  const TickRows::UseDisk disk(store.rows());
  std::string row_key;
  encode_row_key(kLibraryDb, std::string(kLibraryPrefix).append(name), {}, &row_key);
  RowPlace& at = store.rows().locate(kLibraryDb, row_key);
  if (!at.known) return store.rows().outcome();
  store.shared().databases.library_epoch |= 1;
  const RowKind kind = code ? RowKind::kString : RowKind::kTombstone;
  store.write_row(at, RowView{kind, store.next_version(at), 0, code.value_or("")});
  return store.rows().error();
}

}  // namespace syntropy
