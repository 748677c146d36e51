// The cores by themselves, with the messages that no sound peer sends, and what the simulation's shard lacks.
#include <gtest/gtest.h>

#include "server/cluster/shipping/follower_jobs.h"
#include "server/cluster/shipping/primary.h"
#include "server/cluster/shipping/replica.h"
#include "tests/server/cluster/shipping/engine_store.h"
#include "tests/support/memory_disk.h"

namespace syntropy::shipping {
namespace {

constexpr Term kCoreTerm = 7;
constexpr Promise kKept{kCoreTerm, false};

// A primary with one synced write, in a shard of three.
class PrimaryCore : public ::testing::Test {
 protected:
  PrimaryCore() {
    primary_.promoted(log().lead(*primary_.take_ready(0).promote), 0);
    write();
    Leadership leadership{.term = kCoreTerm, .config = {.members = {self_, second_, third_}}};
    std::ranges::sort(leadership.config.members);
    primary_.set_leadership(leadership);
  }

  CommitLog& log() { return *disk_.engine().log(); }
  uint64_t end() { return log().state().end; }
  void write() {
    const std::unique_ptr<EngineBatch> batch = disk_.engine().new_batch();
    batch->put("key", std::to_string(end()));
    ASSERT_TRUE(disk_.engine().write(*batch).ok());
    ASSERT_TRUE(disk_.engine().sync().ok());
  }
  // What the primary answers on a new link of the second member.
  std::vector<Message> answers_to(const std::vector<Message>& messages) {
    primary_.connected(++link_, second_, {}, now_);
    std::vector<Message> answers = take();
    for (const Message& message : messages) {
      primary_.step(link_, message, now_);
      answers = take();
    }
    return answers;
  }
  std::vector<Message> take() {
    ready_ = primary_.take_ready(now_);
    return ready_.links.empty() ? std::vector<Message>() : ready_.links.back().work.send;
  }
  std::optional<Refusal> refusal_of(const std::vector<Message>& messages) {
    const std::vector<Message> answers = answers_to(messages);
    const Refused* const refused =
        answers.empty() ? nullptr : std::get_if<Refused>(&answers.back());
    return refused != nullptr ? std::optional(refused->reason) : std::nullopt;
  }
  FollowRequest request_from(uint64_t offset) {
    return {{log().position().history, offset}, kKept};
  }

  SeededRandom random_{1};
  const NodeId self_ = NodeId::random(random_);
  const NodeId second_ = NodeId::random(random_);
  const NodeId third_ = NodeId::random(random_);
  testing::MemoryDisk disk_{1, nullptr, {.is_member = true}};
  Options options_;
  Primary primary_{log(), options_, random_, {self_, kCoreTerm}};
  Primary::Ready ready_;
  LinkId link_ = 0;
  TimeMs now_ = 1;
};

TEST_F(PrimaryCore, ALogThatIsNoPrefixIsRefusedAndDoesNotCount) {
  EXPECT_EQ(refusal_of({request_from(end() + 1)}), Refusal::kNoPrefix);
  FollowRequest foreign = request_from(end());
  foreign.position.history.back().id = LineageId::random(random_);
  EXPECT_EQ(refusal_of({foreign}), Refusal::kNoPrefix);
  EXPECT_EQ(primary_.commit_point().majority, std::nullopt);
  EXPECT_EQ(refusal_of({request_from(end())}), std::nullopt);
  EXPECT_EQ(primary_.commit_point().majority, end());
}

TEST_F(PrimaryCore, MessagesOutOfPlaceAreRefused) {
  const FollowRequest start = request_from(0);
  const std::vector<std::vector<Message>> conversations = {
      {AppendAck{end(), end(), kKept}},
      {Piece{Topic::kSnapshot, true, "no snapshot is frozen"}},
      {Append{}},
      {start, start},
      {start, SnapshotRequest{}},
      {start, AppendAck{end() + 1, end(), kKept}},
      {SnapshotRequest{}, start}};
  for (const std::vector<Message>& messages : conversations)
    EXPECT_EQ(refusal_of(messages), Refusal::kOutOfPlace) << &messages - conversations.data();
  EXPECT_EQ(primary_.commit_point().majority, std::nullopt);
  EXPECT_EQ(refusal_of({request_from(end()), AppendAck{end(), 0, kKept}}), Refusal::kOutOfPlace);
}

TEST_F(PrimaryCore, ANodeCountsOnceByItsLatestLink) {
  answers_to({request_from(end())});
  answers_to({request_from(end())});
  const AckTracker::Token token = primary_.wait(end(), 2, now_);
  take();
  ASSERT_EQ(ready_.outcomes.size(), 1U);
  EXPECT_EQ(ready_.outcomes[0].token, token);
  EXPECT_EQ(ready_.outcomes[0].replicas, 1U);
}

TEST_F(PrimaryCore, ARecoveringReplicaDoesNotCount) {
  FollowRequest request = request_from(end());
  request.promise.recovering = true;
  answers_to({request});
  EXPECT_EQ(primary_.commit_point().majority, std::nullopt);
  primary_.step(link_, AppendAck{end(), end(), kKept}, now_);
  take();
  EXPECT_EQ(primary_.commit_point().majority, end());
  EXPECT_EQ(primary_.commit_point().all, std::nullopt);
}

TEST_F(PrimaryCore, AWitnessIsMarkedAndCommitsInThePlaceOfAReplica) {
  primary_.set_places({third_}, {});
  now_ += 1000;
  take();
  ASSERT_EQ(ready_.witness_marks.size(), 1U);
  const WitnessMark mark = *decode_witness_mark(ready_.witness_marks[0].second);
  EXPECT_EQ(mark.position.offset, end());
  ASSERT_TRUE(primary_.on_witness_ack(third_, encode_witness_ack(mark, 1, kKept), now_).ok());
  take();
  EXPECT_EQ(primary_.commit_point().majority, end());
  EXPECT_EQ(log().state().committed, end());
}

TEST_F(PrimaryCore, SegmentsFitTheSmallestReplica) {
  FollowRequest request = request_from(end());
  request.buffer_bytes = uint64_t{128} << 10;
  answers_to({request});
  primary_.disconnected(link_);
  const std::unique_ptr<EngineBatch> batch = disk_.engine().new_batch();
  for (int i = 0; i < 200; ++i) {
    batch->clear();
    batch->put(std::to_string(i), std::string(1000, 'x'));
    ASSERT_TRUE(disk_.engine().write(*batch).ok());
  }
  EXPECT_GT(log().segment_of(end()), 0U);
}

TEST_F(PrimaryCore, AZoneCountsWithItsReplica) {
  primary_.set_places({}, {third_});
  answers_to({request_from(end())});
  EXPECT_EQ(primary_.commit_point().zones, std::nullopt);
  primary_.set_places({}, {second_});
  take();
  EXPECT_EQ(primary_.commit_point().zones, end());
}

TEST_F(PrimaryCore, ASnapshotWaitsForItsCommitAndItsRepliesArePaced) {
  options_.snapshot_bytes_per_second = 1000;
  options_.round_timeout_ms = 10'000;  // so that no round has the next deadline
  answers_to({SnapshotRequest{}});
  primary_.finished(link_, (*WholeSnapshots(disk_.engine()).freeze())->position(), now_);
  ASSERT_TRUE(disk_.engine().sync().ok());
  EXPECT_TRUE(take().empty());
  now_ += options_.snapshot_commit_timeout_ms;
  ASSERT_TRUE(std::holds_alternative<SnapshotOffer>(take().at(0)));

  for (int i = 0; i < 2; ++i) primary_.step(link_, Piece{Topic::kSnapshot, true, "request"}, now_);
  take();
  ASSERT_TRUE(ready_.links.at(0).work.job.has_value());
  primary_.finished(link_, Parcel{Topic::kSnapshot, std::string(300, 'x')}, now_);
  take();
  EXPECT_FALSE(ready_.links.at(0).work.job.has_value());
  EXPECT_EQ(primary_.next_deadline(), now_ += 300);
  take();
  EXPECT_TRUE(ready_.links.at(0).work.job.has_value());
}

TEST_F(PrimaryCore, AReplicasSyncsAreTimedThoughItHasAllOfTheLog) {
  EXPECT_EQ(primary_.sync_ms_of(1, now_), kNever);
  answers_to({request_from(0)});
  now_ += 300;
  EXPECT_EQ(primary_.sync_ms_of(1, now_), 300U) << "the sync is under way";
  primary_.step(link_, AppendAck{end(), end(), kKept}, now_);
  now_ += 500;
  EXPECT_EQ(primary_.sync_ms_of(1, now_), 300U);
  EXPECT_EQ(primary_.sync_ms_of(2, now_), kNever);
  write();
  take();
  primary_.step(link_, AppendAck{end(), end(), kKept}, now_ += 2);
  EXPECT_EQ(primary_.sync_ms_of(1, now_), 2U);
}

TEST_F(PrimaryCore, NoCheckSendsTwoReplicasToASnapshotAtOnce) {
  const auto connect = [this](const NodeId& node, const Message& first) {
    primary_.connected(++link_, node, {}, now_);
    primary_.step(link_, first, now_);
    take();
    return link_;
  };
  const auto gets_sum = [this](LinkId link) {
    primary_.step(link, CheckRequest{}, now_);
    take();
    primary_.fingerprinted(link, {end(), 7}, now_);
    take();
    const auto answered = std::ranges::find(ready_.links, link, &Primary::LinkReady::link);
    return std::get<Fingerprint>(answered->work.send.at(0)).sum.has_value();
  };
  const LinkId one = connect(second_, request_from(end()));
  const LinkId other = connect(third_, request_from(end()));
  EXPECT_TRUE(gets_sum(one));
  EXPECT_FALSE(gets_sum(other));
  primary_.step(one, CheckPassed{}, now_);
  EXPECT_TRUE(gets_sum(other));

  primary_.disconnected(other);
  EXPECT_FALSE(gets_sum(one)) << "the other replica is about to ask for a snapshot";
  const LinkId copying = connect(third_, SnapshotRequest{});
  now_ += options_.timeout_ms / 2;
  EXPECT_FALSE(gets_sum(one));
  primary_.disconnected(copying);
  EXPECT_TRUE(gets_sum(one));
}

// A replica that has the primary's log up to its first write.
class ReplicaCore : public PrimaryCore {
 protected:
  ReplicaCore() {
    EXPECT_TRUE(store_.log().append(bytes_from(0)).ok());
    run();
    replica_.connected(now_);
    tell(LogOffer{log().position(), 0});
    EXPECT_EQ(replica_.state(), Replica::State::kFollowing);
    write();
  }

  std::string bytes_from(uint64_t offset) {
    return log().read(offset, 1 << 20, ReadTier::kDisk)->bytes;
  }
  Append next_append() { return {own_end(), end(), 0, bytes_from(own_end())}; }
  uint64_t own_end() { return store_.state().end; }
  void tell(const Message& message) {
    replica_.step(message, now_);
    run();
  }
  void run() {
    while (const std::optional<ReplicaJob> job = replica_.take_ready(now_).job) {
      JobOutcome outcome = jobs_.run(*job);
      if (outcome.status.ok()) outcome.status = store_.engine().sync();
      replica_.finished(outcome, now_);
    }
  }
  void expect_refused(const Message& message) {
    const LogState before = store_.state();
    tell(message);
    EXPECT_EQ(replica_.state(), Replica::State::kBackingOff);
    EXPECT_EQ(own_end(), before.end);
    EXPECT_EQ(store_.state().committed, before.committed);
  }

  testing::MemoryDisk own_disk_{2, nullptr, {.is_member = true}};
  EngineStore store_{own_disk_.engine()};
  WholeSnapshots snapshots_{own_disk_.engine()};
  FollowerJobs jobs_{store_, snapshots_};
  Replica replica_{store_, options_, random_, kKept};
};

TEST_F(ReplicaCore, ACommitMayComeByteByByte) {
  const Append whole = next_append();
  for (size_t i = 0; i < whole.bytes.size(); ++i) {
    EXPECT_EQ(own_end(), whole.offset);
    tell(Append{whole.offset + i, end(), 0, whole.bytes.substr(i, 1)});
  }
  EXPECT_EQ(store_.state().synced, end());
  EXPECT_EQ(store_.state().applied, 0U);
}

TEST_F(ReplicaCore, ACommitPointBeyondItsLogCountsOnceTheLogIsThere) {
  Append append = next_append();
  append.committed = end();
  tell(append);
  now_ += options_.replay_delay_ms;
  run();
  EXPECT_EQ(store_.state().applied, end());
}

TEST_F(ReplicaCore, BytesBehindAGapAreRefused) {
  expect_refused(Append{own_end() + 1, end(), end(), "x"});
}

TEST_F(ReplicaCore, ACommitOfAnotherPlaceIsRefused) {
  expect_refused(Append{own_end(), 1000, end(), bytes_from(0)});
}

TEST_F(ReplicaCore, ACommitThatReachesBeyondThePrimarysLogIsRefused) {
  Append append = next_append();
  append.bytes.pop_back();
  --append.log_end;
  expect_refused(append);
}

TEST_F(ReplicaCore, ACheckHoldsTheReplayAndComparesAtThePrimarysOffset) {
  options_.check_interval_ms = 60'000;
  const Fingerprint theirs = EngineStore(disk_.engine()).fingerprint();
  write();
  Append append = next_append();
  append.committed = end();
  tell(append);
  now_ += options_.replay_delay_ms;
  run();
  EXPECT_EQ(store_.state().applied, 0U);

  tell(Fingerprint{theirs.offset, *theirs.sum + 1});
  now_ += options_.replay_delay_ms;
  replica_.finished(jobs_.run(*replica_.take_ready(now_).job), now_);
  EXPECT_EQ(store_.state().applied, theirs.offset);
  const JobOutcome own = jobs_.run(*replica_.take_ready(now_).job);
  EXPECT_EQ(own.fingerprint, theirs);
  replica_.finished(own, now_);
  EXPECT_TRUE(replica_.take_ready(now_).has_failed_check);
  EXPECT_EQ(replica_.state(), Replica::State::kBackingOff);
}

TEST_F(ReplicaCore, ANewSiteIsCheckedWithoutAnIntervalUntilThereIsAVerdict) {
  const auto asks = [this] {
    return std::ranges::contains(replica_.take_ready(now_).send, Message(CheckRequest{}));
  };
  Append append = next_append();
  append.committed = end();
  tell(append);
  now_ += options_.replay_delay_ms;
  run();
  EXPECT_FALSE(asks());
  store_.is_site = true;
  ASSERT_TRUE(asks());
  tell(Fingerprint{end()});
  EXPECT_FALSE(asks());
  now_ += options_.retry_ms;
  ASSERT_TRUE(asks());
  tell(store_.fingerprint());
  now_ += options_.timeout_ms / 2;
  EXPECT_FALSE(asks());
  EXPECT_EQ(replica_.state(), Replica::State::kFollowing);
}

TEST_F(ReplicaCore, AFingerprintWithoutARequestIsRefused) { expect_refused(Fingerprint{}); }

TEST_F(ReplicaCore, AReplyWithoutARequestIsRefused) { expect_refused(Piece{}); }

TEST_F(ReplicaCore, ASecondOfferIsRefused) { expect_refused(LogOffer{log().position(), 0}); }

TEST(ReplaySchedule, OnlyAReplicaThatHasCaughtUpPaysForItsLag) {
  const Options options{.replay_bytes = 100, .max_replay_lag_bytes = 1000};
  ReplaySchedule schedule(options);
  LogState state{.applied = 0, .committed = 5000, .synced = 5000, .end = 5000};
  schedule.appended(state, 300, /*has_caught_up=*/false);
  EXPECT_TRUE(schedule.is_due(state, /*has_append=*/true, 1)) << "a batch has its turn";
  schedule.replayed(0);
  EXPECT_FALSE(schedule.is_due(state, /*has_append=*/true, 1));
  EXPECT_FALSE(schedule.delays_append(state));

  schedule.appended(state, 300, /*has_caught_up=*/true);
  state.applied = 599;
  EXPECT_TRUE(schedule.delays_append(state));
  state.applied = 600;
  EXPECT_FALSE(schedule.delays_append(state));
}

}  // namespace
}  // namespace syntropy::shipping
