// The four forms in which redis-server packs a small collection into one string: what is in them, as
// texts. A number is its decimal digits.
//
//   listpack := bytes:u32 count:u16 entry* %xFF     entry: kind and length, bytes, length backwards
//   ziplist  := bytes:u32 tail:u32 count:u16 entry* %xFF      entry: length before, kind, bytes
//   intset   := width:u32 count:u32 integer*        2, 4 or 8 bytes wide
//   zipmap   := count:u8 *(length name length free:u8 value *free) %xFF             (little-endian)
//
// All fail with kCorruption for what is none of theirs. The texts take no more than a few times the
// bytes they are read from.
//
// Thread safety: pure functions.
// Source: the formats of redis-server 2.4 to 8.4 as they are documented; check vectors in
// tests/resp/packed_lists_test.cc.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

Result<std::vector<std::string>> read_listpack(std::string_view bytes);
Result<std::vector<std::string>> read_ziplist(std::string_view bytes);
Result<std::vector<std::string>> read_intset(std::string_view bytes);
/// Names and values in turn.
Result<std::vector<std::string>> read_zipmap(std::string_view bytes);

/// Makes a listpack of less than 4 GiB.
class ListpackWriter {
 public:
  void text(std::string_view text);
  /// Redis reads it as a signed number.
  void number(uint64_t value);
  std::string finish() const;

 private:
  void end_entry(size_t begin);

  std::string entries_;
  size_t count_ = 0;
};

}  // namespace syntropy
