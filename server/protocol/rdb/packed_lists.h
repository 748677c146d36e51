// The four forms in which redis-server packs a small collection into one string: what is in them, as
// texts. A number is its decimal digits.
//
//   listpack := bytes:u32 count:u16 entry* %xFF     entry: kind and length, bytes, length backwards
//   ziplist  := bytes:u32 tail:u32 count:u16 entry* %xFF      entry: length before, kind, bytes
//   intset   := width:u32 count:u32 integer*        2, 4 or 8 bytes wide
//   zipmap   := count:u8 *(length name length free:u8 value *free) %xFF             (little-endian)
//
// Thread safety: none.
// Source: the formats of redis-server 2.4 to 8.4 as they are documented; check vectors in
// tests/server/protocol/packed_lists_test.cc.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// kPlain: the bytes are one text, as in a list's node for a large element.
enum class PackedForm : uint8_t { kListpack, kZiplist, kIntset, kZipmap, kPlain };

/// Yields the texts one at a time, so that its caller can count before it keeps them. A zipmap has
/// names and values in turn.
class PackedReader {
 public:
  /// `bytes` must outlive this.
  PackedReader(PackedForm form, std::string_view bytes);

  /// The next text. nullopt at the end, or after an error.
  std::optional<std::string> next();
  /// kCorruption if the bytes so far are ill-formed. The count in the head is checked at the end.
  Status status() const;

 private:
  enum class State : uint8_t { kReading, kEnded, kIllFormed };

  const PackedForm form_;
  std::string_view rest_;
  State state_ = State::kReading;
  std::optional<uint64_t> told_count_;  // nullopt: the head doesn't say
  uint64_t count_ = 0;
  uint64_t width_ = 0;  // of an intset's numbers, in bytes
};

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
