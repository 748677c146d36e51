// The code of libraries of functions, as a tick reads and writes it (storage/row/library_row.h).
// All of this reads the disk whatever the tier. If a read fails, the tick's error() says so.
//
// Thread safety: as the tick.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/tick_store.h"

namespace syntropy {

class Tick;

struct StoredLibrary {
  std::string name;
  std::string code;
  Version version;
};

/// Those that aren't deleted, the oldest first. Needs no lock.
std::vector<StoredLibrary> read_libraries(Tick& tick);
/// Shows the rows that hold their code, with the tombstones.
void walk_library_rows(Tick& tick, const TickRows::Visitor& visit);
/// Shows those rows, and the others for which is_saved_with_libraries() holds.
void walk_saved_library_rows(Tick& tick, const TickRows::Visitor& visit);
/// Shows the rows with code, those of what is set aside, and the first rows of feeds.
void walk_library_rows(TickRows& rows, const TickRows::Visitor& visit);

/// Whose parts the slot of the libraries has, dead ones too.
struct LibrarySlotParts {
  bool of_feeds = false;
  bool of_keys = false;
};
LibrarySlotParts parts_in_library_slot(TickRows& rows);
LibrarySlotParts parts_in_library_slot(Tick& tick);

/// Of all those rows, how many are no tombstones.
size_t count_live_library_rows(Tick& tick);

/// Stores the code; nullopt deletes it. Needs the lock exclusively. kInvalidArgument if clients
/// have so many databases that none is left for libraries.
Status write_library(Tick& tick, std::string_view name, std::optional<std::string_view> code);

}  // namespace syntropy
