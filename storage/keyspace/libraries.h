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
/// Shows those rows, and those of what is set aside.
void walk_library_rows(TickRows& rows, const TickRows::Visitor& visit);
/// Of all those rows, how many are no tombstones.
size_t count_live_library_rows(Tick& tick);

/// Stores the code; nullopt deletes it. Needs the lock exclusively. kInvalidArgument if clients
/// have so many databases that none is left for libraries.
Status write_library(Tick& tick, std::string_view name, std::optional<std::string_view> code);

}  // namespace syntropy
