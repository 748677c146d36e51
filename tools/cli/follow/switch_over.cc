#include "tools/cli/follow/switch_over.h"

#include <fmt/format.h>

#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr uint64_t kShortPauseMs = 30'000;
constexpr size_t kFewKeys = 10'000;
constexpr int kMaxLivePasses = 4;

class SwitchAttempt {
 public:
  using Tell = std::function<void(const std::string&)>;

  SwitchAttempt(LiveMove& move, MoveEnd& source, const Tell& tell)
      : move_(move), source_(source), tell_(tell), breaks_(move.breaks()) {}
  ~SwitchAttempt() {
    move_.set_urgent(false);
    // If that fails, the short pause runs out.
    if (paused_ms_ != 0) (void)source_.ask_primaries({"CLIENT", "UNPAUSE"});
  }
  SwitchAttempt(const SwitchAttempt&) = delete;
  SwitchAttempt& operator=(const SwitchAttempt&) = delete;

  /// kIncomplete: it must begin again.
  Result<SwitchReport> run(uint64_t hold_s) {
    Status done = compare_live();
    const uint64_t begun_ms = steady_ms();
    if (done.ok()) done = pause(kShortPauseMs);
    if (done.ok()) tell_("the source's writers are paused");
    move_.set_urgent(true);
    if (done.ok()) done = level();
    const uint64_t changes = move_.changes();
    // A key that differs is copied once more before it counts.
    for (int pass = 0; pass < 2 && done.ok() && (pass == 0 || report_.differences.different != 0);
         ++pass) {
      done = compare(move_.tracker().take_touched());
      report_.compared_in_pause += report_.differences.compared;
      if (done.ok()) done = level();
    }
    if (done.ok() && move_.changes() != changes)
      done = Status::incomplete("the source has taken writes during the pause");
    if (!done.ok()) return done;
    report_.pause_ms = steady_ms() - begun_ms;
    if (report_.differences.different != 0) return report_;
    if (done = hold(hold_s * 1000); !done.ok()) return done;
    paused_ms_ = 0;
    return report_;
  }

 private:
  static Status again_unless_final(const Status& why) {
    return why.is(StatusCode::kUnavailable) ? Status::incomplete(std::string(why.message())) : why;
  }
  Status unbroken() const {
    return move_.breaks() == breaks_ ? Status() : Status::incomplete("one end has failed");
  }

  Status pause(uint64_t for_ms) {
    paused_ms_ = steady_ms();
    return again_unless_final(
        source_.ask_primaries({"CLIENT", "PAUSE", std::to_string(for_ms), "WRITE"}).status());
  }

  Status compare(const std::optional<std::set<DatabaseKey>>& keys) {
    const Result<std::optional<LiveMove::Findings>> found = move_.compare(keys);
    if (!found.ok()) return found.status();
    if (*found) report_.differences = **found;
    return unbroken();
  }

  Status compare_live() {
    tell_("comparing all keys, while the source takes writes");
    move_.tracker().collect_touched();
    Status done = compare(std::nullopt);
    report_.compared = report_.differences.compared;
    for (int pass = 0; pass < kMaxLivePasses && done.ok(); ++pass) {
      const std::optional<std::set<DatabaseKey>> touched = move_.tracker().take_touched();
      done = compare(touched);
      if (touched && touched->size() <= kFewKeys) break;
    }
    return done;
  }

  // Until the target has all that the source has, durably.
  Status level() {
    while (true) {
      Status done = move_.step();
      if (done.ok()) done = unbroken();
      if (done.ok() && steady_ms() > paused_ms_ + kShortPauseMs / 3) done = pause(kShortPauseMs);
      Result<bool> is_level = done.ok() ? move_.look_and_is_level() : done;
      if (is_level.ok() && *is_level) is_level = move_.save();
      if (!is_level.ok() || *is_level) return is_level.status();
    }
  }

  // The replicas too, because one of them may be promoted during the pause.
  Status hold(uint64_t for_ms) {
    const Result<bool> has_changed = source_.refresh();
    if (!has_changed.ok() || *has_changed) return Status::incomplete("the source has changed");
    if (Status paused = pause(for_ms); !paused.ok()) return paused;
    for (const ShardNodes& shard : source_.topology().shards) {
      for (const NodeAddress& replica : shard.replicas) {
        Result<NodeConnection> node = NodeConnection::open(replica);
        const Status paused =
            node.ok() ? node->ask({"CLIENT", "PAUSE", std::to_string(for_ms), "WRITE"}).status()
                      : node.status();
        if (!paused.ok()) tell_(fmt::format("a replica is not paused: {}", paused.message()));
      }
    }
    return {};
  }

  LiveMove& move_;
  MoveEnd& source_;
  const Tell& tell_;
  const uint64_t breaks_;
  SwitchReport report_;
  uint64_t paused_ms_ = 0;  // steady: when the pause was last renewed; 0: it needn't be ended
};

}  // namespace

Result<SwitchReport> switch_over(LiveMove& move, MoveEnd& source, uint64_t hold_s,
                                 const std::function<void(const std::string&)>& tell) {
  while (true) {
    do {
      if (Status stepped = move.step(); !stepped.ok()) return stepped;
    } while (!move.is_following());
    Result<SwitchReport> report = SwitchAttempt(move, source, tell).run(hold_s);
    if (!report.status().is(StatusCode::kIncomplete)) return report;
    tell(fmt::format("the switch begins again: {}", report.status().message()));
  }
}

}  // namespace syntropy
