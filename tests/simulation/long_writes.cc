#include "tests/simulation/long_writes.h"

#include <algorithm>

#include "storage/base/slot.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/types/element_writer.h"

namespace syntropy::testing {
namespace {

constexpr const char* kLongKeys[] = {"{k1}long", "{k2}long", "{k3}long"};

std::string edition_of(const std::set<std::string>& members) {
  return members.empty() ? "" : members.begin()->substr(0, members.begin()->find(':'));
}

}  // namespace

Status write_through_spool(SimNode& node, uint64_t generation, const std::string& key,
                           const std::function<void(Tick&)>& command) {
  const std::string_view keys[] = {key};
  Tick reader(node.keyspace());
  SpoolWriter spool(node.keyspace());
  reader.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
  if (!spool.begin(reader, keys)) return Status::unavailable("the key is locked");
  command(reader);
  if (!reader.error().ok()) return reader.error();
  if (spool.is_unfit()) return Status::unavailable("the value is one row");
  return node.write(generation, [&](Tick& tick) {
    if (spool.commit(tick) == SpoolWriter::Outcome::kStale) tick.fail(Status::unavailable("stale"));
  });
}

std::set<std::string> members_at(SimNode& node, const std::string& key) {
  Tick tick(node.keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  std::set<std::string> members;
  CollectionReader(tick, 0, key, RowKind::kSet)
      .for_each([&](std::string_view member, const RowView&) { members.emplace(member); });
  return members;
}

std::set<std::string> LongWriteClients::edition(const std::string& name, size_t step) const {
  std::set<std::string> members;
  for (size_t i = 0; i < world_.mix().long_write_elements; i += step)
    members.insert(name + ":" + std::to_string(i));
  return members;
}

void LongWriteClients::request() {
  const std::string key = kLongKeys[random_.below(std::size(kLongKeys))];
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (!admitted) return;
  SimNode& node = *admitted->node;
  if (!node.keyspace().can_spool() || node.keyspace().spools().is_locked(key, true)) return;
  const std::set<std::string> present = members_at(node, key);
  expect_whole(node, key, present);
  const std::string name = edition_of(present);
  const bool removes = present == edition(name, 1) && random_.one_in(2);
  const std::string next = std::to_string(written_at_.size() + 1);
  if (!removes) written_at_[next] = world_.now();
  const auto command = [&](Tick& tick) {
    ElementWriter writer(tick, {0, key, RowKind::kSet, /*replaces=*/!removes});
    const std::set<std::string> even = edition(name, 2);
    for (const std::string& member : removes ? present : edition(next, 1)) {
      if (!even.contains(member)) removes ? writer.remove(member) : writer.put(member);
    }
    writer.finish();
  };
  if (write_through_spool(node, admitted->routing->generation, key, command).ok())
    world_.observer().served(node, slot_of(key));
}

void LongWriteClients::check() {
  for (const char* const key : kLongKeys) {
    SimNode& owner = world_.owner_of(slot_of(key));
    expect_whole(owner, key, members_at(owner, key));
  }
}

void LongWriteClients::expect_whole(SimNode& node, const std::string& key,
                                    const std::set<std::string>& members) {
  const std::string name = edition_of(members);
  if (members.empty() || members == edition(name, 1) || members == edition(name, 2)) return;
  TimeMs oldest = world_.now();
  for (const std::string& member : members)
    oldest = std::min(oldest, written_at_.at(edition_of({member})));
  world_.fail_unless_rolled_back({slot_of(key), oldest, world_.now()},
                                 "a long write is torn: " + key + " has " +
                                     std::to_string(members.size()) + " members of edition " +
                                     name + " on " + node.name());
}

}  // namespace syntropy::testing
