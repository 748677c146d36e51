#include "storage/types/streams/stream_reader.h"

#include <algorithm>

#include "storage/types/element_budget.h"

namespace syntropy {

bool StreamCounts::has_gaps_from(EntryId id) const {
  return length != 0 && max_deleted_id != EntryId{} && id <= max_deleted_id;
}

// As in Redis, it is known only at the ends.
int64_t StreamCounts::added_up_to(EntryId id) const {
  if (added == 0 || id == last_id || (length == 0 && id < last_id))
    return static_cast<int64_t>(added);
  if (id != EntryId{} && id < max_deleted_id) return kUnknownReads;
  if (id > first_id || has_gaps_from(first_id)) return kUnknownReads;
  return static_cast<int64_t>(added - length + (id == first_id ? 1 : 0));
}

int64_t StreamCounts::reads_after(const StreamGroup& group, EntryId id) const {
  const bool is_known = group.entries_read >= 0 && group.entries_read < INT64_MAX;
  const bool has_missed_none = group.last_id >= first_id && !has_gaps_from(group.last_id);
  return is_known && has_missed_none ? group.entries_read + 1 : added_up_to(id);
}

std::optional<int64_t> StreamCounts::lag(const StreamGroup& group) const {
  if (length == 0 || std::max(group.last_id, max_deleted_id) < first_id)
    return static_cast<int64_t>(length);
  const bool is_known = added != 0 && group.entries_read >= 0 && !has_gaps_from(group.last_id);
  const int64_t read = is_known ? group.entries_read : added_up_to(group.last_id);
  if (read == kUnknownReads) return std::nullopt;
  return static_cast<int64_t>(added - static_cast<uint64_t>(read));
}

RankRange StreamReader::entry_ranks(IdRange ids) const {
  const OrderedReader& all = elements();
  return {all.rank(entry_name({ids.first})),
          ids.last == EntryId::max() ? all.size()
                                     : all.rank(entry_name({ids.last, TaggedId::kAboveTags}))};
}

RankRange StreamReader::prefix_ranks(std::string prefix) const {
  const uint64_t from = elements().rank(prefix);
  while (prefix.back() == '\xFF') prefix.pop_back();
  ++prefix.back();
  return {from, elements().rank(prefix)};
}

RankRange StreamReader::ranks(StreamSection section, std::string_view group) const {
  return prefix_ranks(section_prefix(section, group));
}

RankRange StreamReader::ranks(StreamSection section, std::string_view group, IdRange ids) const {
  return {elements().rank(entry_name(section, group, {ids.first})),
          elements().rank(entry_name(section, group, {ids.last, TaggedId::kAboveTags}))};
}

std::vector<TaggedId> StreamReader::entries_at(RankRange ranks) const {
  std::vector<TaggedId> entries;
  elements().walk_names(ranks, [&](std::string_view name, std::string_view) {
    entries.push_back(StreamName(name).entry);
    return true;
  });
  return entries;
}

// 0-0 if no entry stands there.
EntryId StreamReader::id_at(uint64_t rank) const {
  EntryId id;
  elements().walk_names(
      elements().all().part(rank, 1), [&](std::string_view name, std::string_view) {
        if (const StreamName element(name); element.section == StreamSection::kEntry)
          id = element.entry.id;
        return true;
      });
  return id;
}

EntryId StreamReader::top_id() const {
  const std::string name = elements().last_name();
  const StreamName last(name);
  return last.section == StreamSection::kEntry ? last.entry.id : EntryId{};
}

StreamCounts StreamReader::counts() const {
  const StreamMeta stored = meta();
  const RankRange all = entry_ranks();
  return {all.size(), stored.removed + all.size(), id_at(all.from),
          std::max(stored.last_id, top_id()), stored.max_deleted_id};
}

uint64_t StreamReader::walk(IdRange ids, uint64_t count, bool backwards,
                            const EntryVisitor& visit) const {
  const RankRange all = entry_ranks(ids);
  uint64_t visited = 0;
  EntryId last;
  const auto take = [&](std::string_view name, std::string_view fields) {
    const TaggedId entry = StreamName(name).entry;
    visit(entry, fields);
    last = entry.id;
    ++visited;
    return true;
  };
  elements().walk(all.part(0, count, backwards), backwards, std::cref(take));
  for (; count < all.size() && visited == count; ++count) {
    const RankRange next = all.part(count, 1, backwards);
    if (id_at(next.from) == last) elements().walk(next, false, std::cref(take));
  }
  return visited;
}

std::optional<StreamGroup> StreamReader::group(std::string_view name) const {
  const std::optional<std::string_view> value = elements().find(group_name(name));
  return value ? std::optional(decode_stream_group(*value)) : std::nullopt;
}

std::map<std::string, StreamGroup> StreamReader::groups() const {
  std::map<std::string, StreamGroup> groups;
  elements().walk(prefix_ranks(group_name({})), false,
                  [&](std::string_view name, std::string_view value) {
                    groups.emplace(StreamName(name).group, decode_stream_group(value));
                    return true;
                  });
  return groups;
}

bool StreamReader::has_unread(std::string_view name, const StreamGroup& group) const {
  bool found = top_id() > group.last_id;
  if (found) return true;
  elements().walk_names(ranks(StreamSection::kLate, name),
                        [&](std::string_view late, std::string_view) {
                          found = !fields(StreamName(late).entry).empty();
                          return !found;
                        });
  return found;
}

// After a merge an entry may be pending at a consumer that was deleted.
std::map<std::string, StreamReader::Consumer> StreamReader::consumers(
    std::string_view group) const {
  std::map<std::string, Consumer> consumers;
  elements().walk(ranks(StreamSection::kConsumer, group), false,
                  [&](std::string_view name, std::string_view value) {
                    consumers.emplace(StreamName(name).consumer,
                                      Consumer{decode_consumer_times(value)});
                    return true;
                  });
  walk_pending(group, {}, [&](TaggedId, const StreamDelivery& delivery) {
    if (delivery.released != 0) return true;
    const Consumer deleted{{delivery.time_ms, delivery.time_ms}};
    ++consumers.try_emplace(delivery.consumer, deleted).first->second.pending;
    return true;
  });
  return consumers;
}

void StreamReader::walk_pending(std::string_view group, IdRange ids,
                                const PendingVisitor& visit) const {
  elements().walk(pending_ranks(group, ids), false,
                  [&](std::string_view name, std::string_view value) {
                    return visit(StreamName(name).entry, decode_delivery(value));
                  });
}

bool StreamReader::has_idle(std::string_view group, uint64_t delivered_by_ms) const {
  bool found = false;
  walk_pending(group, {}, [&](TaggedId entry, const StreamDelivery& delivery) {
    found = delivery.time_ms <= delivered_by_ms && !fields(entry).empty();
    return !found;
  });
  return found;
}

bool StreamReader::is_referenced(EntryId id) const {
  return std::ranges::any_of(groups(), [&](const auto& named) {
    const auto& [name, group] = named;
    return group.last_id < id || pending_ranks(name, {id, id}).size() != 0 ||
           ranks(StreamSection::kLate, name, {id, id}).size() != 0;
  });
}

std::optional<Deduplication> StreamReader::deduplication() const {
  const std::optional<std::string_view> value = elements().find(kStreamSettingsName);
  return value ? std::optional(decode_deduplication(*value)) : std::nullopt;
}

std::vector<StreamContent::Message> StreamReader::messages() const {
  std::vector<StreamContent::Message> messages;
  elements().walk(
      ranks(StreamSection::kMessage), false, [&](std::string_view name, std::string_view id) {
        const StreamName message(name);
        messages.push_back(
            {std::string(message.group), std::string(message.consumer), decode_message_id(id)});
        return true;
      });
  return messages;
}

StreamContent StreamReader::content() const {
  StreamContent content = counts_and_groups();
  walk({}, UINT64_MAX, false, [&](TaggedId entry, std::string_view fields) {
    StreamContent::Entry& copy = content.entries.emplace_back();
    copy.id = entry.id;
    for_each_entry_field(fields, [&](std::string_view text) { copy.fields.emplace_back(text); });
    take_element_copy(fields.size() + (copy.fields.size() * sizeof(std::string)));
  });
  return content;
}

StreamContent StreamReader::counts_and_groups() const {
  const StreamCounts counted = counts();
  StreamContent content{{}, counted.last_id, counted.max_deleted_id, counted.added, {}};
  for (const auto& [name, state] : groups()) {
    StreamContent::Group& group = content.groups[name];
    group.last_id = state.last_id;
    group.entries_read = state.entries_read;
    for (const auto& [consumer, known] : consumers(name)) {
      const auto [seen_ms, active_ms] = known.times;
      group.consumers[consumer] = seen_ms;
      if (active_ms != seen_ms) group.active_ms[consumer] = active_ms;
    }
    for (const TaggedId late : entries_at(ranks(StreamSection::kLate, name))) {
      group.consumers.emplace(StreamContent::kLateConsumer, 0);
      group.pending[late.id] = {StreamContent::kLateConsumer, 0, 0};
    }
    walk_pending(name, {}, [&](TaggedId entry, const StreamDelivery& delivery) {
      if (delivery.released != 0) group.consumers.emplace(StreamContent::kNoConsumer, 0);
      group.pending.emplace(entry.id, delivery);
      return true;
    });
  }
  content.deduplication = deduplication();
  if (content.deduplication) content.messages = messages();
  return content;
}

}  // namespace syntropy
