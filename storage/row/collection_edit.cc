#include "storage/row/collection_edit.h"

#include <algorithm>
#include <array>
#include <boost/container/small_vector.hpp>
#include <numeric>
#include <utility>
#include <vector>

#include "storage/base/compare_short.h"
#include "storage/row/changes/element_splices.h"
#include "storage/row/counter.h"
#include "storage/row/score.h"
#include "storage/row/sites/decimal.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

using What = ElementChange::What;

// So many writers are remembered one by one.
constexpr size_t kManyWriters = 16;

// Of an element, whose collection was checked.
HlcStamp newest_stamp(const RowView& element) { return *newest_stamp_of(element); }

// An element while its changes are made: nothing, or an encoded row.
class Element {
 public:
  Element(RowKind kind, const EditTerms& terms, const CollectionHead& head)
      : kind_(kind), terms_(terms), head_(head) {}

  /// Begins with what is there; nullopt: nothing.
  void begin(std::optional<std::string_view> present) {
    is_there_ = present.has_value();
    changed_ = false;
    bytes_ = present.value_or(std::string_view());
    if (is_there_) row_ = *decode_row(bytes_);
  }

  bool is_there() const { return is_there_; }
  bool is_alive() const {
    return is_there_ && row_.kind != RowKind::kTombstone && !row_.expired(terms_.now_ms) &&
           !is_hidden();
  }
  bool changed() const { return changed_; }
  std::string_view bytes() const { return bytes_; }
  const RowView& row() const { return row_; }

  void apply(ElementChange* change) {
    change->was_there = is_alive();
    // Nobody else writes an element whose name is new, until it is seen.
    if (terms_.has_histories && (is_there_ || !change->is_unique))
      return apply_with_history(*change);
    switch (change->what) {
      case What::kPut:
      case What::kSum:
      case What::kRaise:
      case What::kLower:
        return put(change->value, change->expires_at_ms);
      case What::kAdd:
        if (!is_alive()) return put(change->value, change->expires_at_ms);
        // Another site may have deleted it, before now.
        if (terms_.is_linked && row_.kind == RowKind::kString)
          put(std::string(row_.payload), row_.expires_at_ms);
        return;
      case What::kRemove:
        return remove();
      case What::kExpire:
        if (is_alive()) expire(change->expires_at_ms);
        return;
      case What::kCount:
        return count(change->delta);
    }
  }

 private:
  using Buffer = boost::container::small_vector<char, 256>;

  bool is_hidden() const { return head_.lapse.at != 0 && row_.version <= head_.floor(); }

  // Whether the change, which is made with a history, leaves all as it is.
  bool changes_nothing(const ElementChange& change) const {
    switch (change.what) {
      case What::kRemove:
      case What::kExpire:
        return !is_alive();
      case What::kAdd:
        // Adding a member again keeps it from a removal elsewhere. HSETNX of a present field is no write.
        return is_alive() && history_use_in(kind_) == HistoryUse::kField;
      case What::kPut:
      case What::kCount:
      case What::kSum:
      case What::kRaise:
      case What::kLower:
        break;
    }
    return false;
  }

  // An increment from or to what is no decimal, such as an infinite score, is an assignment.
  void add_up_to(const ElementChange& change, const WriteTerms& terms,
                 ValueHistory* history) const {
    const std::optional<std::string> before = is_alive() ? history->number() : "0";
    std::optional<std::string> after;
    if (has_scores(kind_)) after = decimal_of(decode_score(change.value));
    if (!has_scores(kind_) && is_decimal(change.value)) after = change.value;
    if (before && after) return history->add(terms, subtract_decimals(*after, *before));
    history->assign(terms, change.value, change.expires_at_ms);
  }

  void change_history(const ElementChange& change, const WriteTerms& terms,
                      ValueHistory* history) const {
    if (change.expires_at_ms != 0 && change.expires_at_ms <= terms_.now_ms)
      return history->remove(terms);
    switch (change.what) {
      case What::kPut:
      case What::kAdd:
        return history->assign(terms, change.value, change.expires_at_ms);
      case What::kRaise:
        return history->assign(terms, change.value, 0, Precedence::kGreater);
      case What::kLower:
        return history->assign(terms, change.value, 0, Precedence::kLess);
      case What::kRemove:
        return history->remove(terms);
      case What::kExpire:
        return history->set_expiry(terms, change.expires_at_ms);
      case What::kCount:
        return history->add(terms, std::to_string(change.delta));
      case What::kSum:
        return add_up_to(change, terms, history);
    }
  }

  void apply_with_history(const ElementChange& change) {
    if (changes_nothing(change)) return;
    const WriteTerms terms{terms_.version, terms_.settled, terms_.now_ms};
    ValueHistory history{history_use_in(kind_), {}, head_.cleared};
    if (is_there_) history = history_of(row_, history.use);
    // The new version lifts the element above the lapse, so what that has hidden must go.
    if (is_there_ && is_hidden()) history.take_all(terms.version.stamp);
    change_history(change, terms, &history);
    std::string encoded;
    encode_history_row(history, &encoded);
    write(*decode_row(encoded));
  }

  void write(const RowView& row) {
    Buffer& encoded = owned_[bytes_.data() == owned_[0].data() ? 1 : 0];
    encoded.resize(encoded_bytes(row), boost::container::default_init);
    ByteWriter writer(encoded.data());
    write_row(&writer, row);
    bytes_ = {encoded.data(), encoded.size()};
    row_ = row;
    row_.payload = bytes_.substr(bytes_.size() - row.payload.size());
    row_.history = {row_.payload.data() - row.history.size(), row.history.size()};
    is_there_ = true;
    changed_ = true;
  }

  void put(std::string_view value, uint64_t expires_at_ms) {
    if (expires_at_ms != 0 && expires_at_ms <= terms_.now_ms) return remove();
    write({RowKind::kString, terms_.version, expires_at_ms, value});
  }

  void remove() {
    if (!terms_.keeps_dead) {
      if (is_there_ && row_.kind == RowKind::kTombstone) return;
      changed_ = changed_ || is_there_;
      is_there_ = false;
      return;
    }
    // What isn't here may be elsewhere.
    if (is_alive() || terms_.is_linked) {
      write({RowKind::kTombstone, terms_.version, 0, {}});
    }
  }

  void expire(uint64_t expires_at_ms) {
    if (expires_at_ms != 0 && expires_at_ms <= terms_.now_ms) return remove();
    std::string payload;
    RowView row = row_;
    const bool keeps_version = row.kind == RowKind::kCounter || terms_.is_merged;
    if (!keeps_version || !set_row_expiry(&row, terms_.version, expires_at_ms, &payload).ok()) {
      row = {row.kind, terms_.version, expires_at_ms, row.payload};
    }
    write(row);
  }

  // Two nodes that begin a counter apart from each other begin the same one.
  Version origin() const {
    if (is_there_ && is_hidden()) return {head_.floor().stamp + 1, 0};
    // A part may have been purged here. Should it come back, it must lose.
    const bool may_be_purged = head_.spread != 0 && head_.spread <= terms_.settled;
    if (!is_there_ && may_be_purged) return {std::max(head_.floor().stamp, terms_.settled) + 1, 0};
    if (!is_there_) return {head_.floor().stamp + 1, 0};
    if (row_.kind == RowKind::kTombstone) return row_.version;
    // The clock may have been set back since the element expired.
    const HlcStamp expired = std::min(hlc_stamp(row_.expires_at_ms, 0), terms_.version.stamp);
    return {std::max({row_.version.stamp + 1, expired, counter_last_since(row_)}), 0};
  }

  void count(int64_t delta) {
    RowView counter = is_alive() ? row_ : RowView{RowKind::kString, origin(), 0, "0"};
    counter.history = {};
    std::string payload;
    const Result<int64_t> sum =
        counter_add(counter, terms_.version.writer, terms_.version.stamp, delta, &payload);
    if (sum.ok()) {
      counter.kind = RowKind::kCounter;
      counter.payload = payload;
      return write(counter);
    }
    // This writer's running total is full: the counter begins again from the sum.
    const std::string text = std::to_string(*counter_value_saturated(counter) + delta);
    write({RowKind::kString, terms_.version, counter.expires_at_ms, text});
  }

  const RowKind kind_;
  const EditTerms& terms_;
  const CollectionHead& head_;
  bool is_there_ = false;
  bool changed_ = false;
  std::string_view bytes_;
  // One has bytes_, unless that is what was there. They take turns: a new row may point into bytes_.
  std::array<Buffer, 2> owned_;
  RowView row_;
};

// What every edit does to the head.
void note_edit(const std::optional<RowView>& present, bool was_empty, const EditTerms& terms,
               CollectionHead* head) {
  // The key was gone, and its expiry with it.
  if (was_empty && head->expires_at_ms != 0 && terms.has_histories) {
    ExpiryState expiry = head->expiry();
    expiry.cancel(terms.version.stamp);
    head->set_expiry(expiry);
  } else if (was_empty && head->expires_at_ms != 0) {
    head->expiry_version = terms.version;
    head->expires_at_ms = 0;
  }
  if (terms.is_merged) {
    if (present) head->see(present->version);
    head->see(terms.version);
    // What is settled all have seen, of whomever.
    if (!present) {
      head->purged = terms.settled;
    } else if (head->seen.size() > kManyWriters) {
      head->purged = std::max(head->purged, std::min(terms.settled, present->version.stamp));
    }
  }
}

// The indexes of the changes; those of one name stay in their order. Empty: they are in order.
std::vector<uint32_t> order_by_name(std::span<const ElementChange> changes) {
  if (std::ranges::is_sorted(changes, {}, &ElementChange::name)) return {};
  std::vector<uint32_t> order(changes.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](uint32_t i) { return std::pair(changes[i].name, i); });
  return order;
}

// One edit: the elements of the old row and the changed ones, in the order of their names. It begins
// with the counts of the old row, and decodes only the elements that may change them.
class Edit {
 public:
  /// Changes the head of `view`, which must outlive this.
  Edit(RowKind kind, CollectionView& view, const EditTerms& terms)
      : terms_(terms),
        head_(view.head),
        old_elements_(view.elements),
        element_(kind, terms, head_),
        any_may_be_dead_(view.may_expire || terms.cleared > head_.cleared),
        tombstones_ahead_(view.count - view.living),
        living_before_(view.living) {
    head_.cleared = std::max(head_.cleared, terms.cleared);
    tally_.living = view.living;
    tally_.count = view.count;
  }

  void run(std::span<ElementChange> changes, const ElementIndex& index) {
    constexpr size_t kElementBytes = 40;  // around its name and value
    size_t new_bytes = 0;
    for (const ElementChange& change : changes)
      new_bytes += change.name.size() + change.value.size() + kElementBytes;
    splices_.reserve_new(new_bytes);

    const std::vector<uint32_t> sorted = order_by_name(changes);
    const auto change_at = [&](size_t i) { return &changes[sorted.empty() ? i : sorted[i]]; };
    constexpr size_t kStepsPerSearch = 8;  // of a walk cost as much as a search by the index
    const bool searches = index && changes.size() * kStepsPerSearch <= index.count();
    ElementReader reader(old_elements_);
    // Otherwise most elements are neither walked nor copied.
    if (terms_.is_merged || (changes.size() > 1 && !searches)) reader.prefetch();
    for (size_t i = 0; i < changes.size();) {
      const std::string_view name = change_at(i)->name;
      const std::string_view ahead = reader.rest();
      if (searches) {
        const uint32_t number =
            change_at(i)->is_unique ? index.place_of_new(name) : index.lower_bound(name);
        reader = ElementReader(old_elements_.substr(index.offset(number)));
      }
      const std::optional<std::string_view> present = reader.find(name);
      const size_t passed = ahead.size() - reader.rest().size();
      keep(ahead.substr(0, passed - (present ? element_bytes(name, *present) : 0)));
      element_.begin(present && take_out(*decode_row(*present)) ? present : std::nullopt);
      for (; i < changes.size() && equal_short(change_at(i)->name, name); ++i) {
        element_.apply(change_at(i));
      }
      changed_ += element_.changed();
      if (!element_.is_there()) {
        if (element_.changed()) forget(terms_.version.stamp);
        continue;
      }
      put_in(element_.row());
      splices_.add_new(name, element_.bytes());
    }
    keep(reader.rest());
  }

  EditedCollection finish(RowKind kind, const std::optional<RowView>& present,
                          const RowTaker& take) {
    EditedCollection edited{{}, tally_.living - expired_, tally_.count, changed_};
    if (changed_ == 0) return edited;
    // A node that still has an older row learns from this that its elements were removed.
    if (terms_.is_merged) head_.purged = std::max(head_.purged, forgotten_);
    note_edit(present, living_before_ == 0, terms_, &head_);
    boost::container::small_vector<char, 192> head(max_head_bytes(head_),
                                                   boost::container::default_init);
    ByteWriter head_writer(head.data());
    write_collection_head(&head_writer, kind, terms_.version, std::move(head_), tally_);
    const std::string_view head_bytes(head.data(), head_writer.end());

    const size_t old_bytes = present ? encoded_bytes(*present) : 0;
    const Splices splices = splices_.finish(old_bytes - old_elements_.size(), head_bytes);
    const size_t bytes = spliced_bytes(old_bytes, splices);
    if (take && take(bytes, edited, splices)) return edited;
    std::string before;
    if (present) encode_row(*present, &before);
    edited.row.resize(bytes);
    write_spliced(before, splices, edited.row);
    return edited;
  }

 private:
  // Takes an old element off the counts. False if it was cleared.
  bool take_out(const RowView& row) {
    const bool counts = row.version > head_.cleared;
    --tally_.count;
    if (row.kind == RowKind::kTombstone) {
      --tombstones_ahead_;
    } else {
      --tally_.living;
      living_before_ -= !counts || row.expired(terms_.now_ms);
    }
    return counts;
  }

  void put_in(const RowView& row) {
    tally_.add(row);
    expired_ += row.expired(terms_.now_ms);
  }

  // Old elements that no change is about.
  void keep(std::string_view elements) {
    if (any_may_be_dead_ || tombstones_ahead_ != 0) return keep_unless_forgotten(elements);
    splices_.add_old(elements);
  }

  void keep_unless_forgotten(std::string_view elements) {
    const char* from = elements.data();
    ElementReader reader(elements);
    for (ElementView old; (any_may_be_dead_ || tombstones_ahead_ != 0) && reader.next(&old);) {
      if (!any_may_be_dead_ && !old.is_tombstone()) continue;
      if (stays(*decode_row(old.value))) continue;
      const char* const end = reader.rest().data();
      splices_.add_old({from, end - element_bytes(old.name, old.value)});
      from = end;
    }
    splices_.add_old({from, elements.data() + elements.size()});
  }

  bool stays(const RowView& row) {
    if (!take_out(row)) return false;
    const bool is_alive = row.kind != RowKind::kTombstone && !row.expired(terms_.now_ms);
    // A hidden or expired element may come back, until no site can have replaced that expiry unheard.
    const bool is_settled = std::max(newest_stamp(row), head_.lapse.at) <= terms_.settled &&
                            (row.history.empty() || hlc_ms(terms_.settled) > row.expires_at_ms);
    if (!is_alive && (!terms_.keeps_dead || is_settled)) {
      forget(newest_stamp(row));
      return false;
    }
    put_in(row);
    return true;
  }

  // The row keeps no trace of an element that died at that stamp, except CollectionHead::purged.
  void forget(HlcStamp death) { forgotten_ = std::max(forgotten_, death); }

  const EditTerms& terms_;
  CollectionHead& head_;
  const std::string_view old_elements_;
  Element element_;
  const bool any_may_be_dead_;  // false: of the old elements only the tombstones are dead
  uint32_t tombstones_ahead_;   // old ones that take_out() hasn't had
  uint32_t living_before_;

  ElementSplices splices_{old_elements_};
  ElementTally tally_;
  uint32_t expired_ = 0;    // of those that the tally calls living
  HlcStamp forgotten_ = 0;  // the last death that the row no longer shows
  size_t changed_ = 0;
};

}  // namespace

[[gnu::flatten]] EditedCollection edit_collection(RowKind kind,
                                                  const std::optional<RowView>& present,
                                                  std::span<ElementChange> changes,
                                                  const EditTerms& terms, const RowTaker& take,
                                                  const ElementIndex& index) {
  Result<CollectionView> view = present ? parse_collection(*present) : CollectionView();
  Edit edit(kind, *view, terms);
  edit.run(changes, index);
  return edit.finish(kind, present, take);
}

std::optional<std::string> edit_element(RowKind kind, std::optional<std::string_view> present,
                                        ElementChange* change, const CollectionHead& head,
                                        const EditTerms& terms) {
  Element element(kind, terms, head);
  element.begin(present);
  element.apply(change);
  if (!element.changed()) return std::nullopt;
  return element.is_there() ? std::string(element.bytes()) : std::string();
}

std::string edit_head(const RowView& present, CollectionHead head, bool was_empty,
                      const EditTerms& terms) {
  note_edit(present, was_empty, terms, &head);
  std::string row;
  CollectionBuilder().finish(present.kind, terms.version, std::move(head), &row);
  return row;
}

ExpiringHead expire_head(const RowView& row, Version version, uint64_t expires_at_ms,
                         bool is_merged, bool has_histories) {
  CollectionView view = *parse_collection(row);
  if (has_histories) view.head.expiry_since = view.head.expiry().since;
  view.head.expiry_version = version;
  view.head.expires_at_ms = expires_at_ms;
  if (is_merged) {
    view.head.see(row.version);
    view.head.see(version);
  }
  ElementTally tally{.living = view.living, .count = view.count};
  if (view.may_expire) {
    tally = {};
    ElementReader reader(view.elements);
    for (ElementView element; reader.next(&element);) tally.add(element.row());
  }
  std::string head(max_head_bytes(view.head), '\0');
  ByteWriter writer(head.data());
  write_collection_head(&writer, row.kind, version, std::move(view.head), tally);
  head.resize(static_cast<size_t>(writer.end() - head.data()));
  return {std::move(head), view.elements};
}

std::string expire_collection(const RowView& row, Version version, uint64_t expires_at_ms,
                              bool is_merged) {
  ExpiringHead changed = expire_head(row, version, expires_at_ms, is_merged);
  return std::move(changed.head.append(changed.elements));
}

std::string lapse_collection(const RowView& row, Version version) {
  CollectionHead head = parse_collection(row)->head;
  ExpiryState expiry = head.expiry();
  head.cleared = head.floor();
  expiry.let_lapse(row.version.stamp, version.stamp);
  head.set_expiry(expiry);
  head.see(row.version);
  head.see(version);
  std::string lapsed;
  replace_collection_head(row, version, head, &lapsed);
  return lapsed;
}

std::string touch_collection(const RowView& row, Version version) {
  CollectionHead head = parse_collection(row)->head;
  head.see(row.version);
  head.see(version);
  std::string touched;
  replace_collection_head(row, version, head, &touched);
  return touched;
}

std::string renew_collection(const RowView& row, Version version, Version cleared,
                             uint64_t expires_at_ms, uint64_t now_ms, bool is_merged) {
  const CollectionView view = *parse_collection(row);
  CollectionHead head;
  head.cleared = cleared;
  if (expires_at_ms != 0) {
    head.expiry_version = version;
    head.expires_at_ms = expires_at_ms;
  }
  if (is_merged) head.see(version);
  CollectionBuilder builder(view.elements.size());
  ElementReader reader(view.elements);

  for (ElementView element; reader.next(&element);) {
    const RowView old = element.row();
    if (old.kind == RowKind::kTombstone || old.expired(now_ms)) continue;
    const std::string value = renew_row(old, version);
    builder.add(element.name, value, *decode_row(value));
  }
  std::string renewed;
  builder.finish(row.kind, version, std::move(head), &renewed);
  return renewed;
}

}  // namespace syntropy
