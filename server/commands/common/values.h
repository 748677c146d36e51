// A stored value as the payload of DUMP, RESTORE and MIGRATE.
//
// Thread safety: as the tick.
#pragma once

#include <string>

#include "storage/keyspace/tick.h"
#include "storage/types/stored_value.h"

namespace syntropy {

/// What DUMP answers for a value of whatever type.
std::string dump_payload(Tick& tick, const StoredValue& stored);

/// Before a document goes to a Redis replica: logs that it needs the JSON module, once in this process.
void warn_once_of_documents();

}  // namespace syntropy
