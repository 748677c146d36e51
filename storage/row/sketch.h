// The former names of storage/row/joinable.h, for keyspace_overrun.cc and derived_events.cc.
#pragma once

#include "storage/row/joinable.h"

namespace syntropy {

struct Sketch {
  Version version;
  uint64_t expires_at_ms = 0;
  Version changed;
  Version expiry_version;
  std::string_view bytes;
};

inline Result<Sketch> parse_sketch(const RowView& row) {
  if (row.kind != RowKind::kSketch) return Status::corruption("no HyperLogLog");
  const Result<Joinable> value = parse_joinable(row);
  if (!value.ok()) return value.status();
  return Sketch{row.version, row.expires_at_ms, value->changed, value->expiry_version,
                value->state};
}

inline std::string encode_sketch(const Sketch& sketch) {
  return encode_joinable(RowKind::kSketch, {sketch.version, sketch.expires_at_ms, sketch.changed,
                                            sketch.expiry_version, sketch.bytes});
}

}  // namespace syntropy
