// Version: the stamp that orders all writes of one row across the whole cluster.
//
// A version is a hybrid logical clock stamp (storage/base/hlc.h) and the id of the writer whose
// clock it is. No two writes of one row carry the same version, and the greater one wins
// (storage/row/merge.h).
//
// Thread safety: a value.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "storage/base/coding.h"
#include "storage/base/hlc.h"

namespace syntropy {

/// Random, chosen once when a data directory is made; 0 is no writer.
using WriterId = uint64_t;

struct Version {
  HlcStamp stamp = 0;
  WriterId writer = 0;

  auto operator<=>(const Version&) const = default;

  /// The milliseconds since the Unix epoch at which the write was stamped.
  uint64_t wall_ms() const { return stamp >> 16; }
};

/// Above all versions with that stamp.
constexpr Version all_up_to(HlcStamp stamp) { return {stamp, UINT64_MAX}; }

// version := stamp:u64 writer:u64, little-endian.

inline void put_version(std::string* out, Version version) {
  put_fixed64_le(out, version.stamp);
  put_fixed64_le(out, version.writer);
}

inline void write_version(ByteWriter* writer, Version version) {
  writer->write_le<uint64_t>(version.stamp);
  writer->write_le<uint64_t>(version.writer);
}

inline bool read_version(ByteReader* reader, Version* version) {
  return reader->read_fixed64_le(&version->stamp) && reader->read_fixed64_le(&version->writer);
}

}  // namespace syntropy
