// SiteMark: what a shard promises another site about each slot. A mark travels behind the rows that it
// speaks of. Each stage is the least that the shard has heard of the stage before, from all sites
// (mark_book.h).
//
// Thread safety: a value.
#pragma once

#include "storage/base/slot_stamps.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

struct SiteMark {
  /// All of the site's writes up to this stamp are before the mark, and it makes no more of them.
  SlotStamps sent;
  /// It has got all sites' writes up to this stamp. What its merges have made of them is before the mark.
  SlotStamps received;
  /// All its nodes have on disk what every site held when that site had received them.
  SlotStamps has;

  /// The same stamp for all stages and slots.
  static SiteMark of(HlcStamp stamp) {
    return {SlotStamps(stamp), SlotStamps(stamp), SlotStamps(stamp)};
  }

  SiteMark only(const SlotRanges& slots, HlcStamp outside = 0) const {
    return {sent.only(slots, outside), received.only(slots, outside), has.only(slots, outside)};
  }
  void raise(const SiteMark& other) {
    sent.raise(other.sent);
    received.raise(other.received);
    has.raise(other.has);
  }
  void lower(const SiteMark& other) {
    sent.lower(other.sent);
    received.lower(other.received);
    has.lower(other.has);
  }
  bool operator==(const SiteMark&) const = default;
};

/// SiteMarks::has, but not below the watermark, which a founder brings along from before its first mark.
inline SlotStamps proven_marks(const SiteMarks& marks) {
  SlotStamps has = marks.has;
  has.raise(marks.watermark.only(SlotRanges::all().difference(marks.unloaded())));
  return has;
}

}  // namespace syntropy
