#include "storage/row/collection.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cassert>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/base/splices/equal_bytes.h"
#include "storage/row/counter.h"
#include "storage/row/merge.h"
#include "storage/row/score.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

using namespace collection_detail;

constexpr size_t kLapseBytes = 2 * sizeof(HlcStamp) + sizeof(Version);

Status ill_formed(const char* what) {
  return Status::corruption(std::string("collection: ") + what);
}

bool by_writer(const Version& a, const Version& b) { return a.writer < b.writer; }

// Builds a collection of elements that have lain under other heads.
class ElementsUnder {
 public:
  /// `had_lapse`: one of those heads may have hidden elements. `old_floor` is the least of their floors.
  /// `head` must outlive this.
  ElementsUnder(RowKind kind, const CollectionHead& head, bool had_lapse, Version old_floor,
                size_t expected_bytes)
      : kind_(kind),
        head_(head),
        floor_(head.floor()),
        may_hide_(had_lapse || head.lapse.at != 0),
        has_risen_(floor_ > old_floor),
        builder_(expected_bytes) {}

  /// Adds the element, or what of it is newer than `cleared`.
  void add(const ElementView& element, bool is_merged = false) {
    const RowView row = element.row();
    std::optional<std::string> changed;
    if (row.version <= head_.cleared) {
      changed = outlast_clearing(row, head_.cleared);
      if (!changed) return;
    } else if (has_risen_ || is_merged) {
      changed = without_content_under(row, floor_);
    }
    if (!changed && may_hide_) {
      const bool is_hidden = *newest_stamp_of(row) <= floor_.stamp && floor_ > head_.cleared;
      changed = is_hidden ? hide_element(kind_, row) : reveal_element(row);
    }
    if (!changed) return builder_.add(element.name, element.value, row);
    builder_.add(element.name, *changed, *decode_row(*changed));
  }

  void finish(Version version, std::string* out) const {
    builder_.finish(kind_, version, head_, out);
  }

 private:
  const RowKind kind_;
  const CollectionHead& head_;
  const Version floor_;
  const bool may_hide_;
  const bool has_risen_;
  CollectionBuilder builder_;
};

// The counter that the element is, without what `other` has seen and `its_counter`, the same there,
// hasn't: increments, and an expiry. It has begun anew there.
std::string without_dead_parts(const RowView& element, Counter counter, const CollectionHead& other,
                               const Counter& its_counter) {
  std::erase_if(counter.entries, [&](const CounterEntry& entry) {
    const auto has_writer = [&](const CounterEntry& its) { return its.writer == entry.writer; };
    return other.has_seen(Version{entry.stamp, entry.writer}) &&
           std::none_of(its_counter.entries.begin(), its_counter.entries.end(), has_writer);
  });
  uint64_t expires_at_ms = element.expires_at_ms;
  if (counter.expiry_version > its_counter.expiry_version &&
      other.has_seen(counter.expiry_version)) {
    counter.expiry_version = {};
    expires_at_ms = 0;
  }
  std::string payload;
  encode_counter(counter, &payload, element.kind);
  std::string row;
  encode_row({element.kind, element.version, expires_at_ms, payload}, &row);
  return row;
}

// Without `spread`.
CollectionHead join_heads(const CollectionHead& a, const CollectionHead& b) {
  CollectionHead joined = a;
  joined.cleared = std::max(a.cleared, b.cleared);
  joined.set_expiry(std::max(a.expiry(), b.expiry()));
  joined.purged = std::max(a.purged, b.purged);
  for (const Version& version : b.seen) joined.see(version);
  return joined;
}

void join(const RowView& a, const CollectionView& left, const RowView& b,
          const CollectionView& right, std::string* out) {
  CollectionHead head = join_heads(left.head, right.head);
  // A side that was cleared as a whole has no parts left.
  head.spread = std::max(a.version > head.cleared ? left.head.spread : 0,
                         b.version > head.cleared ? right.head.spread : 0);
  if (head.spread != 0) {
    return CollectionBuilder().finish(a.kind, std::max(a.version, b.version), std::move(head), out);
  }
  ElementsUnder elements(a.kind, head, left.head.lapse.at != 0 || right.head.lapse.at != 0,
                         std::min(left.head.floor(), right.head.floor()),
                         left.elements.size() + right.elements.size());
  // What only one of them has.
  const auto keep_news = [&](const ElementView& element, const CollectionHead& other) {
    if (!other.has_seen(element.row())) elements.add(element);
  };
  ElementReader lefts(left.elements);
  ElementReader rights(right.elements);
  ElementView l, r;
  bool has_left = lefts.next(&l);
  bool has_right = rights.next(&r);
  std::string merged;
  while (has_left || has_right) {
    const int order = !has_right ? -1 : !has_left ? 1 : l.name.compare(r.name);
    if (order < 0) keep_news(l, right.head);
    if (order > 0) keep_news(r, left.head);
    if (order == 0 && l.value == r.value) {
      elements.add(l);
    } else if (order == 0) {
      merged.clear();
      join_elements(l.row(), left.head, r.row(), right.head, &merged);
      elements.add({l.name, merged}, /*is_merged=*/true);
    }
    if (order <= 0) has_left = lefts.next(&l);
    if (order >= 0) has_right = rights.next(&r);
  }
  elements.finish(std::max(a.version, b.version), out);
}

// A deletion with a history has taken a string, or nothing. It has not seen the collection's elements.
void merge_with_deletion(const RowView& collection, const RowView& deletion, std::string* out) {
  const Version floor = floor_under(deletion);
  Result<CollectionView> view = parse_collection(collection);
  if (!view.ok() || collection.version <= floor) return encode_row(deletion, out);
  view->head.cleared = std::max(view->head.cleared, floor);
  // The later version still beats a string that the deletion was made after.
  replace_collection_head(collection, std::max(collection.version, deletion.version), view->head,
                          out);
}

bool is_deletion_with_history(const RowView& row) {
  return row.kind == RowKind::kTombstone && !row.history.empty();
}

}  // namespace

ElementReader::Lengths ElementReader::long_lengths(std::string_view element) {
  ByteReader reader(element);
  uint32_t name_bytes = 0, value_bytes = 0;
  if (!reader.read_varint32(&name_bytes) || !reader.read_varint32(&value_bytes)) return {};
  Lengths lengths;
  lengths.name_at = element.size() - reader.rest().size();
  lengths.name_bytes = name_bytes;
  lengths.bytes = lengths.name_at + name_bytes + value_bytes;
  if (lengths.name_at <= sizeof(uint32_t)) {
    lengths.mask = UINT32_MAX >> (32 - 8 * lengths.name_at);
    lengths.encoded = load_le<uint32_t>(element.data()) & lengths.mask;
  }
  return lengths;
}

[[gnu::flatten]] void ElementReader::skip_below(std::string_view name) {
  ElementReader at = *this;  // a copy, which the compiler keeps in registers
  while (at.read_lengths() &&
         compare_short({at.rest_.data() + at.lengths_.name_at, at.lengths_.name_bytes}, name) < 0) {
    at.rest_.remove_prefix(at.lengths_.bytes);
  }
  *this = at;
}

std::optional<std::string_view> ElementReader::find(std::string_view name) {
  skip_below(name);
  const std::string_view place = rest_;
  if (ElementView element; next(&element) && equal_short(element.name, name)) return element.value;
  rest_ = place;
  return std::nullopt;
}

void ElementReader::skip_equal(ElementReader* other) {
  ElementReader equal(rest_.substr(0, equal_prefix(rest_, other->rest_)));
  const size_t equal_bytes = equal.rest_.size();
  for (ElementView element; equal.next(&element);) continue;
  rest_.remove_prefix(equal_bytes - equal.rest_.size());
  other->rest_.remove_prefix(equal_bytes - equal.rest_.size());
}

void append_differing_elements(std::string_view before, std::string_view after,
                               std::vector<ElementPair>* out) {
  ElementReader olds(before);
  ElementReader news(after);
  while (true) {
    olds.skip_equal(&news);
    ElementView old_element, new_element;
    ElementReader behind_old = olds;
    ElementReader behind_new = news;
    const bool has_old = behind_old.next(&old_element);
    const bool has_new = behind_new.next(&new_element);
    if (!has_old && !has_new) return;
    const int order = !has_new ? -1 : !has_old ? 1 : old_element.name.compare(new_element.name);
    ElementPair& difference = out->emplace_back();
    difference.name = order < 0 ? old_element.name : new_element.name;
    if (order <= 0) {
      difference.before = old_element.value;
      olds = behind_old;
    }
    if (order >= 0) {
      difference.after = new_element.value;
      news = behind_new;
    }
  }
}

void CollectionHead::see(Version version) {
  const auto place = std::lower_bound(seen.begin(), seen.end(), version, by_writer);
  if (place == seen.end() || place->writer != version.writer) {
    seen.insert(place, version);
  } else {
    place->stamp = std::max(place->stamp, version.stamp);
  }
}

bool CollectionHead::has_seen(Version version) const {
  if (version.stamp <= purged) return true;
  const auto place = std::lower_bound(seen.begin(), seen.end(), version, by_writer);
  return place != seen.end() && place->writer == version.writer && place->stamp >= version.stamp;
}

bool CollectionHead::has_seen(const RowView& element) const {
  if (!element.history.empty()) {
    const auto is_seen = [this](const WriterHistory& writes) {
      return writes.writer == 0 || has_seen(Version{writes.seen, writes.writer});
    };
    const ValueHistory history = history_of(element, HistoryUse::kMember);
    // A write without a history leaves only its version. One that is nobody's is no write.
    const Version plain = history.cleared;
    const bool has_plain = plain <= cleared || plain.writer == 0 || has_seen(plain);
    return has_seen(element.version) && has_plain && std::ranges::all_of(history.writers, is_seen);
  }
  if (!is_counter(element.kind)) return has_seen(expiry_version_of(element));
  // A counter may begin with a version that is nobody's; its increments are somebody's.
  if (element.version.writer != 0 && !has_seen(element.version)) return false;
  const Result<Counter> counter = parse_counter(element);
  if (!counter.ok()) return false;
  if (counter->expiry_version != Version{} && !has_seen(counter->expiry_version)) return false;
  return std::ranges::all_of(counter->entries, [&](const CounterEntry& entry) {
    return has_seen(Version{entry.stamp, entry.writer});
  });
}

std::optional<std::string> outlast_clearing(const RowView& element, Version cleared) {
  return rebase_counter(element, {cleared.stamp + 1, 0});
}

Result<CollectionView> parse_collection(const RowView& row) {
  assert(is_collection(row.kind));
  CollectionView view;
  CollectionHead& head = view.head;
  uint8_t flags = 0;
  ByteReader reader(row.payload);
  reader.read_fixed32_le(&view.living);
  reader.read_fixed32_le(&view.count);
  reader.read_u8(&flags);
  if ((flags & kCleared) != 0) read_version(&reader, &head.cleared);
  if ((flags & kExpiry) != 0) {
    read_version(&reader, &head.expiry_version);
    reader.read_fixed64_le(&head.expires_at_ms);
  }
  if ((flags & kLapse) != 0) {
    reader.read_fixed64_le(&head.expiry_since);
    reader.read_fixed64_le(&head.lapse.at);
    read_version(&reader, &head.lapse.expiry);
  }
  if ((flags & kPurged) != 0) reader.read_fixed64_le(&head.purged);
  if ((flags & kSpread) != 0) reader.read_fixed64_le(&head.spread);
  uint32_t seen = 0;
  if ((flags & kSeen) != 0) reader.read_varint32(&seen);
  for (uint32_t i = 0; i < seen && reader.ok(); ++i) {
    Version version;
    if (!read_version(&reader, &version)) break;
    if (!head.seen.empty() && head.seen.back().writer >= version.writer) {
      return ill_formed("writers out of order");
    }
    head.seen.push_back(version);
  }
  if (!reader.ok()) return ill_formed("too short");
  const HlcStamp newest = row.version.stamp;
  const auto is_newer = [&](const Version& version) { return version.stamp > newest; };
  if (is_newer(head.cleared) || is_newer(head.expiry_version) || head.purged > newest ||
      std::max({head.spread, head.expiry_since, head.lapse.at}) > newest ||
      std::any_of(head.seen.begin(), head.seen.end(), is_newer)) {
    return ill_formed("its head is newer than its row");
  }
  if ((flags & kSeenItself) != 0) head.see(row.version);
  view.may_expire = (flags & kMayExpire) != 0;
  view.elements = reader.rest();
  if (head.spread != 0 && !view.elements.empty()) return ill_formed("a head with elements");
  return view;
}

Result<RowView> check_element(const RowView& row, const CollectionHead& head,
                              const ElementView& element) {
  Result<RowView> value = decode_row(element.value);
  if (!value.ok()) return value.status();
  if (!is_element(value->kind)) {
    return ill_formed("an element is neither a string nor a counter");
  }
  const auto is_well_formed = kind_entry(row.kind).is_element;
  if (!is_element_of(row.kind, *value) ||
      (is_well_formed != nullptr && !is_well_formed(element.name, *value))) {
    return ill_formed("an element is not of its type");
  }
  const Result<HlcStamp> newest = newest_stamp_of(*value);
  if (!newest.ok()) return newest.status();
  if (!value->history.empty()) {
    if (Status sound = check_layout(*value); !sound.ok()) return sound;
  }
  if (*newest > row.version.stamp) return ill_formed("an element is newer than its row");
  if (value->version <= head.cleared) return ill_formed("an element that was cleared");
  return value;
}

Status check_collection(const RowView& row) {
  Result<CollectionView> view = parse_collection(row);
  if (!view.ok()) return view.status();
  ElementReader reader(view->elements);
  ElementTally tally;
  ElementView element;
  std::optional<std::string_view> last;
  while (!reader.rest().empty()) {
    if (!reader.next(&element)) return ill_formed("an element is truncated");
    if (last && *last >= element.name) return ill_formed("elements out of order");
    last = element.name;
    const Result<RowView> value = check_element(row, view->head, element);
    if (!value.ok()) return value.status();
    tally.add(*value);
  }
  if (!head_agrees(row, std::move(*view), tally))
    return ill_formed("its head and its elements contradict each other");
  return {};
}

// One form only per meaning, so that rows that say the same are equal byte for byte.
bool head_agrees(const RowView& row, CollectionView view, const ElementTally& tally) {
  boost::container::small_vector<char, 192> room(max_head_bytes(view.head),
                                                 boost::container::default_init);
  ByteWriter writer(room.data());
  write_collection_head(&writer, row.kind, row.version, std::move(view.head), tally);
  const RowView expected = *decode_row({room.data(), writer.end()});
  return expected.expires_at_ms == row.expires_at_ms &&
         expected.payload == row.payload.substr(0, row.payload.size() - view.elements.size());
}

bool collection_detail::outlives_flush(const RowView& row, HlcStamp flushed) {
  const Result<CollectionView> view = parse_collection(row);
  if (!view.ok()) return true;
  ElementReader reader(view->elements);
  for (ElementView element; reader.next(&element);) {
    const Result<RowView> value = decode_row(element.value);
    if (value.ok() && value->kind != RowKind::kTombstone && value->version.stamp > flushed) {
      return true;
    }
  }
  return false;
}

bool is_element_of(RowKind collection, const RowView& element) {
  if (element.kind == RowKind::kScoreCounter) {
    const Result<Counter> counter = parse_counter(element);
    std::string payload;
    if (counter.ok()) encode_counter(*counter, &payload, element.kind);
    return has_scores(collection) && element.expires_at_ms == 0 && counter.ok() &&
           payload == element.payload;
  }
  if (!is_ordered(collection) || element.kind == RowKind::kTombstone)
    return is_element(element.kind);
  const bool may_count = kind_entry(collection).has_counters && element.kind == RowKind::kCounter;
  return (element.kind == RowKind::kString || may_count) && element.expires_at_ms == 0 &&
         !element.has_expiry_version() && (!has_scores(collection) || is_score(element.payload));
}

std::string_view encoded_elements(const RowView& row) {
  const auto flags = static_cast<uint8_t>(row.payload[kFlagsAt]);
  const auto bytes_if = [flags](uint8_t flag, size_t bytes) {
    return (flags & flag) != 0 ? bytes : 0;
  };
  ByteReader reader(row.payload.substr(
      kFlagsAt + 1 + bytes_if(kCleared, sizeof(Version)) +
      bytes_if(kExpiry, sizeof(Version) + sizeof(uint64_t)) + bytes_if(kLapse, kLapseBytes) +
      bytes_if(kPurged, sizeof(HlcStamp)) + bytes_if(kSpread, sizeof(HlcStamp))));
  uint32_t seen = 0;
  if ((flags & kSeen) != 0) reader.read_varint32(&seen);
  return reader.rest().substr(seen * sizeof(Version));
}

Version cleared_of(const RowView& row) {
  Version cleared;
  if (has_flag(row, kCleared)) {
    ByteReader reader(row.payload.substr(kFlagsAt + 1));
    read_version(&reader, &cleared);
  }
  return cleared;
}

Version floor_of(const RowView& row) {
  if (!has_flag(row, kLapse)) return cleared_of(row);
  const Result<CollectionView> view = parse_collection(row);
  return view.ok() ? view->head.floor() : cleared_of(row);
}

Version floor_under(const RowView& row) {
  return is_deletion_with_history(row) ? history_of(row, HistoryUse::kKey).collection_floor()
                                       : row.version;
}

bool has_histories(const RowView& row) {
  if (!is_collection(row.kind)) return !row.history.empty();
  if (has_flag(row, kLapse)) return true;
  const Result<CollectionView> view = parse_collection(row);
  ElementReader reader(view.ok() ? view->elements : std::string_view());
  for (ElementView element; reader.next(&element);) {
    if (element.value.starts_with(static_cast<char>(kHistoryRowFormat))) return true;
  }
  return false;
}

uint64_t key_expiry(const RowView& row) {
  if (!is_collection(row.kind)) return row.expires_at_ms;
  if (row.payload.size() > kFlagsAt && !has_flag(row, kExpiry)) return 0;
  const Result<CollectionView> view = parse_collection(row);
  return view.ok() ? view->head.expires_at_ms : row.expires_at_ms;
}

void ElementTally::add(const RowView& element) {
  ++count;
  may_expire = may_expire || element.expires_at_ms != 0 || element.has_expiry_version();
  if (element.kind == RowKind::kTombstone) return;
  ++living;
  expiring += element.expires_at_ms != 0;
  last_expiry_ms = std::max(last_expiry_ms, element.expires_at_ms);
}

void write_element(ByteWriter* writer, std::string_view name, std::string_view value) {
  writer->write_varint(name.size());
  writer->write_varint(value.size());
  writer->write_bytes(name);
  writer->write_bytes(value);
}

size_t max_head_bytes(const CollectionHead& head) {
  constexpr size_t kFixedBytes = 128;  // with all that a flag can add, but the versions of `seen`
  return kFixedBytes + head.seen.size() * sizeof(Version);
}

void write_collection_head(ByteWriter* writer, RowKind kind, Version version, CollectionHead head,
                           const ElementTally& tally) {
  head.set_expiry(head.expiry());
  if (head.purged <= head.cleared.stamp) head.purged = 0;
  const bool seen_itself = version.stamp > head.purged && head.has_seen(version);
  std::erase_if(head.seen, [&](const Version& seen) {
    return seen <= head.cleared || seen.stamp <= head.purged ||
           (seen_itself && seen.writer == version.writer);
  });

  uint8_t flags = 0;
  if (head.cleared != Version{}) flags |= kCleared;
  if (head.expiry_version != Version{}) flags |= kExpiry;
  if (head.expiry_since != 0 || head.lapse.at != 0) flags |= kLapse;
  if (head.purged != 0) flags |= kPurged;
  if (head.spread != 0) flags |= kSpread;
  if (!head.seen.empty()) flags |= kSeen;
  if (seen_itself) flags |= kSeenItself;
  if (tally.may_expire) flags |= kMayExpire;

  uint64_t dies_at_ms = tally.living == 0 && head.spread == 0 ? 0 : head.expires_at_ms;
  if (tally.living != 0 && tally.expiring == tally.living) {
    dies_at_ms =
        dies_at_ms == 0 ? tally.last_expiry_ms : std::min(dies_at_ms, tally.last_expiry_ms);
  }
  write_row(writer, {kind, version, dies_at_ms, {}});
  writer->write_le<uint32_t>(tally.living);
  writer->write_le<uint32_t>(tally.count);
  writer->write_le<uint8_t>(flags);
  if ((flags & kCleared) != 0) write_version(writer, head.cleared);
  if ((flags & kExpiry) != 0) {
    write_version(writer, head.expiry_version);
    writer->write_le<uint64_t>(head.expires_at_ms);
  }
  if ((flags & kLapse) != 0) {
    writer->write_le<uint64_t>(head.expiry_since);
    writer->write_le<uint64_t>(head.lapse.at);
    write_version(writer, head.lapse.expiry);
  }
  if ((flags & kPurged) != 0) writer->write_le<uint64_t>(head.purged);
  if ((flags & kSpread) != 0) writer->write_le<uint64_t>(head.spread);
  if ((flags & kSeen) != 0) writer->write_varint(head.seen.size());
  for (const Version& seen : head.seen) write_version(writer, seen);
}

void CollectionBuilder::add(std::string_view name, std::string_view value, const RowView& row) {
  ByteWriter writer = append_room(&elements_, element_bytes(name, value));
  write_element(&writer, name, value);
  tally_.add(row);
}

void CollectionBuilder::finish(RowKind kind, Version version, CollectionHead head,
                               std::string* out) const {
  out->reserve(out->size() + max_head_bytes(head) + elements_.size());
  ByteWriter writer = append_room(out, max_head_bytes(head));
  write_collection_head(&writer, kind, version, std::move(head), tally_);
  out->resize(static_cast<size_t>(writer.end() - out->data()));
  out->append(elements_);
}

void replace_collection_head(const RowView& row, Version version, const CollectionHead& head,
                             std::string* out) {
  const std::string_view encoded = encoded_elements(row);
  ElementsUnder elements(row.kind, head, has_flag(row, kLapse), floor_of(row), encoded.size());
  ElementReader reader(encoded);
  for (ElementView element; reader.next(&element);) elements.add(element);
  elements.finish(version, out);
}

void clear_collection(const RowView& row, Version cleared, std::string* out) {
  Result<CollectionView> view = parse_collection(row);
  if (!view.ok() || cleared <= view->head.cleared) return encode_row(row, out);
  view->head.cleared = cleared;
  replace_collection_head(row, row.version, view->head, out);
}

void drop_purged(const RowView& row, HlcStamp purged, std::string* out) {
  const CollectionView view = *parse_collection(row);
  CollectionBuilder builder(view.elements.size());
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);) {
    const RowView value = element.row();
    if (*newest_stamp_of(value) > purged) builder.add(element.name, element.value, value);
  }
  CollectionHead head = view.head;
  if (builder.count() != view.count) {
    // Elsewhere they may be alive, and what is missing here is no sign that they aren't.
    head.seen.clear();
    head.purged = 0;
  }
  builder.finish(row.kind, row.version, std::move(head), out);
}

void join_elements(const RowView& a, const CollectionHead& left, const RowView& b,
                   const CollectionHead& right, std::string* out) {
  // A history tells by itself what it has replaced.
  if (!a.history.empty() || !b.history.empty()) return merge(a, b, out);
  if (a.version != b.version) {
    // What the other side has seen, it has replaced: the other one counts, though it may have a lower
    // version, as a counter has that begins where a forgotten tombstone was.
    const bool a_is_replaced = right.has_seen(a);
    const bool b_is_replaced = left.has_seen(b);
    if (a_is_replaced == b_is_replaced) return merge(a, b, out);
    return encode_row(a_is_replaced ? b : a, out);
  }
  if (!is_counter(a.kind) || a.kind != b.kind) return merge(a, b, out);
  const Result<Counter> ours = parse_counter(a);
  const Result<Counter> theirs = parse_counter(b);
  if (!ours.ok() || !theirs.ok() || ours->base != theirs->base) return merge(a, b, out);
  const std::string l = without_dead_parts(a, *ours, right, *theirs);
  const std::string r = without_dead_parts(b, *theirs, left, *ours);
  merge(*decode_row(l), *decode_row(r), out);
}

void merge_collections(const RowView& a, const RowView& b, std::string* out) {
  if (a.kind == b.kind) {
    const Result<CollectionView> left = parse_collection(a);
    const Result<CollectionView> right = parse_collection(b);
    // A damaged one says nothing.
    if (!left.ok() || !right.ok()) return encode_row(left.ok() ? a : b, out);
    return join(a, *left, b, *right, out);
  }
  if (is_deletion_with_history(a)) return merge_with_deletion(b, a, out);
  if (is_deletion_with_history(b)) return merge_with_deletion(a, b, out);
  const bool first = std::pair(a.version, a.kind) > std::pair(b.version, b.kind);
  const RowView& winner = first ? a : b;
  const RowView& loser = first ? b : a;
  if (!is_collection(winner.kind)) return encode_row(winner, out);
  clear_collection(winner, loser.version, out);
}

}  // namespace syntropy
