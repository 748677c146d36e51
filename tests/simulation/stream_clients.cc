#include "tests/simulation/stream_clients.h"

#include "storage/base/slot.h"
#include "storage/types/streams/stream_producers.h"

namespace syntropy::testing {
namespace {

constexpr const char* kStreamKeys[] = {"{k1}stream", "{k2}stream", "{k3}stream"};
// Nothing is forgotten within a run, in which a clock may be days ahead.
constexpr Deduplication kLongMemory{.duration_s = 86'400'000, .max_messages = 10'000};

}  // namespace

void StreamClients::add(Tick& tick, const std::string& key, Effects* effects) {
  Stream stream(tick, 0, key);
  // One stream counts its ids, so that two primaries give out the same.
  const EntryId id =
      *stream.automatic_id(stream.last_id(), key == kStreamKeys[0] ? 0 : tick.now_ms());
  stream.add(id, {{"field", "value"}});
  effects->added = stream.entries({id, id});
  if (key != kStreamKeys[1]) return;
  const std::string& message = effects->messages.emplace_back(std::to_string(++messages_));
  StreamProducers(tick, 0, key, kLongMemory).remember("producer", message, id);
}

void StreamClients::consume(Stream& stream, const std::string& key, Effects* effects) {
  const std::string& name = effects->group;
  std::set<TaggedId>& delivered = streams_[key].groups[name].delivered;
  if (random_.one_in(2)) {
    if (random_.one_in(3))
      stream.reclaim({name, "d"}, 0, 2, [](TaggedId, std::string_view, const StreamDelivery&) {});
    stream.deliver({name, "c"}, 1 + random_.below(4), true,
                   [&](TaggedId entry, std::string_view) { delivered.insert(entry); });
    return;
  }
  std::vector<TaggedId> pending;
  stream.walk_pending(name, {}, [&](TaggedId entry, const StreamDelivery&) {
    pending.push_back(entry);
    return !random_.one_in(4);
  });
  if (!pending.empty() && random_.one_in(4)) {
    stream.release(name, pending.front().id, {});
    return;
  }
  std::vector<EntryId> ids;
  for (const TaggedId entry : pending) ids.push_back(entry.id);
  stream.acknowledge(name, ids);
  effects->acknowledged = std::move(pending);
  if (random_.one_in(4)) delete_acknowledged(stream, key);
}

// A leader whose rows are not whole may have a group's place without the entries before it.
void StreamClients::report_undelivered(const std::string& key, const std::string& what) {
  world_.fail_unless_rolled_back({slot_of(key), 0, world_.now()}, what);
}

void StreamClients::delete_acknowledged(Stream& stream, const std::string& key) {
  Known& known = streams_[key];
  const std::vector<TaggedId> before = stream.entries({});
  if (before.empty()) return;
  if (random_.one_in(2)) {
    stream.remove(before[random_.below(before.size())].id, StreamReferences::kAcknowledged);
  } else {
    stream.trim({.max_length = before.size() / 2, .references = StreamReferences::kAcknowledged});
  }
  for (const TaggedId entry : before) {
    if (!stream.fields(entry).empty()) continue;
    known.deleted.insert(entry);
    for (const auto& [name, state] : stream.groups()) {
      if (!known.groups[name].delivered.contains(entry))
        report_undelivered(key,
                           "entry " + entry.id.text() + " was deleted before it reached " + name);
    }
  }
}

StreamClients::Effects StreamClients::execute(Tick& tick, const std::string& key) {
  Effects effects;
  effects.at = world_.now();
  effects.group = random_.one_in(3) ? "slow" : "quick";
  Stream stream(tick, 0, key);
  if (!stream.group(effects.group)) {
    stream.set_group(effects.group, {}, 0);
  } else if (random_.one_in(3)) {
    add(tick, key, &effects);
  } else {
    consume(stream, key, &effects);
  }
  return effects;
}

void StreamClients::note_reply(const std::string& key, const Effects& effects) {
  Known& known = streams_[key];
  for (const TaggedId entry : effects.added) known.added[entry] = effects.at;
  for (const std::string& message : effects.messages) known.messages[message] = effects.at;
  for (const TaggedId entry : effects.acknowledged)
    known.groups[effects.group].acknowledged[entry] = effects.at;
}

void StreamClients::request() {
  const std::string key = kStreamKeys[random_.below(std::size(kStreamKeys))];
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (admitted && request(*admitted, key)) world_.observer().served(*admitted->node, slot_of(key));
}

bool StreamClients::request(const Admitted& admitted, const std::string& key) {
  Effects effects;
  bool wrote = false;
  const Status done = execute_admitted(admitted, [&](Tick& tick) {
    effects = execute(tick, key);
    wrote = tick.pending_bytes() != 0;
  });
  if (!done.ok() || !wrote) return false;
  when_released(*admitted.node, /*wrote=*/true, admitted.guarantee,
                [this, key, effects] { note_reply(key, effects); });
  return true;
}

void StreamClients::check() {
  for (auto& [key, known] : streams_) check(key, known);
}

void StreamClients::check(const std::string& key, Known& known) {
  Tick tick(world_.owner_of(slot_of(key)).keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  Stream stream(tick, 0, key);
  const auto named = [&key](TaggedId entry) { return "entry " + entry.id.text() + " of " + key; };
  for (const auto& [entry, at] : known.added) {
    if (!known.deleted.contains(entry) && stream.fields(entry).empty())
      world_.report_loss(key, at, named(entry) + " is lost");
  }
  for (const auto& [message, at] : known.messages) {
    if (!StreamProducers(tick, 0, key, kLongMemory).find("producer", message))
      world_.report_loss(key, at, "message " + message + " of " + key + " is forgotten");
  }
  for (const auto& [name, state] : stream.groups()) {
    Group& group = known.groups[name];
    stream.deliver({name, "c"}, UINT64_MAX, true,
                   [&](TaggedId entry, std::string_view) { group.delivered.insert(entry); });
    for (const TaggedId entry : stream.entries({})) {
      if (!group.delivered.contains(entry))
        report_undelivered(key, named(entry) + " never reaches the group " + name);
    }
    stream.walk_pending(name, {}, [&](TaggedId entry, const StreamDelivery&) {
      if (group.acknowledged.contains(entry)) {
        world_.report_loss(key, group.acknowledged.at(entry),
                           named(entry) + " was acknowledged, and is back in " + name);
      }
      return true;
    });
  }
  if (!tick.error().ok())
    world_.fail(key + " can't be read: " + std::string(tick.error().message()));
}

}  // namespace syntropy::testing
