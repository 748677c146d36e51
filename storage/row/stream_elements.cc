#include "storage/row/stream_elements.h"

#include "storage/row/collection.h"

namespace syntropy {
namespace {

constexpr size_t kWordBytes = sizeof(uint64_t);

template <size_t N>
void put_words(std::string* out, const uint64_t (&words)[N]) {
  char bytes[N * kWordBytes];
  for (size_t i = 0; i < N; ++i) store_be<uint64_t>(bytes + i * kWordBytes, words[i]);
  out->append(bytes, sizeof(bytes));
}

uint64_t word_at(std::string_view bytes, size_t i) {
  return bytes.size() < (i + 1) * kWordBytes ? 0 : load_be<uint64_t>(bytes.data() + i * kWordBytes);
}

EntryId id_at(std::string_view bytes, size_t i) {
  return {word_at(bytes, i), word_at(bytes, i + 1)};
}

constexpr size_t kEntryBytes = 3 * kWordBytes;

// The last bytes of `name` are room for it.
std::string with_entry(std::string name, TaggedId entry) {
  char* const room = name.data() + name.size() - kEntryBytes;
  store_be<uint64_t>(room, entry.id.ms);
  store_be<uint64_t>(room + kWordBytes, entry.id.sequence);
  store_be<uint64_t>(room + 2 * kWordBytes, entry.tag);
  return name;
}

std::string prefix_with_room(StreamSection section, std::string_view group, size_t room) {
  std::string prefix(1 + varint_size(group.size()) + group.size() + room,
                     static_cast<char>(section));
  ByteWriter writer(&prefix[1]);
  writer.write_varint(group.size());
  writer.write_bytes(group);
  return prefix;
}

}  // namespace

std::string entry_name(TaggedId entry) {
  return with_entry(std::string(1 + kEntryBytes, static_cast<char>(StreamSection::kEntry)), entry);
}

std::string group_name(std::string_view group) {
  return std::string(1, static_cast<char>(StreamSection::kGroup)).append(group);
}

std::string section_prefix(StreamSection section, std::string_view group) {
  return prefix_with_room(section, group, 0);
}

std::string entry_name(StreamSection section, std::string_view group, TaggedId entry) {
  return with_entry(prefix_with_room(section, group, kEntryBytes), entry);
}

std::string consumer_name(std::string_view group, std::string_view consumer) {
  return section_prefix(StreamSection::kConsumer, group).append(consumer);
}

std::string message_name(std::string_view producer, std::string_view name) {
  return section_prefix(StreamSection::kMessage, producer).append(name);
}

StreamName::StreamName(std::string_view name) {
  if (name.empty()) return;
  section = static_cast<StreamSection>(name.front());
  ByteReader reader(name.substr(1));
  const auto read_group = [&] {
    uint32_t bytes = 0;
    return reader.read_varint32(&bytes) && reader.read_bytes(bytes, &group);
  };
  const auto read_entry = [&] {
    entry = {id_at(reader.rest(), 0), word_at(reader.rest(), 2)};
    return reader.rest().size() == kEntryBytes && entry.tag != TaggedId::kAboveTags;
  };
  switch (section) {
    case StreamSection::kConsumer:
    case StreamSection::kMessage:
      is_well_formed = read_group();
      consumer = reader.rest();
      break;
    case StreamSection::kGroup:
      is_well_formed = true;
      group = reader.rest();
      break;
    case StreamSection::kLate:
    case StreamSection::kPending:
    case StreamSection::kProduced:
      is_well_formed = read_group() && read_entry();
      break;
    case StreamSection::kMeta:
    case StreamSection::kSettings:
      is_well_formed = reader.at_end();
      break;
    case StreamSection::kEntry:
      is_well_formed = read_entry();
      break;
  }
}

std::string encode_stream_meta(const StreamMeta& meta) {
  std::string value;
  put_words(&value, {meta.base, meta.last_id.ms, meta.last_id.sequence, meta.removed,
                     meta.max_deleted_id.ms, meta.max_deleted_id.sequence});
  return value;
}

StreamMeta decode_stream_meta(std::string_view value) {
  return {word_at(value, 0), id_at(value, 1), word_at(value, 3), id_at(value, 4)};
}

std::string encode_stream_group(const StreamGroup& group) {
  std::string value;
  put_words(&value, {group.base, group.last_id.ms, group.last_id.sequence,
                     static_cast<uint64_t>(group.entries_read), group.start.ms,
                     group.start.sequence, group.reader, group.settled});
  if (group.is_first) value.push_back('\1');
  return value;
}

StreamGroup decode_stream_group(std::string_view value) {
  return {word_at(value, 0),
          id_at(value, 1),
          static_cast<int64_t>(word_at(value, 3)),
          id_at(value, 4),
          word_at(value, 6),
          word_at(value, 7),
          value.size() > 8 * kWordBytes};
}

std::string encode_delivery(const StreamDelivery& delivery) {
  std::string value;
  put_words(&value, {delivery.time_ms, delivery.count, delivery.since});
  if (delivery.released == 0) return value.append(delivery.consumer);
  value.push_back('\0');
  put_words(&value, {delivery.released});
  return value;
}

StreamDelivery decode_delivery(std::string_view value) {
  const std::string_view consumer = value.substr(std::min(3 * kWordBytes, value.size()));
  StreamDelivery delivery{{}, word_at(value, 0), word_at(value, 1), word_at(value, 2)};
  const bool has_order = consumer.size() == 1 + kWordBytes && consumer.front() == '\0';
  if (delivery.time_ms == 0 && (consumer.empty() || has_order)) {
    delivery.released = has_order ? std::max<uint64_t>(word_at(consumer.substr(1), 0), 1) : 1;
  } else {
    delivery.consumer = consumer;
  }
  return delivery;
}

std::string encode_consumer_times(ConsumerTimes times) {
  std::string value;
  put_words(&value, {times.seen_ms});
  if (times.active_ms != times.seen_ms) put_words(&value, {times.active_ms});
  return value;
}

ConsumerTimes decode_consumer_times(std::string_view value) {
  return {word_at(value, 0), word_at(value, value.size() > kWordBytes ? 1 : 0)};
}

std::string encode_deduplication(const Deduplication& settings) {
  std::string value;
  put_words(&value,
            {settings.duration_s, settings.max_messages, settings.added, settings.duplicates});
  return value;
}

Deduplication decode_deduplication(std::string_view value) {
  return {word_at(value, 0), word_at(value, 1), word_at(value, 2), word_at(value, 3)};
}

std::string encode_message_id(EntryId id) {
  std::string value;
  put_words(&value, {id.ms, id.sequence});
  return value;
}

EntryId decode_message_id(std::string_view value) { return id_at(value, 0); }

std::string encode_entry_fields(std::span<const std::string_view> fields) {
  size_t bytes = 0;
  for (const std::string_view text : fields) bytes += varint_size(text.size()) + text.size();
  std::string value(bytes, '\0');
  ByteWriter writer(value.data());
  for (const std::string_view text : fields) {
    writer.write_varint(text.size());
    writer.write_bytes(text);
  }
  return value;
}

bool is_stream_element(std::string_view name, const RowView& row) {
  const StreamName decoded(name);
  if (!decoded.is_well_formed || row.kind == RowKind::kTombstone) return decoded.is_well_formed;
  const size_t bytes = row.payload.size();
  switch (decoded.section) {
    case StreamSection::kConsumer:
      return bytes == kWordBytes || bytes == 2 * kWordBytes;
    case StreamSection::kMessage:
      return bytes == 2 * kWordBytes;
    case StreamSection::kSettings:
      return bytes == 4 * kWordBytes;
    case StreamSection::kProduced:
      return bytes != 0;
    case StreamSection::kGroup:
      return bytes == 8 * kWordBytes || (bytes == 8 * kWordBytes + 1 && row.payload.back() == '\1');
    case StreamSection::kLate:
      return bytes == 0;
    case StreamSection::kMeta:
      return bytes == 6 * kWordBytes;
    case StreamSection::kPending:
      return bytes >= 2 * kWordBytes;
    case StreamSection::kEntry:
      break;
  }
  size_t texts = 0;
  return for_each_entry_field(row.payload, [&](std::string_view) { ++texts; }) && texts != 0 &&
         texts % 2 == 0;
}

bool is_stream_in_row(std::string_view row) {
  if (peek_kind(row) != RowKind::kStream) return false;
  const Result<RowView> first = decode_row(row);
  return first.ok() && element_count(*first) != 0;
}

std::string_view stream_event(std::string_view name, bool is_new, bool is_removed) {
  if (!is_new && !is_removed) return {};
  const StreamSection section = StreamName(name).section;
  if (section == StreamSection::kEntry) return is_removed ? "xdel" : "xadd";
  if (section == StreamSection::kGroup) return is_removed ? "xgroup-destroy" : "xgroup-create";
  if (section != StreamSection::kConsumer) return {};
  return is_removed ? "xgroup-delconsumer" : "xgroup-createconsumer";
}

}  // namespace syntropy
