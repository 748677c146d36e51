#include "tests/server/cluster/snapshot/snapshot_member.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <utility>
#include <vector>

#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/mend_index.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/text.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "storage/row/spool_records.h"
#include "storage/types/cardinality.h"
#include "storage/types/list.h"
#include "storage/types/sorted_set.h"
#include "storage/types/types.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tools/cli/verify/store_check.h"

namespace syntropy::testing {
namespace {

constexpr uint16_t kMemberDatabases = 3;

LoggedEngineOptions options_of_member() {
  LoggedEngineOptions options;
  options.buffer_bytes = 64 << 10;
  options.is_member = true;
  options.backlog_bytes = uint64_t{1} << 30;
  return options;
}

// It decides by the formats, and not by what the snapshot's own code takes for dead.
bool is_dead_record(const RowCoverage& coverage, std::string_view key, std::string_view value) {
  if (is_row_key(key)) return !coverage.covers(*decode_row_key(key), *decode_row(value), key);
  if (const std::optional<ExpiryKeyView> record = decode_expiry_key(key))
    return *decode_u64(value) <= coverage.flush_stamp(database_of_row(record->row_key));
  if (!is_part_record(key)) return is_engine_record(key);
  const PartRecord record = *decode_part_record(value);
  return record.stamp <= coverage.flush_stamp(record.db);
}

}  // namespace

SnapshotMember::SnapshotMember(uint64_t seed)
    : random_(seed), disk_(std::in_place, seed, &purge_, options_of_member()) {
  open();
}

SnapshotMember::SnapshotMember(uint64_t seed, RocksOptions files) : random_(seed) {
  files.is_member = true;
  files.backlog_bytes = options_of_member().backlog_bytes;
  rocks_ = *open_rocks_engine(files, &purge_);
  open();
}

void SnapshotMember::open() {
  KeyspaceOptions options;
  options.databases = kMemberDatabases;
  options.row_cache_bytes = size_t{32} << 20;  // chains begin only on rows that it holds
  options.new_writer_id = random_.next() | 1;
  options.part_limits.elements = options.part_limits.ordered_elements = 6;
  options.part_limits.wide_elements = 0;
  options.part_limits.string_bytes = 10'000;
  Result<std::unique_ptr<Keyspace>> keyspace = Keyspace::open(engine(), clock_, purge_, options);
  ASSERT_TRUE(keyspace.ok()) << keyspace.status().message();
  keyspace_ = *std::move(keyspace);
  purge_.set_mode(keyspace_->purge_mode());
  RowTreesOptions trees;
  trees.background = false;
  trees_ = *RowTrees::open(*keyspace_, trees);
  member_ = *MemberKeyspace::open(*keyspace_);
  snapshots_ = std::make_unique<StoreSnapshots>(*keyspace_, *member_, *trees_);
}

void SnapshotMember::close() {
  snapshots_.reset();
  member_.reset();
  trees_.reset();
  keyspace_.reset();
}

void SnapshotMember::lose_power() {
  close();
  disk_->lose_power();
  purge_.forget_flush_stamps();
  purge_.limit_drained_watermark(0);
  ASSERT_TRUE(disk_->open().ok());
  open();
}

void SnapshotMember::lead() {
  const Status led = member_->lead(LineageId::random(random_));
  ASSERT_TRUE(led.ok()) << led.message();
  commit_all();
  ASSERT_TRUE(trees_->make_ready().ok());
}

void SnapshotMember::follow() { ASSERT_TRUE(member_->follow().ok()); }

void SnapshotMember::keep_tombstones() {
  if (keyspace_->covers_dead_rows()) return;
  ASSERT_TRUE(keyspace_->become_site().ok());
  commit_all();
}

void SnapshotMember::commit_all() {
  ASSERT_TRUE(engine().sync().ok());
  log().set_committed(log().state().end);
}

void SnapshotMember::write(const std::function<void(Tick&)>& body) {
  Tick tick(*keyspace_);
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  body(tick);
  ASSERT_TRUE(tick.error().ok()) << tick.error().message();
  const Status committed = tick.commit();
  ASSERT_TRUE(committed.ok()) << committed.message();
  commit_all();
}

void SnapshotMember::put(const std::string& key, const std::string& value, uint64_t lifetime_ms) {
  write([&](Tick& tick) {
    tick.put(0, key, RowKind::kString, value, lifetime_ms == 0 ? 0 : tick.now_ms() + lifetime_ms);
  });
}

void SnapshotMember::put_many(int first, int end, const std::string& value) {
  constexpr int kPerCommit = 500;
  for (int from = first; from < end; from += kPerCommit) {
    // A leader refuses writes while several segments wait for their write-back.
    if (engine().is_behind()) write_back();
    write([&](Tick& tick) {
      for (int i = from; i < std::min(end, from + kPerCommit); ++i)
        tick.put(0, "key" + std::to_string(i), RowKind::kString, value, 0);
    });
  }
}

void SnapshotMember::advance_ms(uint64_t ms) {
  clock_.advance_ms(ms);
  ASSERT_TRUE(expire_due(*keyspace_, clock_.wall_ms(), 10'000).ok());
  commit_all();
}

void SnapshotMember::write_randomly(int commands) {
  for (int i = 0; i < commands && !::testing::Test::HasFatalFailure(); ++i) {
    write([this](Tick& tick) { run_random_command(tick); });
    if (random_.one_in(12)) advance_ms(random_.below(400));
    if (random_.one_in(150)) compact();
    if (random_.one_in(40)) {
      PartSweeper sweeper(*keyspace_);
      for (int step = 0; step < 3 && sweeper.has_work(); ++step) {
        ASSERT_TRUE(sweeper.step().ok());
        commit_all();
      }
    }
    if (random_.one_in(60)) {
      // A chunk of a long write that has not become pending.
      const std::string chunk = encode_spool_key({kSpoolPrefix, 1 + random_.below(3), 1});
      const Status spooled = random_.one_in(2)
                                 ? testing::put(engine(), chunk, std::string("\0\1a", 3))
                                 : testing::erase(engine(), chunk);
      ASSERT_TRUE(spooled.ok());
      commit_all();
    }
  }
}

// Each key keeps its type. Two keys of a type share a slot.
void SnapshotMember::run_random_command(Tick& tick) {
  const auto db = static_cast<uint16_t>(random_.below(kMemberDatabases));
  if (random_.one_in(120)) return tick.flush_db(db);
  if (random_.one_in(200)) return tick.swap_dbs(db, (db + 1) % kMemberDatabases);
  const std::string_view types = "sscHHHSZLXJP";
  const char type = types[random_.below(types.size())];
  const std::string key =
      "{" + std::to_string(random_.below(2)) + type + "}" + std::to_string(random_.below(2));
  const uint64_t soon_ms = tick.now_ms() + 1 + random_.below(4000);
  const std::string text = std::to_string(random_.below(1000));
  if (random_.one_in(10)) return (void)tick.erase(db, key);
  if (random_.one_in(5)) return (void)tick.set_expiry(db, key, random_.one_in(5) ? 0 : soon_ms);
  ValueContent content;
  switch (type) {
    case 's':
      content.text = random_.one_in(8) ? std::string(30'000, 'x') + text : text;
      break;
    case 'c':
      ASSERT_TRUE(tick.increment(db, key, 3).ok());
      return;
    case 'H':
      return change_collection(tick, db, key, RowKind::kHash);
    case 'S':
      return change_collection(tick, db, key, RowKind::kSet);
    case 'Z': {
      const ScoredMember member{static_cast<double>(random_.below(9)), text};
      const std::array members = {member, ScoredMember{1, "a"}, ScoredMember{2, key}};
      return (void)SortedSet(tick, db, key).add(members, {});
    }
    case 'L': {
      const std::array<std::string_view, 4> values = {text, "a", "b", "c"};
      return (void)List(tick, db, key).push(ListEnd::kRight, values);
    }
    case 'X':
      content.type = ValueShape::kStream;
      content.stream.entries_added = 1 + random_.below(200);
      for (uint64_t ms = 1; ms <= content.stream.entries_added; ++ms)
        content.stream.entries.push_back({{ms, 0}, {"field", text}});
      content.stream.last_id = content.stream.entries.back().id;
      break;
    case 'J':
      content.type = ValueShape::kJson;
      content.text = R"({"a":[1,2,3],"b":{"c":)" + text + R"(},"d":1,"e":2,"f":3,"g":4,"h":5})";
      break;
    default: {
      const std::array<std::string_view, 1> elements = {text};
      ASSERT_TRUE(observe_elements(tick, db, key, elements).ok());
      return;
    }
  }
  ASSERT_TRUE(import_value(tick, db, key, content, random_.one_in(3) ? soon_ms : 0).ok());
}

void SnapshotMember::change_collection(Tick& tick, uint16_t db, const std::string& key,
                                       RowKind kind) {
  const bool is_hash = kind == RowKind::kHash;
  const bool all_expire = is_hash && random_.one_in(3);
  const std::string value = is_hash ? std::string(random_.one_in(3) ? 900 : 3, 'v') : "";
  std::vector<std::string> names;
  for (uint64_t i = random_.below(8), end = i + 1 + random_.below(8); i < end; ++i)
    names.push_back("n" + std::to_string(i));
  std::vector<ElementChange> changes;
  for (const std::string& name : names) {
    ElementChange& change = changes.emplace_back();
    change.name = name;
    change.value = value;
    if (random_.one_in(6)) change.what = ElementChange::What::kRemove;
    if (all_expire) change.expires_at_ms = tick.now_ms() + 1 + random_.below(1500);
  }
  tick.change_elements(db, key, kind, changes);
}

void SnapshotMember::compact() {
  write_back();
  ASSERT_TRUE(keyspace_->settle_purge().ok());
  ASSERT_TRUE(engine().compact({}, {}).ok());
}

void SnapshotMember::write_back() {
  if (log().state().role == LogRole::kLeader) {
    ASSERT_TRUE(log().begin_segment().ok());
    commit_all();
  }
  ASSERT_TRUE(engine().flush().ok());
}

void SnapshotMember::replay(SnapshotMember& leader) {
  leader.commit_all();
  const uint64_t end = leader.log().state().end;
  std::string commits;
  for (uint64_t offset = log().state().end; offset < end;) {
    const Result<CommitLog::Piece> piece = leader.log().read(offset, 1 << 20, ReadTier::kDisk);
    ASSERT_TRUE(piece.ok()) << piece.status().message();
    ASSERT_FALSE(piece->bytes.empty());
    commits.append(piece->bytes);
    offset += piece->bytes.size();
  }
  const Status appended = commits.empty() ? Status() : log().append(commits);
  ASSERT_TRUE(appended.ok()) << appended.message();
  commit_all();
  while (log().state().applied < end) {
    const Result<CommitLog::Applied> applied = member_->apply(100'000);
    ASSERT_TRUE(applied.ok()) << applied.status().message();
    if (*applied == CommitLog::Applied::kNoRoom) write_back();
  }
}

Pairs SnapshotMember::living_records() {
  const RowCoverage coverage = keyspace_->coverage();
  Pairs records = scan(engine());
  std::erase_if(records, [&](const auto& record) {
    return is_dead_record(coverage, record.first, record.second);
  });
  return records;
}

void SnapshotMember::expect_sound() {
  EXPECT_EQ(StoreCheck(engine(), {}).run().problems, std::vector<std::string>());
  ASSERT_TRUE(trees_->make_ready().ok());
  const Result<TreeVerdict> verdict = TreeVerifier(*trees_).verify({0, kSlotCount - 1});
  ASSERT_TRUE(verdict.ok()) << verdict.status().message();
  EXPECT_EQ(verdict->wrong_slots, std::vector<uint16_t>());
}

StoreMender::Peers only_peer(SnapshotMember& peer) {
  const auto rows_of = [&peer](const std::string&, const TreeLeaf& leaf) {
    std::vector<ReconcileRow> rows;
    for (const auto& [key, value] : scan(peer.engine(), {}, kRowKeysEnd)) {
      if (node_of(leaf.level, position_of(mark_of_row(key, value)->element)) == leaf.index)
        rows.push_back({key, value});
    }
    return Result<std::vector<ReconcileRow>>(rows);
  };
  return {[] { return std::vector<std::string>{"peer"}; }, rows_of,
          [&peer](const std::string&, uint16_t slot) {
            return read_slot_index(peer.keyspace(), slot, {});
          }};
}

SnapshotOutcome run_installer(SnapshotSource& source, SnapshotInstaller& installer,
                              const SnapshotLink& link) {
  SnapshotOutcome outcome;
  std::deque<std::string> requests;
  Result<SnapshotInstaller::Step> step = installer.begin();
  for (; step.ok() && !step->is_done && outcome.steps < link.max_steps; ++outcome.steps) {
    if (step->is_busy) {
      outcome.has_swept = true;
      step = installer.resume();
      continue;
    }
    requests.insert(requests.end(), step->requests.begin(), step->requests.end());
    outcome.max_outstanding = std::max(outcome.max_outstanding, requests.size());
    Result<std::string> reply = source.answer(requests.front());
    if (!reply.ok()) {
      step = reply.status();
      break;
    }
    if (link.tamper) link.tamper(requests.front(), &*reply);
    requests.pop_front();
    outcome.reply_bytes += reply->size();
    outcome.max_reply_bytes = std::max(outcome.max_reply_bytes, reply->size());
    step = installer.receive(*reply);
  }
  outcome.status = step.status();
  outcome.is_done = step.ok() && step->is_done;
  outcome.records = step.ok() ? step->records : 0;
  EXPECT_TRUE(!outcome.is_done || requests.empty());
  return outcome;
}

SnapshotOutcome install_snapshot(SnapshotMember& primary, SnapshotMember& follower,
                                 const SnapshotLink& link) {
  const Result<std::unique_ptr<SnapshotSource>> source = primary.snapshots().freeze();
  if (!source.ok()) return {.status = source.status()};
  primary.write([](Tick&) {});  // commits the segment that has begun
  return run_installer(**source, *follower.snapshots().install((*source)->position()), link);
}

void expect_same_store(SnapshotMember& primary, SnapshotMember& follower) {
  follower.replay(primary);
  EXPECT_EQ(follower.log().position().lineage(), primary.log().position().lineage());
  const Pairs theirs = primary.living_records();
  const Pairs ours = follower.living_records();
  Pairs differing;
  std::ranges::set_symmetric_difference(theirs, ours, std::back_inserter(differing));
  ASSERT_TRUE(differing.empty()) << differing.size() << " records differ, first "
                                 << to_hex(differing.front().first) << ", which the "
                                 << (std::ranges::contains(ours, differing.front()) ? "follower"
                                                                                    : "primary")
                                 << " has";
  for (uint16_t db = 0; db < kMemberDatabases; ++db)
    EXPECT_EQ(follower.keyspace().key_count(db), primary.keyspace().key_count(db));
  follower.expect_sound();
}

}  // namespace syntropy::testing
