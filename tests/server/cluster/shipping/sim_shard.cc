#include "tests/server/cluster/shipping/sim_shard.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "server/cluster/replication/term_lineage.h"
#include "storage/engine/wal/commit_cursor.h"

namespace syntropy::shipping {
namespace {

constexpr std::string_view kLastKey = "last";
constexpr uint64_t kSharedKeys = 12;
constexpr TimeMs kTendMs = 50;

LogMark mark_of(const Driver& driver) {
  const OwnReplication own = driver.own();
  return {own.term, own.offset, !own.owes};
}

}  // namespace

bool SimShard::Member::is_following() const {
  const Replica* const replica = process ? driver().replica() : nullptr;
  return replica != nullptr && replica->state() == Replica::State::kFollowing;
}

SimShard::SimShard(uint64_t seed, const ShardSetting& setting) : setting_(setting), network_(seed) {
  members_.reserve(setting.members);
  for (size_t index = 0; index < setting.members; ++index) {
    const LoggedEngineOptions options{.buffer_bytes = setting.buffer_bytes,
                                      .is_member = true,
                                      .backlog_bytes = setting.backlog_bytes};
    members_.push_back({NodeId::random(random()), fmt::format("10.0.0.{}", index + 1),
                        std::make_unique<testing::MemoryDisk>(random().next(), nullptr, options)});
    start(index);
  }
  tend();
}

SimShard::~SimShard() {
  for (Member& member : members_) member.process.reset();
}

// What the thread of Durability does in a server.
void SimShard::tend() {
  for (Member& member : members_) {
    if (member.process && !member.pace.holds_syncs) (void)member.disk->engine().recover();
  }
  network_.at(network_.now() + kTendMs, [this] { tend(); });
}

// --- processes and links -------------------------------------------------------------------------

void SimShard::start(size_t index) {
  Member& member = members_[index];
  if (member.process) return;
  const Status opened = member.disk->open();
  expect(opened.ok() || member.disk->log().is_full(), opened.message(), index);
  if (!opened.ok()) return;
  Driver::Events events;
  events.locate = [this](const NodeId& node) {
    return Peer{node, {std::ranges::find(members_, node, &Member::id)->host, SimProcess::kPort}};
  };
  events.name = [this](const NodeId& node) {
    return std::to_string(std::ranges::find(members_, node, &Member::id) - members_.begin());
  };
  events.note = [this, index](NoteLevel, const std::string& note) {
    notes_.push_back(fmt::format("{} ms, member {}: {}", network_.now(), index, note));
    if (std::getenv("SYNTROPY_TRACE") != nullptr) std::puts(notes_.back().c_str());
  };
  events.settled = [this, index] { on_settled(index); };
  events.committed = [this, index](const CommitPoint& point) { on_committed(index, point); };
  member.process = std::make_unique<SimProcess>(
      network_, member.disk->engine(), member.pace,
      SimProcess::Setup{member.id, member.host, setting_.options, std::move(events),
                        [this, index] { check_member(index); }});
  WholeSnapshots& snapshots = member.process->snapshots();
  snapshots.on_freeze = [this, &member](const LogPosition& at, const Records&) {
    freezes_.try_emplace({at.history.back().id, at.offset},
                         Freeze{network_.now(), last_of(member.disk->engine())});
  };
  snapshots.on_install = [this, index](const LogPosition& at) { on_install(index, at); };
  if (setting_.replies_early) {
    member.process->store().on_set_aside = [this](std::string_view key) {
      if (!has_room_aside_) return Status::unavailable("there is no room");
      set_aside_.emplace(key);
      return Status();
    };
  }
  set_shard(index);
  check_member(index);
}

void SimShard::end_process(size_t index) {
  Member& member = members_[index];
  if (!member.process) return;
  member.synced_at_end = member.log().position();
  member.synced_at_end.offset = member.state().synced;
  member.process.reset();
  member.primary.reset();
}

void SimShard::kill(size_t index) {
  end_process(index);
  members_[index].disk->kill();
}

void SimShard::lose_power(size_t index, bool keeps_unsynced) {
  end_process(index);
  keeps_unsynced ? members_[index].disk->lose_power() : members_[index].disk->lose_all_unsynced();
}

void SimShard::cut(size_t a, size_t b) {
  if (a == b || !cuts_.insert(std::minmax(a, b)).second) return;
  network_.cut(members_[a].host, members_[b].host);
  network_.cut(members_[b].host, members_[a].host);
}

void SimShard::isolate(size_t index) {
  for (size_t other = 0; other < size(); ++other) cut(index, other);
}

void SimShard::heal() {
  for (const auto& [a, b] : std::exchange(cuts_, {})) {
    network_.heal(members_[a].host, members_[b].host);
    network_.heal(members_[b].host, members_[a].host);
  }
}

bool SimShard::is_in_reach(size_t a, size_t b) const {
  return members_[a].process && members_[b].process && !cuts_.contains(std::minmax(a, b));
}

// --- roles ---------------------------------------------------------------------------------------

void SimShard::set_shard(size_t index) {
  Member& member = members_[index];
  Leadership leadership;
  if (member.is_leading() && member.driver().primary()->mandate().term == member.promised) {
    leadership.term = member.promised;
    for (const Member& each : members_) leadership.config.members.push_back(each.id);
    std::ranges::sort(leadership.config.members);
  }
  member.process->drive([&](Driver& driver) {
    driver.set_shard({member.promised, false}, leadership);
  });
}

bool SimShard::elect(size_t candidate) {
  Member& own = members_[candidate];
  if (!own.process || own.driver().own().owes) return false;
  const Term term = ++last_term_;
  const LogMark mark = mark_of(own.driver());
  size_t votes = 0;
  for (size_t index = 0; index < size(); ++index) {
    if (!is_in_reach(candidate, index)) continue;
    members_[index].promised = term;
    set_shard(index);
    if (mark_of(members_[index].driver()) <= mark) ++votes;
  }
  if (2 * votes <= size()) return false;
  leader_ = candidate;
  leader_term_ = term;
  own.primary.reset();
  own.process->drive([&](Driver& driver) { driver.lead({own.id, term}, 0); });
  return true;
}

void SimShard::follow(size_t index, size_t primary) {
  Member& member = members_[index];
  const Primary* const theirs =
      members_[primary].process ? members_[primary].driver().primary() : nullptr;
  if (theirs != nullptr) member.promised = std::max(member.promised, theirs->mandate().term);
  if (std::exchange(member.primary, primary) != primary)
    member.process->drive([&](Driver& driver) { driver.follow(members_[primary].id); });
  set_shard(index);
}

bool SimShard::lead_all(size_t leader) {
  if (!elect(leader)) return false;
  std::vector<size_t> followers;
  for (size_t index = 0; index < size(); ++index) {
    if (index == leader || !is_in_reach(leader, index)) continue;
    follow(index, leader);
    followers.push_back(index);
  }
  return run_until([&] {
    const LogProgress progress = members_[leader].driver().progress();
    return progress.leading && std::ranges::all_of(followers, [&](size_t index) {
             return progress.find(members_[index].id) != nullptr;
           });
  });
}

std::optional<size_t> SimShard::leader() const {
  if (!leader_ || !members_[*leader_].process) return std::nullopt;
  const Member& member = members_[*leader_];
  return member.driver().primary() != nullptr && member.promised == leader_term_ ? leader_
                                                                                 : std::nullopt;
}

// --- clients -------------------------------------------------------------------------------------

std::optional<SimShard::WriteId> SimShard::write(size_t index, size_t value_bytes) {
  Member& member = members_[index];
  if (!member.is_leading()) return std::nullopt;
  Engine& engine = member.disk->engine();
  const WriteId id = writes_.size();
  Write write{.parent = last_of(engine)};
  write.changes.emplace(kLastKey, std::to_string(id));
  write.changes.emplace(key_of(id), "");
  std::string value(value_bytes, '\0');
  for (char& byte : value) byte = static_cast<char>(random().next());
  write.changes.emplace(fmt::format("shared {}", random().below(kSharedKeys)), std::move(value));
  if (random().one_in(4))
    write.changes.emplace(fmt::format("shared {}", random().below(kSharedKeys)), std::nullopt);

  // The write's own end is known only within the call, which may also begin a segment behind it.
  struct EndListener final : LogListener {
    void applied(const AppliedCommit& commit) override {
      if (!commit.changes.empty()) end = commit.end;
    }
    uint64_t end = 0;
  } listener;
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  for (const auto& [key, bytes] : write.changes)
    bytes ? batch->put(key, *bytes) : batch->erase(key);
  Status written = member.log().add_listener(&listener, /*replays=*/false);
  if (written.ok()) written = engine.write(*batch);
  member.log().remove_listener(&listener);
  if (!written.ok()) return std::nullopt;
  write.end = {member.log().position().history.back().id, listener.end};
  writes_.push_back(std::move(write));

  const Copies copies{WriteAcks::kMajority, member.driver().primary()->mandate().term,
                      listener.end};
  const auto acknowledge = [this, id, index](bool met) {
    if (!met) return;
    expect(writes_[id].committed_in != 0, "a write is acknowledged before it is committed", index);
    writes_[id].is_acknowledged = true;
    ++acknowledged_;
  };
  member.process->drive([&](Driver& driver) {
    driver.post_wait(copies.replies, [this, &driver, copies, acknowledge] {
      driver.await(copies, network_.now() + setting_.options.timeout_ms, acknowledge);
    });
  });
  return id;
}

bool SimShard::shows(size_t index, WriteId id) {
  std::string value;
  return members_[index].disk->engine().get(key_of(id), ReadTier::kDisk, &value).ok();
}

void SimShard::read(size_t index) {
  Member& member = members_[index];
  if (!member.process || member.driver().replica() == nullptr) return;
  WriteId newest = writes_.size() - 1;
  while (newest != 0 && !has_synced(member, writes_[newest].end)) --newest;
  member.process->drive([&](Driver& driver) {
    driver.await_read([this, index, newest](Readability outcome) {
      if (outcome != Readability::kCurrent || newest == 0) return;
      // A failover may have taken the write back meanwhile.
      if (has_synced(members_[index], writes_[newest].end))
        expect(shows(index, newest), "a read misses a write that its replica had synced", index);
    });
  });
}

// --- what must hold ------------------------------------------------------------------------------

void SimShard::expect(bool holds, std::string_view what, size_t index) {
  if (!holds && violation_.empty())
    violation_ = fmt::format("{} ms, member {}: {}", network_.now(), index, what);
}

SimShard::WriteId SimShard::last_of(Engine& engine) const {
  std::string value;
  return engine.get(kLastKey, ReadTier::kDisk, &value).ok() ? std::stoull(value) : 0;
}

Records SimShard::records_after(WriteId id) const {
  std::map<std::string, std::optional<std::string>> newest;
  for (; id != 0; id = writes_[id].parent)
    newest.insert(writes_[id].changes.begin(), writes_[id].changes.end());
  Records records;
  for (const auto& [key, value] : newest) {
    if (value) records.emplace(key, *value);
  }
  return records;
}

bool SimShard::is_safe(WriteId id) const {
  return id == 0 || writes_[id].committed_in != 0 || writes_[id].is_in_early_snapshot;
}

bool SimShard::has_synced(const Member& member, const LogPoint& point) const {
  if (!member.process) return member.synced_at_end.contains(point);
  return member.state().synced >= point.offset && member.log().position().contains(point);
}

void SimShard::on_settled(size_t index) {
  Member& member = members_[index];
  if (!member.is_leading()) return;
  const Term term = member.driver().primary()->mandate().term;
  WriteId needed = last_committed_;
  while (needed != 0 && writes_[needed].committed_in > term) needed = writes_[needed].parent;
  const bool is_reset = member.driver().primary()->mandate().is_reset;  // no election makes one
  expect(needed == 0 || is_reset || shows(index, needed), "a leader lacks a committed write",
         index);
  set_shard(index);
}

void SimShard::on_committed(size_t index, const CommitPoint& point) {
  if (!point.majority) return;
  Member& member = members_[index];
  const Term term = member.driver().primary()->mandate().term;
  WriteId newest = last_of(member.disk->engine());
  while (newest != 0 && writes_[newest].end.offset > *point.majority)
    newest = writes_[newest].parent;
  if (newest == 0 || writes_[newest].committed_in != 0) return;
  // A copy whose log names an earlier term could still elect a node that lacks the write.
  const auto is_copy = [&](const Member& each) {
    const LogPosition position = each.process ? each.log().position() : each.synced_at_end;
    return has_synced(each, writes_[newest].end) && term_of(position) >= term;
  };
  const auto copies = static_cast<size_t>(std::ranges::count_if(members_, is_copy));
  expect(2 * copies > size(), "a write is committed that no majority has synced in that term",
         index);
  expect(is_copy(member), "a write is committed that its leader has not synced", index);
  WriteId id = newest;
  for (; id != 0 && writes_[id].committed_in == 0; id = writes_[id].parent)
    writes_[id].committed_in = term;
  expect(id == last_committed_, "two leaders have committed different writes", index);
  last_committed_ = newest;
}

void SimShard::on_install(size_t index, const LogPosition& position) {
  ++installs_;
  const Freeze& freeze = freezes_.at({position.history.back().id, position.offset});
  if (is_safe(freeze.last)) return;
  expect(network_.now() >= freeze.at + setting_.options.snapshot_commit_timeout_ms,
         "a snapshot has not waited for its commit", index);
  for (WriteId id = freeze.last; !is_safe(id); id = writes_[id].parent)
    writes_[id].is_in_early_snapshot = true;
}

void SimShard::check_member(size_t index) {
  Member& member = members_[index];
  const LogState state = member.state();
  if (state.is_installing) return;
  expect(is_safe(last_of(member.disk->tables())), "the tables have an uncommitted write", index);
  WriteId last = last_of(member.disk->engine());
  if (state.role == LogRole::kLeader) {
    if (!setting_.replies_early || !member.is_leading()) return;
    const LineageId own = member.log().position().history.back().id;
    for (; writes_[last].end.lineage == own && !writes_[last].is_answered_early;
         last = writes_[last].parent) {
      writes_[last].is_answered_early = writes_[last].end.offset <= state.synced;
    }
  } else if (member.driver().readability() != Readability::kUncommitted) {
    expect(last == 0 || writes_[last].committed_in != 0, "a read would see an uncommitted write",
           index);
    if (random().one_in(64)) {
      expect(records_of(member.disk->engine()) == records_after(last),
             "the records are not those of the last write", index);
    }
  }
}

bool SimShard::is_level() {
  const std::optional<size_t> index = leader();
  if (!index || !members_[*index].is_leading()) return false;
  const uint64_t end = members_[*index].state().end;
  return std::ranges::all_of(members_, [&](const Member& member) {
    if (&member != &members_[*index] && !(member.is_following() && member.primary == index))
      return false;
    const LogState state = member.state();
    return state.end == end && state.applied == end && state.committed == end;
  });
}

void SimShard::check_logs(size_t leader, size_t index) {
  const uint64_t begin = std::max(members_[leader].state().begin, members_[index].state().begin);
  const auto bodies_of = [&](const Member& member) {
    std::string bodies;
    const Status read =
        for_each_commit(member.log(), begin, member.state().end, [&](const LogCommit& commit) {
          bodies += fmt::format("{} {} {}{}", commit.header.offset, commit.header.committed,
                                commit.changes, commit.attachments);
          return Status();
        });
    expect(read.ok(), read.message(), index);
    return bodies;
  };
  expect(bodies_of(members_[leader]) == bodies_of(members_[index]), "the logs differ", index);
}

void SimShard::check_end() {
  assert(is_level());
  const Records expected = records_after(last_committed_);
  for (size_t index = 0; index < size(); ++index) {
    expect(records_of(members_[index].disk->engine()) == expected,
           "the records are not those of the committed writes", index);
    check_logs(*leader(), index);
  }
  for (WriteId id = 1; id < writes_.size(); ++id) {
    const bool is_there = expected.contains(key_of(id));
    expect(is_there || !writes_[id].is_acknowledged, "an acknowledged write is lost", *leader());
    expect(is_there || !writes_[id].is_answered_early || set_aside_.contains(key_of(id)),
           "a write with an early reply is neither there nor set aside", *leader());
  }
}

size_t SimShard::notes_with(std::string_view text) const {
  return static_cast<size_t>(
      std::ranges::count_if(notes_, [&](const std::string& note) { return note.contains(text); }));
}

}  // namespace syntropy::shipping
