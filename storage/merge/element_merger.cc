#include "storage/merge/element_merger.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "storage/keyspace/large/part_expiry.h"
#include "storage/keyspace/large/spreading_rule.h"
#include "storage/merge/copy_version.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

bool is_tombstone_row(std::string_view row) { return decode_row(row)->kind == RowKind::kTombstone; }

HlcStamp last_change_of(std::string_view row) { return *newest_stamp_of(*decode_row(row)); }

// Above `dead`, and with a writer that no repair takes for a deletion (StoredKey::find_deletion()).
Version floor_of_repair(Version dead) { return {dead.stamp + 1, 0}; }

}  // namespace

ElementMerger::ElementMerger(TickStore& store, CopyStamps& stamps, StoredKey& ours, RowKind kind)
    : store_(store),
      stamps_(stamps),
      ours_(ours),
      kind_(kind),
      is_merged_(store.shared().keeps_dead_rows()),
      continues_(ours.value() && ours.value()->kind == kind),
      was_spread_(continues_ && is_spread(*ours.value())),
      floor_(store.write_floor(ours.place())) {
  if (ours.stored()) floor_ = std::max(floor_, *newest_stamp_of(*ours.stored()));
  if (continues_ || !ours.value()) deletion_ = ours.deletion();
  if (!continues_) return;
  const CollectionView view = *parse_collection(*ours.value());
  head_ = view.head;
  head_.cleared = head_.floor();  // no site will bring back what a lapse has hidden
  if (head_.expires_at_ms != 0 && head_.expiry_version <= head_.cleared)
    head_.expiry_version = ours.value()->version;
  const HlcStamp flushed = store.databases().flush_stamp(ours.place().db);
  if (flushed != 0) head_.cleared = std::max(head_.cleared, all_up_to(flushed));
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);) {
    // Other sites have the expired ones too, and their merge would keep them.
    const bool stays = is_merged_ && element.row().version > head_.cleared;
    if (stays || ours.counts(element.row())) kept_.emplace(element.name, element.value);
  }
}

ValueChange ElementMerger::merge(const ValueImage& image) {
  const Parts parts(store_, ours_.owner(kind_));
  for (const ValueImage::Element& element : image.elements) decide(parts, element, image.deletion);
  if (continues_ && !image.is_partial) decide_deletion(parts, image);
  const Expiry expiry = decide_expiry(image);
  const bool sets_expiry = continues_ && ours_.is_live() && expiry.at_ms != head_.expires_at_ms;
  if ((changes_.empty() && !sets_expiry) || !store_.rows().ok()) return ValueChange::kNone;

  if (!continues_) begin_head(parts.summary(), image);
  const bool spreads = must_spread(image);
  if (spreads && !was_spread_) clear_leftovers(parts.summary());
  set_versions(image, expiry);
  if (!spreads) return write_row();
  if (!is_merged_ && !copied_ && !image.first.empty()) {
    head_.spread = std::max(head_.spread, parse_collection(*decode_row(image.first))->head.spread);
  }
  if (head_.spread == 0) head_.spread = version_.stamp;
  return write_parts();
}

void ElementMerger::decide(const Parts& parts, const ValueImage::Element& element,
                           const KeyDeletion& of_theirs) {
  const std::string their_bytes = with_original_versions(*decode_row(element.row));
  const RowView theirs = *decode_row(their_bytes);
  if (theirs.expired(store_.expiry().now_ms())) return;
  std::optional<std::string> present;
  if (was_spread_) {
    present = ours_.part(parts, element.name);
  } else if (const auto kept = kept_.find(element.name); kept != kept_.end()) {
    if (ours_.counts(*decode_row(kept->second))) present = kept->second;
  }
  if (present) {
    floor_ = std::max(floor_, last_change_of(*present));
    present = with_original_versions(*decode_row(*present));
  }
  const bool is_alive = present && !is_tombstone_row(*present);
  if (theirs.kind == RowKind::kTombstone) {
    if (is_alive && last_change_of(*present) <= theirs.version.stamp) {
      changes_[element.name] = their_bytes;
    }
  } else if (is_alive) {
    // A counter that began after a deletion of the key doesn't add up with the deleted one.
    const bool is_ours_deleted = of_theirs.covers(*decode_row(*present));
    if (is_ours_deleted != deletion_.covers(theirs) && is_sum_from_nothing(theirs) &&
        is_sum_from_nothing(*decode_row(*present))) {
      if (is_ours_deleted) changes_[element.name] = their_bytes;
      return;
    }
    std::optional<std::string> newer = newer_value(*decode_row(*present), theirs);
    if (newer) changes_[element.name] = std::move(*newer);
  } else if (!deletion_.covers(theirs) &&
             (!present || last_change_of(*present) < last_change_of(their_bytes))) {
    changes_[element.name] = their_bytes;
  }
}

// The other side has deleted the key, and may have begun it again.
void ElementMerger::decide_deletion(const Parts& parts, const ValueImage& image) {
  if (image.deletion.up_to == 0) return;
  std::set<std::string_view> theirs;
  for (const ValueImage::Element& element : image.elements) theirs.insert(element.name);
  std::string tombstone;
  encode_row({RowKind::kTombstone, {image.deletion.up_to, kUnknownWriter}, 0, {}}, &tombstone);
  const auto remove_if_covered = [&](const std::string& name, std::string_view encoded) {
    const RowView row = *decode_row(encoded);
    if (row.kind == RowKind::kTombstone || !ours_.counts(row) || theirs.contains(name)) return;
    if (image.deletion.covers(*decode_row(with_original_versions(row)))) changes_[name] = tombstone;
  };
  for (const auto& [name, row] : kept_) remove_if_covered(name, row);
  for (uint64_t position = 0;
       was_spread_ && position < PartDirectory::kEnd && store_.rows().ok();) {
    for (const std::string& name : parts.names_from(&position)) {
      if (const auto row = ours_.part(parts, name)) remove_if_covered(name, *row);
    }
  }
}

ElementMerger::Expiry ElementMerger::decide_expiry(const ValueImage& image) const {
  const auto expiry_of = [](const RowView& first, const KeyDeletion& of_other_side) {
    const CollectionHead head = parse_collection(first)->head;
    const Expiry expiry{original_version(head.expiry_version), head.expires_at_ms};
    if (expiry.at_ms == 0 || !of_other_side.covers({RowKind::kString, expiry.version, 0, {}})) {
      return expiry;
    }
    return Expiry{{of_other_side.up_to + 1, kUnknownWriter}, 0};
  };
  Expiry ours;
  Expiry theirs;
  if (continues_ && ours_.is_live()) ours = expiry_of(*ours_.value(), image.deletion);
  if (image.is_live && !image.first.empty())
    theirs = expiry_of(*decode_row(image.first), deletion_);
  return std::tie(theirs.version, theirs.at_ms) > std::tie(ours.version, ours.at_ms) ? theirs
                                                                                     : ours;
}

void ElementMerger::begin_head(const PartSummary& left, const ValueImage& image) {
  const Version dead = std::max({store_.death_at(ours_.place()), left.newest, left.floor});
  if (dead == Version{} && !is_merged_) {
    head_ = parse_collection(*decode_row(image.first))->head;
    head_.expiry_version = {};
    head_.expires_at_ms = 0;
    // The other side's flush would pass for a deletion that a client has made here.
    if (image.deletion.up_to == 0 && head_.cleared.writer != 0) head_.cleared = {};
    return;
  }
  // A deletion that has kept some elements out must go on doing so.
  const bool keeps_deletion = deletion_.up_to != 0 && dead == ours_.stored()->version;
  if (dead != Version{}) head_.cleared = keeps_deletion ? dead : floor_of_repair(dead);
  if (is_merged_) head_.purged = store_.purge_floor(ours_.place());
}

bool ElementMerger::must_spread(const ValueImage& image) const {
  if (was_spread_) return true;
  if (!image.first.empty() && is_spread(*decode_row(image.first))) return true;
  size_t elements = kept_.size();
  size_t bytes = 0;
  for (const auto& [name, row] : kept_) bytes += name.size() + row.size();
  for (const auto& [name, row] : changes_) {
    const auto kept = kept_.find(name);
    elements += kept == kept_.end() ? 1 : 0;
    bytes += row.size() + name.size();
    if (kept != kept_.end()) bytes -= name.size() + kept->second.size();
  }
  return !is_one_row(store_.shared(), ours_.place(), {kind_, elements, bytes},
                     continues_ ? ours_.value() : std::nullopt);
}

// Parts of an earlier value may be left, and must not join this one.
void ElementMerger::clear_leftovers(const PartSummary& left) {
  const Version dead = std::max(left.newest, left.floor);
  if (dead <= head_.cleared) return;
  head_.cleared = floor_of_repair(dead);
  for (const auto& [name, row] : kept_) {
    if (decode_row(row)->version > head_.cleared) continue;
    changes_.emplace(name, with_original_versions(*decode_row(row)));
  }
}

Version ElementMerger::to_store(Version original) {
  const bool is_too_old =
      original <= head_.cleared || original.stamp <= store_.write_floor(ours_.place());
  if (!is_merged_ && !is_too_old) return original;
  copied_ = true;
  return copy_version(stamps_.above(floor_), original);
}

void ElementMerger::set_versions(const ValueImage& image, Expiry expiry) {
  const Version ours = continues_ ? ours_.value()->version : Version{};
  const Version theirs = image.first.empty() ? Version{} : decode_row(image.first)->version;
  version_ = std::max(original_version(ours), original_version(theirs));
  HlcStamp last_change = std::max(version_.stamp, expiry.version.stamp);
  for (const auto& [name, row] : changes_) last_change = std::max(last_change, last_change_of(row));
  floor_ = std::max({floor_, last_change, theirs.stamp, head_.cleared.stamp});
  store_.shared().versions.follow(last_change);

  for (auto& [name, encoded] : changes_) {
    const RowView row = *decode_row(encoded);
    const Version version = to_store(row.version);
    if (version != row.version) encoded = with_copy_versions(row, version.stamp);
  }
  const bool is_cleared = head_.expiry_version <= head_.cleared;
  const Version present = is_cleared ? Version{} : original_version(head_.expiry_version);
  if (expiry.at_ms != head_.expires_at_ms || expiry.version > present) {
    // A collection that had lost all its elements drops its expiry with the new ones.
    const Version version = expiry.version == Version{} ? version_ : expiry.version;
    head_.expiry_version = to_store(version);
    head_.expires_at_ms = expiry.at_ms;
  }
  copied_ = copied_ || is_copy_version(ours) || is_copy_version(theirs);
  if (copied_ || last_change > version_.stamp || to_store(version_) != version_) {
    copied_ = true;
    version_ = copy_version(stamps_.above(floor_), {last_change, kUnknownWriter});
  }
  if (is_merged_ && continues_) head_.see(ours);
}

ValueChange ElementMerger::write_row() {
  for (auto& [name, row] : changes_) kept_[name] = std::move(row);
  CollectionBuilder builder;
  bool is_live = false;
  for (const auto& [name, encoded] : kept_) {
    const RowView row = *decode_row(encoded);
    const bool is_tombstone = row.kind == RowKind::kTombstone;
    is_live = is_live || (!is_tombstone && !row.expired(store_.expiry().now_ms()));
    if (is_merged_ || !is_tombstone) builder.add(name, encoded, row);
  }
  if (!is_live && !is_merged_) return write_tombstone();
  std::string row;
  builder.finish(kind_, version_, head_, &row);
  store_.write_encoded(ours_.place(), row);
  return is_live ? ValueChange::kTaken : ValueChange::kDeleted;
}

ValueChange ElementMerger::write_parts() {
  changes_.merge(kept_);  // the changes stay
  if (std::ranges::any_of(changes_, [](const auto& change) {
        return decode_row(change.second)->expires_at_ms != 0;
      })) {
    rewind_part_expiry(store_);
  }
  std::string head;
  CollectionBuilder().finish(kind_, version_, head_, &head);
  store_.write_encoded(ours_.place(), head);
  Parts parts(store_, ours_.owner(kind_));
  parts.follow_head();
  parts.gather_changes();
  for (const auto& [name, row] : changes_) {
    RowPlace at = parts.find(name);
    if (!at.known) continue;
    if (is_merged_ || !is_tombstone_row(row)) {
      parts.write(at, name, row);
    } else if (at.row) {
      parts.remove(at, name, std::max(floor_, version_.stamp));
    }
  }
  parts.save();
  if (parts.summary().listed != 0) return ValueChange::kTaken;
  return is_merged_ ? ValueChange::kDeleted : write_tombstone();
}

ValueChange ElementMerger::write_tombstone() {
  store_.write_row(ours_.place(), {RowKind::kTombstone, store_.next_version(ours_.place()), 0, {}});
  return ValueChange::kDeleted;
}

}  // namespace syntropy
