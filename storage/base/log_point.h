// LogPoint: a place in a replication log (storage/engine/lineage.h).
//
//   point := lineage:20 offset:varint
//
// Thread safety: a value and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/lineage_id.h"

namespace syntropy {

/// A point of a history: everything that its lineage, and those before it, hold up to the offset.
struct LogPoint {
  LineageId lineage;
  uint64_t offset = 0;

  bool operator==(const LogPoint&) const = default;
};

inline void put_log_point(const LogPoint& point, std::string* out) {
  out->append(point.lineage.bytes());
  put_varint64(out, point.offset);
}

/// False if the next bytes are not what put_log_point() writes.
inline bool read_log_point(ByteReader* reader, LogPoint* point) {
  std::string_view lineage;
  if (!reader->read_bytes(LineageId::kBytes, &lineage)) return false;
  point->lineage = *LineageId::from_bytes(lineage);
  return reader->read_varint64(&point->offset);
}

}  // namespace syntropy
