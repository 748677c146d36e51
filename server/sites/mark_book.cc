#include "server/sites/mark_book.h"

namespace syntropy {

SlotStamps MarkBook::Round::has(const SlotRanges& unloaded) const {
  SlotStamps stamps = before.received;
  stamps.lower(of_all.received);
  return stamps.only(slots.difference(unloaded));
}

SiteMarks MarkBook::Round::to_store(SiteMarks stored, const SlotRanges& owned) const {
  // The founder's first marks. A slot that this shard gets without its rows is then copied from a peer.
  if (stored.has == SlotStamps(SiteMarks::kLoaded)) stored = stored.only(owned);
  stored.has.raise(SlotStamps(sourceless, SiteMarks::kLoaded));
  const SlotRanges unloaded = stored.unloaded();
  SlotStamps watermark = before.has;
  watermark.lower(of_all.has);
  stored.has = proven_marks(stored);
  stored.raise({has(unloaded), watermark.only(slots.difference(unloaded))});
  return stored;
}

void MarkBook::reset() {
  heard_.clear();
  unloaded_.clear();
  own_ = for_cores_ = for_edges_ = {};
  ++version_;
}

void MarkBook::limit(SiteId site, const SlotRanges& slots, const SlotStamps& has) {
  heard_[site].has.lower(has.only(slots, UINT64_MAX));
}

SiteMark MarkBook::counted_mark(const SiteList& list, const Site& site) const {
  const auto found = heard_.find(site.id);
  const SiteMark mark = found != heard_.end() ? found->second : SiteMark();
  if (site.is_edge()) return mark.only(site.scope.write_slots(), UINT64_MAX);
  return list.own().is_edge() ? mark.only(list.own().scope.read_slots(), UINT64_MAX) : mark;
}

HlcStamp MarkBook::sent_by(const SiteList& list, const Site& site, const SlotRanges& slots) const {
  return counted_mark(list, site).sent.least(slots);
}

MarkBook::Round MarkBook::begin(const SiteList& list, const SlotRanges& slots) const {
  Round round{slots, SiteMark::of(UINT64_MAX), SiteMark::of(UINT64_MAX), own_, slots};
  const bool is_founder = !list.own().is_edge() && list.own().number == 0;
  for (const Site* const site : list.peers()) {
    (site->is_edge() ? round.of_edges : round.of_all).lower(counted_mark(list, *site));
    if (site->is_edge()) continue;
    const auto lacks = is_founder ? unloaded_.find(site->id) : unloaded_.end();
    round.sourceless =
        lacks != unloaded_.end() ? round.sourceless.intersection(lacks->second) : SlotRanges();
  }
  for (const Site& site : list.sites) {
    if (list.awaits(site)) round.of_edges.lower(counted_mark(list, site));
  }
  round.of_all.lower(round.of_edges);
  // Its deletions are offline work, which it brings when it rejoins.
  if (list.own().is_retired() && list.own().is_standalone) round.of_all = SiteMark();
  return round;
}

void MarkBook::finish(const Round& round, HlcStamp clock, const SlotRanges& unloaded) {
  own_.sent = SlotStamps(round.slots.difference(unloaded), clock);
  own_.received = own_.sent;
  own_.received.lower(round.of_all.sent);
  own_.has = round.has(unloaded);
  for_cores_ = for_edges_ = own_;
  for_cores_.lower(round.of_edges);
  for_edges_.lower(round.of_all);
  ++version_;
}

}  // namespace syntropy
