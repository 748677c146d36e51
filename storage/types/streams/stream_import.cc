#include "storage/types/streams/stream_import.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <vector>

#include "storage/types/streams/stream.h"

namespace syntropy {
namespace {

// Gives a writer the elements for the parts of a stream's content.
class ContentEncoder {
 public:
  ContentEncoder(Tick& tick, uint16_t db, std::string_view key, ElementWriter& writer)
      : tick_(tick), db_(db), key_(key), writer_(writer) {}

  Version now() const { return tick_.next_version(db_, key_); }

  void put_meta(StreamMeta meta) {
    meta.base = now().stamp;
    writer_.put(kStreamMetaName, encode_stream_meta(meta));
  }

  /// Appends their ids with the tags to `tagged`.
  void put_entries(std::span<const StreamContent::Entry> entries, std::deque<TaggedId>* tagged) {
    const Version version = now();
    // Tags ascend, and stay below that of any later XADD.
    uint64_t tag = entry_tag({version.stamp - entries.size(), version.writer});
    std::vector<std::string_view> fields;
    for (const StreamContent::Entry& entry : entries) {
      tagged->push_back({entry.id, tag++});
      fields.assign(entry.fields.begin(), entry.fields.end());
      writer_.put(entry_name(tagged->back()), encode_entry_fields(fields));
    }
  }

  /// A new group at that position.
  std::string encode_group(Version version, EntryId last_id, int64_t entries_read) const {
    return encode_stream_group({version.stamp, last_id, entries_read, last_id, version.writer,
                                tick_.store().purged_up_to(slot_of(key_))});
  }

  /// `entries` ascend, and include all that are pending.
  void put_group(std::string_view name, const StreamContent::Group& group,
                 const std::deque<TaggedId>& entries) {
    writer_.put(group_name(name), encode_group(now(), group.last_id, group.entries_read));
    for (const auto& [consumer, seen] : group.consumers) {
      const bool stands_in = seen == 0 && (consumer == StreamContent::kLateConsumer ||
                                           consumer == StreamContent::kNoConsumer);
      if (stands_in) continue;
      const auto active = group.active_ms.find(consumer);
      const bool differs = active != group.active_ms.end();
      writer_.put(consumer_name(name, consumer),
                  encode_consumer_times({seen, differs ? active->second : seen}));
    }
    for (const auto& [id, delivery] : group.pending) put_pending(name, id, delivery, entries);
  }

  void put_messages(const StreamContent& content) {
    if (!content.deduplication) return;
    writer_.put(kStreamSettingsName, encode_deduplication(*content.deduplication));
    for (const auto& [producer, name, id] : content.messages) {
      writer_.put(message_name(producer, name), encode_message_id(id));
      writer_.put(entry_name(StreamSection::kProduced, producer, {id}), name);
    }
  }

 private:
  void put_pending(std::string_view group, EntryId id, const StreamDelivery& delivery,
                   const std::deque<TaggedId>& entries) {
    const bool is_late = delivery.consumer == StreamContent::kLateConsumer && delivery.count == 0;
    const StreamSection section = is_late ? StreamSection::kLate : StreamSection::kPending;
    const std::string value = is_late ? "" : encode_delivery(delivery);
    auto twin = std::ranges::lower_bound(entries, id, {}, &TaggedId::id);
    const auto end = std::ranges::upper_bound(entries, id, {}, &TaggedId::id);
    if (twin == end) writer_.put(entry_name(section, group, {id}), value);
    for (; twin != end; ++twin) writer_.put(entry_name(section, group, *twin), value);
  }

  Tick& tick_;
  const uint16_t db_;
  const std::string_view key_;
  ElementWriter& writer_;
};

// Replaces a group of that name.
void append_group(Tick& tick, uint16_t db, std::string_view key, std::string_view name,
                  const StreamContent::Group& group) {
  Stream stream(tick, db, key);
  if (stream.group(name)) stream.remove_group(name);
  std::deque<TaggedId> pending;
  for (const auto& [id, delivery] : group.pending) {
    for (const TaggedId entry : stream.entries({id, id})) pending.push_back(entry);
  }
  ElementWriter writer(tick, {db, key, RowKind::kStream});
  ContentEncoder(tick, db, key, writer).put_group(name, group, pending);
  writer.finish();
}

}  // namespace

void StreamImporter::add(std::span<const StreamContent::Entry> entries) {
  assert(entries.empty() || entries_.empty() || entries_.back().id < entries.front().id);
  ContentEncoder(tick_, db_, key_, writer_).put_entries(entries, &entries_);
}

void StreamImporter::finish(const StreamContent& rest) {
  add(rest.entries);
  ContentEncoder encoder(tick_, db_, key_, writer_);
  encoder.put_meta({0, rest.last_id, rest.entries_added - entries_.size(), rest.max_deleted_id});
  for (const auto& [name, group] : rest.groups) encoder.put_group(name, group, entries_);
  encoder.put_messages(rest);
  writer_.finish();
}

Status append_stream(Tick& tick, uint16_t db, std::string_view key, const StreamContent& piece) {
  const StreamReader before(tick, db, key);
  if (!piece.entries.empty() && piece.entries.front().id <= before.last_id())
    return Status::invalid_argument("the entries don't come behind those of the stream");
  ElementWriter writer(tick, {db, key, RowKind::kStream});
  ContentEncoder encoder(tick, db, key, writer);
  if (!before.exists()) encoder.put_meta({});
  std::deque<TaggedId> added;
  encoder.put_entries(piece.entries, &added);
  encoder.put_messages(piece);
  writer.finish();

  Stream stream(tick, db, key);
  const StreamCounts counts = stream.counts();
  stream.set_counts(std::max(counts.last_id, piece.last_id),
                    std::max(counts.length, piece.entries_added),
                    std::max(counts.max_deleted_id, piece.max_deleted_id));
  for (const auto& [name, group] : piece.groups) append_group(tick, db, key, name, group);
  return {};
}

void copy_stream(Tick& tick, const StoredValue& from, uint16_t db, std::string_view key) {
  ElementWriter writer(tick, {db, key, RowKind::kStream, /*replaces=*/true, key_expiry(from.row)});
  const ContentEncoder encoder(tick, db, key, writer);
  const Version version = encoder.now();
  const OrderedReader source(tick, from);
  source.walk(source.all(), false, [&](std::string_view name, std::string_view value) {
    const StreamSection section = StreamName(name).section;
    if (section == StreamSection::kMeta) {
      StreamMeta meta = decode_stream_meta(value);
      meta.base = version.stamp;
      return writer.put(name, encode_stream_meta(meta));
    }
    if (section != StreamSection::kGroup) return writer.put(name, value);
    const StreamGroup group = decode_stream_group(value);
    return writer.put(name, encoder.encode_group(version, group.last_id, group.entries_read));
  });
  writer.finish();
}

}  // namespace syntropy
