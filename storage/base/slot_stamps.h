// SlotStamps: one stamp for each slot, kept as runs of slots with the same stamp.
//
//   bytes := count:varint run*count       count >= 1; neighbours have different stamps
//   run   := slots:varint stamp:varint    the runs cover all slots, in their order
//   Check: stamp 5 for the slots 0 to 2, and 0 for all others, is 02 03 05 FD 7F 00.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/hlc.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

class SlotStamps {
 public:
  struct Run {
    SlotRange slots;
    HlcStamp stamp = 0;

    bool operator==(const Run&) const = default;
  };

  SlotStamps() : SlotStamps(0) {}
  /// The same stamp for all slots.
  explicit SlotStamps(HlcStamp stamp) : runs_{{{0, kSlotCount - 1}, stamp}} {}
  /// `inside` for those slots, and `outside` for all others.
  SlotStamps(const SlotRanges& slots, HlcStamp inside, HlcStamp outside = 0);

  const std::vector<Run>& runs() const { return runs_; }
  HlcStamp at(uint16_t slot) const;
  /// The least stamp among the slots. UINT64_MAX: there are no slots.
  HlcStamp least(const SlotRanges& slots) const;
  /// The slots whose stamp is below the other's.
  SlotRanges below(const SlotStamps& other) const;
  /// These stamps for the slots, and `outside` for all others.
  SlotStamps only(const SlotRanges& slots, HlcStamp outside = 0) const;

  /// Each slot gets the greater, or the lesser, of its two stamps.
  void raise(const SlotStamps& other);
  void lower(const SlotStamps& other);

  void encode(std::string* out) const;
  /// Takes one off the front of `reader`. False: the bytes are not what encode() writes.
  bool decode(ByteReader* reader);

  bool operator==(const SlotStamps&) const = default;

 private:
  template <class Choose>
  SlotStamps combine(const SlotStamps& other, const Choose& choose) const;
  void append(uint32_t end, HlcStamp stamp);

  std::vector<Run> runs_;
};

}  // namespace syntropy
