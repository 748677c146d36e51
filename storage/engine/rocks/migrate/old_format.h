// The stores of formats 1 and 2, which versions before 2.0 left after a clean stop. They are tables alone,
// without the write-ahead log of storage/engine/logged/. Format 2 says that the store has held a value in
// parts; a store of the present format has the record `parts` for that.
//
// Thread safety: one thread, which opens the store.
#pragma once

#include <cstdint>

#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

inline constexpr uint32_t kPartsStoreFormat = 2;

/// Gives the tables of a new or older store kStoreFormat, in one batch. Call it before the write-ahead log is
/// opened: a version that would ignore that log must refuse the store. The first checkpoint makes the number
/// durable. Errors are the engine's.
Status raise_format(Engine& tables);

}  // namespace syntropy
