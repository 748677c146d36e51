#include "tests/support/feed_copy.h"

#include <algorithm>
#include <set>

#include "storage/types/streams/stream_reader.h"
#include "storage/types/types.h"
#include "tools/cli/feed/feed_order.h"

namespace syntropy::testing {
namespace {

// In the form of FeedCopy::Value::shown(). A stream is compared by its ids, which twins share.
std::string shown_value(Tick& tick, const StoredValue& value) {
  const ValueContent content = export_value(tick, value);
  std::vector<std::string> elements;
  for (const ValueElement& element : content.elements) {
    const bool has_score = content.type == ValueShape::kSortedSet;
    elements.push_back(element.name + "=" +
                       (has_score ? std::to_string(element.score) : element.value) + "@" +
                       std::to_string(element.expires_at_ms));
  }
  for (const StreamContent::Entry& entry : content.stream.entries)
    elements.push_back(entry.id.text() + "=@0");
  if (content.type != ValueShape::kList) {
    const std::set<std::string> sorted(elements.begin(), elements.end());
    elements.assign(sorted.begin(), sorted.end());
  }
  std::string text = std::string(type_name(value.row.kind)) + " until " +
                     std::to_string(key_expiry(value.row)) + ": " + content.text;
  for (const std::string& element : elements) text += " " + element;
  return text;
}

}  // namespace

std::vector<FeedItem> read_feed(Keyspace& keyspace, uint16_t db, std::string_view name,
                                EntryId first) {
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_shared();
  std::vector<FeedItem> items;
  StreamReader(tick, db, name)
      .walk({first}, UINT64_MAX, false, [&](TaggedId at, std::string_view fields) {
        FeedItem& item = items.emplace_back();
        for_each_entry_field(fields,
                             [&](std::string_view text) { item.fields.emplace_back(text); });
        item.id = at.id;
        item.previous = parse_full_entry_id(field_of(item, "prev")).value_or(EntryId::max());
        item.version = field_of(item, "version");
      });
  return items;
}

std::vector<FeedItem> in_order_of_tail(const std::vector<std::vector<FeedItem>>& streams) {
  FeedOrder order(std::vector<FeedOrder::Position>(streams.size()));
  for (size_t shard = 0; shard < streams.size(); ++shard) order.add(shard, streams[shard], true);
  std::vector<FeedItem> ordered;
  while (!order.is_at_end()) {
    for (size_t shard = 0; shard < streams.size(); ++shard) {
      if (order.next_read(shard)) order.add(shard, {}, true);
    }
    while (std::optional<FeedOrder::Run> run = order.take_run()) {
      for (FeedOrder::Run::Item& item : run->items) ordered.push_back(std::move(item.entry));
    }
  }
  return ordered;
}

std::string field_of(const FeedItem& entry, std::string_view name) {
  for (size_t i = 0; i + 1 < entry.fields.size(); i += 2) {
    if (entry.fields[i] == name) return entry.fields[i + 1];
  }
  return {};
}

void FeedCopy::apply(const FeedItem& entry) {
  const std::string event = field_of(entry, "event");
  const std::string key = field_of(entry, "key");
  if (event == "flush") {
    const Result<SlotRanges> slots = SlotRanges::parse(field_of(entry, "slots"));
    std::erase_if(values_, [&](const auto& value) {
      return slots.ok() && slots->contains(slot_of(value.first));
    });
  }
  if (event == "flush" || event == "snapshot-end") return;
  if (event != "update" && event != "expire") values_.erase(key);
  if (field_of(entry, "type").empty()) return;
  Value& value = values_[key];
  value.expires_at_ms = 0;
  for (size_t i = 0; i + 1 < entry.fields.size(); i += 2) {
    const std::string& name = entry.fields[i];
    const std::string& text = entry.fields[i + 1];
    if (name == "type") value.type = text;
    if (name == "value") value.text = text;
    if (name == "expires") value.expires_at_ms = std::stoull(text);
    if (name.starts_with('+') && value.type != kJsonTypeName)
      value.elements[name.substr(1)] = {text};
    if (name.starts_with('@')) value.elements[name.substr(1)].expires_at_ms = std::stoull(text);
    if (name.starts_with('-')) value.elements.erase(name.substr(1));
  }
}

std::string FeedCopy::Value::shown(uint64_t now_ms) const {
  const auto has_passed = [now_ms](uint64_t ms) { return ms != 0 && ms <= now_ms; };
  std::vector<std::string> alive;
  for (const auto& [name, element] : elements) {
    std::string pair = name + "=" + (type == "stream" ? "" : element.value);
    if (type == "list") pair = element.value + "=";
    if (type == "zset") pair = name + "=" + std::to_string(std::stod(element.value));
    if (!has_passed(element.expires_at_ms))
      alive.push_back(pair + "@" + std::to_string(element.expires_at_ms));
  }
  if (has_passed(expires_at_ms) || (alive.empty() && !elements.empty())) return {};
  if (type != "list") std::ranges::sort(alive);
  std::string all = type + " until " + std::to_string(expires_at_ms) + ": " + text;
  for (const std::string& element : alive) all += " " + element;
  return all;
}

std::string FeedCopy::difference(
    Keyspace& keyspace, uint16_t db,
    const std::function<bool(std::string_view key)>& is_compared) const {
  Tick tick(keyspace);
  tick.begin_command(keyspace.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_shared();
  std::set<std::string> keys;
  for (const auto& [key, value] : values_) keys.insert(key);
  const auto collect = [&](std::string_view key, const RowView&) {
    keys.emplace(key);
    return true;
  };
  if (!tick.scan(db, {}, UINT32_MAX, collect).ok()) return "the keys can't be listed";
  for (const std::string& key : keys) {
    if (!is_compared(key)) continue;
    const std::optional<StoredValue> stored = find_value(tick, db, key);
    const std::string in_store = stored ? shown_value(tick, *stored) : "";
    const std::string in_copy = values_.contains(key) ? values_.at(key).shown(tick.now_ms()) : "";
    if (in_store != in_copy) {
      return "by the feed, " + key + " is [" + in_copy.substr(0, 600) + "], but the store has [" +
             in_store.substr(0, 600) + "]";
    }
  }
  return {};
}

}  // namespace syntropy::testing
