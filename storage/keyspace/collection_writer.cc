#include "storage/keyspace/collection_writer.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <string>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/large/part_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/memo/score_ranks.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {

ElementIndex index_of_collection(const RowBlock& block, const RowView& row) {
  if (!is_collection(row.kind) || row.payload.size() < ElementIndex::kMinBytes) return {};
  return kept_index(&block, encoded_elements(row), element_count(row));
}

void splice_collection(TickStore& store, RowPlace& at, Splices splices,
                       const CollectionShape& after, const ElementIndex& index) {
  const auto count = static_cast<uint32_t>(after.elements);
  const size_t room = memo_room_after(*at.row.get(), after.kind, after.bytes, count);
  ElementIndex::Buffer buffer;
  std::string_view memo = index ? index.after(splices, count, &buffer) : std::string_view();
  ScoreRanks::MemoBuffer with_ranks;
  if (has_scores(after.kind) && count > ScoreRanks::kMaxScannedElements && !memo.empty()) {
    if (const std::optional<ScoreRanks> ranks = ScoreRanks::in_memo(*at.row.get(), index))
      memo = ranks->memo_after(splices, memo, &with_ranks);
  }
  store.splice_row(at, splices, {memo, room});
}

CollectionWriter::CollectionWriter(TickStore& store, RowPlace& at, std::string_view key,
                                   RowKind kind)
    : store_(store), at_(at), owner_{at.db, key, kind} {
  terms_.version = store.next_version(at);
  terms_.now_ms = store.expiry().now_ms();
  terms_.is_merged = store.shared().keeps_dead_rows();
  terms_.is_linked = store.shared().site.is_linked();
  terms_.keeps_dead = terms_.is_linked;
  // A stream has merge rules of its own, so only its deletion as a whole is made with histories.
  terms_.has_histories = terms_.is_linked && !kind_entry(kind).merges_in_parts;
}

std::optional<RowView> CollectionWriter::own_row() {
  if (!at_.row || peek_kind(at_.row->value()) != owner_.kind) return std::nullopt;
  const Result<RowView> row = decode_row(at_.row->value());
  if (!row.ok() || row->version.stamp <= store_.databases().flush_stamp(at_.db))
    return std::nullopt;
  return check_payload(*at_.row.get(), *row).ok() ? std::optional(*row) : std::nullopt;
}

// What this object writes next is another write.
void CollectionWriter::rewrite(const std::string& row) {
  store_.write_encoded(at_, row);
  terms_.version = store_.next_version(at_);
}

bool CollectionWriter::let_lapse() {
  const std::optional<RowView> row = own_row();
  if (!row || !parse_collection(*row)->head.expiry().has_passed(terms_.now_ms)) return false;
  rewrite(lapse_collection(*row, terms_.version));
  return true;
}

void CollectionWriter::clear() {
  const RowRef stored = at_.row;
  const RowView row = *own_row();
  std::vector<std::string> names;
  ElementReader reader(encoded_elements(row));
  for (ElementView element; reader.next(&element);) names.emplace_back(element.name);
  if (is_spread(row)) {
    const Parts parts(store_, owner_);
    for (uint64_t position = 0; position < PartDirectory::kEnd && store_.rows().ok();)
      std::ranges::move(parts.names_from(&position), std::back_inserter(names));
  }
  // Each element is read and written, so it is input twice.
  RequestBudget::current().add_input(2 * RequestBudget::kInputBytesPerItem * names.size());
  std::vector<ElementChange> removals;
  removals.reserve(names.size());
  for (const std::string& name : names)
    removals.push_back({name, ElementChange::What::kRemove, {}});
  const EditTerms usual = terms_;
  terms_.has_histories = true;
  terms_.now_ms = 0;  // nothing counts as expired
  // The later version beats a string that another site has put there before.
  if (change(removals) == 0 && store_.rows().ok()) rewrite(touch_collection(row, terms_.version));
  terms_ = usual;
  store_.rows().look_up(at_);
  terms_.version = store_.next_version(at_);
}

// A collection whose elements have gone one by one is still the same: what another node has added to
// it meanwhile counts.
std::optional<RowView> CollectionWriter::continued_row() {
  if (!at_.row) return std::nullopt;
  const Result<RowView> row = decode_row(at_.row->value());
  if (!row.ok() || row->kind != owner_.kind) return std::nullopt;
  if (row->version.stamp <= store_.databases().flush_stamp(at_.db)) return std::nullopt;
  const uint64_t expires_at_ms = key_expiry(*row);
  if (expires_at_ms != 0 && expires_at_ms <= terms_.now_ms) return std::nullopt;
  if (store_.expiry().stays_dead(*row, at_.row_key)) return std::nullopt;
  return *row;
}

size_t CollectionWriter::change(std::span<ElementChange> changes) {
  terms_.settled = store_.purge_floor(at_);
  std::optional<RowView> present = continued_row();
  if (!present && terms_.is_linked) {
    const auto removes = [](const ElementChange& change) {
      return change.what == ElementChange::What::kRemove ||
             change.what == ElementChange::What::kExpire;
    };
    if (std::ranges::all_of(changes, removes)) return 0;
    if (let_lapse()) present = continued_row();
  }
  ElementIndex index;
  if (present) {
    if (const Status checked = check_payload(*at_.row.get(), *present); !checked.ok()) {
      store_.rows().fail_at(owner_.key, checked);
      return 0;
    }
    if (is_spread(*present)) return change_parts(*present, changes);
    index = index_of_collection(*at_.row.get(), *present);
    const HlcStamp flushed = store_.databases().flush_stamp(at_.db);
    if (flushed != 0) terms_.cleared = all_up_to(flushed);
  } else {
    terms_.cleared = store_.death_at(at_);
  }
  // What expires in this very millisecond, or when the clock has just been set back, dies above its time.
  if (terms_.version.stamp <= terms_.cleared.stamp) {
    terms_.version.stamp = store_.stamp_above(terms_.cleared.stamp);
  }
  const auto take = [&](size_t bytes, const EditedCollection& edited, Splices splices) {
    if (edited.living == 0 && !terms_.keeps_dead) {
      if (at_.row) store_.write_row(at_, {RowKind::kTombstone, terms_.version, 0, {}});
    } else if (!is_one_row(store_.shared(), at_, {owner_.kind, edited.count, bytes}, present)) {
      return false;
    } else if (present) {
      splice_collection(store_, at_, splices, {owner_.kind, edited.count, bytes}, index);
    } else {
      RowRef block = RowBlock::make_draft(
          at_.hash, at_.row_key, bytes, memo_room_of_collection(owner_.kind, bytes, edited.count));
      write_spliced({}, splices, {block->draft(), bytes});
      store_.write_block(at_, std::move(block));
    }
    return true;
  };
  const EditedCollection edited =
      edit_collection(owner_.kind, present, changes, terms_, std::cref(take), index);
  if (!edited.row.empty()) spread(*decode_row(edited.row));
  return edited.changed;
}

size_t CollectionWriter::change_parts(const RowView& present, std::span<ElementChange> changes) {
  const auto expires = [](const ElementChange& change) { return change.expires_at_ms != 0; };
  if (std::any_of(changes.begin(), changes.end(), expires)) rewind_part_expiry(store_);
  CollectionHead head = parse_collection(present)->head;
  Parts parts(store_, owner_);
  if (parts.summary().floor != head.floor()) parts.follow_head();
  const bool was_empty = !parts.summary().has_living(present, terms_.now_ms);
  std::vector<RowPlace> prefetched;
  if (changes.size() > 1) {
    constexpr size_t kMostPrefetched = 128;          // more would push each other out
    constexpr size_t kMaxPrefetchedKeyBytes = 4096;  // each place has a copy of the key
    if (!changes.front().is_unique && owner_.key.size() <= kMaxPrefetchedKeyBytes)
      prefetched = parts.prefetch(changes.first(std::min(changes.size(), kMostPrefetched)));
    parts.gather_changes(changes.size());
  }
  size_t changed = 0;
  auto next = prefetched.begin();
  for (ElementChange& change : changes) {
    if (store_.rows().is_over_budget()) break;
    RowPlace at = next != prefetched.end() ? std::move(*next++) : parts.empty_place(change.name);
    if (!change.is_unique) store_.rows().look_up(at);
    if (!at.known) continue;  // the command will be run again, or fail
    std::optional<std::string_view> before;
    if (const std::optional<RowView> part = parts.row_at(at);
        part && part->version > head.cleared) {
      before = at.row->value();
      // It may have come ahead of its head, from a clock that ours doesn't follow.
      const HlcStamp newest = *newest_stamp_of(*part);
      if (newest >= terms_.version.stamp) terms_.version.stamp = store_.stamp_above(newest);
    }
    const std::optional<std::string> after =
        edit_element(owner_.kind, before, &change, head, terms_);
    if (!after) continue;
    ++changed;
    if (after->empty()) {
      parts.remove(at, change.name, terms_.version.stamp);
    } else if (const RowView row = *decode_row(*after);
               is_counter(row.kind) && row.version.stamp <= parts.summary().restamp_floor) {
      parts.write(at, change.name, renew_row(row, terms_.version));  // or restamping never ends
    } else {
      parts.write(at, change.name, *after);
    }
  }
  parts.save();
  if (changed == 0) return 0;
  if (parts.summary().listed == 0 && !terms_.is_linked) {
    store_.write_row(at_, {RowKind::kTombstone, terms_.version, 0, {}});
  } else {
    EditTerms terms = terms_;
    terms.has_histories = terms_.is_linked;  // also the head of a stream
    store_.write_head(at_, edit_head(present, std::move(head), was_empty, terms));
  }
  return changed;
}

bool CollectionWriter::replace(std::span<ElementChange> elements, uint64_t expires_at_ms) {
  terms_.cleared = all_up_to(terms_.version.stamp - 1);
  EditedCollection made = edit_collection(owner_.kind, std::nullopt, elements, terms_);
  if (made.living == 0) return false;
  if (expires_at_ms != 0) {
    made.row =
        expire_collection(*decode_row(made.row), terms_.version, expires_at_ms, terms_.is_merged);
  }
  if (is_one_row(store_.shared(), at_, {owner_.kind, made.count, made.row.size()}, std::nullopt)) {
    store_.write_encoded(at_, made.row);
  } else {
    spread(*decode_row(made.row));
  }
  return true;
}

// At a linked site, a value that replaces another one keeps what other sites add meanwhile.
Version CollectionWriter::continue_head(uint64_t expires_at_ms) {
  if (has_own_row()) clear();
  let_lapse();
  const RowRef stored = at_.row;
  std::optional<RowView> row = own_row();
  std::string empty;
  if (!row) {
    CollectionHead head;
    head.cleared = store_.death_at(at_);
    head.purged = store_.purge_floor(at_);
    const HlcStamp stamp = store_.stamp_above(std::max(head.cleared, terms_.version).stamp);
    CollectionBuilder().finish(owner_.kind, {stamp, terms_.version.writer}, head, &empty);
    row = *decode_row(empty);
  }
  if (!is_spread(*row)) spread(*row, terms_.version);
  terms_.version = store_.next_version(at_);
  const RowView present = *decode_row(at_.row->value());
  CollectionHead head = parse_collection(present)->head;
  ExpiryState expiry = head.expiry();
  expires_at_ms != 0 ? expiry.set(terms_.version, expires_at_ms)
                     : expiry.cancel(terms_.version.stamp);
  head.set_expiry(expiry);
  store_.write_head(at_, edit_head(present, std::move(head), /*was_empty=*/false, terms_));
  return terms_.version;
}

Version CollectionWriter::replace_head(uint64_t expires_at_ms) {
  if (terms_.is_linked) return continue_head(expires_at_ms);
  // Parts may be left of a value whose tombstone is gone, or may have come ahead of their head.
  const PartSummary old = Parts(store_, owner_).summary();
  const HlcStamp newest = std::max(old.floor, old.newest).stamp;
  if (newest >= terms_.version.stamp) terms_.version.stamp = store_.stamp_above(newest);
  CollectionHead head;
  head.cleared = all_up_to(terms_.version.stamp - 1);
  head.spread = terms_.version.stamp;
  head.expires_at_ms = expires_at_ms;
  if (expires_at_ms != 0) head.expiry_version = terms_.version;
  if (terms_.is_merged) head.see(terms_.version);
  std::string row;
  CollectionBuilder().finish(owner_.kind, terms_.version, std::move(head), &row);
  store_.write_encoded(at_, row);
  return terms_.version;
}

Version CollectionWriter::renew_head() {
  terms_.settled = store_.purge_floor(at_);
  const RowRef stored = at_.row;
  const RowView present = *decode_row(stored->value());
  assert(present.kind == owner_.kind && is_spread(present));
  store_.write_head(
      at_, edit_head(present, parse_collection(present)->head, /*was_empty=*/false, terms_));
  return terms_.version;
}

void CollectionWriter::spread_row(Version version) {
  const RowRef stored = at_.row;
  const RowView row = *decode_row(stored->value());
  assert(version > row.version);
  spread(row, version);
}

// The head's version is the greater of the row's and `min_version`.
void CollectionWriter::spread(RowView row, Version min_version) {
  std::string renewed;
  const Version dead = Parts(store_, owner_).summary().floor;
  if (dead > floor_of(row)) {
    // Parts of a deleted value are left, and its tombstone was gone when this one began.
    const Version version{store_.stamp_above(std::max(dead.stamp, row.version.stamp)),
                          terms_.version.writer};
    renewed =
        renew_collection(row, version, dead, key_expiry(row), terms_.now_ms, terms_.is_merged);
    row = *decode_row(renewed);
  }
  CollectionView view = *parse_collection(row);
  if (view.may_expire) rewind_part_expiry(store_);
  const Version version = std::max(row.version, min_version);
  view.head.spread = version.stamp;
  std::string head;
  CollectionBuilder().finish(row.kind, version, view.head, &head);
  store_.write_encoded(at_, head);
  Parts parts(store_, owner_);
  parts.follow_head();
  parts.gather_changes(view.count);
  // Then no part is stored. Flushed parts may be, and the engine must not take them for absent.
  const bool is_first = parts.summary().rows == 0 && store_.databases().flush_stamp(at_.db) == 0;
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element) && !store_.rows().is_over_budget();) {
    RowPlace at = is_first ? parts.empty_place(element.name) : parts.find(element.name);
    // The head's floor hides a part.
    const std::optional<std::string> revealed =
        view.head.lapse.at != 0 ? reveal_element(element.row()) : std::nullopt;
    if (at.known) parts.merge(at, element.name, revealed ? *revealed : element.value);
  }
  parts.save();
}

}  // namespace syntropy
