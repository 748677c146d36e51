#include "server/protocol/rdb/rdb_stream.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

#include "server/protocol/rdb/packed_lists.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/coding.h"
#include "storage/base/limits.h"
#include "storage/base/request_budget.h"

namespace syntropy {
namespace {

using DumpedEntry = StreamContent::Entry;
using Group = StreamContent::Group;

constexpr uint64_t kDeleted = 1;
constexpr uint64_t kSameNames = 2;
constexpr size_t kRawIdBytes = 16;
constexpr uint8_t kOnlyNodes = 0;  // in the place of a type
constexpr uint8_t kWithProducers = 26;
constexpr uint8_t kWithReleased = 27;
// So many fields are unpacked before it is known that the stream is sound.
constexpr size_t kUncheckedFields = size_t{1} << 17;
constexpr size_t kPieceEntries = 2048;
constexpr size_t kMaxFields = 4 * kMostElementsAtOnce;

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

// Keeps the first error. After it, all reads give zeros. Behind `max_kept` fields it only checks and
// counts the entries.
class StreamParser {
 public:
  StreamParser(uint8_t type, std::string_view body, size_t max_bytes, size_t max_kept)
      : type_(type), rest_(body), max_bytes_(max_bytes), max_kept_(max_kept) {}

  void give_pieces(const StreamPieceTaker& take) { take_piece_ = take; }

  Result<StreamContent> parse() {
    for (uint64_t nodes = length(); ok() && nodes > 0; --nodes) node();
    stream_.last_id = top_id_;
    stream_.entries_added = entries_;
    if (type_ != kOnlyNodes) tail();
    expect(rest_.empty(), "bytes are left over");
    if (!ok()) return status_;
    return std::move(stream_);
  }
  bool has_kept_all() const { return fields_ <= max_kept_; }

 private:
  // Of a node.
  struct Names {
    uint64_t count = 0;
    size_t bytes = 0;
    std::vector<std::string> texts;  // all, as long as has_kept_all()
  };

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
  void count_bytes(size_t bytes) {
    constexpr size_t kOverheadBytes = 3 * sizeof(std::string);
    expect((bytes_ += bytes) <= max_bytes_, "it is too large");
    if (ok() && has_kept_all() && !held_.add(kOverheadBytes + bytes))
      status_ = held_.budget()->status();
  }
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

  void count_field() {
    if (ok() && ++fields_ > kMaxFields) {
      status_ = Status::invalid_argument(
          "a stream of more than 67108864 fields can't be written in one command");
    }
  }

  void tail() {
    uint64_t added = length();  // the stored number of entries
    stream_.last_id = id();
    if (type_ >= kRdbStream) {
      id();  // of the first entry
      stream_.max_deleted_id = id();
      added = length();
    }
    stream_.entries_added = std::max(entries_, added);
    expect(top_id_ <= stream_.last_id, "an entry's id is above the last id");
    for (uint64_t groups = length(); ok() && groups > 0; --groups) group();
    if (type_ >= kWithProducers) producers();
  }

  void producers() {
    Deduplication settings{length(), length()};
    expect(
        settings.duration_s != 0 && settings.duration_s <= UINT32_MAX && settings.max_messages != 0,
        "its settings for producers are out of range");
    for (uint64_t producers = length(); ok() && producers > 0; --producers) {
      const std::string producer = text();
      for (uint64_t messages = length(); ok() && messages > 0; --messages) {
        StreamContent::Message message{producer, text(), id()};
        expect(!message.name.empty(), "a producer's message has no id");
        count_element();
        count_bytes(2 * (producer.size() + message.name.size()));
        stream_.messages.push_back(std::move(message));
      }
    }
    settings.added = length();
    settings.duplicates = length();
    if (settings != Deduplication() || !stream_.messages.empty()) stream_.deduplication = settings;
  }

  std::string item() {
    if (!expect(next_item_.has_value(), "a node is truncated")) return {};
    std::string taken = *std::exchange(next_item_, items_->next());
    if (!next_item_) status_ = items_->status();
    return taken;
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
    const std::string packed = text();
    expect((unpacked_bytes_ += packed.size()) / 8 <= max_bytes_, "it is too large");
    next_item_ = items_.emplace(PackedForm::kListpack, packed).next();
    if (ok()) status_ = items_->status();
    number_item();  // living entries
    number_item();  // deleted ones
    Names names;
    names.count = number_item();
    for (uint64_t i = 0; ok() && i < names.count; ++i) {
      count_field();
      std::string name = item();
      names.bytes += 1 + name.size();
      if (has_kept_all()) names.texts.push_back(std::move(name));
    }
    expect(number_item() == 0, "the names of a node don't end");
    while (ok() && next_item_) entry(first, names);
    items_.reset();
  }

  void entry(EntryId first, const Names& names) {
    const uint64_t flags = number_item();
    DumpedEntry entry{{first.ms + number_item(), first.sequence + number_item()}, {}};
    const bool same = (flags & kSameNames) != 0;
    const uint64_t pairs = same ? names.count : number_item();
    if (same) count_bytes(names.bytes);
    for (uint64_t i = 0; ok() && i < pairs; ++i) {
      count_field();
      std::string name = same ? std::string() : item();
      std::string value = item();
      count_bytes((same ? 0 : 1 + name.size()) + 1 + value.size());
      if (!has_kept_all()) continue;
      if (same) name = names.texts[i];
      entry.fields.push_back(std::move(name));
      entry.fields.push_back(std::move(value));
    }
    number_item();  // for reading backwards
    if ((flags & kDeleted) != 0) return;
    expect(pairs != 0, "an entry has no fields");
    expect(entry.id >= std::max(top_id_, EntryId{0, 1}), "its ids don't ascend");
    count_element();
    if (entries_++ == 0) first_id_ = entry.id;
    if (take_piece_ && stream_.entries.size() >= kPieceEntries && entry.id != top_id_) {
      take_piece_(std::exchange(stream_.entries, {}));
      held_.resize(0);
    }
    top_id_ = entry.id;
    if (has_kept_all()) stream_.entries.push_back(std::move(entry));
  }

  // A dump of Redis 5 or 6 doesn't say how many entries a group has read. Redis takes such a stream as
  // one that has never lost an entry, and then knows the number at the stream's ends.
  int64_t estimate_reads(EntryId last_read) const {
    if (stream_.entries_added == 0 || last_read == stream_.last_id)
      return static_cast<int64_t>(stream_.entries_added);
    if (last_read > first_id_) return kUnknownReads;
    return last_read == first_id_ ? 1 : 0;
  }

  void group() {
    const auto [at, is_new] = stream_.groups.try_emplace(text());
    expect(is_new, "a group occurs twice");
    count_element();
    count_bytes(at->first.size());
    Group& group = at->second;
    group.last_id = id();
    group.entries_read = type_ >= kRdbStream
                             ? std::max(static_cast<int64_t>(length()), kUnknownReads)
                             : estimate_reads(group.last_id);
    std::map<EntryId, StreamDelivery> unowned;
    for (uint64_t count = length(); ok() && count > 0; --count) {
      const EntryId pending = id_of(bytes(kRawIdBytes));
      expect(unowned.emplace(pending, StreamDelivery{{}, time(), length()}).second,
             "an entry is pending twice");
      count_element();
    }
    for (uint64_t count = length(); ok() && count > 0; --count)
      consumer(at->first.size(), &group, &unowned);
    for (uint64_t count = type_ >= kWithReleased ? length() : 0; ok() && count > 0; --count) {
      auto released = unowned.extract(id_of(bytes(kRawIdBytes)));
      if (!expect(!released.empty(), "a released entry isn't pending")) return;
      released.mapped().released = group.pending.size() + 1;
      released.mapped().time_ms = 0;
      group.consumers.emplace(StreamContent::kNoConsumer, 0);
      group.pending.insert(std::move(released));
    }
    expect(unowned.empty(), "a pending entry has no consumer");
  }

  void consumer(size_t group_bytes, Group* group, std::map<EntryId, StreamDelivery>* unowned) {
    const std::string name = text();
    expect(group->consumers.emplace(name, time()).second, "a consumer occurs twice");
    count_element();
    count_bytes(group_bytes + name.size());
    if (type_ > kRdbStream) group->active_ms[name] = time();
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
  const size_t max_kept_;
  StreamPieceTaker take_piece_;  // empty: it keeps all entries
  size_t bytes_ = 0;
  size_t unpacked_bytes_ = 0;  // of the nodes, which have several bytes beside each text
  size_t elements_ = 0;
  size_t fields_ = 0;
  uint64_t entries_ = 0;
  EntryId first_id_;                   // of the first entry
  EntryId top_id_;                     // of the last entry so far
  std::optional<PackedReader> items_;  // of the node at hand
  std::optional<std::string> next_item_;
  RequestBudget::Hold held_{&RequestBudget::current()};  // for the entries in stream_
  Status status_;
  StreamContent stream_;
};

}  // namespace

void RdbStreamNodes::add(StreamContent::Entry entry) {
  constexpr size_t kNodeEntries = 100;
  constexpr size_t kNodeBytes = 4096;
  const bool is_full = node_.size() >= kNodeEntries || node_bytes_ >= kNodeBytes;
  if (is_full && entry.id != node_.back().id) finish();
  for (const std::string& text : entry.fields) node_bytes_ += text.size();
  node_.push_back(std::move(entry));
}

uint64_t RdbStreamNodes::finish() {
  if (node_.empty()) return nodes_;
  if (out_ != nullptr) {
    append_rdb_string(out_, raw_id(node_.front().id));
    append_rdb_string(out_, pack_node(node_));
  }
  node_.clear();
  node_bytes_ = 0;
  return ++nodes_;
}

void append_rdb_stream(std::string* out, const StreamContent& stream) {
  std::string packed;
  RdbStreamNodes nodes(&packed);
  for (const DumpedEntry& entry : stream.entries) nodes.add(entry);
  append_rdb_length(out, nodes.finish());
  out->append(packed);
  append_rdb_stream_tail(out, stream, stream.entries.size(),
                         stream.entries.empty() ? EntryId{} : stream.entries.front().id);
}

void append_rdb_stream_tail(std::string* out, const StreamContent& stream, uint64_t length,
                            EntryId first_id) {
  append_rdb_length(out, length);
  append_id(out, stream.last_id);
  append_id(out, first_id);
  append_id(out, stream.max_deleted_id);
  append_rdb_length(out, stream.entries_added);
  append_rdb_length(out, stream.groups.size());
  for (const auto& [name, group] : stream.groups) {
    append_rdb_string(out, name);
    append_group(out, group);
  }
}

Result<StreamContent> read_rdb_stream(uint8_t type, std::string_view body, size_t max_bytes) {
  StreamParser trial(type, body, max_bytes, kUncheckedFields);
  Result<StreamContent> stream = trial.parse();
  if (!stream.ok() || trial.has_kept_all()) return stream;
  return StreamParser(type, body, max_bytes, SIZE_MAX).parse();
}

Result<StreamContent> read_rdb_stream_pieces(uint8_t type, std::string_view body, size_t max_bytes,
                                             const StreamPieceTaker& take) {
  if (Status checked = StreamParser(type, body, max_bytes, 0).parse().status(); !checked.ok())
    return checked;
  StreamParser parser(type, body, max_bytes, SIZE_MAX);
  parser.give_pieces(take);
  return parser.parse();
}

Result<StreamContent> read_rdb_stream_nodes(std::string_view body, size_t max_bytes) {
  return read_rdb_stream(kOnlyNodes, body, max_bytes);
}

}  // namespace syntropy
