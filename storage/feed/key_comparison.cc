#include "storage/feed/key_comparison.h"

#include <algorithm>

#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/feeds/old_expiry_report.h"
#include "storage/row/life.h"
#include "storage/row/long_string.h"
#include "storage/row/part.h"
#include "storage/types/string_value.h"

namespace syntropy {
namespace {

RowView row_or_tombstone(std::string_view encoded) {
  if (encoded.empty()) return {};  // saves making an error
  const Result<RowView> row = decode_row(encoded);
  return row.ok() ? *row : RowView{};
}

// A damaged row counts as none, so that a write can replace it.
RowView checked_first_row(const RowRef& block) {
  const RowView row = row_or_tombstone(block ? block->value() : std::string_view());
  const bool is_sound = !block || block->is_ghost() || check_payload(*block.get(), row).ok();
  return is_sound ? row : RowView{};
}

// Whether the same parts belong to both first rows.
bool have_same_parts(const RowView& a, const RowView& b) {
  return has_parts(a) && has_parts(b) && a.kind == b.kind &&
         part_floor(a, a.kind) == part_floor(b, b.kind);
}

bool has_same_content(const RowView& a, const RowView& b) {
  if (a.kind == b.kind && a.payload == b.payload) return true;
  if (!is_string(a) || !is_string(b) || has_parts(a) || has_parts(b)) return false;
  DigitsBuffer a_digits;
  DigitsBuffer b_digits;
  return string_value(a, &a_digits) == string_value(b, &b_digits);
}

}  // namespace

KeyComparison::KeyComparison(Tick& tick, const NotedKey& noted, const Terms& terms)
    : tick_(tick),
      noted_(noted),
      terms_(terms),
      place_(store_.rows().find(noted.db, noted.first_row != nullptr
                                              ? noted.first_row->row_key
                                              : PartOwner{noted.db, noted.key}.head_key())),
      before_block_(noted.first_row != nullptr ? noted.first_row->before : place_.row),
      before_(checked_first_row(before_block_)),
      after_(checked_first_row(place_.row)) {
  if (!is_there(before_, store_.databases().flush_stamp(noted.db))) before_ = {};
}

bool KeyComparison::has_expired() const {
  if (!before_.expired(tick_.now_ms())) return false;
  // The index is that of the last commit, so an earlier command of the tick may have replaced the row.
  if (noted_.drained_ms != 0) return noted_.drained_ms == before_.expires_at_ms;
  // The write has taken the row's record out of the index, so no drain will find it.
  return after_.expires_at_ms != before_.expires_at_ms &&
         !store_.expiry().watermark().covers(before_.expires_at_ms, place_.row_key) &&
         !is_in_old_expiry_report(store_.rows(), before_.expires_at_ms, place_.row_key,
                                  before_.version.stamp);
}

bool KeyComparison::is_rewritten() const {
  if (!before_block_ || !place_.row) return before_block_.get() != place_.row.get();
  return before_block_->value() != place_.row->value();
}

bool KeyComparison::keeps_floor() const { return have_same_parts(before_, after_); }

// Expiry apart.
bool KeyComparison::is_visible(const RowView& element, const RowView& first_row) const {
  return element.kind != RowKind::kTombstone &&
         element.version.stamp > store_.databases().flush_stamp(noted_.db) &&
         (!has_parts(first_row) || element.version > part_floor(first_row, first_row.kind));
}

uint64_t KeyComparison::listed_parts() const {
  return store_.part_summary(place_.row_key, after_.kind).listed;
}

// Those of the kind that the key had.
KeyComparison::Elements KeyComparison::written_parts() {
  Elements parts;
  for (const FeedNote* const note : noted_.parts) {
    const RowKeyView at = *decode_row_key(note->row_key);
    if (at.subkey.empty() || owner_of(at).kind != before_.kind) continue;
    const RowRef& now = held_.emplace_back(store_.rows().find(note->db, note->row_key).row);
    parts.try_emplace(name_of(at), row_or_tombstone(note->before ? note->before->value() : ""),
                      row_or_tombstone(now ? now->value() : ""));
  }
  return parts;
}

// Of a collection that keeps its kind. Unset: other elements may have changed too.
std::optional<KeyComparison::Elements> KeyComparison::written_elements() {
  if (is_spread(before_)) return keeps_floor() ? std::optional(written_parts()) : std::nullopt;
  if (cleared_of(before_) != cleared_of(after_)) return std::nullopt;
  Elements elements;
  if (is_spread(after_)) {
    elements = written_parts();
    for (auto& [name, rows] : elements) rows.before = {};  // no part has belonged to the value
    // Parts from another node may have come ahead of the head.
    const auto is_listed = [&](const auto& part) { return is_visible(part.second.after, after_); };
    if (static_cast<uint64_t>(std::ranges::count_if(elements, is_listed)) != listed_parts())
      return std::nullopt;
  }
  std::vector<ElementPair> pairs;
  append_differing_elements(encoded_elements(before_), encoded_elements(after_), &pairs);
  for (const ElementPair& pair : pairs) {
    ElementRows& rows = elements[pair.name];
    rows.before = row_or_tombstone(pair.before);
    if (!is_spread(after_)) rows.after = row_or_tombstone(pair.after);
  }
  return elements;
}

std::optional<KeyChange> KeyComparison::change() {
  if (before_.expired(tick_.now_ms())) before_ = {};
  if (!store_.live(after_, noted_.db, place_.row_key)) return removal();
  if (before_.kind == RowKind::kTombstone) return whole_value();
  // Readers have dropped a key that was called expired before the clock was set back.
  if (is_rewritten() && store_.expiry().drained_early(before_, place_.row_key))
    return whole_value();
  if (is_string(before_) && is_string(after_)) return string_change();
  return before_.kind == after_.kind ? collection_change() : whole_value();
}

std::optional<KeyChange> KeyComparison::removal() {
  using Removals = TickFeeds::Removals;
  const Removals removals = store_.feeds().removals();
  if (removals == Removals::kMovedToOtherShard) return std::nullopt;
  if (!noted_.expired_fields.empty()) return KeyChange{FeedEvent::kExpired, noted_.key};
  bool was_alive = before_.kind != RowKind::kTombstone;
  // A head outlives its last element, and is purged later.
  if (is_spread(before_) && (keeps_floor() || !place_.row)) {
    was_alive = std::ranges::any_of(
        written_parts(), [&](const auto& part) { return is_visible(part.second.before, before_); });
    // A merge has brought an expiry that has passed.
    was_alive = was_alive || (after_.expired(tick_.now_ms()) && listed_parts() != 0);
  }
  if (!was_alive) return std::nullopt;
  return KeyChange{removals == Removals::kEvicted ? FeedEvent::kEvicted : FeedEvent::kDel,
                   noted_.key};
}

KeyChange KeyComparison::whole_value() {
  KeyChange change = KeyChange::of(FeedEvent::kSet, value(), terms_.with_values);
  change.add_whole_value(tick_, value());
  return change;
}

std::optional<KeyChange> KeyComparison::string_change() {
  bool is_same = false;
  if (keeps_floor()) {
    const auto is_written = [&](const auto& piece) {
      return is_visible(piece.second.after, after_);
    };
    is_same = parse_long_string(before_)->version == parse_long_string(after_)->version &&
              std::ranges::none_of(written_parts(), is_written);
  } else {
    is_same = !before_block_->is_ghost() && has_same_content(before_, after_);
  }
  if (is_same && before_.expires_at_ms != after_.expires_at_ms)
    return KeyChange::of(FeedEvent::kExpire, value(), terms_.with_values);
  if (is_same && !(terms_.counts_rewrites && is_rewritten())) return std::nullopt;
  return whole_value();
}

std::optional<KeyChange> KeyComparison::collection_change() {
  const std::optional<Elements> elements = written_elements();
  if (!elements) return whole_value();
  KeyChange change = KeyChange::of(FeedEvent::kUpdate, value(), terms_.with_values);
  uint64_t added = 0;
  bool had_any = !noted_.expired_fields.empty();
  for (const auto& [name, rows] : *elements) {
    const auto& [before, after] = rows;
    const bool was_there = is_visible(before, before_);
    const bool is_new_version = before.version != after.version;
    had_any = had_any || was_there;
    if (!is_visible(after, after_) || after.expired(tick_.now_ms())) {
      if (was_there) change.add_element(after_.kind, name, nullptr);
    } else if (!was_there || !has_same_content(before, after) ||
               before.expires_at_ms != after.expires_at_ms ||
               (terms_.counts_rewrites && is_new_version)) {
      change.add_element(after_.kind, name, &after);
      ++added;
    }
  }
  for (const std::string_view name : noted_.expired_fields) {
    if (!elements->contains(name)) change.add_element(after_.kind, name, nullptr);
  }
  // A head without elements is no key.
  if (is_spread(before_) && !had_any && added == listed_parts()) return whole_value();
  if (change.elements.empty()) {
    if (key_expiry(before_) == key_expiry(after_)) return std::nullopt;
    change.event = FeedEvent::kExpire;
    return change;
  }
  change.add_text(tick_, value());
  return change;
}

}  // namespace syntropy
