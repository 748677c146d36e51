#include "tools/cli/backup/undo/event_undo.h"

#include <algorithm>
#include <cassert>
#include <chrono>
#include <thread>

#include "server/protocol/rdb/rdb_value.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

// The values of the ledger's fields.
constexpr char kLedgerRestored[] = "restored";
constexpr char kLedgerReplaying[] = "replaying";

constexpr size_t kSettledKeys = 500;  // in one batch
constexpr size_t kSettledBytes = size_t{4} << 20;

// All restores that undo one event share a ledger, whichever moment they have named.
std::string ledger_name(const BackupCatalog& catalog, uint64_t time_ms) {
  const std::vector<ArchiveEvent> events = events_after(catalog, time_ms);
  assert(!events.empty());
  return "syntropy-restore-undo:" + std::to_string(events.front().time_ms);
}

bool has_mass_deletion(const std::vector<ArchiveEvent>& events) {
  return std::ranges::count(events, ArchiveEvent::Kind::kMassDeletion, &ArchiveEvent::kind) != 0;
}

// The folder once its archive has all writes up to now, or as it is if no archiver runs.
Result<BackupFolder> open_when_current(const BackupLocation& location, const BackupPulse& pulse) {
  constexpr uint64_t kMaxLagMs = 60'000;
  constexpr auto kTimeout = std::chrono::seconds(4);  // an archiver saves once a second
  const uint64_t now_ms = SystemClock().wall_ms();
  uint64_t reached_ms = 0;
  for (auto deadline = std::chrono::steady_clock::now();;) {
    Result<BackupFolder> folder = BackupFolder::open(location);
    if (!folder.ok()) return folder;
    const uint64_t last_ms = folder->catalog().rbegin()->second.last_ms();
    if (last_ms >= now_ms || last_ms + kMaxLagMs < now_ms) return folder;
    if (std::exchange(reached_ms, last_ms) != last_ms)
      deadline = std::chrono::steady_clock::now() + kTimeout;
    if (std::chrono::steady_clock::now() >= deadline) return folder;
    if (Status waited = pulse({}, 0, 0); !waited.ok()) return waited;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

// The whole value. `bytes` grows by about its size.
Result<ValueContent> export_whole(const RestoredValue& value, size_t* bytes) {
  Result<ValueContent> whole = value.export_pieces(SIZE_MAX, {});
  if (!whole.ok()) return whole;
  *bytes += whole->text.size() + whole->stream.entries.size() * sizeof(StreamContent::Entry);
  for (const ValueElement& element : whole->elements)
    *bytes += sizeof(element) + element.name.size() + element.value.size();
  return whole;
}

// nullopt: the key is absent.
Result<std::optional<ValueContent>> dumped_value(const RespReply& reply) {
  if (reply.is_nil()) return std::optional<ValueContent>();
  if (reply.is_error()) return Status::unavailable("DUMP fails: " + reply.text);
  Result<ValueContent> value = decode_dump_value(reply.text, SIZE_MAX);
  if (!value.ok()) return value.status();
  return std::optional(*std::move(value));
}

}  // namespace

std::vector<ArchiveEvent> events_after(const BackupCatalog& catalog, uint64_t time_ms) {
  std::vector<ArchiveEvent> events;
  for (const auto& [number, backup] : catalog) {
    for (const ArchiveEvent& event : backup.events) {
      if (event.time_ms > time_ms) events.push_back(event);
    }
  }
  std::ranges::sort(events, {}, &ArchiveEvent::time_ms);
  return events;
}

EventUndo::EventUndo(Options options, const BackupFolder& folder, const RestorePoint& point,
                     RestoreTarget& target, BackupPulse pulse)
    : options_(std::move(options)),
      folder_(folder),
      point_(point),
      target_(target),
      pulse_(std::move(pulse)),
      ledger_(ledger_name(folder.catalog(), point.time_ms())),
      later_(point.time_ms(), ledger_,
             has_mass_deletion(events_after(folder.catalog(), point.time_ms()))) {}

// Only a replay depends on the newest writes.
Status EventUndo::read_archives() {
  if (!options_.replays) return later_.read(folder_, point_.backup->number, pulse_);
  const Result<BackupFolder> current = open_when_current(options_.location, pulse_);
  return current.ok() ? later_.read(*current, point_.backup->number, pulse_) : current.status();
}

// A user that may not write the ledger can still restore the missing keys. Its replays fail at their claims.
Status EventUndo::begin(const std::vector<uint16_t>& databases) {
  if (Status read = read_archives(); !read.ok()) return read;
  for (const uint16_t db : databases) {
    const auto made = target_.ask_all(db, {{"HSETNX", ledger_, ledger_, kLedgerRestored}});
    if (!made.ok()) return made.status();
    if (!made->front().is_error()) has_made_ledger_[db] = made->front().integer == 1;
  }
  return {};
}

Status EventUndo::note(uint16_t db, const RestoreTarget::Batch& batch) {
  RespCommand written = {"HSET", ledger_};
  RespCommand kept = {"HMGET", ledger_};
  for (const std::string_view key : batch.written) {
    if (later_.was_lost(db, key))
      written.insert(written.end(), {std::string(key), kLedgerRestored});
  }
  for (const std::string_view key : batch.kept) {
    if (later_.was_lost(db, key)) kept.emplace_back(key);
  }
  std::vector<RespCommand> commands;
  if (written.size() > 2) commands.push_back(std::move(written));
  if (kept.size() > 2) commands.push_back(kept);
  if (commands.empty()) return {};
  const Result<std::vector<RespReply>> replies = target_.ask_all(db, commands);
  if (!replies.ok()) return replies.status();
  const std::vector<RespReply>& states = replies->back().elements;
  for (size_t i = 0; i + 2 < kept.size(); ++i) {
    if (i < states.size() && states[i].text == kLedgerRestored) continue;
    const uint16_t slot = slot_of(kept[i + 2]);
    later_.follow(db, kept[i + 2]);
    kept_slots_.add(SlotRange{slot, slot});
  }
  return {};
}

Result<EventUndo::Outcome> EventUndo::finish() {
  if (!kept_slots_.empty()) {
    Status settled = read_archives();
    if (settled.ok()) settled = settle_kept_keys();
    if (!settled.ok()) return settled;
  }
  for (const auto& [db, has_made] : has_made_ledger_) {
    if (Status closed = close_ledger(db); !closed.ok()) return closed;
  }
  return std::move(outcome_);
}

Status EventUndo::settle_kept_keys() {
  RestoreSelection selection = options_.selection;
  selection.slots = kept_slots_;
  RestoreState state(folder_, point_, selection, pulse_);
  if (Status loaded = state.load(options_.temp_dir); !loaded.ok()) return loaded;
  std::map<uint16_t, std::vector<KeptValue>> batches;
  size_t bytes = 0;
  const auto settle_batches = [&]() -> Status {
    bytes = 0;
    for (auto& [db, values] : std::exchange(batches, {})) {
      if (Status settled = settle(db, std::move(values)); !settled.ok()) return settled;
    }
    return {};
  };
  const Status visited = state.for_each([&](uint16_t db, const RestoredValue& value) -> Status {
    if (later_.history(db, value.key) == nullptr) return {};
    Result<ValueContent> whole = export_whole(value, &bytes);
    if (!whole.ok() || whole->is_empty()) return whole.status();
    batches[db].push_back({std::string(value.key), *std::move(whole), value.expires_at_ms});
    return bytes >= kSettledBytes || batches[db].size() >= kSettledKeys ? settle_batches()
                                                                        : Status();
  });
  return visited.ok() ? settle_batches() : visited;
}

Status EventUndo::settle(uint16_t db, std::vector<KeptValue> values) {
  std::vector<RespCommand> dumps;
  dumps.reserve(values.size());
  for (const KeptValue& value : values) dumps.push_back({"DUMP", value.key});
  const Result<std::vector<RespReply>> replies = target_.ask_all(db, dumps);
  if (!replies.ok()) return replies.status();
  std::vector<KeptValue> replayed;
  for (size_t i = 0; i < values.size(); ++i) {
    KeptValue& value = values[i];
    const KeyHistory& history = *later_.history(db, value.key);
    const Result<std::optional<ValueContent>> present = dumped_value((*replies)[i]);
    if (present.ok() && *present && is_restored_value(value.restored, **present, history)) continue;
    if (!present.ok()) {
      value.plan.shortfall = present.status().message();
    } else if (options_.replays) {
      value.plan = plan_replay(value.key, value.restored, value.expires_at_ms, *present, history);
    }
    if (value.plan.writes()) {
      replayed.push_back(std::move(value));
    } else if (options_.replays && value.plan.shortfall.empty()) {
      ++outcome_.replayed;  // the later writes have replaced all that it held
    } else {
      outcome_.skipped.push_back({db, value.key, value.plan.shortfall});
    }
  }
  if (replayed.empty()) return {};
  Result<std::vector<KeptValue>> claimed = claim(db, std::move(replayed));
  return claimed.ok() ? replay(db, *std::move(claimed)) : claimed.status();
}

// Returns the values that no other run has begun to replay.
Result<std::vector<EventUndo::KeptValue>> EventUndo::claim(uint16_t db,
                                                           std::vector<KeptValue> values) {
  std::vector<RespCommand> claims;
  claims.reserve(values.size());
  for (const KeptValue& value : values)
    claims.push_back({"HSETNX", ledger_, value.key, kLedgerReplaying});
  const Result<std::vector<RespReply>> replies = target_.ask_all(db, claims);
  if (!replies.ok()) return replies.status();
  std::vector<KeptValue> claimed;
  for (size_t i = 0; i < values.size(); ++i) {
    const RespReply& reply = (*replies)[i];
    if (reply.is_integer() && reply.integer == 1) {
      claimed.push_back(std::move(values[i]));
    } else {
      outcome_.skipped.push_back({db, values[i].key,
                                  reply.is_error()
                                      ? reply.text
                                      : "another replay has begun it, and may have left a part"});
    }
  }
  return claimed;
}

// No command is repeated: a push or an increment may have run although its reply is an error.
Status EventUndo::replay(uint16_t db, std::vector<KeptValue> values) {
  std::vector<RespCommand> commands;
  for (KeptValue& value : values) {
    if (value.plan.joins_streams) {
      const Result<std::string> shortfall = replay_stream(db, value);
      if (!shortfall.ok()) return shortfall.status();
      if (!shortfall->empty()) value.plan = {{}, false, *shortfall};
    }
    commands.insert(commands.end(), value.plan.commands.begin(), value.plan.commands.end());
  }
  const Result<RespRouter*> nodes = target_.router(db);
  if (!nodes.ok()) return nodes.status();
  const Result<std::vector<RespReply>> replies =
      commands.empty() ? std::vector<RespReply>() : (*nodes)->ask(commands);
  if (!replies.ok()) return replies.status();
  std::vector<RespCommand> marks;
  auto reply = replies->begin();
  for (KeptValue& value : values) {
    bool has_failed = false;
    for (const RespCommand& command : value.plan.commands) {
      if (reply->is_error()) value.plan.shortfall = command[0] + " fails: " + reply->text;
      if (command[0] == "HSETNX" && reply->is_integer() && reply->integer == 0)
        value.plan.shortfall = "a client has written one of its fields during the replay";
      has_failed = has_failed || reply->is_error();
      ++reply;
    }
    if (!value.plan.writes()) marks.push_back({"HDEL", ledger_, value.key});
    if (value.plan.writes() && !has_failed)
      marks.push_back({"HSET", ledger_, value.key, kLedgerRestored});
    if (value.plan.shortfall.empty()) {
      ++outcome_.replayed;
    } else {
      outcome_.skipped.push_back({db, value.key, value.plan.shortfall});
    }
  }
  return marks.empty() ? Status() : target_.ask_all(db, marks).status();
}

// Returns why nothing was written; empty: the stream is replaced by the joined one.
Result<std::string> EventUndo::replay_stream(uint16_t db, const KeptValue& value) {
  constexpr int kMaxAttempts = 50;
  const Result<RespRouter*> nodes = target_.router(db);
  if (!nodes.ok()) return nodes.status();
  const std::string& key = value.key;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    const auto read = (*nodes)->ask_owner(
        key, {{"UNWATCH"}, {"WATCH", key}, {"PEXPIRETIME", key}, {"DUMP", key}});
    if (!read.ok()) return read.status();
    const auto refusal = std::ranges::find(*read, RespReply::Type::kError, &RespReply::type);
    if (refusal != read->end()) return refusal->text;
    const Result<std::optional<ValueContent>> present = dumped_value(read->back());
    if (!present.ok()) return std::string(present.status().message());
    if (*present && (*present)->type != ValueShape::kStream)
      return std::string("it has another type now");
    std::optional<StreamContent> stream =
        join_streams(value.restored.stream, *present ? (*present)->stream : StreamContent());
    if (!stream) return std::string("the ids of its later entries are not above the restored ones");
    const std::string dump = encode_dump_value({ValueShape::kStream, {}, {}, *std::move(stream)});
    const std::string expiry = std::to_string(std::max<int64_t>((*read)[2].integer, 0));
    const auto written = (*nodes)->ask_owner(
        key, {{"MULTI"}, {"RESTORE", key, expiry, dump, "ABSTTL", "REPLACE"}, {"EXEC"}});
    if (!written.ok()) return written.status();
    const RespReply& result = written->back();
    // The transaction may have run, so the key must stay claimed.
    if (result.is_error() && !result.is_error("EXECABORT"))
      return Status::unavailable("the replay of a stream has failed: " + result.text);
    if (result.is_error()) return (*written)[1].text;
    if (!result.elements.empty())
      return result.elements[0].is_error() ? result.elements[0].text : std::string();
  }
  return std::string("clients change it too often; pause them, and replay again");
}

Status EventUndo::close_ledger(uint16_t db) {
  const auto fields = target_.ask_all(db, {{"HLEN", ledger_}});
  if (!fields.ok()) return fields.status();
  const bool names_keys = fields->front().integer > 1;
  const bool has_skipped = std::ranges::count(outcome_.skipped, db, &SkippedKey::db) != 0;
  // An earlier run may have skipped keys outside this run's slots.
  const bool is_complete = !has_skipped && (has_made_ledger_.at(db) || !options_.selection.slots);
  // If the archive lacks the ledger, nothing else would keep a later run from repeating a replay.
  const bool may_guard_replays = outcome_.replayed != 0 || !has_made_ledger_.at(db);
  if (names_keys && (!is_complete || (may_guard_replays && !later_.has_ledger(db)))) {
    outcome_.ledgers.push_back(db);
    return {};
  }
  return target_.ask_all(db, {{"DEL", ledger_}}).status();
}

}  // namespace syntropy
