// Stores up to format 3 have a node's own records among their meta records, under the same names.
//
// OwnRecords::open() moves them in three steps, so that a kill at any point loses none:
//   1. It writes the log back, so that the records are in the tables alone.
//   2. It writes them to the node's own file. That file doesn't count yet, because the tables have no anchor.
//   3. In one batch of the tables, it erases the records and puts the anchor.
//
// Thread safety: one thread, which opens the store.
#pragma once

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/own/own_format.h"

namespace syntropy {

/// The meta records of `store` that are a node's own; the serial is 0. Errors are the engine's.
Result<OwnImage> read_stored_own_records(Engine& store);

}  // namespace syntropy
