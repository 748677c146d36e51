#include "tests/simulation/stream_clients.h"

#include "storage/types/streams/stream_producers.h"

namespace syntropy::testing {
namespace {

// Nothing is forgotten within a run, in which a clock may be days ahead.
constexpr Deduplication kLongMemory{.duration_s = 86'400'000, .max_messages = 10'000};

}  // namespace

void StreamClients::add(Tick& tick, const std::string& key, Effects* effects) {
  Stream stream(tick, 0, key);
  // One stream counts its ids, so that two primaries give out the same.
  const EntryId id = *stream.automatic_id(stream.last_id(), key == kKeys[0] ? 0 : tick.now_ms());
  stream.add(id, {{"field", "value"}});
  effects->added = stream.entries({id, id});
  if (key != kKeys[1]) return;
  const std::string& message = effects->messages.emplace_back(std::to_string(++messages_));
  StreamProducers(tick, 0, key, kLongMemory).remember("producer", message, id);
}

void StreamClients::consume(Stream& stream, const std::string& name, Known& known,
                            Effects* effects) {
  std::set<TaggedId>& delivered = known.groups[name].delivered;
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
  if (random_.one_in(4)) delete_acknowledged(stream, known);
}

void StreamClients::delete_acknowledged(Stream& stream, Known& known) {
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
      if (!known.groups[name].delivered.contains(entry) && violation_.empty())
        violation_ = "entry " + entry.id.text() + " was deleted before it reached " + name;
    }
  }
}

StreamClients::Effects StreamClients::execute(Tick& tick, const std::string& key) {
  Effects effects;
  effects.group = random_.one_in(3) ? "slow" : "quick";
  Known& known = streams_[key];
  Stream stream(tick, 0, key);
  if (!stream.group(effects.group)) {
    ++known.groups[effects.group].creations;
    stream.set_group(effects.group, {}, 0);
  } else if (random_.one_in(3)) {
    add(tick, key, &effects);
  } else {
    consume(stream, effects.group, known, &effects);
  }
  return effects;
}

void StreamClients::note_reply(const std::string& key, const Effects& effects) {
  Known& known = streams_[key];
  known.added.insert(effects.added.begin(), effects.added.end());
  known.messages.insert(effects.messages.begin(), effects.messages.end());
  known.groups[effects.group].acknowledged.insert(effects.acknowledged.begin(),
                                                  effects.acknowledged.end());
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

std::string StreamClients::check(SimNode& owner, const std::string& key, bool may_have_lost) {
  Tick tick(owner.keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  Stream stream(tick, 0, key);
  std::string violation = violation_;
  const auto expect = [&](bool holds, TaggedId entry, const std::string& otherwise) {
    if (!holds && violation.empty())
      violation = "entry " + entry.id.text() + " of " + key + otherwise;
    return holds;
  };
  const Known& known = streams_[key];
  for (const TaggedId entry : known.added) {
    expect(may_have_lost || known.deleted.contains(entry) || !stream.fields(entry).empty(), entry,
           " is lost");
  }
  for (const std::string& message : known.messages) {
    if (!may_have_lost && !StreamProducers(tick, 0, key, kLongMemory).find("producer", message))
      return "message " + message + " of " + key + " is forgotten";
  }
  for (const auto& named : stream.groups()) {
    const std::string& name = named.first;
    Group& group = streams_[key].groups[name];
    stream.deliver({name, "c"}, UINT64_MAX, true,
                   [&](TaggedId entry, std::string_view) { group.delivered.insert(entry); });
    for (const TaggedId entry : stream.entries({}))
      expect(group.delivered.contains(entry), entry, " never reaches the group " + name);
    if (may_have_lost || group.creations != 1) continue;
    stream.walk_pending(name, {}, [&](TaggedId entry, const StreamDelivery&) {
      return expect(!group.acknowledged.contains(entry), entry,
                    " was acknowledged, and is back in " + name);
    });
  }
  return tick.error().ok() ? violation : std::string(tick.error().message());
}

}  // namespace syntropy::testing
