// Three stores that share one write-ahead log, on disks that fail, against a model (modelled_member.h).
//
// The test plays all of the protocol above the log, and knows everything. So it elects only a member that has
// all that is committed, and it lets any member send what the leader has too.
#include <gtest/gtest.h>

#include <deque>
#include <optional>

#include "tests/storage/engine/modelled_member.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

using testing::Contents;
using testing::contents_of;
using testing::KnownCommit;
using testing::ModelledMember;

// How often the runs have come to their rare states.
struct ShardCoverage {
  uint64_t chained_writes = 0;
  uint64_t rewinds = 0;
  uint64_t installs = 0;
  uint64_t ends_within_a_call = 0;
  uint64_t writes_without_room = 0;
  uint64_t write_backs = 0;
};

class ShardOfLogs {
 public:
  ShardOfLogs(uint64_t seed, ShardCoverage* coverage) : random_(seed), coverage_(*coverage) {
    for (int i = 0; i < 3; ++i) members_.emplace_back(random_.next(), known_, committed_);
  }

  // One member does one thing, which changes no other member's disk. Its process may end in the middle.
  void step() {
    ModelledMember& member = members_[random_.below(members_.size())];
    const uint64_t write_backs = member.disk().figure("write_backs");
    if (random_.one_in(25)) member.disk().plan_end_after(random_.below(random_.one_in(3) ? 20 : 3));
    act(member);
    coverage_.write_backs += member.disk().figure("write_backs") - write_backs;
    const bool has_ended = member.disk().has_passed_end();
    coverage_.ends_within_a_call += has_ended ? 1 : 0;
    if (has_ended || random_.one_in(300)) member.crash(random_.one_in(2));
    member.disk().plan_end_after(std::nullopt);
    finish_step(member);
  }

  // With sound disks, all members come to the same records at the same offset.
  void settle() {
    for (ModelledMember& member : members_) {
      member.disk().log().set_full(false);
      member.disk().log().mend();
      member.disk().tables().mend();
      ASSERT_TRUE(member.recover().ok() && member.log().follow().ok());
      finish_step(member);
    }
    for (ModelledMember& member : members_) elect_if_none(member);
    ASSERT_NE(leader_, nullptr);
    for (int round = 0; !is_settled(); ++round) {
      ASSERT_TRUE(round < 1000 && !::testing::Test::HasFailure()) << "the shard doesn't settle";
      for (ModelledMember& member : members_) {
        &member == leader_ ? offer_snapshot() : catch_up(member);
        ASSERT_TRUE(member.engine().sync().ok());
        if (&member != leader_ && !member.needs_snapshot()) apply(member, UINT64_MAX);
        finish_step(member);
      }
      commit(/*needs_majority=*/false);
    }
    for (ModelledMember& member : members_) {
      EXPECT_TRUE(contents_of(member.engine()) == contents_of(leader_->engine()));
      coverage_.chained_writes += member.writer().chained_writes();
      coverage_.rewinds += member.rewinds();
    }
  }

 private:
  // The records as of the commit before `first`, which begins a segment.
  struct OfferedSnapshot {
    const KnownCommit* first = nullptr;
    History history;
  };

  void finish_step(ModelledMember& member) {
    if (leader_ == &member && !member.is_leader()) leader_ = nullptr;
    member.check_state();
  }

  bool is_settled() {
    return std::ranges::all_of(members_, [&](const ModelledMember& member) {
      return !member.needs_snapshot() && member.shown() == leader_->tip();
    });
  }

  // Only a disk can make a sound request fail.
  static void expect_done(ModelledMember& member, const Status& outcome) {
    EXPECT_TRUE(outcome.ok() || !member.engine().health().ok()) << outcome.message();
  }

  void act(ModelledMember& member) {
    const uint64_t draw = random_.below(200);
    if (draw < 130) return member.is_leader() ? act_as_leader(member) : act_as_follower(member);
    if (draw < 155) return expect_done(member, member.engine().sync());
    if (draw < 168) return (void)member.recover();
    if (draw < 171) return plant_fault(member.disk());
    if (draw < 176) return member.check_reads();
    if (draw < 181) return member.take_or_check_snapshot();
    if (draw < 183) return member.take_or_move_hold();
    if (draw < 185) return expect_done(member, member.engine().flush());
    if (draw < 186) return expect_done(member, member.log().sync_committed());
    if (draw < 189) return provoke_refusal(member);
    if (draw < 190) return elect(member);
    if (draw < 191) return (void)(is_cut_off_ = random_.one_in(3));
    member.disk().log().set_full(false);
    elect_if_none(member);
  }

  void plant_fault(testing::MemoryDisk& disk) {
    const Status error = Status::io_error("the disk fails");
    const uint64_t draw = random_.below(7);
    if (draw == 0) disk.log().fail_next_append(error);
    if (draw == 1) disk.log().fail_next_sync(error);
    if (draw == 2) disk.log().fail_next_create(error);
    if (draw == 3) disk.log().fail_next_reopen(error);
    if (draw == 4) disk.log().set_full(true);
    disk.maybe_fail_tables(error);
  }

  // --- leaders -------------------------------------------------------------------------------------

  void elect_if_none(ModelledMember& member) {
    if (leader_ == nullptr) elect(member);
  }

  // The former leader doesn't hear of it, and goes on writing for a while.
  void elect(ModelledMember& member) {
    if (member.needs_snapshot() || !member.tip()->contains(committed_)) return;
    const Status led = member.lead(LineageId::random(random_));
    expect_done(member, led);
    if (led.ok()) leader_ = &member;
  }

  void act_as_leader(ModelledMember& member) {
    const uint64_t draw = random_.below(100);
    if (&member != leader_ && draw < 8) {
      EXPECT_TRUE(member.log().follow().ok() && !member.is_leader());
    } else if (&member == leader_ && draw < 3) {
      offer_snapshot();
    } else if (&member == leader_ && draw < 20) {
      if (!is_cut_off_) commit(/*needs_majority=*/true);
    } else if (const Status written = member.write(); written.is(StatusCode::kUnavailable)) {
      EXPECT_TRUE(member.engine().is_behind());
      EXPECT_LT(member.log().state().committed, member.tip()->end);
      ++coverage_.writes_without_room;
    } else {
      expect_done(member, written);
    }
  }

  // The leader is always part of the majority. So the last leader can always be elected again.
  void commit(bool needs_majority) {
    const KnownCommit* const synced = leader_->tip()->at(leader_->log().state().synced);
    for (ModelledMember& member : members_) {
      if (needs_majority && (&member == leader_ || member.needs_snapshot())) continue;
      const KnownCommit* const shared =
          synced->common_with(member.tip()->at(member.log().state().synced));
      if (shared->contains(committed_)) committed_ = shared;
    }
    leader_->log().set_committed(committed_->end);
  }

  void offer_snapshot() {
    const Result<LogPoint> point = leader_->log().begin_segment();
    expect_done(*leader_, point.status());
    if (!point.ok()) return;
    const KnownCommit* const first = leader_->tip();
    EXPECT_TRUE(first->changes.empty() && *point == LogPoint(first->lineage, first->segment));
    offered_ = {first, leader_->log().position().history};
  }

  // --- followers -----------------------------------------------------------------------------------

  void act_as_follower(ModelledMember& member) {
    const uint64_t draw = random_.below(200);
    if (member.needs_snapshot() || draw < 90) return catch_up(member);
    if (draw < 192) return apply(member, 1 + random_.below(2000));
    if (draw < 196) return expect_done(member, member.log().apply_uncommitted());
    if (draw == 196 && random_.one_in(2) && leader_ != nullptr) return install(member);
    // Any commit may go that is not committed.
    const KnownCommit* const kept = member.tip()->common_with(committed_);
    truncate(member,
             member.tip()->at(kept->end + random_.below(member.tip()->end - kept->end + 1)));
  }

  void apply(ModelledMember& member, uint64_t max_bytes) {
    if (leader_ != nullptr && leader_->tip()->contains(member.tip()))
      member.log().set_committed(committed_->end);
    const Status applied = member.apply(max_bytes);
    EXPECT_TRUE(applied.ok()) << applied.message();
  }

  static void truncate(ModelledMember& member, const KnownCommit* last) {
    if (last == member.tip()) return;
    expect_done(member, member.truncate(last));
    member.check_reads();
  }

  void catch_up(ModelledMember& member) {
    if (leader_ == nullptr) return;
    if (member.needs_snapshot()) return install(member);
    const KnownCommit* const common = member.tip()->common_with(leader_->tip());
    const std::optional<uint64_t> computed =
        member.log().position().common_offset(leader_->log().position());
    EXPECT_EQ(computed.value_or(common->end), common->end);
    if (common != member.tip()) return truncate(member, common);

    ModelledMember* source = &members_[random_.below(members_.size())];
    if (source->needs_snapshot() || !source->tip()->contains(common)) source = leader_;
    const KnownCommit* const last =
        source->tip()->common_with(leader_->tip())->at(common->end + random_.below(12'000));
    if (last == common) return;
    if (source->log().state().begin <= common->end)
      return expect_done(member, member.append(read(*source, common, last), last));
    EXPECT_TRUE(
        source->log().read(common->end, 1, ReadTier::kDisk).status().is(StatusCode::kNotFound));
    if (source == leader_) install(member);
  }

  // The commits behind `from` up to `last`. All members must have the same bytes behind the seals.
  std::string read(ModelledMember& source, const KnownCommit* from, const KnownCommit* last) {
    constexpr size_t kSealBytes = 13;
    std::string bytes;
    for (uint64_t offset = from->end; offset < last->end; offset = from->end + bytes.size()) {
      const size_t wanted = std::min(1 + random_.below(3000), last->end - offset);
      Result<CommitLog::Piece> piece = source.log().read(offset, wanted, ReadTier::kMemory);
      if (piece.status().is(StatusCode::kIncomplete))
        piece = source.log().read(offset, wanted, ReadTier::kDisk);
      if (!piece.ok() || piece->offset != offset || piece->bytes.empty()) {
        ADD_FAILURE() << "offset " << offset << " cannot be read: " << piece.status().message();
        return {};
      }
      EXPECT_LE(piece->bytes.size(), wanted);
      bytes += piece->bytes;
    }
    for (const KnownCommit* commit = last; commit != from; commit = commit->parent) {
      const uint64_t begin = commit->parent->end + kSealBytes;
      const std::string body = bytes.substr(begin - from->end, commit->end - begin);
      if (commit->body.empty()) commit->body = body;
      EXPECT_TRUE(body == commit->body) << "members differ at offset " << begin;
    }
    return bytes;
  }

  // One step of it: a part of the records that differ, or its end.
  void install(ModelledMember& member) {
    const Status begun = member.begin_install();
    expect_done(member, begun);
    if (!begun.ok() || offered_.first == nullptr || !committed_->contains(offered_.first)) return;
    const Contents& wanted = *offered_.first->contents;
    const Contents found = contents_of(member.engine());
    std::vector<TableRecord> records;
    for (const auto& [key, value] : found) {
      if (!wanted.contains(key)) records.push_back({key, std::nullopt});
    }
    for (const auto& [key, value] : wanted) {
      if (!found.contains(key) || found.at(key) != value) records.push_back({key, value});
    }
    records.resize(std::min<size_t>(records.size(), 1 + random_.below(30)));
    if (!records.empty()) return expect_done(member, member.log().write_to_tables(records));
    expect_done(member, member.finish_install(offered_.history, offered_.first->parent));
    coverage_.installs += member.needs_snapshot() ? 0 : 1;
    member.check_reads();
  }

  // --- refusals: check_state() sees that they change nothing -------------------------------------------

  void provoke_refusal(ModelledMember& member) {
    CommitLog& log = member.log();
    const LogState state = log.state();
    const std::string first = testing::first_commit_bytes(testing::lineage_of('x'), state.end);
    if (state.role == LogRole::kFollower) {
      EXPECT_TRUE(testing::put(member.engine(), "key", "1").is(StatusCode::kUnavailable));
      EXPECT_TRUE(log.begin_segment().status().is(StatusCode::kUnavailable));
    }
    if (!state.is_installing) {
      EXPECT_TRUE(log.finish_install({}, 1).is(StatusCode::kUnavailable));
    }
    if (state.role != LogRole::kFollower || state.is_installing) {
      EXPECT_TRUE(log.append(first).is(StatusCode::kUnavailable));
      EXPECT_TRUE(log.apply(1).status().is(StatusCode::kUnavailable));
      EXPECT_TRUE(log.truncate(state.end).is(StatusCode::kUnavailable));
      return;
    }
    const uint64_t within = member.tip()->at(random_.below(state.end + 1))->end + 1;
    for (const uint64_t offset : {state.min_truncation - 1, within, state.end - 1, state.end + 1})
      EXPECT_TRUE(log.truncate(offset).is(StatusCode::kInvalidArgument)) << offset;
    if (!member.engine().health().ok()) return;
    const std::string unknown_key =
        testing::commit_bytes({.offset = state.end + first.size()}, testing::erase_change(0));
    EXPECT_TRUE(log.append(first + unknown_key).is(StatusCode::kCorruption));
    EXPECT_TRUE(log.append(first + first).is(StatusCode::kInvalidArgument));
  }

  SeededRandom random_;
  ShardCoverage& coverage_;
  testing::KnownCommits known_;
  const KnownCommit* committed_ = known_.root();
  std::deque<ModelledMember> members_;
  ModelledMember* leader_ = nullptr;  // the one that may commit
  bool is_cut_off_ = false;           // it hears from no follower
  OfferedSnapshot offered_;
};

TEST(CommitLogModel, FollowersEqualTheLeaderAndTablesGetOnlyWhatIsCommitted) {
  const uint64_t seeds = testing::soak_rounds(30);
  ShardCoverage coverage;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    ShardOfLogs shard(seed, &coverage);
    for (int step = 0; step < 4000 && !HasFailure(); ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      shard.step();
    }
    SCOPED_TRACE("seed " + std::to_string(seed));
    if (!HasFailure()) shard.settle();
  }
  if (HasFailure()) return;
  EXPECT_GT(coverage.chained_writes, 20 * seeds);
  EXPECT_GT(coverage.write_backs, 20 * seeds);
  EXPECT_GT(coverage.ends_within_a_call, 5 * seeds);
  EXPECT_GT(coverage.rewinds, seeds);
  EXPECT_GT(coverage.installs, seeds);
  EXPECT_GT(coverage.writes_without_room, 0U);
}

}  // namespace
}  // namespace syntropy
