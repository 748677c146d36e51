#include "storage/row/collection_edit.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

#include "storage/base/compare_short.h"
#include "storage/row/counter.h"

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
  Element(const EditTerms& terms, const CollectionHead& head) : terms_(terms), head_(head) {}

  /// Begins with what is there; nullopt: nothing.
  void begin(std::optional<std::string_view> present) {
    is_there_ = present.has_value();
    changed_ = false;
    bytes_ = present.value_or(std::string_view());
    if (is_there_) row_ = *decode_row(bytes_);
  }

  bool is_there() const { return is_there_; }
  bool is_alive() const {
    return is_there_ && row_.kind != RowKind::kTombstone && !row_.expired(terms_.now_ms);
  }
  bool changed() const { return changed_; }
  std::string_view bytes() const { return bytes_; }
  const RowView& row() const { return row_; }
  /// The bytes of one that has changed.
  std::string release() { return std::move(owned_); }

  void apply(ElementChange* change) {
    change->was_there = is_alive();
    switch (change->what) {
      case What::kPut:
        return put(change->value, change->expires_at_ms);
      case What::kAdd:
        if (!is_alive()) return put(change->value, change->expires_at_ms);
        // Another node may have deleted it, before now.
        if (row_.version.stamp <= terms_.unheard && row_.kind == RowKind::kString) {
          put(std::string(row_.payload), row_.expires_at_ms);
        }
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
  void write(const RowView& row) {
    std::string encoded(encoded_bytes(row), '\0');
    ByteWriter writer(encoded.data());
    write_row(&writer, row);
    owned_ = std::move(encoded);
    bytes_ = owned_;
    row_ = *decode_row(bytes_);
    is_there_ = true;
    changed_ = true;
  }

  void put(std::string_view value, uint64_t expires_at_ms) {
    if (expires_at_ms != 0 && expires_at_ms <= terms_.now_ms) return remove();
    write({RowKind::kString, terms_.version, expires_at_ms, value});
  }

  void remove() {
    if (!terms_.has_copies) {
      changed_ = changed_ || is_there_;
      is_there_ = false;
      return;
    }
    // What isn't here may be elsewhere, unless its death is known there.
    const bool is_buried =
        is_there_ && row_.kind == RowKind::kTombstone && row_.version.stamp > terms_.unheard;
    const bool is_unheard = head_.cleared.stamp <= terms_.unheard && terms_.unheard != 0;
    if (is_alive() || (is_unheard && !is_buried)) {
      write({RowKind::kTombstone, terms_.version, 0, {}});
    }
  }

  void expire(uint64_t expires_at_ms) {
    if (expires_at_ms != 0 && expires_at_ms <= terms_.now_ms) return remove();
    std::string payload;
    RowView row = row_;
    row.expires_at_ms = expires_at_ms;
    if (row.kind == RowKind::kCounter && counter_set_expiry(row_, terms_.version, &payload).ok()) {
      row.payload = payload;
    } else {
      row.version = terms_.version;
    }
    write(row);
  }

  // Two nodes that begin a counter apart from each other begin the same one.
  Version origin() const {
    // A part may have been purged here. Should it come back, it must lose.
    const bool may_be_purged = head_.spread != 0 && head_.spread <= terms_.settled;
    if (!is_there_ && may_be_purged) return {std::max(head_.cleared.stamp, terms_.settled) + 1, 0};
    if (!is_there_) return {head_.cleared.stamp + 1, 0};
    if (row_.kind == RowKind::kTombstone) return row_.version;
    // The clock may have been set back since the element expired.
    const HlcStamp expired = std::min(hlc_stamp(row_.expires_at_ms, 0), terms_.version.stamp);
    return {std::max(row_.version.stamp + 1, expired), 0};
  }

  void count(int64_t delta) {
    const bool anew = !is_alive();
    const RowView zero{RowKind::kString, anew ? origin() : Version{}, 0, "0"};
    RowView counter = anew ? zero : row_;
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

  const EditTerms& terms_;
  const CollectionHead& head_;
  bool is_there_ = false;
  bool changed_ = false;
  std::string_view bytes_;
  std::string owned_;  // bytes_, unless that is what was there
  RowView row_;
};

// What every edit does to the head.
void note_edit(const std::optional<RowView>& present, bool was_empty, const EditTerms& terms,
               CollectionHead* head) {
  // The key was gone, and its expiry with it.
  if (was_empty && head->expires_at_ms != 0) {
    head->expiry_version = terms.version;
    head->expires_at_ms = 0;
  }
  // An expiry that was set elsewhere, and hasn't come here yet, would take what is written now with it.
  if (terms.unheard != 0 && head->expiry_version.stamp <= terms.unheard) {
    head->expiry_version = terms.version;
  }
  if (terms.has_copies) {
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

// Whether all elements are alive, and for ever. Then those that stay needn't be decoded.
bool all_live_on(const CollectionView& view, const EditTerms& terms) {
  return view.living == view.count && !view.may_expire && terms.cleared <= view.head.cleared;
}

// Whether note_edit() would leave the encoded head of a row with living elements as it is.
bool keeps_head(const RowView& present, const CollectionHead& head, const EditTerms& terms) {
  if (terms.unheard != 0) return false;
  if (!terms.has_copies) return head.seen.empty();
  return present.version.writer == terms.version.writer && present.version.stamp > head.purged &&
         head.has_seen(present.version) && head.seen.size() <= kManyWriters;
}

// The encoded element of that name; or else no bytes, where it belongs.
[[gnu::flatten]] std::string_view place_of(std::string_view elements, std::string_view name) {
  ElementReader reader(elements);
  for (ElementView element; reader.next(&element); elements = reader.rest()) {
    const int order = compare_short(element.name, name);
    if (order == 0) return {elements.begin(), element.value.end()};
    if (order > 0) break;
  }
  return elements.substr(0, 0);
}

// What most HSETs, SADDs and ZADDs do, with fewer copies than an Edit. nullopt: it is another case.
std::optional<EditedCollection> put_one(const RowView& present, const CollectionView& view,
                                        ElementChange* change, const EditTerms& terms) {
  const bool puts = change->what == What::kPut || change->what == What::kAdd;
  if (!puts || change->expires_at_ms != 0 || view.living == 0 || !all_live_on(view, terms) ||
      !keeps_head(present, view.head, terms))
    return std::nullopt;
  const std::string_view replaced = place_of(view.elements, change->name);
  change->was_there = !replaced.empty();
  if (change->was_there && change->what == What::kAdd)
    return EditedCollection{.row = {}, .living = view.living};
  const uint32_t count = view.count + (change->was_there ? 0 : 1);
  return EditedCollection{splice_element(present, replaced, change->name,
                                         {RowKind::kString, terms.version, 0, change->value}),
                          count, count, 1};
}

// The indexes of the changes; those of one name stay in their order. Empty: they are in order.
std::vector<uint32_t> order_by_name(std::span<const ElementChange> changes) {
  if (std::ranges::is_sorted(changes, {}, &ElementChange::name)) return {};
  std::vector<uint32_t> order(changes.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](uint32_t i) { return std::pair(changes[i].name, i); });
  return order;
}

// One edit: the elements of the old row and the changed ones, in the order of their names.
class Edit {
 public:
  Edit(const CollectionView& view, const EditTerms& terms, size_t expected_bytes)
      : terms_(terms), head_(view.head), builder_(expected_bytes), element_(terms, head_) {
    all_alive_ = all_live_on(view, terms);
    head_.cleared = std::max(head_.cleared, terms.cleared);
  }

  void run(const CollectionView& view, std::span<ElementChange> changes) {
    const std::vector<uint32_t> sorted = order_by_name(changes);
    const auto change_at = [&](size_t i) { return &changes[sorted.empty() ? i : sorted[i]]; };
    passed_ = view.elements.substr(0, 0);
    uint32_t left = view.count;  // `present` and those behind it
    ElementReader reader(view.elements);
    ElementView present;
    bool has_present = reader.next(&present);
    for (size_t i = 0; i < changes.size();) {
      const std::string_view name = change_at(i)->name;
      for (; has_present && compare_short(present.name, name) < 0; --left) {
        keep(present);
        has_present = reader.next(&present);
      }
      const bool is_present = has_present && compare_short(present.name, name) == 0;
      copy_passed();
      if (is_present) passed_ = present.value.substr(present.value.size());
      const bool counts = is_present && present.row().version > head_.cleared;
      element_.begin(counts ? std::optional(present.value) : std::nullopt);
      living_before_ += element_.is_alive();
      for (; i < changes.size() && compare_short(change_at(i)->name, name) == 0; ++i) {
        element_.apply(change_at(i));
      }
      changed_ += element_.changed();
      if (element_.is_there()) {
        living_ += element_.is_alive();
        builder_.add(name, element_.bytes(), element_.row());
      }
      if (is_present) has_present = reader.next(&present);
      left -= is_present ? 1 : 0;
    }
    if (all_alive_) {
      passed_ = {passed_.begin(), view.elements.end()};
      passed_count_ = left;
    } else {
      for (; has_present; has_present = reader.next(&present)) keep(present);
    }
    copy_passed();
  }

  size_t changed() const { return changed_; }
  uint32_t count() const { return builder_.count(); }
  uint32_t living() const { return living_; }

  std::string finish(RowKind kind, const std::optional<RowView>& present) {
    // Nobody else has what is older, except a node that was forgotten or has lost its disk.
    if (terms_.has_copies) head_.purged = std::max(head_.purged, forgotten_);
    note_edit(present, living_before_ == 0, terms_, &head_);
    std::string row;
    builder_.finish(kind, terms_.version, std::move(head_), &row);
    return row;
  }

 private:
  void copy_passed() {
    builder_.add_living(passed_, passed_count_);
    living_ += passed_count_;
    living_before_ += std::exchange(passed_count_, 0);
    passed_.remove_prefix(passed_.size());
  }

  // What no change is about.
  void keep(const ElementView& element) {
    if (all_alive_) {
      passed_ = {passed_.begin(), element.value.end()};
      ++passed_count_;
      return;
    }
    keep_unless_forgotten(element);
  }

  void keep_unless_forgotten(const ElementView& element) {
    const RowView row = element.row();
    if (row.version <= head_.cleared) return;
    const bool is_alive = row.kind != RowKind::kTombstone && !row.expired(terms_.now_ms);
    living_ += is_alive;
    living_before_ += is_alive;
    if (!is_alive && (!terms_.has_copies || newest_stamp(row) <= terms_.settled)) {
      forgotten_ = std::max(forgotten_, newest_stamp(row));
      return;
    }
    builder_.add(element.name, element.value, row);
  }

  const EditTerms& terms_;
  CollectionHead head_;
  CollectionBuilder builder_;
  Element element_;
  bool all_alive_ = false;   // all_live_on()
  std::string_view passed_;  // such elements, which are yet to be copied
  uint32_t passed_count_ = 0;

  HlcStamp forgotten_ = 0;  // of the settled deaths the last
  uint32_t living_before_ = 0;
  uint32_t living_ = 0;
  size_t changed_ = 0;
};

}  // namespace

EditedCollection edit_collection(RowKind kind, const std::optional<RowView>& present,
                                 std::span<ElementChange> changes, const EditTerms& terms) {
  const Result<CollectionView> parsed = present ? parse_collection(*present) : CollectionView();
  const CollectionView& view = *parsed;
  if (present && changes.size() == 1) {
    if (auto edited = put_one(*present, view, changes.data(), terms)) return *std::move(edited);
  }
  size_t more_bytes = 0;
  for (const ElementChange& change : changes)
    more_bytes += change.name.size() + change.value.size();
  constexpr size_t kElementBytes = 40;  // around its name and value
  Edit edit(view, terms, view.elements.size() + more_bytes + changes.size() * kElementBytes);
  edit.run(view, changes);

  EditedCollection edited;
  edited.living = edit.living();
  edited.changed = edit.changed();
  if (edited.changed == 0) return edited;
  edited.row = edit.finish(kind, present);
  edited.count = edit.count();
  return edited;
}

std::optional<std::string> edit_element(std::optional<std::string_view> present,
                                        ElementChange* change, const CollectionHead& head,
                                        const EditTerms& terms) {
  Element element(terms, head);
  element.begin(present);
  element.apply(change);
  if (!element.changed()) return std::nullopt;
  return element.is_there() ? element.release() : std::string();
}

std::string edit_head(const RowView& present, CollectionHead head, bool was_empty,
                      const EditTerms& terms) {
  note_edit(present, was_empty, terms, &head);
  std::string row;
  CollectionBuilder().finish(present.kind, terms.version, std::move(head), &row);
  return row;
}

std::string expire_collection(const RowView& row, Version version, uint64_t expires_at_ms,
                              bool has_copies) {
  CollectionView view = *parse_collection(row);
  view.head.expiry_version = version;
  view.head.expires_at_ms = expires_at_ms;
  if (has_copies) {
    view.head.see(row.version);
    view.head.see(version);
  }
  CollectionBuilder builder(view.elements.size());
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);) {
    builder.add(element.name, element.value, element.row());
  }
  std::string expiring;
  builder.finish(row.kind, version, std::move(view.head), &expiring);
  return expiring;
}

std::string renew_collection(const RowView& row, Version version, Version cleared,
                             uint64_t expires_at_ms, uint64_t now_ms, bool has_copies) {
  const CollectionView view = *parse_collection(row);
  CollectionHead head;
  head.cleared = cleared;
  if (expires_at_ms != 0) {
    head.expiry_version = version;
    head.expires_at_ms = expires_at_ms;
  }
  if (has_copies) head.see(version);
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
