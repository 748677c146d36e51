#include "storage/merge/sites/late_writes.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/json/document_elements.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/large/parts.h"
#include "storage/merge/copy_version.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/sites/history_conflicts.h"
#include "storage/migrate/sites_counters.h"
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

// Whether `own` has every write of `late`, or a greater one.
bool includes(const std::optional<RowView>& own, const RowView& late) {
  if (!own) return false;
  std::string alone, joined;
  encode_row(*own, &alone);
  merge(*own, late, &joined);
  return joined == alone;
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
  const auto decoded = decode_late(row_key, row_value);
  if (!decoded) return {};
  const auto& [key, late] = *decoded;
  if (!key.subkey.empty()) return before_part(key, row_key, late);
  const std::optional<RowView> own = stored(key.db, row_key);
  if (!own) return store_.rows().outcome();
  if (own->kind != late.kind || !is_collection(own->kind))
    return before_value(key, row_key, *own, late);
  return before_collection({key.db, key.key, own->kind}, *own, late);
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
  for (const auto& [expired, other] : {std::pair(&own, &late), std::pair(&late, &own)}) {
    if (const std::optional<Version> deletion =
            expiry_outlasted_by_counter(*expired, key_expiry_version(*expired), *other, now_ms_))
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
  Status done;
  if (const auto resolved = resolve_collection_expiry(own, late, now_ms_))
    done = RowMerger(tick_).merge_row(owner.head_key(), *resolved).status();
  if (done.ok()) done = rebase_counters(owner, cleared_of(late));
  const CollectionHead head = parse_collection(own)->head;
  ElementReader reader(parse_collection(late)->elements);
  for (ElementView element; done.ok() && reader.next(&element);) {
    const RowView row = element.row();
    if (!head.has_seen(last_write(row))) done = before_element(owner, element.name, row);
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
  if (!first) return store_.rows().outcome();
  const std::string row_key = owner.part_key(name);
  if (first->kind == owner.kind && is_spread(*first)) {
    if (Status taken = keep_under_floor(owner.db, row_key, late, floor_of(*first)); !taken.ok())
      return taken;
  }
  if (const Version floor = part_floor(*first, owner.kind); late.version <= floor) {
    const bool has_lapsed =
        first->kind == owner.kind && is_collection(owner.kind) && late.version > cleared_of(*first);
    const bool is_alive = late.kind != RowKind::kTombstone && !late.expired(now_ms_) && !has_lapsed;
    if (is_alive && !last_increment_outlasts(late, floor) && is_apart(last_write(late), floor))
      note_loser(row_key, late);
    return {};
  }
  const std::optional<RowView> own = stored_element(owner, name);
  if (owner.kind == RowKind::kJson && !includes(own, late)) document_parts_.push_back(row_key);
  if (!own || owner.kind == RowKind::kStream) return store_.rows().outcome();
  if (!own->history.empty() || !late.history.empty())
    return before_history(row_key, history_use_in(owner.kind), *own, late);
  if (own->version != late.version || late.kind == RowKind::kPiece)
    note_conflict(row_key, *own, late);
  return {};
}

// Rule 3. The merge of a part doesn't know its head. That of a collection in one row does the same by itself.
Status LateWrites::keep_under_floor(uint16_t db, std::string_view part_key, const RowView& late,
                                    Version floor) {
  const std::optional<RowView> own = floor != Version() ? stored(db, part_key) : std::nullopt;
  std::string joined;
  const bool joins = own && (!own->history.empty() || !late.history.empty());
  if (joins) syntropy::merge(*own, late, &joined);
  const std::optional<std::string> rest =
      without_content_under(joins ? *decode_row(joined) : late, floor);
  return rest ? RowMerger(tick_).merge_row(part_key, *rest).status() : store_.rows().outcome();
}

// Rule 5, for parts up to `cleared` that are about to go. The merge of a collection in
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

// Rule 2. A version of writer 0 doesn't tell when the value or the expiry was written.
Status LateWrites::pass_expiry(std::string_view row_key, const RowView& from, RowView to) {
  if (to.kind == RowKind::kTombstone || may_have_parts(to.kind) || is_collection(from.kind))
    return {};
  const Version set_at = key_expiry_version(from);
  if (set_at <= expiry_version_of(to) || set_at.writer == 0 || to.version.writer == 0) return {};
  std::string payload;
  const Status set = set_row_expiry(&to, set_at, from.expires_at_ms, &payload);
  return set.ok() ? merge(row_key, to) : set;
}

// Whether a client has made the write, and the writer of `other` hasn't seen it.
bool LateWrites::is_apart(Version write, Version other) const {
  return write.stamp > received_ && write.writer != 0 && write.writer != other.writer;
}

// Rule 4. A later expiry passes to the winner.
void LateWrites::note_conflict(std::string_view row_key, const RowView& own, const RowView& late) {
  const bool own_wins =
      std::pair(own.version, last_write(own)) > std::pair(late.version, last_write(late));
  // The sender notes a loser of this site. But a site that loads sends its rows only afterwards.
  if (!own_wins && !store_.shared().site.writes_before_loading()) return;
  const RowView& winner = own_wins ? own : late;
  const RowView& loser = own_wins ? late : own;
  const bool clears_winner = loser.kind == RowKind::kTombstone && is_collection(winner.kind);
  if (clears_winner || loser.expired(now_ms_)) return;
  const bool takes_entries =
      winner.kind == RowKind::kTombstone || parse_counter(winner, loser.kind).ok();
  if (is_counter(loser.kind) && takes_entries && last_increment_outlasts(loser, winner.version))
    return;
  const Version won = last_write(winner);
  const bool loses_growth = would_erase_growth(winner, loser);
  const bool loses_value = (is_apart(last_write(loser), won) || loses_growth) &&
                           (own.kind != late.kind || own.payload != late.payload);
  const Version expiry = key_expiry_version(loser);
  const bool loses_expiry = is_apart(expiry, won) && expiry < winner.version &&
                            (own.kind != late.kind || key_expiry(own) != key_expiry(late));
  if (!loses_value && !loses_expiry) return;
  if (own_wins) return note_loser(row_key, loser);
  encode_row(loser, &own_losers_.emplace_back(row_key, std::string()).second);
}

void LateWrites::note_loser(std::string_view row_key, const RowView& row) {
  std::string& encoded = losers_.emplace_back(row_key, std::string()).second;
  // An operator needs only the value.
  if (std::optional<std::string> plain = without_histories(row)) {
    encoded = std::move(*plain);
  } else {
    encode_row(row, &encoded);
  }
}

// Rule 4, after the merge: only then are the elements gone that the sender's sets have replaced.
void LateWrites::note_hidden_writes() {
  const std::vector<std::string> late_parts = std::exchange(document_parts_, {});
  std::set<std::string> noted;
  for (const std::string& part_key : late_parts) {
    const RowKeyView key = *decode_row_key(part_key);
    const PartOwner owner = owner_of(key);
    const MergedDocument document = merged_document(owner);
    for (const std::string& name : find_hidden_writes(document, name_of(key), received_)) {
      // The sender notes the hidden writes of this site.
      if (name == name_of(key) && noted.insert(owner.part_key(name)).second)
        note_loser(owner.part_key(name), document.find(name).value());
    }
  }
}

MergedDocument LateWrites::merged_document(const PartOwner& owner) {
  return {.find =
              [this, owner](std::string_view name) {
                const std::optional<RowView> row = stored_element(owner, name);
                return row && row->kind != RowKind::kTombstone ? row : std::nullopt;
              },
          .names = [this, owner](auto from, auto to) { return names_between(owner, from, to); }};
}

// A long value of a document that has lost is one loser, if all its runs have come. Otherwise each run is one.
void LateWrites::join_runs_of_losers() {
  std::set<Version> joined;
  for (auto& [row_key, encoded] : losers_) {
    const RowKeyView key = *decode_row_key(row_key);
    if (key.subkey.empty() || owner_of(key).kind != RowKind::kJson) continue;
    RowView row = *decode_row(encoded);
    const std::optional<std::string> whole =
        expand_set(merged_document(owner_of(key)), name_of(key), row.payload);
    if (!whole) continue;
    joined.insert(row.version);
    row.payload = *whole;
    std::string replacement;
    encode_row(row, &replacement);
    encoded = std::move(replacement);
  }
  if (joined.empty()) return;
  std::erase_if(losers_, [&joined](const EncodedRow& loser) {
    const RowKeyView key = *decode_row_key(loser.first);
    return !key.subkey.empty() && owner_of(key).kind == RowKind::kJson &&
           form_of_element(name_of(key)) == ElementForm::kRun &&
           joined.contains(decode_row(loser.second)->version);
  });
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

std::vector<EncodedRow> LateWrites::take_losers() {
  note_hidden_writes();
  join_runs_of_losers();
  return std::exchange(losers_, {});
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
