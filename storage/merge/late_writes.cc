#include "storage/merge/late_writes.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/collection_writer.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/tick_scan.h"
#include "storage/merge/copy_version.h"
#include "storage/merge/document_contests.h"
#include "storage/merge/history_conflicts.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/long_string.h"
#include "storage/row/merge.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// All rows here are checked.

// The last write to the value. Of a long string or a joinable row, it may be that of the expiry.
Version last_write(const RowView& row) {
  switch (layout_of(row.kind)) {
    case Layout::kCounter: {
      Version last = row.version;
      const Result<Counter> counter = parse_counter(row);
      for (const CounterEntry& entry : counter->entries)
        last = std::max(last, Version{entry.stamp, entry.writer});
      return last;
    }
    case Layout::kJoinable:
      return parse_joinable(row)->changed;
    case Layout::kLongString:
      return parse_long_string(row)->changed;
    case Layout::kPiece:
      return parse_piece(row)->changed;
    case Layout::kPlain:
    case Layout::kCollection:
      break;
  }
  return row.version;
}

Version key_expiry_version(const RowView& row) {
  if (is_collection(row.kind)) return parse_collection(row)->head.expiry_version;
  const bool is_long = layout_of(row.kind) == Layout::kLongString;
  return is_long ? parse_long_string(row)->expiry_version : expiry_version_of(row);
}

// Whether a write at `late` would replace the row, although the value has grown since.
bool would_erase_growth(Version late, const RowView& row) {
  const Version last = last_write(row);
  return row.version < late && late.stamp < last.stamp && last != key_expiry_version(row);
}

bool would_erase_growth(const RowView& late, const RowView& own) {
  return own.version < late.version && would_erase_growth(last_write(late), own);
}

// Whether the counter `own` has nothing from before `late` began, except totals that `late` replaces.
bool has_begun_beside(const RowView& own, const RowView& late) {
  const Counter counter = *parse_counter(own);
  const std::vector<CounterEntry> lates = parse_counter(late)->entries;
  return counter.base == 0 && std::ranges::all_of(counter.entries, [&](const CounterEntry& entry) {
           return entry.stamp > late.version.stamp ||
                  std::ranges::find(lates, entry.writer, &CounterEntry::writer) != lates.end();
         });
}

// Rule 1. After a purge, a value begins with a version of writer 0 (TickStore::origin_version()). After
// an expiry it does too, but at a whole millisecond.
bool may_add_up(const RowView& own, const RowView& late) {
  const HlcStamp origin = late.version.stamp;
  if (!accumulates(own.kind) || own.kind != late.kind || own.version >= late.version) return false;
  if (late.version.writer != 0 || hlc_counter(origin) == 0) return false;
  if (own.kind == RowKind::kCounter && !has_begun_beside(own, late)) return false;
  const Version expiry = expiry_version_of(own);
  return last_write(own).stamp > origin && (expiry == own.version || expiry > late.version);
}

// Rule 3: the deletion that the expiry of `expired` stands for, if it would take later writes of
// `other` with it. Both are rows of one value. No client has set an expiry of writer 0.
std::optional<Version> deletion_by_expiry(const RowView& expired, const RowView& other,
                                          uint64_t now_ms) {
  const uint64_t at_ms = key_expiry(expired);
  const Version set_at = key_expiry_version(expired);
  if (at_ms == 0 || at_ms > now_ms || set_at.writer == 0 || set_at <= key_expiry_version(other))
    return std::nullopt;
  if (is_collection(other.kind) &&
      (set_at <= cleared_of(other) || parse_collection(other)->head.has_seen(set_at))) {
    return std::nullopt;
  }
  const Version deletion{std::max(hlc_stamp(at_ms, 0), *newest_stamp_of(expired) + 1), 0};
  return deletion < last_write(other) ? std::optional(deletion) : std::nullopt;
}

// Whether the last write to the row is an increment that stays after a merge with that version.
bool outlasts(const RowView& row, Version version) {
  if (counter_last_since(row) <= version.stamp) return false;
  return std::ranges::max(parse_counter(row)->entries, {}, &CounterEntry::stamp).since >
         version.stamp;
}

// Whether `own` has every write of `late`, or a greater one.
bool includes(const std::optional<RowView>& own, const RowView& late) {
  if (!own) return false;
  std::string alone, joined;
  encode_row(*own, &alone);
  merge(*own, late, &joined);
  return joined == alone;
}

// Rule 5, if it is unknown when the two nodes have parted: whether `loser` has grown after the value of
// `winner` began. `winner` may have grown later still. Rule 1 may have given it that growth before.
bool has_grown_beside(const RowView& loser, const RowView& winner) {
  if (!would_erase_growth(winner.version, loser)) return false;
  if (loser.kind != winner.kind || !accumulates(loser.kind)) return true;
  const std::string rebased = with_version(loser, winner.version);
  return !includes(winner, *decode_row(rebased));
}

// Rule 8: finds the time of a deletion that has left no tombstone. It came after the writes that others
// have made up to the watermark, and before those of this node, whose clock may have been behind.
class PurgedWrites {
 public:
  PurgedWrites(const VersionClock& versions, HlcStamp watermark)
      : versions_(versions), bound_(watermark) {}

  // Unset: the row holds nothing that is known to be deleted. Parts are purged one by one. A HyperLogLog
  // doesn't tell whether it has begun here.
  std::optional<Version> deletion_of(const RowView& row) {
    if (is_spread(row) || layout_of(row.kind) == Layout::kJoinable) return std::nullopt;
    if (is_collection(row.kind)) {
      ElementReader reader(parse_collection(row)->elements);
      for (ElementView element; reader.next(&element);) note_value(element.row());
    } else {
      note_value(row);
    }
    std::erase_if(foreign_, [&](HlcStamp stamp) { return stamp > bound_; });
    if (foreign_.empty()) return std::nullopt;
    return all_up_to(std::ranges::max(foreign_));
  }

 private:
  void note_value(const RowView& row) {
    if (row.kind == RowKind::kTombstone) return;
    if (!is_counter(row.kind)) return note_write(row.version);
    const Result<Counter> counter = parse_counter(row);
    // One that has begun from nothing has the version of a tombstone or a watermark.
    if (counter->base != 0) note_write(row.version);
    for (const CounterEntry& entry : counter->entries) note_write({entry.stamp, entry.writer});
  }

  void note_write(Version write) {
    if (write.writer == versions_.writer() && write.stamp > versions_.handed_over()) {
      bound_ = std::min(bound_, write.stamp - 1);
    } else {
      foreign_.push_back(write.stamp);
    }
  }

  const VersionClock& versions_;
  HlcStamp bound_;
  std::vector<HlcStamp> foreign_;
};

// Rule 7: `own` as it must be before `late` is merged. Both are collections in one row. Unset: it is so.
std::optional<std::string> settle_old_elements(const RowView& own, const RowView& late,
                                               HlcStamp watermark) {
  const CollectionView view = *parse_collection(own);
  CollectionHead head = view.head;
  std::map<std::string_view, ElementView> successors;
  ElementReader presents(view.elements);
  ElementReader lates(parse_collection(late)->elements);
  for (ElementView element; lates.next(&element);) {
    const RowView row = element.row();
    const HlcStamp newest = *newest_stamp_of(row);
    if (newest > watermark || row.version <= head.cleared) continue;
    if (const auto present = presents.find(element.name)) {
      const RowView former = *decode_row(*present);
      if (former.kind == RowKind::kString && former.version < row.version &&
          newest <= own.version.stamp) {
        successors.emplace(element.name, element);
      }
    } else if (!element.is_tombstone() && !view.head.has_seen(last_write(row))) {
      head.purged = std::max(head.purged, newest);
    }
  }
  if (head.purged == view.head.purged && successors.empty()) return std::nullopt;
  CollectionBuilder builder(view.elements.size());
  ElementReader owns(view.elements);
  for (ElementView element; owns.next(&element);) {
    if (const auto next = successors.find(element.name); next != successors.end())
      element = next->second;
    builder.add(element.name, element.value, element.row());
  }
  std::string settled;
  // A head may not be newer than its row, and the merge brings this version anyway.
  builder.finish(own.kind, std::max(own.version, late.version), std::move(head), &settled);
  return settled;
}

}  // namespace

// Unset: the row is ill-formed, flushed, or of no database that clients have.
std::optional<std::pair<RowKeyView, RowView>> LateWrites::decode_late(std::string_view row_key,
                                                                      std::string_view row_value) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> late = decode_row(row_value);
  if (!key.ok() || !late.ok() || key->db >= store_.shared().databases.count ||
      late->version.stamp <= store_.databases().flush_stamp(key->db) ||
      !check_row(*key, *late).ok()) {
    return std::nullopt;
  }
  return std::pair(*key, *late);
}

Status LateWrites::before_row(std::string_view row_key, std::string_view row_value) {
  earlier_losers_ = losers_.rows.size();
  const auto decoded = decode_late(row_key, row_value);
  if (!decoded) return {};
  const auto& [key, late] = *decoded;
  if (!key.subkey.empty()) return before_part(key, row_key, late);
  const std::optional<RowView> own = stored(key.db, row_key);
  if (!own) return store_.rows().outcome();
  // A replaced primary may have told the readers of a feed that the key is gone.
  if (sender_ == Sender::kOwnSite && store_.shared().merges() && late.expired(now_ms_) &&
      !own->expired(now_ms_) && own->kind != RowKind::kTombstone)
    tick_.feeds().note_undone(row_key, row_value);
  if (own->kind != late.kind || !is_collection(own->kind))
    return before_value(key, row_key, *own, late);
  return has_all_rules_ ? before_collection({key.db, key.key, own->kind}, *own, late) : Status();
}

// The stored head is told what was purged. So the sender drops the elements too, when it gets that head.
Status LateWrites::before_outdated_row(std::string_view row_key, std::string_view row_value,
                                       HlcStamp restarted_at) {
  const auto decoded = decode_late(row_key, row_value);
  if (!decoded || !is_collection(decoded->second.kind)) return {};
  const auto& [key, late] = *decoded;
  const std::optional<RowView> own = stored(key.db, row_key);
  if (!own || own->kind != late.kind || is_spread(*own)) return store_.rows().outcome();
  HlcStamp watermark = store_.purged_up_to(key.slot);
  if (restarted_at != 0) watermark = std::min(watermark, restarted_at);
  const std::optional<std::string> settled = settle_old_elements(*own, late, watermark);
  return settled ? RowMerger(tick_).merge_row(row_key, *settled).status() : Status();
}

void LateWrites::after_row(std::string_view row_key, std::string_view row_value,
                           HlcStamp restarted_at) {
  const HlcStamp watermark = store_.purged_up_to(load_be<uint16_t>(row_key.data()));
  if (!has_all_rules_ || restarted_at == 0 || restarted_at >= watermark) return;
  const auto decoded = decode_late(row_key, row_value);
  if (!decoded || has_lost(row_key)) return;
  const auto& [key, late] = *decoded;
  const auto looks_purged = [&](const RowView& row) {
    const HlcStamp stamp = last_write(row).stamp;
    return restarted_at < stamp && stamp <= watermark && row.kind != RowKind::kTombstone &&
           !row.expired(now_ms_);
  };
  if (!key.subkey.empty() || !is_collection(late.kind)) {
    if (looks_purged(late) && !stored(key.db, row_key)) note_loser(row_key, late);
    return;
  }
  const PartOwner owner{key.db, key.key, late.kind};
  ElementReader reader(parse_collection(late)->elements);
  for (ElementView element; reader.next(&element);) {
    const RowView row = element.row();
    if (!looks_purged(row) || includes(stored_element(owner, element.name), row)) continue;
    if (const std::string part = owner.part_key(element.name); !has_lost(part))
      note_loser(part, row);
  }
}

Status LateWrites::before_purge(std::string_view row_key, HlcStamp watermark) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!has_all_rules_ || !key.ok() || !key->subkey.empty() ||
      key->db >= store_.shared().databases.count || !owns(key->key)) {
    return {};
  }
  const std::optional<RowView> own = stored(key->db, row_key);
  if (!own || !store_.live(*own, key->db, row_key)) return store_.rows().outcome();
  if (*newest_stamp_of(*own) <= watermark && !RowPurger(tick_).is_ours(*own)) return {};
  const auto deletion = PurgedWrites(store_.shared().versions, watermark).deletion_of(*own);
  if (!deletion) return {};
  std::string tombstone;
  encode_row({RowKind::kTombstone, *deletion, 0, {}}, &tombstone);
  const Status ready = before_row(row_key, tombstone);
  return ready.ok() ? RowMerger(tick_).merge_row(row_key, tombstone).status() : ready;
}

// Whether another rule has set this row aside since before_row() began.
bool LateWrites::has_lost(std::string_view row_key) const {
  return std::any_of(losers_.rows.begin() + static_cast<ptrdiff_t>(earlier_losers_),
                     losers_.rows.end(),
                     [&](const EncodedRow& loser) { return loser.first == row_key; });
}

Status LateWrites::before_value(const RowKeyView& key, std::string_view row_key, const RowView& own,
                                const RowView& late) {
  if (!own.history.empty() || !late.history.empty()) {
    if (is_scalar(own.kind) && is_scalar(late.kind))
      return before_history(row_key, HistoryUse::kKey, own, late);
    // A deletion with a history takes nothing from a collection that it hasn't seen.
    const bool has_deletion = own.kind == RowKind::kTombstone || late.kind == RowKind::kTombstone;
    if (has_deletion && (is_collection(own.kind) || is_collection(late.kind))) return {};
  }
  const bool is_alive = !own.expired(now_ms_) && store_.live(own, key.db, row_key);
  if (is_alive && may_add_up(own, late) && counter_last_since(own) == 0)
    return RowMerger(tick_).merge_row(row_key, with_version(own, late.version)).status();
  if (is_linked_) return before_linked_value(key, row_key, own, late);
  if (!has_all_rules_) return {};
  const bool is_one_value = own.version == late.version;
  if (is_alive && (is_one_value ? deletion_by_expiry(late, own, now_ms_).has_value()
                                : would_erase_growth(late, own))) {
    if (!owns(key.key)) {
      note_loser(row_key, own);
      return {};
    }
    note_loser(row_key, late);
    return RowPurger(tick_).restamp_row(row_key, *newest_stamp_of(late)).status();
  }
  if (is_one_value) return {};
  note_conflict(row_key, own, late);
  if (is_collection(own.kind)) return renew_counters({key.db, key.key, own.kind}, late.version);
  return own.version < late.version ? pass_expiry(row_key, own, late)
                                    : pass_expiry(row_key, late, own);
}

Status LateWrites::before_linked_value(const RowKeyView& key, std::string_view row_key,
                                       const RowView& own, const RowView& late) {
  for (const auto& [expired, other] : {std::pair(&own, &late), std::pair(&late, &own)}) {
    const bool may_erase = is_counter(other->kind) && other->version <= expired->version;
    const auto deletion = may_erase ? deletion_by_expiry(*expired, *other, now_ms_) : std::nullopt;
    if (deletion && counter_last_since(*other) > deletion->stamp)
      return merge(row_key, {RowKind::kTombstone, *deletion, 0, {}});
  }
  if (own.version == late.version) return {};
  // Rule 1, the other way round. The sender may lose its row before it gets this one.
  if (!is_counter(late.kind) && may_add_up(late, own) && !own.expired(now_ms_))
    return RowMerger(tick_).merge_row(row_key, with_version(late, own.version)).status();
  note_conflict(row_key, own, late);
  if (is_collection(own.kind)) return rebase_counters({key.db, key.key, own.kind}, late.version);
  return own.version < late.version ? pass_expiry(row_key, own, late)
                                    : pass_expiry(row_key, late, own);
}

Status LateWrites::before_history(std::string_view row_key, HistoryUse use, const RowView& own,
                                  const RowView& late) {
  const ValueHistory ours = history_of(own, use);
  const ValueHistory theirs = history_of(late, use);
  if (const auto assigned = conflicting_assignments(ours, theirs)) {
    note_conflict(row_key, assigned->first, assigned->second);
  } else if (loses_increments(theirs, ours)) {
    note_loser(row_key, late);
  }
  const std::optional<std::string> resolved = resolve_value_expiry(ours, theirs, now_ms_);
  if (!resolved) return {};
  return has_subkey(row_key) ? merge_element(row_key, *resolved)
                             : RowMerger(tick_).merge_row(row_key, *resolved).status();
}

// An element of a collection in one row is merged by a copy of that row.
Status LateWrites::merge_element(std::string_view part_key, std::string_view element) {
  const RowKeyView key = *decode_row_key(part_key);
  const std::string head_key = owner_of(key).head_key();
  const std::optional<RowView> first = stored(key.db, head_key);
  if (!first || has_parts(*first)) return RowMerger(tick_).merge_row(part_key, element).status();
  const RowView changed = *decode_row(element);
  CollectionBuilder builder;
  ElementReader reader(encoded_elements(*first));
  for (ElementView old; reader.next(&old);) {
    if (old.name == name_of(key)) old.value = element;
    builder.add(old.name, old.value, old.row());
  }
  std::string row;
  builder.finish(first->kind, std::max(first->version, changed.version),
                 parse_collection(*first)->head, &row);
  return RowMerger(tick_).merge_row(head_key, row).status();
}

Status LateWrites::before_collection(const PartOwner& owner, const RowView& own,
                                     const RowView& late) {
  std::optional<Version> deletion;
  if (tick_.has_histories() || (is_linked_ && (has_histories(late) || has_histories(own)))) {
    if (const auto resolved = resolve_collection_expiry(own, late, now_ms_)) {
      if (Status merged = RowMerger(tick_).merge_row(owner.head_key(), *resolved).status();
          !merged.ok())
        return merged;
    }
  } else {
    deletion = deletion_by_expiry(late, own, now_ms_);
    if (!deletion) deletion = deletion_by_expiry(own, late, now_ms_);
  }
  const Version cleared = std::max(cleared_of(late), deletion.value_or(Version{}));
  Status done = is_linked_ ? rebase_counters(owner, cleared) : renew_counters(owner, cleared);
  if (done.ok() && deletion)
    done = merge(owner.head_key(), {RowKind::kTombstone, *deletion, 0, {}});
  const CollectionHead head = parse_collection(own)->head;
  ElementReader reader(parse_collection(late)->elements);
  for (ElementView element; done.ok() && reader.next(&element);) {
    const RowView row = element.row();
    const bool has_expired = deletion && last_write(row) < *deletion;
    if (!has_expired && !head.has_seen(last_write(row)))
      done = before_element(owner, element.name, row);
  }
  return done;
}

Status LateWrites::before_part(const RowKeyView& key, std::string_view row_key,
                               const RowView& late) {
  const PartOwner owner = owner_of(key);
  Status done = before_element(owner, name_of(key), late);
  if (!done.ok() || counter_last_since(late) == 0) return done;
  const std::optional<RowView> first = stored(owner.db, owner.head_key());
  const Version floor = first ? part_floor(*first, owner.kind) : Version{};
  const auto rest = late.version <= floor ? outlast_clearing(late, floor) : std::nullopt;
  return rest ? RowMerger(tick_).merge_row(row_key, *rest).status() : store_.rows().outcome();
}

// Streams have rules of their own (stream_merge.h).
Status LateWrites::before_element(const PartOwner& owner, std::string_view name,
                                  const RowView& late) {
  const std::optional<RowView> first = stored(owner.db, owner.head_key());
  if (!has_all_rules_ || !first) return store_.rows().outcome();
  const std::string row_key = owner.part_key(name);
  if (first->kind == owner.kind && is_spread(*first)) {
    if (Status taken = keep_under_floor(owner.db, row_key, late, floor_of(*first)); !taken.ok())
      return taken;
  }
  if (const Version floor = part_floor(*first, owner.kind); late.version <= floor) {
    const bool has_lapsed =
        first->kind == owner.kind && is_collection(owner.kind) && late.version > cleared_of(*first);
    const bool is_alive = late.kind != RowKind::kTombstone && !late.expired(now_ms_) && !has_lapsed;
    if (is_alive && !outlasts(late, floor) && is_apart(last_write(late), floor))
      note_loser(row_key, late);
    return {};
  }
  const std::optional<RowView> own = stored_element(owner, name);
  if (owner.kind == RowKind::kJson && parted_at_ != 0 && !includes(own, late))
    document_parts_.push_back(row_key);
  if (!own || owner.kind == RowKind::kStream) return store_.rows().outcome();
  if (!own->history.empty() || !late.history.empty())
    return before_history(row_key, history_use_in(owner.kind), *own, late);
  if (own->kind == RowKind::kCounter && !own->expired(now_ms_) && !is_linked_) {
    if (may_add_up(*own, late) && is_spread(*first))
      return RowMerger(tick_).merge_row(row_key, with_version(*own, late.version)).status();
    if (would_erase_growth(late, *own)) {
      if (owns(owner.key)) note_loser(row_key, late);
      return renew_counter(owner, name, *own);
    }
  }
  if (own->version != late.version || late.kind == RowKind::kPiece)
    note_conflict(row_key, *own, late);
  return {};
}

// The merge of a part doesn't know its head. That of a collection in one row does the same by itself.
Status LateWrites::keep_under_floor(uint16_t db, std::string_view part_key, const RowView& late,
                                    Version floor) {
  const std::optional<RowView> own =
      is_linked_ && floor != Version() ? stored(db, part_key) : std::nullopt;
  std::string joined;
  const bool joins = own && (!own->history.empty() || !late.history.empty());
  if (joins) syntropy::merge(*own, late, &joined);
  const std::optional<std::string> rest =
      without_content_under(joins ? *decode_row(joined) : late, floor);
  return rest ? RowMerger(tick_).merge_row(part_key, *rest).status() : store_.rows().outcome();
}

// Rule 2 for a hash whose fields up to `deletion` are about to go.
Status LateWrites::renew_counters(const PartOwner& owner, Version deletion) {
  if (!kind_entry(owner.kind).has_counters) return {};
  const std::optional<RowView> hash = stored(owner.db, owner.head_key());
  if (!hash || deletion <= cleared_of(*hash) || deletion >= hash->version || hash->expired(now_ms_))
    return store_.rows().outcome();
  Status done;
  const auto renew_if_grown = [&](std::string_view name, const std::optional<RowView>& field) {
    if (done.ok() && field && !field->expired(now_ms_) && would_erase_growth(deletion, *field))
      done = renew_counter(owner, name, *field);
  };
  ElementReader reader(parse_collection(*hash)->elements);
  for (ElementView field; reader.next(&field);) renew_if_grown(field.name, field.row());
  for (uint64_t at = 0; is_spread(*hash) && at < PartDirectory::kEnd && store_.rows().ok();) {
    for (const std::string& name : Parts(store_, owner).names_from(&at))
      renew_if_grown(name, stored_element(owner, name));
  }
  return done.ok() ? store_.rows().outcome() : done;
}

Status LateWrites::renew_counter(const PartOwner& owner, std::string_view name,
                                 const RowView& counter) {
  if (!owns(owner.key)) {
    note_loser(owner.part_key(name), counter);
    return {};
  }
  const std::string sum = std::to_string(*counter_value_saturated(counter));
  ElementChange put{name, ElementChange::What::kPut, sum, counter.expires_at_ms};
  RowPlace& at = store_.rows().locate(owner.db, owner.head_key());
  if (at.known) CollectionWriter(store_, at, owner.key, owner.kind).change({&put, 1});
  return store_.rows().outcome();
}

// Rule 2 at a linked site, for parts up to `cleared` that are about to go. The merge of a collection in
// one row does the same by itself.
Status LateWrites::rebase_counters(const PartOwner& owner, Version cleared) {
  if (!kind_entry(owner.kind).has_counters && !has_scores(owner.kind)) return {};
  const std::optional<RowView> head = stored(owner.db, owner.head_key());
  if (!head || !is_spread(*head) || cleared <= cleared_of(*head) || cleared >= head->version)
    return store_.rows().outcome();
  Status done;
  for (uint64_t at = 0; at < PartDirectory::kEnd && done.ok() && store_.rows().ok();) {
    for (const std::string& name : Parts(store_, owner).names_from(&at)) {
      const std::optional<RowView> part = stored_element(owner, name);
      const auto rest =
          part && part->version <= cleared ? outlast_clearing(*part, cleared) : std::nullopt;
      if (rest && done.ok())
        done = RowMerger(tick_).merge_row(owner.part_key(name), *rest).status();
    }
  }
  return done.ok() ? store_.rows().outcome() : done;
}

// Rule 4. A version of writer 0 doesn't tell when the value or the expiry was written.
Status LateWrites::pass_expiry(std::string_view row_key, const RowView& from, RowView to) {
  if (to.kind == RowKind::kTombstone || may_have_parts(to.kind) || is_collection(from.kind))
    return {};
  const Version set_at = key_expiry_version(from);
  if (set_at <= expiry_version_of(to) || set_at.writer == 0 || to.version.writer == 0) return {};
  std::string payload;
  const Status set = set_row_expiry(&to, set_at, from.expires_at_ms, &payload);
  return set.ok() ? merge(row_key, to) : set;
}

bool LateWrites::owns(std::string_view key) const { return own_slots_.contains(slot_of(key)); }

// Whether a client has made the write, and the writer of `other` hasn't seen it.
bool LateWrites::is_apart(Version write, Version other) const {
  return parted_at_ != 0 && write.stamp > parted_at_ && write.writer != 0 &&
         write.writer != other.writer;
}

// Rule 5. A later expiry passes to the winner.
void LateWrites::note_conflict(std::string_view row_key, const RowView& own, const RowView& late) {
  const bool own_wins =
      std::pair(own.version, last_write(own)) > std::pair(late.version, last_write(late));
  const bool is_others_task = !own_wins && sender_ == Sender::kOtherSite;
  // A site that loads sends its rows only afterwards.
  if (is_others_task && !store_.shared().site.writes_before_loading()) return;
  const RowView& winner = own_wins ? own : late;
  const RowView& loser = own_wins ? late : own;
  const bool clears_winner = loser.kind == RowKind::kTombstone && is_collection(winner.kind);
  if (clears_winner || loser.expired(now_ms_)) return;
  const bool takes_entries =
      winner.kind == RowKind::kTombstone || parse_counter(winner, loser.kind).ok();
  if (is_counter(loser.kind) && takes_entries && outlasts(loser, winner.version)) return;
  const Version won = last_write(winner);
  const bool loses_growth =
      would_erase_growth(winner, loser) || (parted_at_ == 0 && has_grown_beside(loser, winner));
  const bool loses_value = (is_apart(last_write(loser), won) || loses_growth) &&
                           (own.kind != late.kind || own.payload != late.payload);
  const Version expiry = key_expiry_version(loser);
  const bool loses_expiry = is_apart(expiry, won) && expiry < winner.version &&
                            (own.kind != late.kind || key_expiry(own) != key_expiry(late));
  if (!loses_value && !loses_expiry) return;
  if (!is_others_task) return note_loser(row_key, loser);
  encode_row(loser, &own_losers_.emplace_back(row_key, std::string()).second);
}

void LateWrites::note_loser(std::string_view row_key, const RowView& row) {
  std::string& encoded = losers_.rows.emplace_back(row_key, std::string()).second;
  // An operator needs only the value, and an older replica must be able to read the entry.
  if (std::optional<std::string> plain = without_histories(row)) {
    encoded = std::move(*plain);
  } else {
    encode_row(row, &encoded);
  }
}

// Rule 5, after the merge: only then are the elements gone that the sender's sets have replaced.
void LateWrites::note_hidden_writes() {
  const std::vector<std::string> late_parts = std::exchange(document_parts_, {});
  std::set<std::string> noted;
  for (const std::string& part_key : late_parts) {
    const RowKeyView key = *decode_row_key(part_key);
    const PartOwner owner = owner_of(key);
    const MergedDocument document = {
        .find =
            [&](std::string_view name) {
              const std::optional<RowView> row = stored_element(owner, name);
              return row && row->kind != RowKind::kTombstone ? row : std::nullopt;
            },
        .names = [&](auto from, auto to) { return names_between(owner, from, to); }};
    for (const std::string& name : find_hidden_writes(document, name_of(key), parted_at_)) {
      const bool is_others_task = sender_ == Sender::kOtherSite && name != name_of(key);
      if (!is_others_task && noted.insert(owner.part_key(name)).second)
        note_loser(owner.part_key(name), document.find(name).value());
    }
  }
}

// Of a collection that is ordered by name.
std::vector<std::string> LateWrites::names_between(const PartOwner& owner, std::string_view from,
                                                   std::string_view to) {
  std::vector<std::string> names;
  const std::optional<RowView> first = stored(owner.db, owner.head_key());
  if (!first || first->kind != owner.kind) return names;
  ElementReader reader(encoded_elements(*first));
  for (ElementView element; reader.next(&element);) names.emplace_back(element.name);
  if (is_spread(*first)) {
    const Parts parts(store_, owner);
    for (uint64_t at = parts.order().rank(from), end = parts.order().rank(to); at < end;)
      std::ranges::move(parts.names_from(&at), std::back_inserter(names));
  }
  std::erase_if(names, [&](const std::string& name) { return name < from || name >= to; });
  return names;
}

Status LateWrites::set_aside_losers() {
  note_hidden_writes();
  earlier_losers_ = 0;
  return losers_.rows.empty() ? Status() : write_set_aside(tick_, std::exchange(losers_, {}));
}

std::vector<EncodedRow> LateWrites::take_losers() {
  note_hidden_writes();
  earlier_losers_ = 0;
  return std::exchange(losers_, {}).rows;
}

Status LateWrites::before_flush(uint16_t physical_db, HlcStamp stamp) {
  SharedState& shared = store_.shared();
  if (!has_all_rules_ || physical_db >= shared.databases.count ||
      stamp >= shared.versions.highest() || stamp <= store_.databases().flush_stamp(physical_db)) {
    return {};
  }
  std::vector<std::pair<std::string, RowKind>> keys;
  std::string lower;
  encode_row_position(0, physical_db, 0, &lower);
  TickScan rows(shared, store_.rows().overlay(), physical_db, lower, TickScan::Content::kRows);
  for (; rows.valid(); rows.next()) {
    const Result<RowView> row = decode_row(rows.value());
    const Result<HlcStamp> newest = row.ok() ? newest_stamp_of(*row) : row.status();
    if (!newest.ok()) return newest.status();
    if (*newest <= stamp || !rows.key().subkey.empty() || !owns(rows.key().key)) continue;
    if (kind_entry(row->kind).has_counters || would_erase_growth(all_up_to(stamp), *row))
      keys.emplace_back(rows.key().key, row->kind);
  }
  Status done = rows.status();
  for (const auto& [key, kind] : keys) {
    if (!done.ok()) break;
    const PartOwner owner{physical_db, key, kind};
    done = kind_entry(kind).has_counters
               ? renew_counters(owner, all_up_to(stamp))
               : RowPurger(tick_).restamp_row(owner.head_key(), stamp).status();
  }
  return done;
}

// Valid until the tick ends. Unset: there is no row, or it is flushed or ill-formed.
std::optional<RowView> LateWrites::stored(uint16_t physical_db, std::string_view row_key) {
  const RowPlace& at = store_.rows().locate(physical_db, row_key);  // the merge asks for it next
  if (!at.row) return std::nullopt;
  const Result<RowView> row = decode_row(at.row->value());
  if (!row.ok() || row->version.stamp <= store_.databases().flush_stamp(physical_db) ||
      !check_payload(*at.row.get(), *row).ok()) {
    return std::nullopt;
  }
  store_.rows().pin(at.row);
  return *row;
}

std::optional<RowView> LateWrites::stored_element(const PartOwner& owner, std::string_view name) {
  const std::optional<RowView> first = stored(owner.db, owner.head_key());
  if (!first || first->kind != owner.kind) return std::nullopt;
  if (!has_parts(*first)) {
    const auto element = ElementReader(parse_collection(*first)->elements).find(name);
    return element ? std::optional(*decode_row(*element)) : std::nullopt;
  }
  const std::optional<RowView> part = stored(owner.db, owner.part_key(name));
  return part && part->version > part_floor(*first, owner.kind) ? part : std::nullopt;
}

Status LateWrites::merge(std::string_view row_key, const RowView& row) {
  std::string encoded;
  encode_row(row, &encoded);
  return RowMerger(tick_).merge_row(row_key, encoded).status();
}

}  // namespace syntropy
