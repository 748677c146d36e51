// Shards under random faults. SYNTROPY_SOAK=<n> runs n seeds, SYNTROPY_SEED=<n> begins with that one, and
// SYNTROPY_TRACE=1 prints what the drivers note.
#include <gtest/gtest.h>

#include <cstdlib>

#include "tests/server/cluster/shipping/sim_shard.h"
#include "tests/support/soak.h"

namespace syntropy::shipping {
namespace {

constexpr TimeMs kFaultyMs = 2500;
constexpr TimeMs kElectionTimeoutMs = 50;

ShardSetting draw_setting(uint64_t seed) {
  SeededRandom random(~seed);
  ShardSetting setting{.members = random.one_in(3) ? size_t{5} : size_t{3},
                       .buffer_bytes = uint64_t{4096} << random.below(4),
                       .backlog_bytes = random.one_in(2) ? random.below(16384) : uint64_t{1} << 20,
                       .replies_early = random.one_in(3)};
  Options& options = setting.options;
  options.window_bytes = uint64_t{512} << random.below(6);
  options.message_bytes = size_t{100} << random.below(6);
  options.round_bytes = uint64_t{128} << random.below(8);
  options.replay_bytes = uint64_t{128} << random.below(6);
  options.max_replay_lag_bytes = uint64_t{256} << random.below(8);
  options.check_interval_ms = 100 * random.below(4);
  if (random.one_in(4)) options.hold_bytes = 8192;
  if (random.one_in(4)) options.snapshot_bytes_per_second = 200'000;
  return setting;
}

class FaultyRun {
 public:
  explicit FaultyRun(uint64_t seed) : shard_(seed, draw_setting(seed)) {
    for (size_t index = 0; index < shard_.size(); ++index)
      shard_[index].pace.max_job_ms = shard_.random().below(3);
  }

  SimShard& shard() { return shard_; }

  void suffer() {
    const uint64_t calm = 8 << random().below(4);
    while (shard_.network().now() < kFaultyMs && shard_.violation().empty()) {
      if (random().one_in(calm)) strike(any());
      if (random().one_in(6)) mend(any());
      if (random().one_in(40)) mend_links();
      if (random().one_in(3)) govern();
      for (size_t index = 0; index < shard_.size(); ++index) {
        if (random().one_in(2))
          shard_.write(index, random().below(random().one_in(20) ? 5000 : 200));
      }
      if (random().one_in(4)) shard_.read(any());
      shard_.run(random().below(8));
    }
  }

  // Whether a write is acknowledged soon after the faults have ended, and all members get it.
  bool recovers() {
    mend_links();
    for (size_t index = 0; index < shard_.size(); ++index) mend(index);
    std::optional<SimShard::WriteId> probe;
    TimeMs probed_at = 0;
    for (const TimeMs end = shard_.network().now() + 10'000; shard_.network().now() < end;) {
      govern();
      const bool is_acknowledged = probe && shard_.is_acknowledged(*probe);
      if (is_acknowledged && shard_.is_level()) return true;
      if (!is_acknowledged && shard_.leader() && shard_.network().now() >= probed_at + 600) {
        probe = shard_.write(*shard_.leader());
        if (probe) probed_at = shard_.network().now();
      }
      shard_.run(10);
    }
    return false;
  }

 private:
  Random& random() { return shard_.random(); }
  size_t any() { return random().below(shard_.size()); }

  void strike(size_t index) {
    if (random().one_in(3)) index = shard_.leader().value_or(index);
    SimShard::Member& member = shard_[index];
    const Status broken = Status::io_error("the disk has failed");
    switch (random().below(14)) {
      case 0:
        return shard_.kill(index);
      case 1:
        return shard_.lose_power(index, /*keeps_unsynced=*/random().one_in(2));
      case 2:
        for (size_t each = 0; each < shard_.size(); ++each) shard_.lose_power(each);
        return;
      case 3:
        return shard_.cut(index, any());
      case 4:
        return shard_.isolate(index);
      case 5:
        return shard_.network().set_link(member.host, shard_[any()].host, random().below(40), 20);
      case 6:
        return member.disk->log().fail_next_append(broken);
      case 7:
        return member.disk->log().fail_next_sync(broken);
      case 8:
        return member.disk->log().set_full(true);
      case 9:
        return member.disk->maybe_fail_tables(broken);
      case 10:
        member.pace.holds_syncs = true;
        return;
      case 11:
        if (member.process) member.process->damage_next_append();
        return;
      case 12:
        shard_.elect(any());
        return;
      default:
        return follow_any_leader(any());
    }
  }

  // Gossip may be old, so a member may turn to a leader that has long been replaced.
  void follow_any_leader(size_t index) {
    const size_t primary = any();
    if (primary != index && shard_[index].process && shard_[primary].is_leading())
      shard_.follow(index, primary);
  }

  void mend(size_t index) {
    SimShard::Member& member = shard_[index];
    member.pace.holds_syncs = false;
    member.disk->log().set_full(false);
    shard_.start(index);
  }

  void mend_links() {
    shard_.heal();
    shard_.network().clear_links();
  }

  // What the failure detector and gossip do: members learn of the leader, and one stands when the leader can't go on.
  void govern() {
    const std::optional<size_t> leader = shard_.leader();
    size_t loyal = 0;
    bool is_outdated = !leader;
    for (size_t index = 0; leader && index < shard_.size(); ++index) {
      if (!shard_.is_in_reach(*leader, index)) continue;
      ++loyal;
      if (shard_[index].promised > shard_[*leader].promised) is_outdated = true;
      if (index != *leader && random().one_in(2)) shard_.follow(index, *leader);
    }
    if (!is_outdated && 2 * loyal > shard_.size()) led_at_ = shard_.network().now();
    if (shard_.network().now() < led_at_ + kElectionTimeoutMs) return;
    if (shard_.elect(any())) led_at_ = shard_.network().now();
  }

  SimShard shard_;
  TimeMs led_at_ = 0;
};

TEST(ShippingSimulation, NoFaultLosesOrShowsAWriteWrongly) {
  const char* const given = std::getenv("SYNTROPY_SEED");
  const uint64_t first = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
  const uint64_t seeds = testing::soak_rounds(testing::quick_share(60));
  uint64_t acknowledged = 0;
  uint64_t truncations = 0;
  uint64_t installs = 0;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    FaultyRun run(seed);
    SimShard& shard = run.shard();
    run.suffer();
    ASSERT_EQ(shard.violation(), "") << "seed " << seed;
    ASSERT_TRUE(run.recovers()) << "seed " << seed << " " << shard.violation();
    shard.check_end();
    ASSERT_EQ(shard.notes_with("rows differ"), 0U) << "seed " << seed;
    ASSERT_EQ(shard.violation(), "") << "seed " << seed;
    acknowledged += shard.acknowledged();
    truncations += shard.notes_with("truncates its log");
    installs += shard.installs();
  }
  // The faults must leave room for what they are to disturb.
  if (seeds < 10) return;
  EXPECT_GT(acknowledged, 50 * seeds);
  EXPECT_GT(truncations, seeds / 2);
  EXPECT_GT(installs, 2 * seeds);
}

}  // namespace
}  // namespace syntropy::shipping
