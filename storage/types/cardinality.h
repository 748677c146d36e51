// What PFADD, PFCOUNT and PFMERGE do. Errors are those of HyperLogLog::unite(). A key of another type
// gives kInvalidArgument too.
//
// Thread safety: as the tick.
#pragma once

#include <span>
#include <string_view>

#include "storage/keyspace/tick.h"
#include "storage/row/hyperloglog.h"

namespace syntropy {

/// Unites `registers` with those at the key, if it exists.
Status read_registers(Tick& tick, uint16_t db, std::string_view key, HyperLogLog* registers);
/// What read_registers() would estimate of this key alone.
Result<uint64_t> estimate_elements(Tick& tick, uint16_t db, std::string_view key);
/// `registers` include those at the key. It keeps its expiry.
void write_registers(Tick& tick, uint16_t db, std::string_view key, const HyperLogLog& registers);
/// True if the key is new or a register has changed.
Result<bool> observe_elements(Tick& tick, uint16_t db, std::string_view key,
                              std::span<const std::string_view> elements);

}  // namespace syntropy
