// WriteProgress: how far the writes of one peer have arrived, for each slot. SITE AWAIT waits for it.
//
// A stamp alone doesn't say so. The clock of a primary that was replaced may have been ahead of its
// successor's. So a moment of a site is the epoch of the slot's owner, and then that owner's stamp.
//
// Thread safety: a value.
#pragma once

#include <compare>
#include <cstdint>

#include "storage/base/slot_stamps.h"

namespace syntropy {

struct SiteMoment {
  uint64_t epoch = 0;  // LedSlots::epoch
  HlcStamp stamp = 0;

  auto operator<=>(const SiteMoment&) const = default;
};

class WriteProgress {
 public:
  /// The peer's writes to these slots have arrived up to that moment.
  void note(const SlotRanges& slots, const SiteMoment& moment) {
    const SlotStamps epoch(slots, moment.epoch);
    clocks_ = clocks_.only(SlotRanges::all().difference(epochs_.below(epoch)));
    clocks_.raise(SlotStamps(slots.difference(epoch.below(epochs_)), moment.stamp));
    epochs_.raise(epoch);
  }
  SiteMoment at(uint16_t slot) const { return {epochs_.at(slot), clocks_.at(slot)}; }
  /// Of the latest owners.
  const SlotStamps& clocks() const { return clocks_; }

 private:
  SlotStamps epochs_;
  SlotStamps clocks_;
};

}  // namespace syntropy
