#include "server/migration/upstream_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>

#include "server/commands/common/arguments.h"
#include "server/commands/table.h"
#include "server/execution/execution.h"
#include "server/execution/key_positions.h"
#include "server/migration/upstream_commands.h"
#include "server/protocol/resp/quoting.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/text.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/libraries.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

constexpr uint64_t kMostInBatch = 1000;
constexpr size_t kMostBatchBytes = size_t{1} << 20;
constexpr uint64_t kFailuresLogged = 10;
constexpr size_t kMaxShown = 64;  // bytes of a key in a message

bool is(std::span<const std::string_view> command, std::string_view name) {
  return equals_ignoring_case(command[0], name);
}

bool is_script(std::span<const std::string_view> command) {
  return is(command, "eval") || is(command, "evalsha");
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
  std::string text;
  for_each_key(spec, command, [&](std::string_view key) {
    if (text.empty()) text = " for the key " + quote_arg(key.substr(0, kMaxShown));
  });
  return text;
}

}  // namespace

UpstreamStore::UpstreamStore(ServerContext& server, bool leave_out, UpstreamScripts::Stops stops)
    : server_(server), leave_out_(leave_out), scripts_(server, std::move(stops)) {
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
    for (const StoredLibrary& library : read_libraries(*tick_)) {
      (void)write_library(*tick_, library.name, std::nullopt);  // the tick fails
    }
  });
  return flushed.ok() ? commit() : flushed;
}

Status UpstreamStore::take(RdbReader::Event event, const RdbReader::Entry& entry) {
  if (event == RdbReader::Event::kScript) {
    scripts_.load(entry.value.text);
    return Status();
  }
  return event == RdbReader::Event::kValue || entry.library ? put(entry) : pass_over(entry);
}

Status UpstreamStore::put(const RdbReader::Entry& entry) {
  if (!leave_out_ && !counts_.left_out.empty()) return Status();  // end_copy() ends it
  if (entry.library) return execute({{"function", "load", "replace", *entry.library}});
  const Status selected = set_database(entry.database);
  if (!selected.ok()) return selected;
  const uint64_t expiry =
      entry.expires_at_ms ? static_cast<uint64_t>(std::max<int64_t>(*entry.expires_at_ms, 1)) : 0;
  Status added;
  const Status ran = run([&] {
    if (entry.is_first) {
      added = import_value(*tick_, client_.db, entry.key, entry.value, entry.is_last ? expiry : 0);
      return;
    }
    added = append_value(*tick_, client_.db, entry.key, entry.value);
    if (entry.is_last && expiry != 0) tick_->set_expiry(client_.db, entry.key, expiry);
  });
  if (!ran.ok()) return ran;
  if (!added.ok()) {
    return Status::corruption(fmt::format("the key {}: {}", entry.description(), added.message()));
  }
  if (entry.is_last) ++counts_.keys;
  ++batched_;
  return is_large() ? commit() : Status();
}

Status UpstreamStore::pass_over(const RdbReader::Entry& entry) {
  ++counts_.left_out[entry.type];
  add_example(entry.description());
  if (entry.key.empty() || entry.database >= server_.keyspace.databases()) return Status();
  // What is added to it later would look like all of it.
  const auto db = static_cast<uint16_t>(entry.database);
  incomplete_.emplace(db, entry.key);
  return entry.is_first ? Status() : run([&] { tick_->erase(db, entry.key); });
}

void UpstreamStore::add_example(std::string text) {
  constexpr size_t kMaxExamples = 10;
  std::vector<std::string>& examples = counts_.examples;
  if (examples.size() < kMaxExamples && std::ranges::find(examples, text) == examples.end())
    examples.push_back(std::move(text));
}

Status UpstreamStore::end_copy(uint32_t database) {
  if (!leave_out_ && !counts_.left_out.empty()) {
    return Status::invalid_argument("it holds unsupported data: " + left_out_text() +
                                    " ('replicaof-leave-out yes' copies the rest)");
  }
  const Status selected = set_database(database);
  return selected.ok() ? commit() : selected;
}

std::string UpstreamStore::left_out_text() const {
  std::string text;
  for (const auto& [name, count] : counts_.left_out) {
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", count, name);
  }
  for (size_t i = 0; i < counts_.examples.size(); ++i)
    text += (i == 0 ? ", such as " : ", ") + counts_.examples[i];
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
  if (is(command, "script") && command.size() >= 2) {
    const bool loads = equals_ignoring_case(command[1], "load") && command.size() == 3;
    const bool flushes = equals_ignoring_case(command[1], "flush");
    if (loads) scripts_.load(command[2]);
    if (flushes) scripts_.flush();
    if (loads || flushes) return Status();
  }
  const CommandSpec* const spec = find_upstream_command(command);
  // Redis sends PFCOUNT when it has cached a count.
  if (spec != nullptr && (spec->flags & kReadOnly) != 0) return Status();
  if (spec == nullptr || spec->handler == nullptr ||
      ((spec->flags & (kWrite | kPubSub)) == 0 && !is_script(command)))
    return execute_unknown(command);
  if (!arity_allows(*spec, command.size())) {
    return Status::corruption("it sent '" + to_lower(command[0]) + "' with " +
                              std::to_string(command.size() - 1) + " arguments");
  }
  if (is_about_incomplete(*spec, command)) {
    ++counts_.left_out[to_lower(command[0])];
    return leave_out_keys(*spec, command);
  }
  return execute_write(*spec, command);
}

Status UpstreamStore::execute_unknown(std::span<const std::string_view> command) {
  const std::string name = to_lower(command[0]);
  const std::string_view key = command.size() > 1 ? command[1] : "";
  const std::string text = fmt::format("'{}' {}", name, quote_arg(key.substr(0, kMaxShown)));
  ++counts_.left_out[name];
  add_example(text);
  if (!leave_out_) {
    return Status::invalid_argument(
        "it sent the command " + text +
        ", which is not supported ('replicaof-leave-out yes' skips commands on such keys)");
  }
  // If it has changed a key that is here, what is here is wrong. Modules, whose commands have a dot,
  // also name other things than keys.
  if (command.size() < 2 || name.find('.') != std::string::npos) return Status();
  return run([&] {
    if (!tick_->get(client_.db, key)) return;
    tick_->erase(client_.db, key);
    incomplete_.emplace(client_.db, key);
  });
}

Status UpstreamStore::execute_write(const CommandSpec& spec,
                                    std::span<const std::string_view> command) {
  std::string reply;
  const Status ran = run([&] {
    ReplyWriter writer(&reply, 2);
    Call call{command, spec, client_, *tick_, writer, server_, server_.clock.wall_ms()};
    is_script(command) ? scripts_.run(call) : call_upstream_handler(call);
  });
  if (!ran.ok()) return ran;
  ++counts_.commands;
  ++batched_;
  // COPY is sent only if it has copied. With the option DB, leave_out_keys() would take a wrong key.
  if (is(command, "copy") && command.size() <= 4 && reply == ":0\r\n")
    reply = "-ERR the source is not here";
  if (!reply.starts_with('-')) return Status();
  // There it succeeded.
  ++counts_.failed;
  const std::string error = reply.substr(1, reply.find('\r') - 1);
  const std::string_view name = find_command(command[0]) == nullptr ? spec.name : full_name(spec);
  const std::string text =
      fmt::format("'{}'{}, which failed here: {}", name, keys_text(spec, command), error);
  add_example(text);
  if (!leave_out_) {
    tick_->rollback_command();
    return Status::invalid_argument("it sent the command " + text);
  }
  // So what it worked on was left out, or has no place here now.
  if (counts_.failed <= kFailuresLogged) {
    logger().warn("the redis-server sent the command {}", text);
  }
  return leave_out_keys(spec, command);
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
  if (!parse_number(database, &number)) {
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
  return wait_for_gate(commit, server_).status();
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
