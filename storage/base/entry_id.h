// EntryId: the id of a stream's entry, as in Redis: milliseconds and a sequence number.
//
// Thread safety: a value.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

namespace syntropy {

struct EntryId {
  uint64_t ms = 0;
  uint64_t sequence = 0;

  static constexpr EntryId max() { return {UINT64_MAX, UINT64_MAX}; }

  /// nullopt: this is max().
  std::optional<EntryId> next() const {
    if (*this == max()) return std::nullopt;
    return EntryId{sequence == UINT64_MAX ? ms + 1 : ms, sequence + 1};
  }
  /// nullopt: this is 0-0.
  std::optional<EntryId> previous() const {
    if (*this == EntryId{}) return std::nullopt;
    return EntryId{sequence == 0 ? ms - 1 : ms, sequence - 1};
  }
  /// "1700000000000-0"
  std::string text() const { return std::to_string(ms) + '-' + std::to_string(sequence); }

  auto operator<=>(const EntryId&) const = default;
};

}  // namespace syntropy
