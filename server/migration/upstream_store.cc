#include "server/migration/upstream_store.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cassert>
#include <charconv>

#include "server/commands/arguments.h"
#include "server/commands/key_events.h"
#include "server/commands/key_spec_parts.h"
#include "server/commands/table.h"
#include "server/commands/values.h"
#include "server/execution/execution.h"
#include "server/resp/quoting.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/libraries.h"

namespace syntropy {
namespace {

constexpr uint64_t kMostInBatch = 1000;
constexpr size_t kMostBatchBytes = size_t{1} << 20;
constexpr uint64_t kFailuresLogged = 10;

bool is(std::span<const std::string_view> command, std::string_view name) {
  return equals_ignoring_case(command[0], name);
}

std::string lower(std::string_view text) {
  std::string result(text);
  std::transform(result.begin(), result.end(), result.begin(),
                 [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return result;
}

/// Of a command and, where it has any, its subcommand; null: it isn't here.
const CommandSpec* find_spec(std::span<const std::string_view> command) {
  const CommandSpec* const spec = find_command(command[0]);
  if (spec == nullptr || spec->subcommands.empty() || command.size() < 2) return spec;
  return find_subcommand(*spec, command[1]);
}

/// Calls `visit(key, use)` for each key: how it is used, as KeySpec::flags says it.
template <class Visit>
void for_each_use(const CommandSpec& spec, std::span<const std::string_view> command,
                  const Visit& visit) {
  const std::vector<KeySpecPart> parts = key_spec_parts(spec.keys);
  size_t at = 0;
  for_each_key(spec, command, [&](std::string_view key) {
    visit(key, parts[std::min(at++, parts.size() - 1)].flags);
  });
}

/// ' for the key "cart"', or nothing.
std::string keys_text(const CommandSpec& spec, std::span<const std::string_view> command) {
  constexpr size_t kMostShown = 64;
  std::string text;
  for_each_key(spec, command, [&](std::string_view key) {
    if (text.empty()) text = " for the key " + quote_arg(key.substr(0, kMostShown));
  });
  return text;
}

}  // namespace

UpstreamStore::UpstreamStore(ServerContext& server, bool leave_out)
    : server_(server), leave_out_(leave_out) {
  client_.authenticated = true;
  client_.is_upstream = true;
}

// Nothing has expired that the other hasn't deleted: it knows when that was, between its writes.
template <class Body>
Status UpstreamStore::run(const Body& body) {
  if (!tick_) tick_.emplace(server_.keyspace);
  const RunOutcome outcome = run_command(*tick_, {.now_ms = 0, .lock = RunLock::kExclusive}, body);
  return outcome == RunOutcome::kDone ? Status() : tick_->error();
}

Status UpstreamStore::begin_copy() {
  counts_ = {};
  incomplete_.clear();
  in_transaction_ = false;
  transaction_.clear();
  client_.db = 0;
  reached_ = {};
  const Status flushed = run([&] {
    for (uint32_t db = 0; db < server_.keyspace.databases(); ++db) {
      tick_->flush_db(static_cast<uint16_t>(db));
    }
    for (const StoredLibrary& library : read_libraries(tick_->store().rows())) {
      (void)write_library(tick_->store_to_write(), library.name, std::nullopt);  // the tick fails
    }
  });
  return flushed.ok() ? commit() : flushed;
}

Status UpstreamStore::put(const RdbReader::Entry& entry) {
  if (!leave_out_ && !counts_.left_out.empty()) return Status();  // end_copy() ends it
  if (entry.library) return execute({{"function", "load", "replace", *entry.library}});
  const Status selected = set_database(entry.database);
  if (!selected.ok()) return selected;
  const uint64_t expiry =
      entry.expires_at_ms ? static_cast<uint64_t>(std::max<int64_t>(*entry.expires_at_ms, 1)) : 0;
  const Status ran = run([&] { write_value(*tick_, client_.db, entry.key, entry.value, expiry); });
  if (!ran.ok()) return ran;

  ++counts_.keys;
  ++batched_;
  return is_large() ? commit() : Status();
}

void UpstreamStore::pass_over(const RdbReader::Entry& entry) {
  ++counts_.left_out[entry.type];
  // What is added to it later would look like all of it.
  if (entry.is_too_large) incomplete_.emplace(entry.database, entry.key);
}

Status UpstreamStore::end_copy() {
  if (!leave_out_ && !counts_.left_out.empty()) {
    return Status::invalid_argument("it holds unsupported data: " + left_out_text() +
                                    " ('replicaof-leave-out yes' copies the rest)");
  }
  client_.db = 0;
  return commit();
}

std::string UpstreamStore::left_out_text() const {
  std::string text;
  for (const auto& [name, count] : counts_.left_out) {
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", count, name);
  }
  return text;
}

Status UpstreamStore::apply(std::span<const std::string_view> command) {
  if (is(command, "multi")) {
    in_transaction_ = true;
    return Status();
  }
  if (!in_transaction_) return execute(command);
  if (!is(command, "exec")) {
    transaction_.emplace_back(command.begin(), command.end());
    return Status();
  }
  in_transaction_ = false;
  Status executed;
  std::vector<std::string_view> args;
  for (const Args& queued : std::exchange(transaction_, {})) {
    if (!executed.ok()) break;
    args.assign(queued.begin(), queued.end());
    executed = execute(args);
  }
  return executed;
}

Status UpstreamStore::execute(std::span<const std::string_view> command) {
  if (is(command, "select") && command.size() == 2) return select(command[1]);
  if (is(command, "ping") || is(command, "replconf")) return Status();
  const CommandSpec* const spec = find_spec(command);
  // Redis sends PFCOUNT when it has cached a count.
  if (spec != nullptr && (spec->flags & kReadOnly) != 0) return Status();
  constexpr uint32_t kTaken = kWrite | kPubSub;
  if (spec == nullptr || (spec->flags & kTaken) == 0 || spec->handler == nullptr) {
    const std::string name = lower(command[0]);
    ++counts_.left_out[name];
    if (leave_out_) return Status();
    return Status::invalid_argument(
        "it sent the command '" + name +
        "', which is not supported ('replicaof-leave-out yes' skips commands on such keys)");
  }
  if (!arity_allows(*spec, command.size())) {
    return Status::corruption("it sent '" + lower(command[0]) + "' with " +
                              std::to_string(command.size() - 1) + " arguments");
  }
  if (is_about_incomplete(*spec, command)) {
    ++counts_.left_out[lower(command[0])];
    return leave_out_keys(*spec, command);
  }
  std::string reply;
  const Status ran = run([&] {
    ReplyWriter writer(&reply, 2);
    Call call{command, *spec, client_, *tick_, writer, server_, tick_->now_ms()};
    call_handler(call);
  });
  if (!ran.ok()) return ran;
  ++counts_.commands;
  ++batched_;
  if (!reply.starts_with('-')) return Status();
  // There it succeeded.
  ++counts_.failed;
  const std::string error = reply.substr(1, reply.find('\r') - 1);
  if (!leave_out_) {
    tick_->rollback_command();
    return Status::invalid_argument(fmt::format("it sent the command '{}'{}, which failed here: {}",
                                                full_name(*spec), keys_text(*spec, command),
                                                error));
  }
  // So what it worked on was left out, or has no place here now.
  if (counts_.failed <= kFailuresLogged) {
    spdlog::warn("a command of the redis-server, '{}', failed here: {}", full_name(*spec), error);
  }
  return leave_out_keys(*spec, command);
}

// Whether it depends on what a key was, of which a part at most is here. What replaces or deletes the key
// makes an end of that.
bool UpstreamStore::is_about_incomplete(const CommandSpec& spec,
                                        std::span<const std::string_view> command) {
  if (incomplete_.empty()) return false;
  bool depends = false;
  for_each_use(spec, command, [&](std::string_view key, std::string_view use) {
    const auto found = incomplete_.find({client_.db, std::string(key)});
    if (found == incomplete_.end()) return;
    if (use.starts_with("OW") || use.starts_with("RM") || spec.name == "set") {
      incomplete_.erase(found);
    } else {
      depends = true;
    }
  });
  return depends;
}

// Whatever the keys that it writes are there, what they were here they aren't.
Status UpstreamStore::leave_out_keys(const CommandSpec& spec,
                                     std::span<const std::string_view> command) {
  return run([&] {
    for_each_use(spec, command, [&](std::string_view key, std::string_view use) {
      if (use.starts_with("RO")) return;
      tick_->erase(client_.db, key);
      incomplete_.emplace(client_.db, key);
    });
  });
}

Status UpstreamStore::select(std::string_view database) {
  uint64_t number = 0;
  const char* const end = database.data() + database.size();
  const auto [read, error] = std::from_chars(database.data(), end, number);
  if (error != std::errc() || read != end) {
    return Status::corruption("it selected the database '" + std::string(database) + "'");
  }
  return set_database(number);
}

Status UpstreamStore::set_database(uint64_t database) {
  if (database >= server_.keyspace.databases()) {
    return Status::invalid_argument(
        fmt::format("it has a database {}: set 'databases' to {} or more and start again", database,
                    database + 1));
  }
  client_.db = static_cast<uint16_t>(database);
  return Status();
}

bool UpstreamStore::is_large() const {
  return batched_ >= kMostInBatch || (tick_ && tick_->pending_bytes() >= kMostBatchBytes);
}

void UpstreamStore::reached(uint64_t offset) {
  assert(!in_transaction_);
  reached_ = {offset, client_.db};
}

Status UpstreamStore::commit() {
  batched_ = 0;
  if (!tick_) {
    committed_ = reached_;
    return Status();
  }
  const Commit commit = commit_tick(*tick_, server_.durability);
  tick_.reset();
  if (commit.applied) committed_ = reached_;
  return wait_until_durable(commit, server_);
}

void UpstreamStore::abandon() {
  tick_.reset();
  reached_ = committed_;
  client_.db = committed_.db;
  batched_ = 0;
  in_transaction_ = false;
  transaction_.clear();
}

}  // namespace syntropy
