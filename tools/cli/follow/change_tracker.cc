#include "tools/cli/follow/change_tracker.h"

#include <algorithm>
#include <utility>

#include "server/execution/key_positions.h"
#include "server/migration/upstream_commands.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kMaxTouchedKeys = 2'000'000;

// Commands on one key whose effect depends on nothing but its value.
constexpr std::string_view kReplayed =
    " append bitfield geoadd hdel hincrby hmset hset hsetnx linsert lpop lpush lpushx lrem lset "
    "ltrim persist pexpireat rpop rpush rpushx sadd setbit setrange srem xack xackdel xadd xclaim "
    "xdel xdelex xgroup xnack xsetid xtrim zadd zincrby zpopmax zpopmin zrem zremrangebylex "
    "zremrangebyrank zremrangebyscore ";
// They change no key. The steps of a slot's move change no value.
constexpr std::string_view kKeyless =
    " cluster exec multi ping publish replconf script select spublish trimslots ";

bool is_among(std::string_view words, const std::string& name) {
  return words.find(" " + name + " ") != words.npos;
}

size_t tracked_bytes(const DatabaseKey& key) { return key.key.size() + 80; }

// What the command does to its key at `at`, as a command on that key alone. Empty: there is none.
RespCommand replay_of(const std::string& name, std::span<const std::string_view> args, size_t at) {
  const std::string key(args[at]);
  if (is_among(kReplayed, name)) return {args.begin(), args.end()};
  if (args.size() < 3 || args[1] == args[2]) return {};
  if (name == "smove") return {at == 1 ? "SREM" : "SADD", key, std::string(args.back())};
  if (name == "rpoplpush" && at == 1) return {"RPOP", key};
  if (name == "lmove" && at == 1)
    return {equals_ignoring_case(args[3], "left") ? "LPOP" : "RPOP", key};
  return {};
}

// Of MOVE and COPY.
uint32_t destination_database(const std::string& name, std::span<const std::string_view> args,
                              uint32_t db) {
  if (name == "move" && args.size() > 2) return leading_number<uint32_t>(args[2]);
  for (size_t i = 3; name == "copy" && i + 1 < args.size(); ++i) {
    if (equals_ignoring_case(args[i], "db")) return leading_number<uint32_t>(args[i + 1]);
  }
  return db;
}

}  // namespace

ChangeTracker::Reach ChangeTracker::note_command(uint32_t db,
                                                 std::span<const std::string_view> args,
                                                 StreamPoint end, uint64_t now_ms) {
  const std::string name = to_lower(args[0]);
  if (is_among(kKeyless, name)) return Reach::kNothing;
  if (name == "function") return Reach::kLibraries;
  const CommandSpec* const spec = find_upstream_command(args);
  if (spec == nullptr) {
    // A module's command. Most have their key first.
    if (args.size() < 2) return Reach::kNothing;
    mark_stale({db, std::string(args[1])});
    return Reach::kKeys;
  }
  const std::vector<RequestedKey> keys = requested_keys(*spec, args);
  if (keys.empty()) return Reach::kAnyKey;  // such as FLUSHALL and SWAPDB
  const uint32_t destination = destination_database(name, args, db);
  for (const RequestedKey& key : keys) {
    if (key.flags.starts_with("RO")) continue;
    if (destination != db) mark_stale({destination, std::string(key.name)});
    DatabaseKey changed{db, std::string(key.name)};
    const auto is_it = [&](std::string_view word) { return word.data() == key.name.data(); };
    const auto at = static_cast<size_t>(std::ranges::find_if(args, is_it) - args.begin());
    const RespCommand replay = is_large(changed) ? replay_of(name, args, at) : RespCommand();
    change(std::move(changed), replay, end, now_ms);
  }
  return Reach::kKeys;
}

void ChangeTracker::change(DatabaseKey key, const RespCommand& replay, StreamPoint end,
                           uint64_t now_ms) {
  const auto large = large_.find(key);
  if (large == large_.end()) return mark_stale(key);
  Copy& copy = large->second.copy;
  if (!copy.basis || copy.basis->stream != end.stream) return mark_stale(key);
  if (end.offset <= copy.basis->offset) return;  // the copy has it
  const bool may_expire = copy.expires_at_ms != 0 && copy.expires_at_ms < now_ms + kExpiryMarginMs;
  if (replay.empty() || may_expire) return mark_stale(key);
  if (equals_ignoring_case(replay[0], "pexpireat"))
    copy.expires_at_ms = std::max<uint64_t>(leading_number<uint64_t>(replay[2]), 1);
  note_touched(key);
  for (const std::string& word : replay) replay_bytes_ += word.size() + sizeof(std::string);
  replays_.push_back({std::move(key), replay});
}

void ChangeTracker::note_touched(const DatabaseKey& key) {
  if (touched_) touched_->insert(key);
  if (touched_ && touched_->size() > kMaxTouchedKeys) touched_.reset();
}

void ChangeTracker::mark_stale(const DatabaseKey& key) {
  note_touched(key);
  const auto large = large_.find(key);
  if (large != large_.end()) large->second.copy.basis.reset();
  if (stale_.contains(key)) return;
  if ((large == large_.end() ? stale_ : stale_large_).insert(key).second)
    stale_bytes_ += tracked_bytes(key);
}

void ChangeTracker::note_unconfirmed(const DatabaseKey& key) {
  if (!unconfirmed_.empty() && unconfirmed_.back() == key) return;
  unconfirmed_.push_back(key);
  unconfirmed_bytes_ += tracked_bytes(key);
}

void ChangeTracker::note_copy(const DatabaseKey& key, const Copy& copy, uint64_t now_ms) {
  note_unconfirmed(key);
  if (copy.bytes < kLargeBytes) {
    large_.erase(key);
    return;
  }
  Large& large = large_[key] = {copy, now_ms + copy.bytes / kRereadBytesPerMs};
  if (stale_.contains(key) || stale_large_.contains(key)) large.copy.basis.reset();
}

std::vector<ChangeTracker::Replay> ChangeTracker::take_replays() {
  for (const Replay& replay : replays_) note_unconfirmed(replay.key);
  replay_bytes_ = 0;
  return std::exchange(replays_, {});
}

std::vector<DatabaseKey> ChangeTracker::take_stale(size_t count, uint64_t now_ms, bool is_urgent) {
  std::vector<DatabaseKey> taken;
  while (!stale_.empty() && taken.size() < count &&
         (taken.empty() || stale_.begin()->db == taken.front().db))
    taken.push_back(std::move(stale_.extract(stale_.begin()).value()));
  for (auto at = stale_large_.begin(); taken.empty() && at != stale_large_.end();) {
    const auto large = large_.find(*at);
    const bool is_due = is_urgent || large == large_.end() || large->second.next_read_ms <= now_ms;
    if (is_due) taken.push_back(std::move(stale_large_.extract(at).value()));
    if (!is_due) ++at;
  }
  for (const DatabaseKey& key : taken) {
    stale_bytes_ -= tracked_bytes(key);
    note_unconfirmed(key);
  }
  return taken;
}

void ChangeTracker::confirm() {
  unconfirmed_.clear();
  unconfirmed_bytes_ = 0;
}

void ChangeTracker::doubt() {
  (void)take_replays();
  for (auto& [key, large] : large_) large.copy.basis.reset();
  for (const DatabaseKey& key : unconfirmed_) mark_stale(key);
  confirm();
}

std::vector<DatabaseKey> ChangeTracker::stale_keys() const {
  std::vector<DatabaseKey> keys(stale_.begin(), stale_.end());
  keys.insert(keys.end(), stale_large_.begin(), stale_large_.end());
  return keys;
}

std::optional<std::set<DatabaseKey>> ChangeTracker::take_touched() {
  return std::exchange(touched_, std::set<DatabaseKey>());
}

}  // namespace syntropy
