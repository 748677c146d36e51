// The stamp of the last SWAPDB in a shard, for a watch that goes on at another member. It is the version of a row
// beside the libraries (storage/row/library_row.h). The order of the databases itself is a meta record.
//
//   name := 00 "databases"        a string, whose value nobody reads
//
// Thread safety: as the tick, which holds the lock exclusively.
#pragma once

#include <string>

#include "storage/keyspace/tick_store.h"

namespace syntropy {

const std::string& database_order_row_key();

/// Writes the row. Errors go to the tick.
void note_database_swap(TickStore& store);

}  // namespace syntropy
