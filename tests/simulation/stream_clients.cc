#include "tests/simulation/stream_clients.h"

namespace syntropy::testing {

bool StreamClients::request(const Admitted& admitted, const std::string& key) {
  SimNode& node = *admitted.node;
  const std::string name = random_.one_in(3) ? "slow" : "quick";
  Group& group = streams_[key].groups[name];
  std::vector<TaggedId> added;
  std::vector<TaggedId> acknowledged;
  bool wrote = false;
  const Status done = execute_admitted(admitted, [&](Tick& tick) {
    Stream stream(tick, 0, key);
    if (!stream.group(name)) {
      ++group.creations;
      stream.set_group(name, {}, 0);
    } else if (random_.one_in(3)) {
      // One stream counts its ids, so that two primaries give out the same.
      const EntryId id = *automatic_id(stream.last_id(), key == kKeys[0] ? 0 : tick.now_ms());
      stream.add(id, {{"field", "value"}});
      added = stream.entries({id, id});
    } else if (random_.one_in(2)) {
      stream.deliver({name, "c"}, 1 + random_.below(4), true,
                     [&](TaggedId entry, std::string_view) { group.delivered.insert(entry); });
    } else {
      std::vector<EntryId> ids;
      stream.walk_pending(name, {}, [&](TaggedId entry, const StreamDelivery&) {
        ids.push_back(acknowledged.emplace_back(entry).id);
        return !random_.one_in(4);
      });
      stream.acknowledge(name, ids);
    }
    wrote = tick.pending_bytes() != 0;
  });
  if (!done.ok() || !wrote) return false;
  when_released(node, /*wrote=*/true, admitted.guarantee, [this, &group, key, added, acknowledged] {
    streams_[key].added.insert(added.begin(), added.end());
    group.acknowledged.insert(acknowledged.begin(), acknowledged.end());
  });
  return true;
}

std::string StreamClients::check(SimNode& owner, const std::string& key, bool may_have_lost) {
  Tick tick(owner.keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  Stream stream(tick, 0, key);
  std::string violation;
  const auto expect = [&](bool holds, TaggedId entry, const std::string& otherwise) {
    if (!holds && violation.empty())
      violation = "entry " + entry.id.text() + " of " + key + otherwise;
    return holds;
  };
  for (const TaggedId entry : streams_[key].added)
    expect(may_have_lost || !stream.fields(entry).empty(), entry, " is lost");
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
