#include "storage/row/sites/collection_delta.h"

#include <algorithm>

#include "storage/row/collection.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

bool may_be_left_out(const RowView& element) {
  return element.kind != RowKind::kTombstone && element.expires_at_ms == 0;
}

bool is_known_element(const RowView& element, const std::function<bool(Version)>& is_known) {
  if (!is_counter(element.kind))
    return is_known(element.version) && is_known(expiry_version_of(element));
  const Counter counter = *parse_counter(element);
  // Also a version that is nobody's must be known: a deletion gives a counter a new one, without a write.
  return is_known(element.version) && is_known(counter.expiry_version) &&
         std::ranges::all_of(counter.entries, [&](const CounterEntry& entry) {
           return is_known({entry.stamp, entry.writer});
         });
}

}  // namespace

std::optional<std::string> make_delta(const RowView& row,
                                      const std::function<bool(Version)>& is_known) {
  const CollectionView view = *parse_collection(row);
  CollectionBuilder builder;
  size_t bytes = 0;
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);) {
    const RowView value = element.row();
    if (may_be_left_out(value) && is_known_element(value, is_known)) continue;
    builder.add(element.name, element.value, value);
    bytes += element_bytes(element.name, element.value);
  }
  if (2 * bytes >= view.elements.size()) return std::nullopt;
  std::string delta;
  builder.finish(row.kind, row.version, view.head, &delta);
  return delta;
}

ExpandedDelta expand_delta(const RowView& delta, const std::optional<RowView>& stored) {
  const CollectionView sent = *parse_collection(delta);
  ExpandedDelta expanded;
  if (!stored || stored->kind != delta.kind || is_spread(*stored)) {
    encode_row(delta, &expanded.row);
    expanded.is_exact = !stored || stored->version <= sent.head.cleared;
    return expanded;
  }
  const CollectionView own = *parse_collection(*stored);
  CollectionBuilder builder(own.elements.size() + sent.elements.size());
  ElementReader owns(own.elements);
  ElementView kept;
  bool has_own = owns.next(&kept);
  // Adds the stored elements that were left out, up to that name.
  const auto put_back = [&](std::optional<std::string_view> before) {
    for (; has_own && (!before || kept.name <= *before); has_own = owns.next(&kept)) {
      const RowView value = kept.row();
      const bool was_left_out = kept.name != before && may_be_left_out(value) &&
                                value.version > sent.head.cleared && sent.head.has_seen(value) &&
                                *newest_stamp_of(value) <= delta.version.stamp;
      if (was_left_out) builder.add(kept.name, kept.value, value);
    }
  };
  ElementReader sents(sent.elements);
  for (ElementView element; sents.next(&element);) {
    put_back(element.name);
    builder.add(element.name, element.value, element.row());
  }
  put_back(std::nullopt);
  builder.finish(delta.kind, delta.version, sent.head, &expanded.row);
  const auto is_seen = [&](Version version) { return sent.head.has_seen(version); };
  expanded.is_exact = is_seen(stored->version) && std::ranges::all_of(own.head.seen, is_seen) &&
                      own.head.cleared <= sent.head.cleared;
  return expanded;
}

}  // namespace syntropy
