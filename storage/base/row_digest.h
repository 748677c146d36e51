// RowDigest: what is known of a row by those who only have to tell it from others.
//
// Source: XXH3, 128 bits, over the encoded value, seeded with XXH3, 64 bits, of the encoded key.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <string_view>

namespace syntropy {

struct RowDigest {
  /// Only so many of the upper bits of `high` count.
  static constexpr int kHighBits = 28;

  uint64_t low = 0;
  uint64_t high = 0;
};

/// `key_hash`: XXH3, 64 bits, of the encoded key.
RowDigest digest_row(uint64_t key_hash, std::string_view value);

}  // namespace syntropy
