// ChangedRanges: where a value differs from its original after several lists of splices. They turn
// those lists into one. They hold no bytes, because the changed value has them.
//
// Thread safety: a value.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/base/splices/splice.h"

namespace syntropy {

class ChangedRanges {
 public:
  /// Each change goes through the ranges. So their number is limited.
  static constexpr size_t kMaxRanges = 32;
  using Buffer = std::array<Splice, kMaxRanges>;

  /// Notes a change of the value, which has less than 4 GiB. Its offsets count in the value as the
  /// earlier changes have left it. False: there would be too many ranges, and this is of no more use.
  [[nodiscard]] bool add(Splices splices);

  /// The splices that turn the original into `changed`. They lie in `buffer`, and add bytes of `changed`.
  Splices splices_to(std::string_view changed, Buffer* buffer) const;

 private:
  struct Range {
    uint32_t offset;   // in the original
    uint32_t dropped;  // bytes of the original
    uint32_t added;    // bytes that stand in their place
  };

  bool add(const Splice& splice);

  std::array<Range, kMaxRanges> ranges_ = {};  // they ascend, and don't touch each other
  size_t size_ = 0;
};

}  // namespace syntropy
