// ModelledMember: a LoggedEngine that is a member of a shard, and what the model expects of it. It checks the
// invariants of commit_log.h after each step, all calls of a listener, and what a start finds.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/storage/engine/known_commits.h"
#include "tests/storage/engine/random_writer.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {

class ModelledMember final : public LogListener {
 public:
  /// `committed` is the last commit that the shard has committed. Both references outlive the member.
  ModelledMember(uint64_t seed, KnownCommits& known, const KnownCommit* const& committed)
      : random_(seed),
        known_(known),
        committed_(committed),
        disk_(seed, nullptr,
              {.buffer_bytes = uint64_t{8192} << random_.below(3),
               .is_member = true,
               .backlog_bytes = random_.below(3) * 20'000,
               .max_waiting_bytes = 0}),
        writer_(seed) {
    disk_.log().let_removed_files_return();
    EXPECT_TRUE(log().add_listener(this, /*replays=*/true).ok());
  }

  MemoryDisk& disk() { return disk_; }
  Engine& engine() { return disk_.engine(); }
  CommitLog& log() { return *engine().log(); }
  const RandomWriter& writer() const { return writer_; }
  /// The last commit of its log, and the last one that its readers see.
  const KnownCommit* tip() const { return tip_; }
  const KnownCommit* shown() const { return shown_; }
  bool is_leader() { return log().state().role == LogRole::kLeader; }
  /// From the first begin_install() until a finish_install() has succeeded.
  bool needs_snapshot() const { return needs_snapshot_; }
  uint64_t rewinds() const { return rewinds_; }

  // --- steps: each returns what the engine does ---------------------------------------------------

  Status write() {
    const KnownCommit* const before = tip_;
    const uint64_t time_ms = random_.one_in(2) ? 1 + random_.below(1'000'000) : 0;
    const std::string note = random_.one_in(2) ? std::to_string(random_.next()) : "";
    std::vector<KnownChange> attached_to;
    const Status written =
        writer_.write(engine(), *tip_->contents, [&](EngineBatch& batch, Contents contents) {
          next_contents_ = std::make_shared<const Contents>(std::move(contents));
          if (time_ms != 0) batch.set_time_ms(time_ms);
          batch.attach(AttachmentTag::kTrees, [&](auto changes, std::string* out) {
            attached_to = known_changes(changes);
            out->append(note);
          });
        });
    const KnownCommit* made = tip_;
    while (made != before && made->parent != before) made = made->parent;
    EXPECT_EQ(made != before, written.ok());
    if (!written.ok()) return written;
    EXPECT_TRUE(made->changes == attached_to);
    EXPECT_EQ(find_attachment(made->attachments, AttachmentTag::kTrees).value_or(""), note);
    EXPECT_TRUE(time_ms == 0 || made->time_ms == time_ms);
    return written;
  }

  Status lead(const LineageId& lineage) {
    writer_.drop_cache();
    const Status led = log().lead(lineage);
    EXPECT_EQ(tip_->lineage == lineage, led.ok());
    EXPECT_TRUE(!led.ok() || is_leader());
    return led;
  }

  /// `bytes` lead from tip() to `last`.
  Status append(std::string_view bytes, const KnownCommit* last) {
    const Status appended = log().append(bytes);
    if (appended.ok()) tip_ = last;
    return appended;
  }

  Status apply(uint64_t max_bytes) {
    const LogState before = log().state();
    const Result<CommitLog::Applied> applied = log().apply(max_bytes);
    if (!applied.ok()) return applied.status();
    const uint64_t limit = std::max(before.applied, std::min(before.committed, before.synced));
    EXPECT_LE(shown_->end, limit);
    EXPECT_EQ(shown_->end == limit, *applied == CommitLog::Applied::kAll);
    EXPECT_TRUE(*applied != CommitLog::Applied::kMore || shown_->end > before.applied);
    return {};
  }

  /// The log ends there also after an error of the disk.
  Status truncate(const KnownCommit* last) {
    lower_bounds_to(last);
    const Status cut = log().truncate(last->end);
    move_tip(last, cut);
    return cut;
  }

  Status begin_install() {
    needs_snapshot_ = true;
    hold_.reset();
    const Status begun = log().begin_install();
    is_durably_installing_ = is_durably_installing_ || (begun.ok() && !disk_.has_passed_end());
    return begun;
  }

  Status finish_install(const History& history, const KnownCommit* last) {
    is_durably_installing_ = false;
    lower_bounds_to(known_.root());
    const Status finished = log().finish_install(history, last->end);
    if (log().state().is_installing) return finished;
    move_tip(last, finished);
    shown_ = last;
    needs_snapshot_ = !finished.ok() || disk_.has_passed_end();
    const LogState state = log().state();
    EXPECT_EQ(state.begin, last->end);
    EXPECT_EQ(state.committed, last->end);
    EXPECT_EQ(state.synced, last->end);
    return finished;
  }

  Status recover() {
    if (engine().health().ok()) return {};
    stored_ = synced_;  // it cuts the rest off its files, and writes it again
    const Status recovered = engine().recover();
    if (!recovered.ok() || disk_.has_passed_end()) return recovered;
    former_tips_.clear();
    EXPECT_EQ(log().state().synced, tip_->end);
    return recovered;
  }

  void take_or_move_hold() {
    const LogState state = log().state();
    held_ = state.begin + random_.below(state.end - state.begin + 1);
    if (needs_snapshot_ || random_.one_in(3)) return hold_.reset();
    if (hold_ != nullptr) return hold_->move_to(held_);
    hold_ = log().hold(held_, UINT64_MAX);
  }

  void take_or_check_snapshot() {
    auto& [snapshot, then] = snapshots_[random_.below(snapshots_.size())];
    if (snapshot != nullptr) {
      EXPECT_TRUE(contents_of(engine(), snapshot.get()) == then) << "a snapshot has changed";
    }
    snapshot = random_.one_in(4) ? nullptr : engine().snapshot();
    then = contents_of(engine());
  }

  /// Ends the process, where MemoryDisk::plan_end_after() says or else now, and starts it again.
  void crash(bool keeps_power) {
    for (auto& [snapshot, then] : snapshots_) snapshot.reset();
    hold_.reset();
    writer_.drop_cache();
    disk_.log().set_full(false);
    bool has_lost_power = false;
    do {
      keeps_power ? disk_.kill() : disk_.lose_power();
      has_lost_power = has_lost_power || !keeps_power;
      if (random_.one_in(4)) disk_.plan_end_after(random_.below(6));
      const Status opened = disk_.open();
      ASSERT_TRUE(opened.ok()) << opened.message();
      // The loss of power may leave a hole within a commit, which looks like damage.
      EXPECT_TRUE(has_lost_power || !engine().stats().has_damaged_log);
      keeps_power = random_.one_in(2);
    } while (disk_.has_passed_end());
    disk_.plan_end_after(std::nullopt);
    check_start(has_lost_power ? synced_ : stored_);
  }

  // --- checks ------------------------------------------------------------------------------------

  /// After each step that the process has survived.
  void check_state() {
    const LogState state = log().state();
    ASSERT_EQ(state.end, tip_->end);
    EXPECT_EQ(known_.find(log().position()), tip_);
    EXPECT_LE(log().position().history.size(), kMaxLineages);
    if (!state.is_installing) check_offsets(state);
    synced_ = tip_->at(state.synced);
    stored_ = engine().health().ok() ? tip_ : tip_->at(std::max(stored_->end, state.synced));
    // After a failed finish_install(), a start may find the former position or the new one.
    if (needs_snapshot_ && !former_tips_.empty()) synced_ = stored_ = known_.root();
    before_ = state.is_installing ? std::nullopt : std::optional(state);
  }

  void check_reads() {
    if (log().state().is_installing) return;
    const Contents& contents = *shown_->contents;
    EXPECT_TRUE(contents_of(engine()) == contents) << "at offset " << shown_->end;
    if (shown_->segment < log().state().written_back) return;
    for (const KnownChange& change : shown_->changes) {
      std::string key;
      std::optional<std::string> value;
      EXPECT_TRUE(log().read_dirty(shown_->segment, change.number, &key, &value).ok());
      EXPECT_EQ(key, change.key);
      EXPECT_TRUE(value == value_in(contents, key) && value == get(engine(), key));
    }
  }

 private:
  static std::optional<std::string> value_in(const Contents& contents, std::string_view key) {
    const auto found = contents.find(std::string(key));
    return found != contents.end() ? std::optional(found->second) : std::nullopt;
  }

  void lower_bounds_to(const KnownCommit* last) {
    stored_ = synced_ = synced_->common_with(last);
    before_.reset();
  }

  // The disk may still have the former log, unless the change has succeeded.
  void move_tip(const KnownCommit* last, const Status& outcome) {
    former_tips_.push_back(std::exchange(tip_, last));
    if (outcome.ok() && !disk_.has_passed_end()) former_tips_.clear();
  }

  void check_start(const KnownCommit* promised) {
    const LogState state = log().state();
    const KnownCommit* const found = known_.find(log().position());
    ASSERT_NE(found, nullptr) << "the log ends at " << state.end << ", where no commit does";
    former_tips_.push_back(tip_);
    EXPECT_TRUE(std::ranges::any_of(former_tips_, [&](auto* tip) { return tip->contains(found); }))
        << "commits have come back";
    EXPECT_TRUE(found->contains(promised)) << "the log has lost what it had promised";
    EXPECT_EQ(state.role, LogRole::kFollower);
    EXPECT_EQ(state.synced, state.end);
    EXPECT_TRUE(state.is_installing ? needs_snapshot_ : !is_durably_installing_);
    EXPECT_TRUE(is_committed(found->at(state.applied)) || needs_snapshot_);
    former_tips_.clear();
    before_.reset();
    checked_writes_ = 0;
    tip_ = stored_ = found;
    shown_ = tip_->at(state.written_back);
    ASSERT_TRUE(log().add_listener(this, /*replays=*/true).ok());
    check_reads();
  }

  bool is_committed(const KnownCommit* commit) const { return committed_->contains(commit); }

  void check_offsets(const LogState& state) {
    const std::array ascending{state.begin, state.written_back, state.min_truncation, state.applied,
                               state.end};
    EXPECT_TRUE(std::ranges::is_sorted(ascending));
    EXPECT_LE(state.min_truncation, state.synced);
    EXPECT_EQ(state.applied, shown_->end);
    EXPECT_TRUE(is_committed(tip_->at(state.committed))) << "it takes too much for committed";
    EXPECT_TRUE(hold_ == nullptr || state.begin <= held_) << "a held segment is gone";
    if (state.end != state.begin) {
      EXPECT_EQ(log().segment_of(state.end), tip_->segment);
    }
    check_tables(state);
    if (!before_) return;
    for (const auto offset : {&LogState::begin, &LogState::written_back, &LogState::min_truncation,
                              &LogState::applied, &LogState::committed, &LogState::synced}) {
      EXPECT_GE(state.*offset, (*before_).*offset);
    }
    if (state.begin != before_->begin) {
      EXPECT_GE(state.end - state.begin, disk_.options().backlog_bytes);
    }
  }

  // Each record is as of the checkpoint, or as of the end of the segment whose write-back has begun.
  void check_tables(const LogState& state) {
    const KnownCommit* const begun = tip_->at(state.min_truncation);
    EXPECT_TRUE(is_committed(begun)) << "the tables may have what is not committed";
    if (std::exchange(checked_writes_, disk_.tables().writes()) == disk_.tables().writes()) return;
    const Contents& older = *begun->at(state.written_back)->contents;
    const Contents stored = contents_of(disk_.tables());
    for (const Contents* const keys : {&older, &stored}) {
      for (const auto& [key, unused] : *keys) {
        const std::optional<std::string> value = value_in(stored, key);
        EXPECT_TRUE(value == value_in(older, key) || value == value_in(*begun->contents, key))
            << key;
      }
    }
  }

  // --- LogListener -------------------------------------------------------------------------------

  void applying(const AppliedCommit& commit) override {
    EXPECT_TRUE(commit.is_replayed);
    check_changed_keys(commit);
  }

  void applied(const AppliedCommit& commit) override {
    EXPECT_EQ(commit.offset, shown_->end);
    EXPECT_FALSE(commit.is_restart);
    if (!commit.is_replayed) add_own_commit(commit);
    shown_ = tip_->at(commit.end);
    EXPECT_EQ(commit.end, shown_->end);
    EXPECT_EQ(commit.segment, shown_->segment);
    EXPECT_EQ(commit.time_ms, shown_->time_ms);
    EXPECT_EQ(commit.attachments, shown_->attachments);
    EXPECT_TRUE(known_changes(commit.changes) == shown_->changes);
    if (commit.end == log().state().applied || !commit.is_replayed) check_changed_keys(commit);
  }

  void add_own_commit(const AppliedCommit& commit) {
    EXPECT_EQ(shown_, tip_);
    const bool is_first = commit.changes.empty();
    tip_ = known_.add({.parent = tip_,
                       .lineage = is_first ? log().position().history.back().id : tip_->lineage,
                       .segment = is_first ? commit.offset : tip_->segment,
                       .end = commit.end,
                       .time_ms = commit.time_ms,
                       .changes = known_changes(commit.changes),
                       .attachments = std::string(commit.attachments),
                       .contents = is_first ? tip_->contents : next_contents_});
  }

  // Readers see the commit's keys as of shown_.
  void check_changed_keys(const AppliedCommit& commit) {
    for (const CommitChange& change : commit.changes)
      EXPECT_TRUE(get(engine(), change.key) == value_in(*shown_->contents, change.key));
  }

  void rewound(uint64_t segment) override {
    EXPECT_LT(segment, shown_->end);
    shown_ = shown_->at(segment);
    ++rewinds_;
  }

  const KnownCommit* last_of(uint64_t segment) const {
    const KnownCommit* last = shown_;
    while (last->segment > segment) last = last->parent;
    EXPECT_EQ(last->segment, segment);
    return last;
  }

  void writing_back(uint64_t segment, uint32_t /*number*/, std::string_view key,
                    std::optional<std::string_view> value) override {
    EXPECT_TRUE(value == value_in(*last_of(segment)->contents, key)) << key;
  }

  void checkpointing(uint64_t segment, const LogPoint& end) override {
    const KnownCommit* const last = last_of(segment);
    EXPECT_EQ(end.offset, last->end);
    if (needs_snapshot_) return;
    EXPECT_TRUE(end.lineage == last->lineage);
    EXPECT_TRUE(is_committed(last) && last != committed_)
        << "the commit behind it is not committed";
  }

  SeededRandom random_;
  KnownCommits& known_;
  const KnownCommit* const& committed_;
  MemoryDisk disk_;
  RandomWriter writer_;

  const KnownCommit* tip_ = known_.root();
  const KnownCommit* shown_ = tip_;
  const KnownCommit* synced_ = tip_;               // survives the loss of power
  const KnownCommit* stored_ = tip_;               // survives the end of the process
  std::vector<const KnownCommit*> former_tips_;    // other logs that a start may find
  std::shared_ptr<const Contents> next_contents_;  // after the write that is under way
  std::optional<LogState> before_;  // the last state; nullopt: offsets may have fallen
  bool needs_snapshot_ = false;
  bool is_durably_installing_ = false;
  uint64_t checked_writes_ = 0;  // of the tables
  uint64_t rewinds_ = 0;

  std::unique_ptr<LogHold> hold_;
  uint64_t held_ = 0;
  std::array<std::pair<std::unique_ptr<EngineSnapshot>, Contents>, 2> snapshots_;
};

}  // namespace syntropy::testing
