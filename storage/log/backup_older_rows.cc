#include "storage/log/backup_older_rows.h"

#include <cassert>

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/part.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

// Of a string, a counter or an element. nullopt: it has the older form already.
std::optional<std::string> older_scalar(RowView row) {
  if (row.kind == RowKind::kScoreCounter || counter_last_since(row) != 0)
    return renew_row(row, row.version);
  if (!row.has_expiry_version()) return std::nullopt;
  row.expiry_version = {};
  std::string older;
  encode_row(row, &older);
  return older;
}

std::optional<std::string> older_stream_element(std::string_view name, RowView row) {
  if (stream_element_level(name, row) <= FormatLevel::kAllTypes) return std::nullopt;
  const StreamSection section = StreamName(name).section;
  std::string payload;
  if (section == StreamSection::kConsumer) {
    const uint64_t seen_ms = decode_consumer_times(row.payload).seen_ms;
    payload = encode_consumer_times({seen_ms, seen_ms});
  } else if (section == StreamSection::kGroup) {
    StreamGroup group = decode_stream_group(row.payload);
    group.is_first = false;
    payload = encode_stream_group(group);
  } else {
    return std::nullopt;  // without its idempotent producers, the backup would be incomplete
  }
  row.payload = payload;
  std::string older;
  encode_row(row, &older);
  return older;
}

std::optional<std::string> older_collection(const RowView& row) {
  const CollectionView view = *parse_collection(row);
  CollectionBuilder builder(view.elements.size());
  bool has_changed = false;
  ElementReader elements(view.elements);
  for (ElementView element; elements.next(&element);) {
    const std::optional<std::string> older = older_scalar(element.row());
    const std::string_view value = older ? std::string_view(*older) : element.value;
    builder.add(element.name, value, *decode_row(value));
    has_changed = has_changed || older.has_value();
  }
  if (!has_changed) return std::nullopt;
  std::string older;
  builder.finish(row.kind, row.version, view.head, &older);
  return older;
}

}  // namespace

Result<std::string_view> OlderRows::convert(std::string_view row_key, std::string_view row) {
  const RowKeyView key = *decode_row_key(row_key);
  const RowView decoded = *decode_row(row);
  if (!heads_.empty() && load_be<uint16_t>(heads_.begin()->data()) != key.slot) heads_.clear();
  std::optional<std::string> older;
  if (!key.subkey.empty() && owner_of(key).kind == RowKind::kStream) {
    // Parts may be left of a deleted stream. Beside the new head, they would count again.
    if (heads_.contains(owner_of(key).head_key())) return std::string_view();
    older = older_stream_element(name_of(key), decoded);
  } else if (is_stream_in_row(row)) {
    if (Status spread = spread_stream(row_key, decoded); !spread.ok()) return spread;
    return std::string_view(converted_);
  } else {
    older = is_collection(decoded.kind) ? older_collection(decoded) : older_scalar(decoded);
  }
  if (!older) return row;
  converted_ = *std::move(older);
  return std::string_view(converted_);
}

Status OlderRows::spread_stream(std::string_view row_key, const RowView& row) {
  CollectionView view = *parse_collection(row);
  ElementReader elements(view.elements);
  for (ElementView element; elements.next(&element);) {
    const auto [part, is_new] = parts_.emplace(
        part_row_key(row_key, RowKind::kStream, element.name),
        older_stream_element(element.name, element.row()).value_or(std::string(element.value)));
    if (is_new) waiting_bytes_ += part->first.size() + part->second.size();
  }
  if (waiting_bytes_ > kMaxWaitingBytes)
    return Status::invalid_argument(std::string(kUpgradeTheTool));
  heads_.emplace(row_key);
  view.head.spread = row.version.stamp;
  converted_.clear();
  CollectionBuilder().finish(RowKind::kStream, row.version, view.head, &converted_);
  return {};
}

const OlderRows::Part* OlderRows::part_before(std::string_view row_key) const {
  return !parts_.empty() && parts_.begin()->first < row_key ? &*parts_.begin() : nullptr;
}

void OlderRows::pop_part() {
  assert(!parts_.empty());
  waiting_bytes_ -= parts_.begin()->first.size() + parts_.begin()->second.size();
  parts_.erase(parts_.begin());
}

}  // namespace syntropy
