// What a listener is shown of commits, and in which order.
#include "storage/keyspace/commit/commit_listener.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/tick.h"
#include "tests/support/linked_in_memory.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy::testing {
namespace {

class CommitListenerTest : public ::testing::Test, public CommitListener {
 protected:
  CommitListenerTest() { open(); }

  void open() {
    KeyspaceOptions options;
    options.new_writer_id = 1;
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
    keyspace_->listeners().add(this);
  }

  void committing(const CommitView& commit) override {
    calls_ += "committing " + std::to_string(commit.number());
    if (commit.number() != 0) calls_ += " of " + std::to_string(commit.row_changes().rows.size());
    calls_ += "; ";
  }
  void committed(const CommitView& commit, bool written) override {
    calls_ += written ? "committed" : "failed";
    if (!written) return;
    (void)commit.key_changes();  // as if another listener had asked first
    for (const KeyEvent& event : commit.key_changes().events)
      calls_ += " " + std::string(event.name);
    for (const std::string& key : commit.key_changes().changed) calls_ += " [" + key + "]";
  }
  void log_moved() override {
    Tick(*keyspace_).begin_write();  // would wait forever if the lock were still held
    calls_ += "; log moved";
  }

  /// Commits one tick, and returns the calls that the listener got.
  std::string run(const std::function<void(Tick&)>& body) {
    calls_.clear();
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    (void)tick.commit();
    return calls_;
  }
  std::string put(const std::string& key) {
    return run([&](Tick& tick) { tick.put(0, key, RowKind::kString, "v", 0); });
  }

  MemoryEngine engine_;
  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kImmediate};
  std::unique_ptr<Keyspace> keyspace_;
  std::string calls_;
};

TEST_F(CommitListenerTest, NumbersHaveNoGaps) {
  EXPECT_EQ(put("a"), "committing 1 of 1; committed");
  EXPECT_EQ(run([](Tick& tick) { tick.swap_dbs(1, 2); }), "committing 0; committed");
  engine_.fail_next_write(Status::io_error("injected"));
  EXPECT_EQ(put("b"), "committing 2 of 1; failed");
  ASSERT_TRUE(engine_.recover().ok());
  EXPECT_EQ(put("b"), "committing 2 of 1; committed");
}

TEST_F(CommitListenerTest, KeyChangesAreDerivedOnceAndOnlyIfWanted) {
  EXPECT_EQ(put("a"), "committing 1 of 1; committed");
  ++keyspace_->interest().in_events;
  EXPECT_EQ(put("a"), "committing 2 of 1; committed set [a]");
}

TEST_F(CommitListenerTest, TickWithoutWritesIsShownOnlyIfItHasKeyChanges) {
  EXPECT_EQ(run([](Tick&) {}), "");
  const auto miss = [](Tick& tick) { tick.key_changes().events.emplace_back().name = "keymiss"; };
  EXPECT_EQ(run(miss), "committed keymiss");
}

TEST_F(CommitListenerTest, LogMovesWithoutTheLockAndNotForARefusedCommit) {
  ASSERT_TRUE(keyspace_->become_site().ok());
  link_in_memory(*keyspace_);
  keyspace_->site_log().begin_lineage(*LineageId::from_bytes(std::string(LineageId::kBytes, 'a')));
  calls_.clear();
  EXPECT_EQ(put("a"), "committing 1 of 1; committed; log moved");
  ASSERT_TRUE(keyspace_->pause_writes(true).ok());
  EXPECT_EQ(put("b"), "");
}

TEST_F(CommitListenerTest, RemovedListenerIsNotCalled) {
  keyspace_->listeners().remove(this);
  EXPECT_EQ(put("a"), "");
}

}  // namespace
}  // namespace syntropy::testing
