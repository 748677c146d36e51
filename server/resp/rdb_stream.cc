#include "server/resp/rdb_stream.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

#include "server/resp/packed_lists.h"
#include "server/resp/rdb_string.h"
#include "storage/base/coding.h"
#include "storage/base/limits.h"

namespace syntropy {
namespace {

using DumpedEntry = StreamContent::Entry;
using Group = StreamContent::Group;

constexpr uint64_t kDeleted = 1;
constexpr uint64_t kSameNames = 2;
constexpr size_t kRawIdBytes = 16;

std::string raw_id(EntryId id) {
  std::string bytes;
  put_fixed64_be(&bytes, id.ms);
  put_fixed64_be(&bytes, id.sequence);
  return bytes;
}

void append_id(std::string* out, EntryId id) {
  append_rdb_length(out, id.ms);
  append_rdb_length(out, id.sequence);
}

bool have_same_names(const DumpedEntry& a, const DumpedEntry& b) {
  bool same = a.fields.size() == b.fields.size();
  for (size_t i = 0; same && i < a.fields.size(); i += 2) same = a.fields[i] == b.fields[i];
  return same;
}

std::string pack_node(std::span<const DumpedEntry> entries) {
  const DumpedEntry& first = entries.front();
  ListpackWriter node;
  node.number(entries.size());
  node.number(0);
  node.number(first.fields.size() / 2);
  for (size_t i = 0; i < first.fields.size(); i += 2) node.text(first.fields[i]);
  node.number(0);
  for (const DumpedEntry& entry : entries) {
    const bool same = have_same_names(entry, first);
    const size_t pairs = entry.fields.size() / 2;
    node.number(same ? kSameNames : 0);
    node.number(entry.id.ms - first.id.ms);
    node.number(entry.id.sequence - first.id.sequence);
    if (!same) node.number(pairs);
    for (size_t i = 0; i < pairs; ++i) {
      if (!same) node.text(entry.fields[2 * i]);
      node.text(entry.fields[2 * i + 1]);
    }
    node.number(same ? 3 + pairs : 4 + 2 * pairs);
  }
  return node.finish();
}

// As large as Redis makes them. Twins stay together, because a node is found by its first id.
std::vector<std::span<const DumpedEntry>> cut_into_nodes(std::span<const DumpedEntry> entries) {
  constexpr size_t kNodeEntries = 100;
  constexpr size_t kNodeBytes = 4096;
  std::vector<std::span<const DumpedEntry>> nodes;
  while (!entries.empty()) {
    size_t count = 0;
    for (size_t bytes = 0; count < entries.size(); ++count) {
      const bool is_full = count >= kNodeEntries || bytes >= kNodeBytes;
      if (is_full && entries[count].id != entries[count - 1].id) break;
      for (const std::string& text : entries[count].fields) bytes += text.size();
    }
    nodes.push_back(entries.first(count));
    entries = entries.subspan(count);
  }
  return nodes;
}

void append_group(std::string* out, const Group& group) {
  append_id(out, group.last_id);
  append_rdb_length(out, static_cast<uint64_t>(group.entries_read));
  append_rdb_length(out, group.pending.size());
  std::map<std::string_view, std::string> ids;  // by consumer
  for (const auto& [id, delivery] : group.pending) {
    ids[delivery.consumer].append(raw_id(id));
    out->append(raw_id(id));
    put_fixed64_le(out, delivery.time_ms);
    append_rdb_length(out, delivery.count);
  }
  append_rdb_length(out, group.consumers.size());
  for (const auto& [name, seen_ms] : group.consumers) {
    append_rdb_string(out, name);
    put_fixed64_le(out, seen_ms);
    append_rdb_length(out, ids[name].size() / kRawIdBytes);
    out->append(ids[name]);
  }
}

// Keeps the first error. After it, all reads give zeros.
class StreamParser {
 public:
  StreamParser(uint8_t type, std::string_view body, size_t max_bytes)
      : type_(type), rest_(body), max_bytes_(max_bytes) {}

  Result<StreamContent> parse() {
    for (uint64_t nodes = length(); ok() && nodes > 0; --nodes) node();
    stream_.entries_added = length();
    expect(stream_.entries_added == stream_.entries.size(),
           "its length does not match its entries");
    stream_.last_id = id();
    if (type_ >= kRdbStream) {
      id();  // of the first entry
      stream_.max_deleted_id = id();
      stream_.entries_added = std::max(stream_.entries_added, length());
    }
    expect(stream_.entries.empty() || stream_.entries.back().id <= stream_.last_id,
           "an entry's id is above the last id");
    for (uint64_t groups = length(); ok() && groups > 0; --groups) group();
    expect(rest_.empty(), "bytes are left over");
    if (!ok()) return status_;
    return std::move(stream_);
  }

 private:
  bool ok() const { return status_.ok(); }

  bool expect(bool holds, const char* otherwise) {
    if (ok() && !holds) status_ = Status::corruption(std::string("RDB stream: ") + otherwise);
    return ok();
  }

  template <class T>
  T take(Result<T> result) {
    if (ok()) status_ = result.status();
    return ok() ? *std::move(result) : T();
  }

  // Names that the dump has once are stored with each entry, so they count each time.
  void count_bytes(size_t bytes) { expect((bytes_ += bytes) <= max_bytes_, "it is too large"); }
  void count_element() {
    if (ok() && ++elements_ > kMostElementsAtOnce) status_ = too_large_collection();
  }

  uint64_t length() {
    const std::optional<uint64_t> value = take_rdb_length(&rest_);
    return expect(value.has_value(), "a number is truncated") ? *value : 0;
  }
  EntryId id() { return {length(), length()}; }
  std::string text() { return take(take_rdb_string(&rest_, max_bytes_)); }

  std::string_view bytes(size_t count) {
    if (!expect(rest_.size() >= count, "it is truncated")) return {};
    return std::exchange(rest_, rest_.substr(count)).substr(0, count);
  }
  uint64_t time() {
    const std::string_view taken = bytes(sizeof(uint64_t));
    return ok() ? load_le<uint64_t>(taken.data()) : 0;
  }
  EntryId id_of(std::string_view raw) {
    if (!expect(raw.size() == kRawIdBytes, "an id is not 16 bytes long")) return {};
    return {load_be<uint64_t>(raw.data()), load_be<uint64_t>(raw.data() + sizeof(uint64_t))};
  }

  std::string item() {
    return expect(next_item_ < items_.size(), "a node is truncated")
               ? std::move(items_[next_item_++])
               : std::string();
  }
  uint64_t number_item() {
    const std::string digits = item();
    int64_t value = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
    expect(error == std::errc() && end == digits.data() + digits.size(), "a node lacks a number");
    return static_cast<uint64_t>(value);
  }

  void node() {
    const EntryId first = id_of(text());
    items_ = take(read_listpack(text()));
    next_item_ = 0;
    const uint64_t living = stream_.entries.size() + number_item();
    number_item();  // deleted ones
    std::vector<std::string> names;
    for (uint64_t count = number_item(); ok() && count > 0; --count) names.push_back(item());
    expect(number_item() == 0, "the names of a node don't end");
    while (ok() && next_item_ < items_.size()) entry(first, names);
    expect(stream_.entries.size() == living, "a node miscounts its entries");
  }

  void entry(EntryId first, const std::vector<std::string>& names) {
    const uint64_t flags = number_item();
    DumpedEntry entry{{first.ms + number_item(), first.sequence + number_item()}, {}};
    const bool same = (flags & kSameNames) != 0;
    const uint64_t pairs = same ? names.size() : number_item();
    for (uint64_t i = 0; ok() && i < pairs; ++i) {
      count_bytes(1 + entry.fields.emplace_back(same ? names[i] : item()).size());
      count_bytes(1 + entry.fields.emplace_back(item()).size());
    }
    number_item();  // for reading backwards
    if ((flags & kDeleted) != 0) return;
    expect(pairs != 0, "an entry has no fields");
    expect(entry.id >= (stream_.entries.empty() ? EntryId{0, 1} : stream_.entries.back().id),
           "its ids don't ascend");
    count_element();
    stream_.entries.push_back(std::move(entry));
  }

  void group() {
    const auto [at, is_new] = stream_.groups.try_emplace(text());
    expect(is_new, "a group occurs twice");
    count_element();
    count_bytes(at->first.size());
    Group& group = at->second;
    group.last_id = id();
    if (type_ >= kRdbStream)
      group.entries_read = std::max(static_cast<int64_t>(length()), kUnknownReads);
    std::map<EntryId, StreamDelivery> unowned;
    for (uint64_t count = length(); ok() && count > 0; --count) {
      const EntryId pending = id_of(bytes(kRawIdBytes));
      expect(unowned.emplace(pending, StreamDelivery{{}, time(), length()}).second,
             "an entry is pending twice");
      count_element();
    }
    for (uint64_t count = length(); ok() && count > 0; --count)
      consumer(at->first.size(), &group, &unowned);
    expect(unowned.empty(), "a pending entry has no consumer");
  }

  void consumer(size_t group_bytes, Group* group, std::map<EntryId, StreamDelivery>* unowned) {
    const std::string name = text();
    expect(group->consumers.emplace(name, time()).second, "a consumer occurs twice");
    count_element();
    count_bytes(group_bytes + name.size());
    if (type_ > kRdbStream) time();  // when it last got an entry
    for (uint64_t count = length(); ok() && count > 0; --count) {
      auto pending = unowned->extract(id_of(bytes(kRawIdBytes)));
      if (!expect(!pending.empty(), "a consumer has an entry that isn't pending")) return;
      count_bytes(group_bytes + name.size());
      pending.mapped().consumer = name;
      group->pending.insert(std::move(pending));
    }
  }

  const uint8_t type_;
  std::string_view rest_;
  const size_t max_bytes_;
  size_t bytes_ = 0;
  size_t elements_ = 0;
  std::vector<std::string> items_;  // of the node at hand
  size_t next_item_ = 0;
  Status status_;
  StreamContent stream_;
};

}  // namespace

void append_rdb_stream(std::string* out, const StreamContent& stream) {
  const std::vector<std::span<const DumpedEntry>> nodes = cut_into_nodes(stream.entries);
  append_rdb_length(out, nodes.size());
  for (const std::span<const DumpedEntry> node : nodes) {
    append_rdb_string(out, raw_id(node.front().id));
    append_rdb_string(out, pack_node(node));
  }
  append_rdb_length(out, stream.entries.size());
  append_id(out, stream.last_id);
  append_id(out, stream.entries.empty() ? EntryId{} : stream.entries.front().id);
  append_id(out, stream.max_deleted_id);
  append_rdb_length(out, stream.entries_added);
  append_rdb_length(out, stream.groups.size());
  for (const auto& [name, group] : stream.groups) {
    append_rdb_string(out, name);
    append_group(out, group);
  }
}

Result<StreamContent> read_rdb_stream(uint8_t type, std::string_view body, size_t max_bytes) {
  return StreamParser(type, body, max_bytes).parse();
}

}  // namespace syntropy
