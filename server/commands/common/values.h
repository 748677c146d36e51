// Values of any type on their way between rows and Redis' RDB format: for DUMP and RESTORE, MIGRATE, SYNC,
// and the copy of a redis-server.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/protocol/rdb/rdb_value.h"
#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/types/stored_value.h"

namespace syntropy {

/// A collection's living elements.
RdbValue rdb_value(Tick& tick, const StoredValue& stored);

/// What DUMP answers for a value of whatever type.
std::string dump_payload(Tick& tick, const StoredValue& stored);

/// Writes the value, whatever was at the key. `expires_at_ms` as Tick::put()'s.
void write_value(Tick& tick, uint16_t db, std::string_view key, const RdbValue& value,
                 uint64_t expires_at_ms);

/// Adds a further piece of a collection (server/protocol/rdb/rdb_reader.h) to the key, which keeps its expiry.
/// An absent key is made. kInvalidArgument, with nothing written: the piece is a string, the key holds
/// another type, or the entries of a stream don't come behind those that are there.
Status append_value(Tick& tick, uint16_t db, std::string_view key, const RdbValue& piece);

}  // namespace syntropy
