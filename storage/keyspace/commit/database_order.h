// SWAPDB in a shard or at a site. Which physical database each of the clients' numbers stands for is a row
// beside the libraries (storage/row/library_row.h), so it is logged, compared and merged like a string.
//
//   name  := 00 "databases"
//   value := physical:u16*        little-endian; databases behind them keep their numbers
//
// Invariant: at a site, each commit leaves the databases in the order of that row. Without the row, each
// database has its own number. A store that is no site goes by its meta record, and only WATCH reads the row.
//
// Thread safety: as the tick, which holds the lock exclusively.
#pragma once

#include <string>

#include "storage/base/status.h"
#include "storage/keyspace/tick_store.h"

namespace syntropy {

const std::string& database_order_row_key();

/// Writes the row for the tick's present order. A failure is in the tick's error().
void write_database_order(TickStore& store);

/// Gives the tick the order of the row, if it has changed or removed that. kInvalidArgument: the row
/// names a database that this node doesn't have.
Status apply_database_order(TickStore& store);

}  // namespace syntropy
