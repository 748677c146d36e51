// Stream (stream.h): groups, consumers and pending entries.
#include <algorithm>
#include <map>
#include <tuple>

#include "storage/keyspace/large/parts.h"
#include "storage/types/element_writer.h"
#include "storage/types/streams/stream.h"

namespace syntropy {
namespace {

// Another node's acknowledgement may have come ahead of the group's position.
bool is_acknowledged_elsewhere(const Parts& parts, std::string_view pending, HlcStamp base,
                               WriterId self) {
  const RowPlace at = parts.find(pending);
  const RowView row = parts.row_at(at).value_or(RowView{});
  return row.kind == RowKind::kTombstone && row.version.stamp >= base && row.version.writer != self;
}

bool is_pending_at(const StreamDelivery& delivery, const StreamConsumer& consumer) {
  return delivery.released == 0 && delivery.consumer == consumer.name;
}

// Of deliveries. Clients read the count as a signed number.
uint64_t one_more(uint64_t count) { return count < INT64_MAX ? count + 1 : count; }

uint64_t count_after(const StreamRelease& release, uint64_t count) {
  switch (release.mode) {
    case StreamRelease::Mode::kSilent:
      count -= count == 0 ? 0 : 1;
      break;
    case StreamRelease::Mode::kFail:
      break;
    case StreamRelease::Mode::kFatal:
      count = INT64_MAX;
      break;
  }
  return release.count.value_or(count);
}

}  // namespace

void Stream::stage_group(std::string_view name, StreamGroup group) {
  group.reader = tick_.store().shared().versions.writer();
  group.settled = tick_.store().purged_up_to(slot_of(key_));
  staged_.push_back({group_name(name), encode_stream_group(group)});
}

void Stream::set_group(std::string_view name, EntryId last_id, int64_t entries_read) {
  stage_creation();
  if (!group(name)) {
    // One side of a partition may have read while the other one destroyed the group.
    stage_removal(ranks(StreamSection::kConsumer, name));
    stage_removal(ranks(StreamSection::kPending, name));
  }
  stage_removal(ranks(StreamSection::kLate, name));
  write();  // older than the base, so that nothing of it looks like an acknowledgement
  StreamGroup state{now().stamp, last_id, entries_read, last_id};
  if (TickStore& store = tick_.store_to_write(); store.shared().site.is_linked()) {
    const Parts parts(store, {store.locate(db_, key_).db, key_, RowKind::kStream});
    state.is_first = !parts.find(group_name(name)).row;
  }
  stage_group(name, state);
  write();
}

void Stream::advance_group(std::string_view name, EntryId last_id, bool is_read) {
  std::optional<StreamGroup> state = group(name);
  if (!state || last_id <= state->last_id) return;
  if (is_read) state->entries_read = counts().reads_after(*state, last_id);
  state->last_id = last_id;
  stage_group(name, *state);
  write();
}

void Stream::remove_group(std::string_view name) {
  const RankRange sections[] = {ranks(StreamSection::kConsumer, name),
                                ranks(StreamSection::kLate, name),
                                ranks(StreamSection::kPending, name)};
  staged_.push_back({group_name(name)});
  write_without(sections);
}

std::optional<ConsumerTimes> Stream::times(const StreamConsumer& consumer) const {
  const std::optional<std::string_view> value =
      elements().find(consumer_name(consumer.group, consumer.name));
  return value ? std::optional(decode_consumer_times(*value)) : std::nullopt;
}

void Stream::stage_seen(const StreamConsumer& consumer, std::optional<ConsumerTimes> last,
                        bool is_active) {
  const auto is_recent = [&](uint64_t time_ms) {
    constexpr uint64_t kResolutionMs = 20;  // so that a busy consumer isn't written each time
    return time_ms <= consumer.now_ms && consumer.now_ms - time_ms < kResolutionMs;
  };
  if (last && is_recent(is_active ? last->active_ms : last->seen_ms)) return;
  ConsumerTimes now{consumer.now_ms, last ? last->active_ms : kNeverActive};
  if (is_active) now.active_ms = consumer.now_ms;
  staged_.push_back({consumer_name(consumer.group, consumer.name), encode_consumer_times(now)});
}

bool Stream::touch_consumer(const StreamConsumer& consumer, bool is_active) {
  if (touched_ && touched_->group == consumer.group && touched_->name == consumer.name &&
      (touched_->is_active || !is_active)) {
    return false;
  }
  const std::optional<ConsumerTimes> last = times(consumer);
  stage_seen(consumer, last, is_active);
  write();
  return !last;
}

std::optional<uint64_t> Stream::remove_consumer(const StreamConsumer& consumer) {
  ElementWriter writer(tick_, {db_, key_, RowKind::kStream});
  walk_pending(consumer.group, {}, [&](TaggedId entry, const StreamDelivery& delivery) {
    return !is_pending_at(delivery, consumer) ||
           writer.remove(entry_name(StreamSection::kPending, consumer.group, entry));
  });
  const uint64_t pending = writer.count();
  if (pending == 0 && !has_consumer(consumer)) return std::nullopt;
  writer.remove(consumer_name(consumer.group, consumer.name));
  writer.finish();
  note_written();
  return pending;
}

uint64_t Stream::deliver(const StreamConsumer& consumer, uint64_t count, bool needs_ack,
                         const EntryVisitor& visit) {
  StreamGroup state = group(consumer.group).value_or(StreamGroup{});
  const std::string delivery =
      encode_delivery({std::string(consumer.name), consumer.now_ms, 1, state.base});
  uint64_t delivered = 0;
  TickStore& store = tick_.store();
  std::optional<Parts> parts;
  if (store.shared().site.is_linked())
    parts.emplace(store, PartOwner{store.locate(db_, key_).db, key_, RowKind::kStream});
  bool is_new = false;  // the pending entry has no row yet
  const auto hand_out = [&](TaggedId entry, std::string_view fields) {
    std::string name = entry_name(StreamSection::kPending, consumer.group, entry);
    if (needs_ack && !(parts && is_acknowledged_elsewhere(*parts, name, state.base,
                                                          store.shared().versions.writer())))
      staged_.push_back({std::move(name), delivery, is_new});
    visit(entry, fields);
    ++delivered;
    spool_staged();
  };

  elements().walk_names(ranks(StreamSection::kLate, consumer.group),
                        [&](std::string_view name, std::string_view) {
                          const TaggedId entry = StreamName(name).entry;
                          staged_.push_back({std::string(name)});
                          // If the mark has come ahead of its group, the entry is still to be read.
                          if (entry.id > state.last_id) return true;
                          if (const std::string_view late = fields(entry); !late.empty())
                            hand_out(entry, late);
                          return delivered < count && tick_.store().rows().ok();
                        });
  // Entries ahead of the group are pending only if it was set back, or they were claimed by force.
  const IdRange ahead = IdRange::after(state.last_id);
  is_new = needs_ack && !parts && !elements().has_dead_parts() &&
           pending_ranks(consumer.group, ahead).size() == 0;
  // The counts cost reads at both ends of the stream. If no entry was deleted, and none was
  // trimmed before the group got it, a known number just grows.
  const bool is_known = state.entries_read >= 0 && state.entries_read < INT64_MAX / 2;
  const bool has_missed_none =
      meta().max_deleted_id == EntryId{} && entry_ranks({{}, state.last_id}).size() != 0;
  const StreamCounts counted = is_known && has_missed_none ? StreamCounts{} : counts();
  const auto advance = [&](TaggedId entry, std::string_view fields) {
    state.entries_read = counted.reads_after(state, entry.id);
    state.last_id = entry.id;
    hand_out(entry, fields);
  };
  if (walk(ahead, count - delivered, false, std::cref(advance)) != 0)
    stage_group(consumer.group, state);
  // This saves the caller's touch_consumer() a write. A spool would get the consumer twice.
  const auto last =
      delivered != 0 && !tick_.long_command().spool() ? times(consumer) : std::nullopt;
  if (last) stage_seen(consumer, last, needs_ack);
  write();
  if (last) touched_ = {consumer.group, consumer.name, needs_ack};
  return delivered;
}

uint64_t Stream::deliver_again(const StreamConsumer& consumer, IdRange ids, uint64_t count,
                               const EntryVisitor& visit) {
  uint64_t delivered = 0;
  EntryId last_id;
  walk_pending(consumer.group, ids, [&](TaggedId entry, const StreamDelivery& last) {
    if (delivered >= count && entry.id != last_id) return false;
    if (!is_pending_at(last, consumer)) return true;
    const std::string_view found = fields(entry);
    if (!found.empty()) {
      staged_.push_back(
          {entry_name(StreamSection::kPending, consumer.group, entry),
           encode_delivery({last.consumer, consumer.now_ms, one_more(last.count), last.since})});
    }
    visit(entry, found);
    last_id = entry.id;
    ++delivered;
    spool_staged();
    return true;
  });
  write();
  return delivered;
}

uint64_t Stream::reclaim(const StreamConsumer& consumer, uint64_t delivered_by_ms, uint64_t count,
                         const ReclaimVisitor& visit) {
  using Turn = std::tuple<uint64_t, uint64_t, TaggedId>;
  std::map<Turn, StreamDelivery> first;
  walk_pending(consumer.group, {}, [&](TaggedId entry, const StreamDelivery& last) {
    const Turn turn{last.time_ms, last.released, entry};
    const bool has_place = first.size() < count || turn < first.rbegin()->first;
    if (last.time_ms > delivered_by_ms || !has_place || fields(entry).empty()) return true;
    first.emplace(turn, last);
    if (first.size() > count) first.erase(std::prev(first.end()));
    return true;
  });
  for (const auto& [turn, last] : first) {
    const StreamDelivery& before = last;
    stage_claim(consumer, std::get<TaggedId>(turn), last, {.time_ms = consumer.now_ms},
                [&](TaggedId entry, std::string_view found) { visit(entry, found, before); });
  }
  write();
  return first.size();
}

bool Stream::release(std::string_view group, EntryId id, const StreamRelease& release) {
  const HlcStamp stamp = now().stamp;
  const auto stage = [&](TaggedId entry, const StreamDelivery& last) {
    staged_.push_back(
        {entry_name(StreamSection::kPending, group, entry),
         encode_delivery({{}, 0, count_after(release, last.count), last.since, stamp})});
    return true;
  };
  walk_pending(group, {id, id}, stage);
  if (staged_.empty() && release.force) {
    for (const TaggedId entry : entries({id, id})) stage(entry, {{}, 0, 0, stamp});
  }
  const bool is_released = !staged_.empty();
  write();
  return is_released;
}

uint64_t Stream::acknowledge(std::string_view group, std::span<const EntryId> ids) {
  std::vector<EntryId> sorted(ids.begin(), ids.end());
  std::sort(sorted.begin(), sorted.end());
  sorted.erase(std::unique(sorted.begin(), sorted.end()), sorted.end());
  if (sorted.empty()) return 0;
  // Mostly they were delivered together, and one walk finds them all.
  constexpr uint64_t kStepsPerSearch = 16;
  const RankRange around = pending_ranks(group, {sorted.front(), sorted.back()});
  if (around.size() > kStepsPerSearch * sorted.size()) {
    for (const EntryId id : sorted) stage_removal(pending_ranks(group, {id, id}));
  } else {
    elements().walk_names(around, [&](std::string_view name, std::string_view) {
      if (std::binary_search(sorted.begin(), sorted.end(), StreamName(name).entry.id))
        staged_.push_back({std::string(name)});
      return true;
    });
  }
  const uint64_t count = staged_.size();
  write();
  return count;
}

// True if it was visited.
bool Stream::stage_claim(const StreamConsumer& consumer, TaggedId entry,
                         const std::optional<StreamDelivery>& last, const StreamClaim& claim,
                         const EntryVisitor& visit) {
  const std::string_view found = fields(entry);
  Staged change{entry_name(StreamSection::kPending, consumer.group, entry)};
  if (!found.empty()) {
    const bool is_held = last && last->released == 0;
    if (is_held && idle_ms(last->time_ms, consumer.now_ms) < claim.min_idle_ms) return false;
    uint64_t count = last ? last->count : 1;
    if (!claim.just_id) count = one_more(count);
    change.value = encode_delivery({std::string(consumer.name), claim.time_ms,
                                    claim.count.value_or(count), last ? last->since : now().stamp});
  }
  staged_.push_back(std::move(change));
  visit(entry, found);
  return true;
}

void Stream::claim(const StreamConsumer& consumer, EntryId id, const StreamClaim& claim,
                   const EntryVisitor& visit) {
  bool is_pending = false;
  walk_pending(consumer.group, {id, id}, [&](TaggedId entry, const StreamDelivery& last) {
    stage_claim(consumer, entry, last, claim, visit);
    return is_pending = true;
  });
  if (claim.force && !is_pending) {
    for (const TaggedId entry : entries({id, id}))
      stage_claim(consumer, entry, std::nullopt, claim, visit);
  }
  write();
}

EntryId Stream::claim_some(const StreamConsumer& consumer, EntryId from, uint64_t count,
                           const StreamClaim& claim, const EntryVisitor& visit) {
  constexpr uint64_t kLooksPerEntry = 10;
  uint64_t looks = 0;
  uint64_t visited = 0;
  EntryId next;
  walk_pending(consumer.group, {from}, [&](TaggedId entry, const StreamDelivery& last) {
    const bool is_twin = std::exchange(from, entry.id) == entry.id;
    if ((visited >= count || looks++ / kLooksPerEntry >= count) && !is_twin) {
      next = entry.id;
      return false;
    }
    if (stage_claim(consumer, entry, last, claim, visit)) ++visited;
    return true;
  });
  write();
  return next;
}

}  // namespace syntropy
