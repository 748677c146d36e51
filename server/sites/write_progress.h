// WriteProgress: how far the writes of one peer have arrived, for each slot. SITE AWAIT waits for it.
//
// A stamp alone doesn't say so. The clock of a primary that was replaced may have been ahead of its
// successor's. So a moment of a site is the epoch of the slot's owner, and then that owner's stamp.
// A node that starts from an old copy keeps its epoch, and its clock may go back. So a moment names its writer too.
//
// Thread safety: a value.
#pragma once

#include <cstdint>

#include "storage/base/slot_stamps.h"
#include "storage/row/version.h"

namespace syntropy {

inline void set_slots(SlotStamps* numbers, const SlotRanges& slots, uint64_t number) {
  numbers->lower(SlotStamps(slots, 0, UINT64_MAX));
  numbers->raise(SlotStamps(slots, number));
}

struct SiteMoment {
  uint64_t epoch = 0;  // LedSlots::epoch
  HlcStamp stamp = 0;
  WriterId writer = 0;
};

class WriteProgress {
 public:
  /// The peer's writes to these slots have arrived up to that moment, which is the latest of its node.
  void note(const SlotRanges& slots, const SiteMoment& moment) {
    const SlotRanges taken = slots.difference(SlotStamps(moment.epoch).below(epochs_));
    set_slots(&epochs_, taken, moment.epoch);
    set_slots(&clocks_, taken, moment.stamp);
    set_slots(&writers_, taken, moment.writer);
  }
  /// `is_fresh`: the peer has sent all that it had at some time after the moment was taken.
  bool has(uint16_t slot, const SiteMoment& moment, bool is_fresh) const {
    if (epochs_.at(slot) != moment.epoch) return epochs_.at(slot) > moment.epoch;
    return clocks_.at(slot) >= moment.stamp && (is_fresh || writers_.at(slot) == moment.writer);
  }
  /// Of the latest owners.
  const SlotStamps& clocks() const { return clocks_; }

 private:
  SlotStamps epochs_;
  SlotStamps clocks_;
  SlotStamps writers_;
};

}  // namespace syntropy
