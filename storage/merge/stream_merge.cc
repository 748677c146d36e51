#include "storage/merge/stream_merge.h"

#include <algorithm>
#include <string>
#include <vector>

#include "storage/keyspace/large/parts.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

class StreamMerge {
 public:
  StreamMerge(TickStore& store, const RowKeyView& part)
      : store_(store), parts_(store, owner_of(part)), purged_(store.purged_up_to(part.slot)) {}

  bool finish(std::string_view name, const RowView& ours, const RowView& theirs) {
    parts_.follow_head();
    const StreamName element(name);
    switch (element.section) {
      case StreamSection::kMeta:
        keep_the_one_ahead(name, ours, theirs);
        break;
      case StreamSection::kGroup:
        keep_the_one_ahead(name, ours, theirs);
        keep_the_earlier_start(name, ours, theirs);
        group_came(element.group, ours);
        break;
      case StreamSection::kEntry:
        if (!is_alive(ours) && is_alive(theirs)) entry_came(element.entry);
        if (is_alive(ours) && went_with_key(read(name))) bury_marks_of(element.entry);
        break;
      case StreamSection::kPending:
        if (acknowledges(ours, theirs) || acknowledges(theirs, ours)) bury(name);
        review_late(element, /*was_late=*/false);
        break;
      case StreamSection::kLate:
        review_late(element, is_alive(ours));
        break;
      case StreamSection::kConsumer:
      case StreamSection::kMessage:
      case StreamSection::kSettings:
      case StreamSection::kProduced:
        break;
    }
    parts_.save();
    return changed_;
  }

 private:
  // A row that isn't there is a tombstone without a version.
  struct Element : RowView {
    RowRef bytes;  // that the view points into
  };

  Element read(std::string_view name) const {
    const RowPlace at = parts_.find(name);
    return {parts_.row_at(at).value_or(RowView{}), at.row};
  }

  bool is_alive(const RowView& row) const {
    return row.kind != RowKind::kTombstone && row.version > parts_.summary().floor;
  }

  // Of a stream's elements, only those get a history that a deletion of the key has removed.
  bool went_with_key(const RowView& entry) const {
    return entry.kind == RowKind::kTombstone ? !entry.history.empty() : !is_alive(entry);
  }

  // Whether it was written since the group was made or set.
  bool belongs_to(std::string_view group, const RowView& row) const {
    return row.version > parts_.summary().floor &&
           row.version.stamp >= decode_stream_group(read(group_name(group)).payload).base;
  }

  bool acknowledges(const RowView& row, const RowView& delivery) const {
    return row.kind == RowKind::kTombstone && row.version > parts_.summary().floor &&
           row.version.stamp >= decode_delivery(delivery.payload).since;
  }

  bool was_delivered(std::string_view group, TaggedId entry) const {
    return belongs_to(group, read(entry_name(StreamSection::kPending, group, entry)));
  }

  std::vector<std::string> names_between(std::string_view from, std::string_view to) const {
    std::vector<std::string> names;
    const OrderIndex& order = parts_.order();
    order.walk(order.rank(from), order.rank(to), false,
               [&](const OrderNode& leaf, size_t i, size_t end) {
                 while (i < end) names.emplace_back(leaf.key(i++));
                 return true;
               });
    return names;
  }

  // At equal versions the greater bytes win, here and at other sites.
  void merge(std::string_view name, const RowView& row) {
    std::string encoded;
    encode_row(row, &encoded);
    RowPlace at = parts_.find(name);
    if (!at.known || !parts_.merge(at, name, encoded)) return;
    store_.shared().versions.follow(row.version.stamp);
    changed_ = true;
  }

  void bury(std::string_view name) {
    const Element row = read(name);
    if (is_alive(row)) merge(name, {RowKind::kTombstone, {row.version.stamp + 1, 0}, 0, {}});
  }

  void keep_the_one_ahead(std::string_view name, const RowView& ours, const RowView& theirs) {
    if (!is_alive(ours) || !is_alive(theirs)) return;
    merge(name, {RowKind::kString, std::max(ours.version, theirs.version), 0,
                 std::max(ours.payload, theirs.payload)});
  }

  // The group gets a base above both, as if it had been set.
  void keep_the_earlier_start(std::string_view name, const RowView& ours, const RowView& theirs) {
    if (!is_alive(ours) || !is_alive(theirs)) return;
    const auto [behind, ahead] = std::minmax(ours.payload, theirs.payload);
    StreamGroup early = decode_stream_group(behind);
    const StreamGroup late = decode_stream_group(ahead);
    if (!early.is_first || !late.is_first || late.start <= early.start) return;
    early.base = late.base + 1;
    merge(name, {RowKind::kString, std::max(ours.version, theirs.version), 0,
                 encode_stream_group(early)});
  }

  void entry_came(TaggedId entry) {
    const std::string behind_groups(1, static_cast<char>(StreamSection::kLate));
    for (const std::string& name : names_between(group_name({}), behind_groups))
      check_passed(StreamName(name).group, entry);
  }

  // A mark that the deleting site had not seen would keep the key alive.
  void bury_marks_of(TaggedId entry) {
    const std::string marks(1, static_cast<char>(StreamSection::kLate));
    for (const std::string& name : names_between(marks, kStreamMetaName)) {
      if (StreamName(name).entry == entry) bury(name);
    }
  }

  void group_came(std::string_view group, const RowView& ours) {
    const Element row = read(group_name(group));
    if (!is_alive(row)) return;
    const StreamGroup before = decode_stream_group(ours.payload);
    const StreamGroup now = decode_stream_group(row.payload);
    const EntryId from = is_alive(ours) && before.base == now.base ? before.last_id : now.start;
    for (const std::string& name : names_between(entry_name({from, TaggedId::kAboveTags}),
                                                 entry_name({now.last_id, TaggedId::kAboveTags}))) {
      check_passed(group, StreamName(name).entry);
    }
  }

  void check_passed(std::string_view group, TaggedId id) {
    const Element row = read(group_name(group));
    const Element entry = read(entry_name(id));
    StreamGroup state = decode_stream_group(row.payload);
    if (!is_alive(entry) || !state.has_passed(id.id)) return;
    if (entry.version.writer == state.reader || entry.version.stamp <= state.settled) return;
    state.entries_read = kUnknownReads;
    merge(group_name(group), {RowKind::kString, row.version, 0, encode_stream_group(state)});
    if (!was_delivered(group, id)) mark_late(group, id, std::max(entry.version, row.version));
  }

  void mark_late(std::string_view group, TaggedId entry, Version version) {
    const std::string name = entry_name(StreamSection::kLate, group, entry);
    const Element mark = read(name);
    if (!is_alive(mark))
      merge(name, {RowKind::kString, std::max(version, {mark.version.stamp + 1, 0}), 0, {}});
  }

  void review_late(const StreamName& element, bool was_late) {
    // Nodes that disagree raise a mark's version in turn, so it may be above that of the key's deletion.
    if (went_with_key(read(entry_name(element.entry))) ||
        was_delivered(element.group, element.entry)) {
      return bury(entry_name(StreamSection::kLate, element.group, element.entry));
    }
    // A node that had the mark and not yet the entry has dropped the mark.
    const StreamGroup state = decode_stream_group(read(group_name(element.group)).payload);
    if (was_late && state.has_passed(element.entry.id)) mark_late(element.group, element.entry, {});
  }

  TickStore& store_;
  Parts parts_;
  const HlcStamp purged_;
  bool changed_ = false;
};

}  // namespace

bool finish_stream_merge(TickStore& store, const RowKeyView& part, const RowView& ours,
                         const RowView& theirs) {
  const TickRows::UseDisk disk(store.rows());
  return StreamMerge(store, part).finish(name_of(part), ours, theirs);
}

}  // namespace syntropy
