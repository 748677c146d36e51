#include "storage/merge/sites/site_merger.h"

#include <algorithm>

#include "storage/keyspace/checked_row.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/row/life.h"
#include "storage/row/merge.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {

SiteMerger::SiteMerger(Tick& tick, HlcStamp received, bool takes_back)
    : tick_(tick), late_(tick, std::max<HlcStamp>(received, 1)), takes_back_(takes_back) {
  store_.take_foreign_rows(TickStore::RowSource::kOtherSite);
}

Result<std::string> SiteMerger::expand(const SiteRow& delta) {
  const Result<RowView> sent = decode_row(delta.value);
  if (!sent.ok() || !is_collection(sent->kind) || is_spread(*sent) || !check_layout(*sent).ok())
    return Status::corruption("a delta is no collection");
  const Result<RowPlace*> at = store_.locate_given(delta.key);
  if (!at.ok()) return at.status();
  std::optional<RowView> stored;
  if (const RowRef& block = (*at)->row) {
    const Result<RowView> row = decode_row(block->value());
    const Status sound = row.ok() ? check_payload(*block.get(), *row) : row.status();
    if (!sound.ok()) return sound;
    stored = *row;
  }
  ExpandedDelta expanded = expand_delta(*sent, stored);
  if (expanded.is_exact && hash_of_row(delta.key, expanded.row) != delta.whole_hash)
    return Status::unavailable("a change doesn't fit the collection that is stored here");
  return std::move(expanded.row);
}

Status SiteMerger::merge(const SiteRow& row) {
  if (row.whole_hash == 0) {
    const Status merged = merge_whole(row.key, row.value);
    return merged.ok() ? note_surplus(row.key, row.value) : merged;
  }
  const Result<std::string> whole = expand(row);
  return whole.ok() ? merge_whole(row.key, *whole) : whole.status();
}

// A comparison may bring a dead part after this store has purged its key. Nothing would remove it again.
Result<bool> SiteMerger::is_part_of_purged_key(std::string_view row_key,
                                               std::string_view row_value) {
  if (!has_subkey(row_key)) return false;
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> part = key.ok() ? decode_row(row_value) : key.status();
  const Result<HlcStamp> newest = part.ok() ? newest_stamp_of(*part) : part.status();
  if (!newest.ok()) return newest.status();
  if (*newest > store_.purged_up_to(key->slot)) return false;
  std::string first_row_key;
  encode_row_key(key->db, key->key, {}, &first_row_key);
  const Result<RowPlace*> first = store_.locate_given(first_row_key);
  return first.ok() ? Result<bool>(!(*first)->row) : first.status();
}

Result<bool> SiteMerger::merge_news(std::string_view row_key, std::string_view row_value) {
  RowMerger merger(tick_);
  // A peer purges without waiting for a site that loads, or for an edge that only reads the key. So old
  // rows are news here, and no missing tombstone means anything.
  const SiteState& site = store_.shared().site;
  const auto slot = load_be<uint16_t>(row_key.data());
  if (site.is_loading(slot)) return merger.merge_copied(row_key, row_value);
  if (site.only_reads(row_key)) {
    const Result<bool> is_dead = is_part_of_purged_key(row_key, row_value);
    if (!is_dead.ok()) return is_dead.status();
    return *is_dead ? false : merger.merge_copied(row_key, row_value);
  }
  if (takes_back_) return merger.merge_copied(row_key, row_value);
  // The peer has every deletion that was purged here, so the old elements of a newer row need no check.
  const Result<RowPlace*> at = store_.locate_given(row_key);
  const Result<RowView> row = at.ok() ? decode_row(row_value) : at.status();
  if (!row.ok()) return row.status();
  const bool is_new = !(*at)->row && row->version.stamp > store_.purged_up_to(slot);
  return is_new ? merger.merge_row(row_key, row_value)
                : merger.merge_unless_purged(row_key, row_value);
}

Status SiteMerger::merge_whole(std::string_view row_key, std::string_view row_value) {
  // The hub has settled all conflicts of a key that this edge only reads.
  if (!store_.shared().site.only_reads(row_key)) {
    if (Status ready = late_.before_row(row_key, row_value); !ready.ok()) return ready;
  }
  const Result<bool> changed = merge_news(row_key, row_value);
  if (!changed.ok()) return changed.status();
  if (*changed) {
    ++counts_.changed;
    return {};
  }
  const RowView row = *decode_row(row_value);
  const bool is_live_key = !has_subkey(row_key) && !has_parts(row) && is_there(row, 0) &&
                           !row.expired(store_.shared().clock.wall_ms());
  if (is_live_key && !(*store_.locate_given(row_key))->row) ++counts_.refused;
  return {};
}

Status SiteMerger::drop(std::string_view row_key, HlcStamp watermark) {
  const Result<bool> removed =
      RowPurger(tick_).purge_row(row_key, watermark, RowPurger::LiveRow::kRemove);
  return removed.ok() ? note_surplus(row_key, {}) : removed.status();
}

// `hub_value` is empty if the hub has no such row. A part that was refused counts too: the edge may have purged
// its key after a deletion that the hub has lost.
Status SiteMerger::note_surplus(std::string_view row_key, std::string_view hub_value) {
  if (!store_.shared().site.only_reads(row_key)) return {};
  const Result<RowPlace*> at = store_.locate_given(row_key);
  if (!at.ok()) return at.status();
  const std::string_view own_value = (*at)->row ? (*at)->row->value() : std::string_view();
  if (own_value == hub_value) return {};
  const Result<RowView> row = decode_row(own_value.empty() ? hub_value : own_value);
  const Result<HlcStamp> newest = row.ok() ? newest_stamp_of(*row) : row.status();
  if (newest.ok()) counts_.surplus = std::max(counts_.surplus, *newest);
  return newest.status();
}

// Returns whether `own` had surplus. It has none if it is only behind, or if it is dead and the hub has purged it.
Result<bool> SiteMerger::remove_surplus(const SiteRow& of_hub, const RowView& own) {
  const Result<HlcStamp> newest = newest_stamp_of(own);
  if (!newest.ok()) return newest.status();
  if (of_hub.value.empty()) {
    const Result<bool> was_dead = RowPurger(tick_).purge_row(of_hub.key, *newest);
    const Status dropped = was_dead.ok() ? drop(of_hub.key, *newest) : was_dead.status();
    if (!dropped.ok()) return dropped;
    return !*was_dead && is_there(own, 0) && !own.expired(store_.shared().clock.wall_ms());
  }
  const Result<bool> copied = RowMerger(tick_).copy_row(of_hub.key, of_hub.value);
  if (!copied.ok()) return copied;
  std::string joined;
  syntropy::merge(own, *decode_row(of_hub.value), &joined);
  return joined != of_hub.value;
}

Status SiteMerger::mirror(const SiteRow& row) {
  const Result<RowPlace*> at = store_.locate_given(row.key);
  if (!at.ok()) return at.status();
  const RowRef stored = (*at)->row;
  if (!stored || !store_.shared().site.only_reads(row.key))
    return row.value.empty() ? Status() : merge(row);
  const Result<RowView> own = decode_row(stored->value());
  const Status sound = own.ok() ? check_payload(*stored.get(), *own) : own.status();
  const Result<bool> had_surplus = sound.ok() ? remove_surplus(row, *own) : sound;
  if (!had_surplus.ok()) return had_surplus.status();
  ++counts_.changed;
  if (!*had_surplus) return {};
  ++counts_.lost;
  // The history has no room for more.
  if (lost_bytes_ > kMaxConflictBytes) return {};
  lost_.emplace_back(row.key, without_histories(*own).value_or(std::string(stored->value())));
  lost_bytes_ += lost_.back().second.size();
  return {};
}

Result<SiteMergeCounts> SiteMerger::finish(SiteLosers* losers) {
  *losers = {late_.take_losers(), late_.take_own_losers()};
  counts_.conflicts = losers->theirs.size() + counts_.lost;
  std::vector<EncodedRow> all = std::move(lost_);
  all.insert(all.end(), losers->theirs.begin(), losers->theirs.end());
  all.insert(all.end(), losers->own.begin(), losers->own.end());
  if (Status kept = write_conflict(tick_, std::move(all)); !kept.ok()) return kept;
  return counts_;
}

}  // namespace syntropy
