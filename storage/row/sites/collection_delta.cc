#include "storage/row/sites/collection_delta.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <iterator>

#include "storage/row/changes/element_patch.h"
#include "storage/row/counter.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

bool may_be_left_out(const RowView& element) {
  return element.kind != RowKind::kTombstone && element.expires_at_ms == 0;
}

bool is_known_element(const RowView& element, const IsKnownWrite& is_known) {
  if (!element.history.empty()) {
    const auto has_writes = [&](const WriterHistory& writes) {
      return is_known({writes.seen, writes.writer});
    };
    if (!is_known(element.version)) return false;
    const ValueHistory history = history_of(element, HistoryUse::kMember);
    // A merge may have resolved the expiry, and that has no writer.
    const bool is_resolved =
        history.expiry.version.writer == 0 && history.expiry.version.stamp != 0;
    // A write without a history leaves only its version.
    const bool knows_cleared = history.cleared == Version() || is_known(history.cleared);
    return !is_resolved && knows_cleared && std::ranges::all_of(history.writers, has_writes);
  }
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

uint64_t hash_of_row(std::string_view row_key, std::string_view row_value) {
  const uint64_t seed = XXH3_64bits(row_key.data(), row_key.size());
  return XXH3_64bits_withSeed(row_value.data(), row_value.size(), seed) | 1;
}

bool extend_for_delta(const RowView& row, const IsKnownWrite& is_known,
                      std::vector<ElementPair>* changes) {
  const auto would_come_back = [](const ElementPair& change) {
    return change.after.empty() && may_be_left_out(*decode_row(change.before));
  };
  if (std::ranges::any_of(*changes, would_come_back)) return false;
  if (!is_known && living_count(row) == element_count(row) && !has_expiring_elements(row))
    return true;
  std::vector<ElementPair> needed;
  ElementReader reader(encoded_elements(row));
  for (ElementView element; reader.next(&element);) {
    const RowView value = element.row();
    if (!may_be_left_out(value) || (is_known && !is_known_element(value, is_known)))
      needed.push_back({element.name, element.value, element.value});
  }
  std::vector<ElementPair> all;
  std::ranges::set_union(*changes, needed, std::back_inserter(all), {}, &ElementPair::name,
                         &ElementPair::name);
  *changes = std::move(all);
  return true;
}

bool DeltaBuilder::add(std::string_view patch) {
  std::vector<ElementView> changes = changes_of(patch);
  // The receiver must learn that the element has died before the row forgets it.
  const auto forgets_news = [this](const ElementView& change) {
    return change.value.empty() &&
           std::ranges::binary_search(elements_, change.name, {}, &ElementView::name);
  };
  if (std::ranges::any_of(changes, forgets_news)) return false;
  std::erase_if(changes, [](const ElementView& change) { return change.value.empty(); });
  std::vector<ElementView> all;
  std::ranges::set_union(changes, elements_, std::back_inserter(all), {}, &ElementView::name,
                         &ElementView::name);
  elements_ = std::move(all);
  last_patch_ = patch;
  return true;
}

std::string DeltaBuilder::finish(const IsKnownWrite& is_known) const {
  assert(!empty());
  CollectionBuilder builder;
  for (const ElementView& element : elements_) {
    const RowView value = element.row();
    if (!may_be_left_out(value) || !is_known_element(value, is_known))
      builder.add(element.name, element.value, value);
  }
  const RowView row = *decode_row(last_patch_);
  std::string delta;
  builder.finish(row.kind, row.version, parse_collection(row)->head, &delta);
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
      // The sender may know nothing of the lapse that hides the element here.
      const std::optional<std::string> revealed =
          own.head.lapse.at != 0 ? reveal_element(kept.row()) : std::nullopt;
      const std::string_view encoded = revealed ? std::string_view(*revealed) : kept.value;
      const RowView value = *decode_row(encoded);
      // A history is joined, whichever of its other writes the sender has seen.
      const bool is_seen =
          value.history.empty() ? sent.head.has_seen(value) : sent.head.has_seen(value.version);
      // What has killed it here may be unknown to the sender.
      const bool may_live_there =
          may_be_left_out(value) || (!value.history.empty() && !sent.head.has_seen(value));
      const bool was_left_out = kept.name != before && may_live_there &&
                                value.version > sent.head.floor() && is_seen &&
                                *newest_stamp_of(value) <= delta.version.stamp;
      if (was_left_out) builder.add(kept.name, encoded, value);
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
                      own.head.cleared <= sent.head.cleared &&
                      own.head.expiry() <= sent.head.expiry();
  return expanded;
}

}  // namespace syntropy
