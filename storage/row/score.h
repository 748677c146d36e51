// Score: the value of a sorted set's member, as eight bytes that sort as the numbers do.
//
// They are the IEEE 754 double, big-endian, with the sign bit flipped; of a negative number all bits.
// 1.0 is BF F0 00 00 00 00 00 00. Minus zero is stored as zero, and NaN is no score.
//
// Thread safety: pure functions.
#pragma once

#include <bit>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/coding.h"

namespace syntropy {

inline constexpr size_t kScoreBytes = 8;
inline constexpr uint64_t kScoreSign = uint64_t{1} << 63;

inline std::string encode_score(double score) {
  const auto bits = std::bit_cast<uint64_t>(score == 0 ? 0.0 : score);
  std::string bytes;
  put_fixed64_be(&bytes, (bits & kScoreSign) != 0 ? ~bits : bits ^ kScoreSign);
  return bytes;
}

/// Reads the first kScoreBytes, which must be there.
inline double decode_score(std::string_view bytes) {
  const auto bits = load_be<uint64_t>(bytes.data());
  return std::bit_cast<double>((bits & kScoreSign) != 0 ? bits ^ kScoreSign : ~bits);
}

/// The score as an integer. Unset: it has a fraction, or is so large that doubles skip integers there.
inline std::optional<int64_t> whole_score(double score) {
  constexpr double kMaxExact = 9007199254740992.0;  // 2^53
  if (!(std::abs(score) < kMaxExact) || std::trunc(score) != score) return std::nullopt;
  return static_cast<int64_t>(score);
}

inline bool is_score(std::string_view bytes) {
  return bytes.size() == kScoreBytes && !std::isnan(decode_score(bytes)) &&
         encode_score(decode_score(bytes)) == bytes;
}

}  // namespace syntropy
