#include "storage/merge/value_merger.h"

#include <algorithm>
#include <tuple>

#include "storage/base/last_stamp.h"
#include "storage/merge/copy_version.h"
#include "storage/merge/element_merger.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/counter.h"
#include "storage/row/library_row.h"
#include "storage/row/long_string.h"
#include "storage/row/merge.h"

namespace syntropy {
namespace {

// Whether one write began both values.
bool have_same_origin(Version a, Version b) {
  return a.stamp == b.stamp &&
         (a.writer == b.writer || a.writer == kUnknownWriter || b.writer == kUnknownWriter);
}

bool was_changed_later(const RowView& a, const RowView& b) {
  return std::tuple(*newest_stamp_of(a), a.version, a.kind, a.payload) >
         std::tuple(*newest_stamp_of(b), b.version, b.kind, b.payload);
}

Status check_image_row(const RowKeyView& key, std::string_view encoded) {
  const Result<RowView> row = decode_row(encoded);
  if (!row.ok()) return row.status();
  const Status checked = check_row(key, *row);
  return checked.ok() ? check_stamp(*newest_stamp_of(*row), "row") : checked;
}

Status check_image(const ValueImage& image, bool is_library) {
  Status checked = check_stamp(image.deletion.up_to, "deletion");
  if (!checked.ok() || image.first.empty()) return checked;
  RowKeyView key{.key = image.key, .subkey = {}};
  checked = check_image_row(key, image.first);
  if (!checked.ok()) return checked;
  const RowView first = *decode_row(image.first);
  if (first.kind == RowKind::kTombstone) return Status::corruption("a value is a tombstone");
  if (is_library && (first.kind != RowKind::kString || first.expires_at_ms != 0)) {
    return Status::corruption("the row of a library holds no code");
  }
  const bool is_string = first.kind == RowKind::kLongString;
  for (const ValueImage::Element& element : image.elements) {
    const std::string subkey = static_cast<char>(first.kind) + element.name;
    key.subkey = subkey;
    checked = check_image_row(key, element.row);
    if (!checked.ok()) return checked;
    if (is_string && decode_row(element.row)->version != first.version) {
      return Status::corruption("a piece belongs to another string");
    }
  }
  if (is_string && !image.is_partial && image.elements.size() < parse_long_string(first)->pieces) {
    return Status::corruption("a long string lacks pieces");
  }
  return {};
}

}  // namespace

HlcStamp CopyStamps::above(HlcStamp floor) {
  if (stamp_ <= floor) {
    stamp_ = copy_stamp_above(store_.stamp_above(floor));
    store_.stamp_above(stamp_ - 1);  // the clock must have come that far
  }
  return stamp_;
}

std::optional<std::string> newer_value(const RowView& ours, const RowView& theirs) {
  std::string result;
  const bool began_at_nothing = is_sum_from_nothing(ours) && is_sum_from_nothing(theirs);
  if (have_same_origin(ours.version, theirs.version) ||
      (began_at_nothing && ours.kind == theirs.kind)) {
    Version version = ours.version.writer == kUnknownWriter ? theirs.version : ours.version;
    if (began_at_nothing) version = std::min(ours.version, theirs.version);
    merge(*decode_row(with_version(ours, version)), *decode_row(with_version(theirs, version)),
          &result);
  } else {
    encode_row(was_changed_later(theirs, ours) ? theirs : ours, &result);
  }
  if (digest_of_row(*decode_row(result)) == digest_of_row(ours)) return std::nullopt;
  return result;
}

Result<ValueChange> ValueMerger::merge(const ValueImage& image) {
  const bool is_database = image.db < store_.shared().databases.count;
  const bool is_library =
      !is_database && image.db == kLibraryDb && image.key.starts_with(kLibraryPrefix);
  if (!is_database && !is_library) {
    return image.is_live ? ValueChange::kNoDatabase : ValueChange::kNone;
  }
  if (is_database && store_.shared().site.is_linked()) return refuse_foreign_rows();
  const Status checked = check_image(image, is_library);
  if (!checked.ok()) return checked;
  StoredKey ours(store_, is_library ? image.db : store_.databases().physical(image.db), image.key);
  if (!store_.rows().ok()) return store_.rows().outcome();
  const ValueChange change = merge_checked(ours, image);
  if (!store_.rows().ok()) return store_.rows().outcome();
  if (is_library && change != ValueChange::kNone) store_.shared().databases.library_epoch |= 1;
  return change;
}

ValueChange ValueMerger::merge_checked(StoredKey& ours, const ValueImage& image) {
  if (image.first.empty()) return merge_deletion(ours, image);
  const RowView first = *decode_row(image.first);
  const uint64_t expires_at_ms = key_expiry(first);
  if (expires_at_ms != 0 && expires_at_ms <= store_.expiry().now_ms()) return ValueChange::kNone;
  const bool is_same_kind = ours.value() && ours.value()->kind == first.kind;
  if (is_same_kind && is_collection(first.kind)) {
    return ElementMerger(store_, stamps_, ours, first.kind).merge(image);
  }
  const std::string their_bytes = with_original_versions(first);
  const RowView theirs = *decode_row(their_bytes);
  if (is_same_kind && first.kind == RowKind::kLongString &&
      have_same_origin(original_version(ours.value()->version), theirs.version)) {
    return join_strings(ours, image, theirs);
  }
  if (image.is_partial || !image.is_live) return ValueChange::kNone;
  if (ours.is_live()) {
    const std::string our_bytes = with_original_versions(*ours.value());
    const RowView present = *decode_row(our_bytes);
    if (!may_have_parts(present.kind) && !may_have_parts(theirs.kind)) {
      const std::optional<std::string> newer = newer_value(present, theirs);
      return newer ? write_single_row(ours, *decode_row(*newer)) : ValueChange::kNone;
    }
    if (!was_changed_later(theirs, present)) return ValueChange::kNone;
  } else if (!ours.value() && ours.deletion().covers(theirs)) {
    return ValueChange::kNone;
  }
  if (!may_have_parts(theirs.kind)) return write_single_row(ours, theirs);
  if (theirs.kind == RowKind::kLongString) return replace_string(ours, image, theirs);
  return ElementMerger(store_, stamps_, ours, first.kind).merge(image);
}

ValueChange ValueMerger::merge_deletion(StoredKey& ours, const ValueImage& image) {
  if (!ours.is_live() || image.deletion.up_to == 0) return ValueChange::kNone;
  const RowView& present = *ours.value();
  if (is_collection(present.kind)) {
    return ElementMerger(store_, stamps_, ours, present.kind).merge(image);
  }
  if (!image.deletion.covers(*decode_row(with_original_versions(present)))) {
    return ValueChange::kNone;
  }
  write_single_row(ours, {RowKind::kTombstone, {image.deletion.up_to, kUnknownWriter}, 0, {}});
  return ValueChange::kDeleted;
}

ValueChange ValueMerger::write_single_row(StoredKey& ours, const RowView& row) {
  std::string encoded;
  encode_row(row, &encoded);
  const std::optional<RowView>& old = ours.stored();
  HlcStamp floor = store_.write_floor(ours.place());
  bool is_too_old = row.version.stamp <= floor;
  // Other sites merge the new row with the old one, and parts die only by a greater version.
  if (old && (store_.shared().keeps_dead_rows() || has_parts(*old))) {
    std::string merged;
    syntropy::merge(*old, row, &merged);
    is_too_old = is_too_old || merged != encoded;
  }
  const HlcStamp newest = *newest_stamp_of(row);
  if (is_too_old) {
    floor = std::max({floor, newest, old ? *newest_stamp_of(*old) : 0});
    encoded = with_copy_versions(row, stamps_.above(floor));
  } else {
    store_.shared().versions.follow(newest);
  }
  store_.write_encoded(ours.place(), encoded);
  return ValueChange::kTaken;
}

ValueChange ValueMerger::replace_string(StoredKey& ours, const ValueImage& image,
                                        const RowView& theirs) {
  const PartOwner owner = ours.owner(RowKind::kLongString);
  const PartSummary left = Parts(store_, owner).summary();  // of earlier values
  const HlcStamp floor =
      std::max({store_.write_floor(ours.place()), left.newest.stamp, left.floor.stamp,
                ours.stored() ? *newest_stamp_of(*ours.stored()) : 0});
  const HlcStamp newest = *newest_stamp_of(theirs);
  store_.shared().versions.follow(newest);
  HlcStamp last = newest;  // a piece may have come ahead of its head
  for (const ValueImage::Element& piece : image.elements) {
    last = std::max(last, *newest_stamp_of(*decode_row(piece.row)));
  }
  const HlcStamp stamp = theirs.version.stamp > floor ? 0 : stamps_.above(std::max(floor, last));
  const auto to_store = [&](std::string_view row) {
    const std::string original = with_original_versions(*decode_row(row));
    return stamp == 0 ? original : with_copy_versions(*decode_row(original), stamp);
  };
  store_.write_encoded(ours.place(), to_store(image.first));
  Parts parts(store_, owner);
  parts.follow_head();
  for (const ValueImage::Element& piece : image.elements) {
    RowPlace at = parts.find(piece.name);
    if (at.known) parts.write(at, piece.name, to_store(piece.row));
  }
  parts.save();
  return ValueChange::kTaken;
}

// The string keeps its version here, so the pieces that are equal stay as they are.
ValueChange ValueMerger::join_strings(StoredKey& ours, const ValueImage& image,
                                      const RowView& theirs) {
  LongString head = *parse_long_string(*ours.value());
  const bool needs_copies = store_.shared().keeps_dead_rows() || is_copy_version(head.version) ||
                            is_copy_version(head.changed);
  const HlcStamp floor = std::max(store_.write_floor(ours.place()), head.changed.stamp);
  const auto to_store = [&](Version original) {
    store_.shared().versions.follow(original.stamp);
    if (!needs_copies) return std::max(original, head.version);
    return copy_version(stamps_.above(std::max(floor, original.stamp)), original);
  };
  const std::string our_bytes = with_original_versions(*ours.value());
  const LongString old = *parse_long_string(*decode_row(our_bytes));
  const std::optional<std::string> joined = newer_value(*decode_row(our_bytes), theirs);
  bool changed = joined.has_value();
  Version last_change = std::max(old.changed, parse_long_string(theirs)->changed);
  Parts parts(store_, ours.owner(RowKind::kLongString));
  parts.follow_head();
  for (const ValueImage::Element& element : image.elements) {
    std::optional<std::string> piece = with_original_versions(*decode_row(element.row));
    if (const std::optional<std::string> present = ours.part(parts, element.name)) {
      piece = newer_value(*decode_row(with_original_versions(*decode_row(*present))),
                          *decode_row(*piece));
    }
    RowPlace at = parts.find(element.name);
    if (!piece || !at.known) continue;
    const Piece newer = *parse_piece(*decode_row(*piece));
    last_change = std::max(last_change, newer.changed);
    std::string row;
    encode_piece(head.version, {to_store(newer.changed), newer.bytes}, &row);
    parts.write(at, element.name, row);
    changed = true;
  }
  parts.save();
  if (!changed) return ValueChange::kNone;
  const LongString both = joined ? *parse_long_string(*decode_row(*joined)) : old;
  if (both.expires_at_ms != head.expires_at_ms) head.expiry_version = to_store(both.expiry_version);
  head.expires_at_ms = both.expires_at_ms;
  head.bytes = both.bytes;
  head.changed = to_store(last_change);
  head.pieces = std::max(head.pieces, static_cast<uint32_t>(parts.summary().listed));
  store_.write_encoded(ours.place(), encode_long_string(head));
  return ValueChange::kTaken;
}

}  // namespace syntropy
