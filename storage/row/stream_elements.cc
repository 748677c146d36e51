#include "storage/row/stream_elements.h"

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
      is_well_formed = read_group();
      consumer = reader.rest();
      break;
    case StreamSection::kGroup:
      is_well_formed = true;
      group = reader.rest();
      break;
    case StreamSection::kLate:
    case StreamSection::kPending:
      is_well_formed = read_group() && read_entry();
      break;
    case StreamSection::kMeta:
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
  return value;
}

StreamGroup decode_stream_group(std::string_view value) {
  return {word_at(value, 0), id_at(value, 1),   static_cast<int64_t>(word_at(value, 3)),
          id_at(value, 4),   word_at(value, 6), word_at(value, 7)};
}

std::string encode_delivery(const StreamDelivery& delivery) {
  std::string value;
  put_words(&value, {delivery.time_ms, delivery.count, delivery.since});
  value.append(delivery.consumer);
  return value;
}

StreamDelivery decode_delivery(std::string_view value) {
  return {std::string(value.substr(std::min(3 * kWordBytes, value.size()))), word_at(value, 0),
          word_at(value, 1), word_at(value, 2)};
}

std::string encode_seen_time(uint64_t seen_ms) {
  std::string value;
  put_words(&value, {seen_ms});
  return value;
}

uint64_t decode_seen_time(std::string_view value) { return word_at(value, 0); }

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
      return bytes == kWordBytes;
    case StreamSection::kGroup:
      return bytes == 8 * kWordBytes;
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

std::string_view stream_event(std::string_view name, bool is_new, bool is_removed) {
  if (!is_new && !is_removed) return {};
  const StreamSection section = StreamName(name).section;
  if (section == StreamSection::kEntry) return is_removed ? "xdel" : "xadd";
  if (section == StreamSection::kGroup) return is_removed ? "xgroup-destroy" : "xgroup-create";
  if (section != StreamSection::kConsumer) return {};
  return is_removed ? "xgroup-delconsumer" : "xgroup-createconsumer";
}

}  // namespace syntropy
