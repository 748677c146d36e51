// MarkBook: how a primary comes from the marks of other sites to its own, and to the watermark.
// It works in rounds:
//
//   1. begin() takes the least of the peers' marks, for each stage and slot. A missing mark is 0. A core
//      site or a hub counts for all slots that it shares, and an edge only for those that it writes. An
//      awaited edge counts from its invitation on.
//   2. The primary stores what to_store() says, and waits until all nodes of its shard have synced its log.
//   3. finish() makes its own mark:
//
//        sent     = the shard's clock at step 2, but not above the date
//        received = the least of that and the peers' `sent`
//        has      = the least of its `received` before and the peers' `received`
//
// The watermark is the least of its `has` before and the peers' `has`. A hub lowers its mark to those of
// the sites whose rows it passes on.
//
// Invariants
//   1. No mark promises a greater `has` than all nodes of the shard have stored. So a site whose stored
//      `has` is below a peer's watermark has come from an old copy.
//   2. A slot that is not loaded has the mark 0.
//
// Thread safety: one thread. No I/O, no clock.
#pragma once

#include <cstdint>
#include <map>

#include "server/sites/site_mark.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

class MarkBook {
 public:
  /// What one round goes by.
  struct Round {
    SlotRanges slots;       // that the shard leads
    SiteMark of_all;        // UINT64_MAX for a slot that no peer counts for
    SiteMark of_edges;      // the same, of this site's edges alone
    SiteMark before;        // the shard's own
    SlotRanges sourceless;  // of `slots`, those that it can't expect from a peer

    /// The marks to store in place of `stored`. `owned` has `slots`, and those that are about to leave.
    SiteMarks to_store(SiteMarks stored, const SlotRanges& owned) const;
    /// Of the slots that are not in `unloaded`.
    SlotStamps has(const SlotRanges& unloaded) const;
  };

  /// Forgets all marks. They hold only for one reign of a primary, and one SiteList::digest().
  void reset();
  void receive(SiteId site, const SiteMark& mark) { heard_[site].raise(mark); }
  /// A node of the site says that it has stored no more than that, for these slots.
  void limit(SiteId site, const SlotRanges& slots, const SlotStamps& has);
  /// A core site says that it has not loaded these slots. If all do, the founder begins them empty.
  void note_unloaded(SiteId site, const SlotRanges& slots) { unloaded_[site].add(slots); }

  Round begin(const SiteList& list, const SlotRanges& slots) const;
  /// `clock`: the stamp for `sent`. `unloaded`: of the marks that were stored.
  void finish(const Round& round, HlcStamp clock, const SlotRanges& unloaded);

  /// For an edge of this site, or for any other peer.
  const SiteMark& mark_for(bool is_own_edge) const { return is_own_edge ? for_edges_ : for_cores_; }
  /// Grows when those change.
  uint64_t version() const { return version_; }
  /// The least `sent` of the site for the slots. UINT64_MAX: it counts for none of them.
  HlcStamp sent_by(const SiteList& list, const Site& site, const SlotRanges& slots) const;

 private:
  SiteMark counted_mark(const SiteList& list, const Site& site) const;

  std::map<SiteId, SiteMark> heard_;
  std::map<SiteId, SlotRanges> unloaded_;
  SiteMark own_;
  SiteMark for_cores_;
  SiteMark for_edges_;
  uint64_t version_ = 0;
};

}  // namespace syntropy
