#include "tools/cli/follow/live_move.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "server/services/health/info_fields.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr uint64_t kRoundBytes = uint64_t{8} << 20;   // of each stream
constexpr size_t kMaxTrackedBytes = size_t{1} << 30;  // beyond that, the streams wait
constexpr uint64_t kMoveLookMs = 1000;
constexpr uint64_t kMoveRetryMs = 250;
constexpr uint64_t kMoveSaveMs = 1000;
constexpr uint64_t kLaggingReplicaMs =
    10'000;  // so long, a replica of the target holds up the place
constexpr size_t kMaxLooks = 3600;
constexpr size_t kNamedKeys = 10;

void rest_ms(uint64_t ms) { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }

}  // namespace

// Lets the rounds go on during a comparison.
class LiveMove::Pump final : public ComparisonHost {
 public:
  explicit Pump(LiveMove& move) : move_(move), breaks_(move.breaks_) {}

  uint64_t now_ms() override { return steady_ms(); }
  void wait_ms(uint64_t ms) override {
    const uint64_t until_ms = steady_ms() + ms;
    while (steady_ms() < until_ms) {
      after_page({});
      rest_ms(1);
    }
  }
  void after_page(const ComparisonCounts& /*counts*/) override {
    if (ended_.ok()) ended_ = move_.round();
  }
  Status interruption() override {
    return ended_.ok() && move_.breaks_ != breaks_ ? Status::unavailable("a break") : ended_;
  }
  const Status& ended() const { return ended_; }

 private:
  LiveMove& move_;
  const uint64_t breaks_;
  Status ended_;
};

LiveMove::LiveMove(MoveEnd& source, MoveEnd& target, const FollowState& state,
                   FollowCheckpoint from, bool leaves_out, Host host)
    : source_(source),
      target_(target),
      state_(state),
      host_(std::move(host)),
      copier_(source, target, tracker_, leaves_out),
      unchecked_(std::move(from.unchecked)),
      saved_ms_(steady_ms()),
      level_ms_(steady_ms()) {
  const bool is_target_empty = from.streams.empty() && unchecked_.empty();
  for (const DatabaseKey& key : from.stale) tracker_.mark_stale(key);
  match_streams(std::move(from.streams));
  for (Shard& shard : shards_) shard.may_be_empty = is_target_empty;
}

// A stream that has lost its primary goes on at the shard that has most of its slots now.
void LiveMove::match_streams(std::vector<StreamPosition> positions) {
  const std::vector<ShardNodes>& present = source_.topology().shards;
  std::vector<const ShardNodes*> unmatched;
  std::list<Shard> matched;
  for (const ShardNodes& nodes : present) {
    const auto same = std::ranges::find_if(shards_, [&](const Shard& shard) {
      return shard.stream.primary().text() == nodes.primary.text();
    });
    if (same == shards_.end()) {
      unmatched.push_back(&nodes);
      continue;
    }
    same->stream.set_slots(nodes.slots);
    matched.splice(matched.end(), shards_, same);
  }
  for (const Shard& shard : shards_) positions.push_back(shard.stream.position());
  for (const ShardNodes* const nodes : unmatched) {
    const auto shared = [&](const StreamPosition& one) {
      return one.slots.intersection(nodes->slots).count();
    };
    StreamPosition position{nodes->slots};
    const auto best = std::ranges::max_element(positions, {}, shared);
    if (best != positions.end() && shared(*best) != 0) {
      position = {nodes->slots, best->place, best->db};
      positions.erase(best);
    }
    matched.push_back({SourceStream(nodes->primary, std::move(position))});
  }
  // Their last commands were not read.
  for (const StreamPosition& gone : positions) unchecked_.add(gone.slots);
  shards_ = std::move(matched);
}

Status LiveMove::survive(const Status& status) {
  if (status.ok() || !status.is(StatusCode::kUnavailable)) return status;
  copier_.drop_queue();
  tracker_.doubt();
  source_.reset();
  target_.reset();
  are_libraries_stale_ = true;
  is_broken_ = true;
  looked_ms_ = steady_ms();
  ++breaks_;
  if (told_.empty()) host_.tell(told_.assign(status.message()) + "; trying again");
  return {};
}

// Redis counts each reader of its stream that acknowledges, and disconnects one that doesn't.
void LiveMove::warn_if_counted(bool wants_replicas) {
  if (!wants_replicas || source_.topology().is_syntropy || std::exchange(has_warned_, true)) return;
  host_.tell(
      "warning: the source counts this tool as a replica for its min-replicas-to-write, so it "
      "takes "
      "writes with one real replica too few. Raise that option by 1 while the tool follows, and "
      "lower it again before the tool stops, or the source refuses writes");
}

Status LiveMove::read_offsets() {
  const Result<std::vector<RespReply>> infos = source_.ask_primaries({"INFO", "replication"});
  if (!infos.ok()) return infos.status();
  uint64_t sum = 0;
  lag_bytes_ = 0;
  size_t found = 0;
  for (const RespReply& reply : *infos) {
    const InfoFields info = parse_info(reply.text);
    warn_if_counted(info.contains("min_slaves_good_slaves"));
    // A cluster node of Syntropy has a log of its own beside this stream.
    const std::string prefix = info.contains("redis_repl_offset") ? "redis" : "master";
    for (Shard& shard : shards_) {
      const RedisUpstream::Place& place = shard.stream.position().place;
      if (place.id.empty() || place.id != field_text(info, prefix + "_replid")) continue;
      shard.source_offset = static_cast<uint64_t>(field_number(info, prefix + "_repl_offset"));
      sum += shard.source_offset;
      lag_bytes_ += shard.source_offset - std::min(shard.source_offset, place.offset);
      ++found;
    }
  }
  if (found != shards_.size()) return Status::not_found("not all shards are streaming");
  if (looks_.size() < kMaxLooks) looks_.emplace_back(steady_ms(), sum);
  return {};
}

Status LiveMove::look_around() {
  looked_ms_ = steady_ms();
  const Result<bool> source_changed = source_.refresh();
  if (source_changed.ok() && *source_changed) {
    match_streams({});
    looks_.clear();
  }
  const Result<bool> target_changed = source_changed.ok() ? target_.refresh() : source_changed;
  if (!target_changed.ok())
    return Status::unavailable(std::string(target_changed.status().message()));
  if (!is_broken_ && (*source_changed || *target_changed)) {
    return Status::unavailable(
        fmt::format("the {} has other primaries or slots", *source_changed ? "source" : "target"));
  }
  is_broken_ = false;
  if (source_keys_ == 0) {
    const Result<std::vector<RespReply>> infos = source_.ask_primaries({"INFO", "keyspace"});
    if (!infos.ok()) return infos.status();
    for (const RespReply& info : *infos) {
      for (const auto& [db, counts] : parse_info(info.text))
        source_keys_ += static_cast<uint64_t>(field_number(parse_info_parts(counts), "keys"));
    }
  }
  const Status read = read_offsets();
  return read.is(StatusCode::kNotFound) ? Status() : read;
}

Status LiveMove::take_dumped(Shard& shard, RedisUpstream::Event event,
                             const RedisUpstream& upstream) {
  const RdbReader::Entry& entry = upstream.entry();
  const DatabaseKey key{entry.database, entry.key};
  if (entry.library || (entry.key.empty() && event == RedisUpstream::Event::kOther)) return {};
  if (event == RedisUpstream::Event::kOther) {
    if (!entry.is_first) tracker_.mark_stale(key);  // its earlier pieces must not stay
    return copier_.leave_out(key, entry.description());
  }
  if (entry.is_first) shard.partial_breaks = breaks_;
  // After a break it isn't known which pieces have arrived.
  if (is_broken_ || shard.partial_breaks != breaks_) {
    tracker_.mark_stale(key);
    return {};
  }
  copier_.add_dumped(entry, {shard.number, upstream.place().offset});
  return copier_.is_queue_full() ? survive(copier_.flush()) : Status();
}

Status LiveMove::take_event(Shard& shard, RedisUpstream::Event event,
                            const RedisUpstream& upstream) {
  const StreamPosition& position = shard.stream.position();
  const std::string& address = shard.stream.primary().host;
  const auto tell = [&](std::string_view what) {
    host_.tell(fmt::format("{}:{}: {}", address, shard.stream.primary().port, what));
  };
  switch (event) {
    case RedisUpstream::Event::kCopyBegins:
      shard.number = ++stream_numbers_;
      if (!std::exchange(shard.may_be_empty, false)) unchecked_.add(position.slots);
      tell("copying all keys");
      break;
    case RedisUpstream::Event::kKey:
    case RedisUpstream::Event::kOther:
      return take_dumped(shard, event, upstream);
    case RedisUpstream::Event::kCopyEnds:
      are_libraries_stale_ = true;
      tell("the copy is complete; changes follow");
      break;
    case RedisUpstream::Event::kContinues:
      shard.number = ++stream_numbers_;
      tell("resumed without a new copy");
      break;
    case RedisUpstream::Event::kCommand: {
      using Reach = ChangeTracker::Reach;
      const Reach reach = tracker_.note_command(
          position.db, upstream.command(), {shard.number, position.place.offset}, clock_.wall_ms());
      changes_ += reach == Reach::kNothing ? 0 : 1;
      are_libraries_stale_ |= reach == Reach::kLibraries;
      if (reach != Reach::kAnyKey) break;
      shard.number = ++stream_numbers_;
      unchecked_.add(position.slots);
      break;
    }
    case RedisUpstream::Event::kScript:
    case RedisUpstream::Event::kMore:
      break;
  }
  return {};
}

Status LiveMove::copy() {
  const auto stream_of_id = [this](const std::string& id) -> std::optional<uint64_t> {
    for (const Shard& shard : shards_) {
      if (shard.stream.is_streaming() && shard.stream.position().place.id == id)
        return shard.number;
    }
    return std::nullopt;
  };
  Status done = copier_.catch_up(is_urgent_, stream_of_id);
  if (done.ok() && std::exchange(are_libraries_stale_, false)) done = copier_.copy_libraries();
  if (!done.ok()) return done;
  uint64_t reached = 0;
  for (const Shard& shard : shards_) reached += shard.stream.position().place.offset;
  for (; !looks_.empty() && looks_.front().second <= reached; looks_.pop_front())
    level_ms_ = looks_.front().first;
  return {};
}

Result<bool> LiveMove::save() {
  tried_to_save_ms_ = steady_ms();
  if (is_broken_) return false;
  using Durability = KeyCopier::Durability;
  const Result<Durability> durability = copier_.durability();
  if (!durability.ok()) {
    const Status survived = survive(durability.status());
    return survived.ok() ? Result<bool>(false) : survived;
  }
  // A lagging replica is waited for only so long. The disk of a primary is always waited for.
  if (*durability == Durability::kUnsynced) return false;
  if (*durability == Durability::kOnPrimaries && steady_ms() < saved_ms_ + kLaggingReplicaMs)
    return false;
  tracker_.confirm();
  FollowCheckpoint checkpoint{.stale = tracker_.stale_keys(), .unchecked = unchecked_};
  checkpoint.unchecked.add(being_checked_);
  for (const Shard& shard : shards_) checkpoint.streams.push_back(shard.stream.position());
  if (Status saved = state_.save(checkpoint); !saved.ok()) return saved;
  saved_ms_ = steady_ms();
  if (is_following() && !std::exchange(told_, {}).empty()) host_.tell("both ends answer again");
  return true;
}

Status LiveMove::round() {
  const uint64_t begun_ms = steady_ms();
  if (begun_ms >= looked_ms_ + (is_broken_ ? kMoveRetryMs : kMoveLookMs)) {
    if (Status looked = survive(look_around()); !looked.ok()) return looked;
  }
  for (Shard& shard : shards_) {
    if (steady_ms() < shard.retry_ms || tracker_.bytes() > kMaxTrackedBytes) continue;
    const Result<uint64_t> read = shard.stream.read(
        kRoundBytes, [&](RedisUpstream::Event event, const RedisUpstream& upstream) {
          return take_event(shard, event, upstream);
        });
    if (!read.ok()) shard.retry_ms = steady_ms() + kMoveLookMs;
    if (Status survived = survive(read.status()); !survived.ok()) return survived;
  }
  if (Status copied = is_broken_ ? Status() : survive(copy()); !copied.ok()) return copied;
  if (steady_ms() >= tried_to_save_ms_ + kMoveSaveMs) {
    if (Status saved = save().status(); !saved.ok()) return saved;
  }
  return host_.pulse(progress());
}

MoveProgress LiveMove::progress() const {
  MoveProgress progress{.shards = shards_.size(),
                        .written_keys = copier_.written_keys(),
                        .source_keys = source_keys_,
                        .lag_bytes = lag_bytes_,
                        .is_checking = !being_checked_.empty()};
  for (const Shard& shard : shards_) progress.streaming += shard.stream.is_streaming() ? 1 : 0;
  if (is_broken_ || !looks_.empty()) progress.lag_ms = steady_ms() - level_ms_;
  return progress;
}

bool LiveMove::is_following() const {
  return !is_broken_ && unchecked_.empty() && being_checked_.empty() && !are_libraries_stale_ &&
         std::ranges::all_of(shards_,
                             [](const Shard& shard) { return shard.stream.is_streaming(); });
}

Result<bool> LiveMove::look_and_is_level() {
  if (!is_following()) return false;
  const Status read = read_offsets();
  if (!read.ok()) {
    const Status survived = read.is(StatusCode::kNotFound) ? Status() : survive(read);
    return survived.ok() ? Result<bool>(false) : survived;
  }
  return lag_bytes_ == 0 && !tracker_.has_stale();
}

Status LiveMove::step() {
  constexpr uint64_t kShortestRoundMs = 5;  // so that changes of a hot key come together
  const uint64_t begun_ms = steady_ms();
  if (Status done = round(); !done.ok()) return done;
  if (steady_ms() < begun_ms + kShortestRoundMs) rest_ms(kShortestRoundMs);
  if (unchecked_.empty() || is_broken_ || progress().streaming != shards_.size()) return {};
  being_checked_ = std::exchange(unchecked_, {});
  const Result<std::optional<Findings>> found = compare(std::nullopt, being_checked_);
  if (!found.ok() || !*found) unchecked_.add(being_checked_);
  being_checked_.clear();
  return found.status();
}

Status LiveMove::compare_database(uint32_t db, const std::optional<std::set<DatabaseKey>>& keys,
                                  const SlotRanges& slots, Pump& pump, Findings* findings) {
  // Connections of its own, because a break closes those of the ends.
  const auto at_source = source_.open_database(db);
  if (!at_source.ok()) return at_source.status();
  const auto at_target = target_.open_database(db);
  if (!at_target.ok()) return at_target.status();
  Comparison comparison(**at_source, **at_target, {.slots = slots, .rechecks = 1}, pump,
                        [&](std::span<const Difference> differences) {
                          for (const Difference& difference : differences) {
                            const DatabaseKey key{db, difference.key};
                            if (copier_.left_out().contains(key)) continue;
                            tracker_.mark_stale(key);
                            if (++findings->different <= kNamedKeys) findings->first.push_back(key);
                          }
                          return Status();
                        });
  std::vector<std::string> names;
  if (keys) {
    for (auto key = keys->lower_bound({db, {}}); key != keys->end() && key->db == db; ++key)
      names.push_back(key->key);
  }
  const Status compared = keys ? comparison.run(names) : comparison.run();
  findings->compared += comparison.counts().compared;
  return compared.ok() ? compared : Status::unavailable(std::string(compared.message()));
}

Result<std::optional<LiveMove::Findings>> LiveMove::compare(
    const std::optional<std::set<DatabaseKey>>& keys) {
  return compare(keys, SlotRanges::all());
}

Result<std::optional<LiveMove::Findings>> LiveMove::compare(
    const std::optional<std::set<DatabaseKey>>& keys, const SlotRanges& slots) {
  Pump pump(*this);
  Findings findings;
  Result<std::set<uint32_t>> databases = source_.used_databases();
  Result<std::set<uint32_t>> more = databases.ok() ? target_.used_databases() : databases;
  Status compared = more.status();
  if (compared.ok()) {
    databases->merge(*more);
    for (auto db = databases->begin(); db != databases->end() && compared.ok(); ++db)
      compared = compare_database(*db, keys, slots, pump, &findings);
  }
  if (!pump.ended().ok()) return pump.ended();
  if (compared.ok() && pump.interruption().ok()) return std::optional(std::move(findings));
  const Status survived = pump.interruption().ok() ? survive(compared) : Status();
  if (!survived.ok()) return survived;
  return std::optional<Findings>();
}

}  // namespace syntropy
