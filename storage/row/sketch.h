// Sketch: the payload of a kSketch row, a string that PFADD or PFMERGE has written.
//
//   payload := changed:version expiry_version:version hyperloglog        canonical (hyperloglog.h)
//
// As a counter does, it keeps the version of the write that began the value. Two of one version merge to
// their union. SET and DEL make a new version, which wins.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/row/row.h"

namespace syntropy {

struct Sketch {
  Version version;             // of the row
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
  Version changed;             // the newest change to anything in it
  Version expiry_version;
  std::string_view bytes;  // as clients see them; not owned
};

/// kCorruption when the payload of `row`, a kSketch, is too short.
Result<Sketch> parse_sketch(const RowView& row);
/// Looks at the registers as well.
Status check_sketch(const RowView& row);
/// The encoded row.
std::string encode_sketch(const Sketch& sketch);

/// merge() of two rows of one version. False, and nothing is appended, if neither is a sketch.
bool merge_sketches(const RowView& a, const RowView& b, std::string* out);

}  // namespace syntropy
