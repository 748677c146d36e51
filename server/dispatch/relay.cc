#include "server/dispatch/relay.h"

#include <algorithm>
#include <array>
#include <cassert>

#include "server/cluster/primary_watch.h"
#include "server/commands/table.h"
#include "server/protocol/resp/request_writer.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// A replaced primary passes its guests on. Two members that each take the other for the primary don't.
constexpr uint64_t kMaxHops = 2;

enum class Venue : uint8_t { kMember, kEither, kPrimary };

constexpr auto kMemberCommands = std::to_array<std::string_view>(
    {"backup",         "bgrewriteaof", "bgsave",     "client|capa", "client|node-login",
     "client|routing", "cluster",      "config",     "debug",       "failover",
     "info",           "lastsave",     "latency",    "memory",      "psync",
     "readonly",       "readwrite",    "reconcile",  "replconf",    "replicaof",
     "role",           "save",         "sentinel",   "shutdown",    "slaveof",
     "slowlog",        "sync",         "commandlog", "hotkeys"});
// These change nothing outside of their connection.
constexpr auto kDatalessCommands = std::to_array<std::string_view>(
    {"auth", "client|getname", "client|setinfo", "client|setname", "command", "echo", "hello",
     "ping", "quit", "reset", "select", "time"});
constexpr auto kTransactionCommands =
    std::to_array<std::string_view>({"discard", "exec", "multi", "unwatch", "watch"});

// The request's subcommand, or else the command itself.
const CommandSpec& spec_of(const CommandSpec& command, std::span<const std::string_view> args) {
  const bool has_subcommand = !command.subcommands.empty() && args.size() > 1;
  const CommandSpec* const found = has_subcommand ? find_subcommand(command, args[1]) : nullptr;
  // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): all specs are static
  return found != nullptr ? *found : command;
}

bool is_among(std::span<const std::string_view> names, const CommandSpec& command,
              const CommandSpec& spec) {
  return std::ranges::any_of(names, [&](std::string_view name) {
    return name == full_name(command) || name == full_name(spec);
  });
}

// Job queues publish their events in the transaction that stores them. As with a script, the log
// says whether that has happened.
bool is_repeatable(const CommandSpec& command, std::span<const std::string_view> args,
                   bool follows_queued_write) {
  const std::string_view name = full_name(command);
  if (name == "publish" || name == "spublish") return follows_queued_write;
  return (command.flags & (kReadOnly | kWrite | kRunsScript)) != 0 ||
         std::ranges::count(kTransactionCommands, name) != 0 ||
         is_among(kDatalessCommands, command, spec_of(command, args));
}

// Applications set this option, and expect it where their keys are.
bool is_about_notifications(const CommandSpec& spec, std::span<const std::string_view> args) {
  const size_t arity = full_name(spec) == "config|set" ? 4 : 3;
  return full_name(spec).starts_with("config|") && args.size() == arity &&
         equals_ignoring_case(args[2], "notify-keyspace-events");
}

Venue venue_of(const CommandSpec& command, std::span<const std::string_view> args) {
  const CommandSpec& spec = spec_of(command, args);
  if (takes_keys(spec) || is_about_notifications(spec, args)) return Venue::kPrimary;
  if (is_among(kMemberCommands, command, spec)) return Venue::kMember;
  return is_among(kDatalessCommands, command, spec) ? Venue::kEither : Venue::kPrimary;
}

Venue venue_for(const Client& client, const CommandSpec* command,
                std::span<const std::string_view> args, bool may_read_here) {
  // Such a request is refused anywhere.
  if (command == nullptr || (!client.authenticated && (command->flags & kNoAuth) == 0))
    return Venue::kMember;
  if (client.shared.takes_redirects &&
      ((command->flags & kPubSub) == 0 || client.transaction.is_queueing())) {
    const bool is_of_connection =
        command->group == "connection" && !client.transaction.is_queueing();
    if (!is_of_connection) return Venue::kMember;
  }
  // This node has stopped being the primary since MULTI.
  if (client.transaction.is_queueing()) return Venue::kPrimary;
  if (may_read_here && client.shared.readonly && (command->flags & kReadOnly) != 0)
    return Venue::kMember;
  return venue_of(*command, args);
}

}  // namespace

bool Relay::is_stranded(const Client& client, const Routing& routing) const {
  const bool is_doomed = client.transaction.contents().state == Transaction::State::kAborted &&
                         !client.shared.takes_redirects;
  return routing.primary && !hears_sentinel_ && (is_bound(client) || is_doomed);
}

Relay::Route Relay::route(Client& client, std::span<const std::string_view> args,
                          std::string_view bytes, const Routing& routing) {
  if (is_suspended_) return Route::kAfterReplies;
  if (link_ != 0 && link_ != routing.relay_link && hold() == Hold::kNone) {
    if (is_busy()) return Route::kAfterReplies;
    output_.left_link = link_;
    (void)lose_guest();
  }
  const CommandSpec* const command = find_command(args[0]);
  const std::string_view name = command != nullptr ? full_name(*command) : "";
  if (name == "subscribe" && std::ranges::count(args, kSwitchMaster) != 0 &&
      hold() == Hold::kNone) {
    if (is_busy()) return Route::kAfterReplies;
    hears_sentinel_ = true;
    return Route::kHere;
  }
  if ((!client.user && !client.is_program) || (hears_sentinel_ && is_listening(client)))
    return Route::kHere;
  if (link_ == 0 && routing.leads_set()) return Route::kHere;
  if (link_ == 0 && is_stranded(client, routing)) return Route::kStranded;
  switch (venue_for(client, command, args, routing.has_copy && hold() == Hold::kNone)) {
    case Venue::kMember:
      if (is_busy()) return Route::kAfterReplies;
      if (hold() != Hold::kCaptive) return Route::kHere;
      break;
    case Venue::kEither:
      // A health check must not depend on the primary.
      if (link_ == 0 && (routing.relay_link == 0 || name == "ping")) return Route::kHere;
      if (name == "reset") client.shared.readonly = false;
      break;
    case Venue::kPrimary:
      break;
  }
  return pass_on(client, command, args, bytes, routing);
}

Relay::Route Relay::pass_on(Client& client, const CommandSpec* command,
                            std::span<const std::string_view> args, std::string_view bytes,
                            const Routing& routing) {
  if (resumption_.open_bytes() >= kWindowBytes) return Route::kAfterReplies;
  if (link_ == 0) {
    if (routing.relay_link == 0 || hops_ >= kMaxHops) return Route::kNoPrimary;
    open(client, routing.relay_link, {});
    if (client.transaction.is_queueing()) pass_transaction(client);
  }
  output_.requests.append(bytes);
  if (command != nullptr) follow_transaction(*command);
  resumption_.note_request(
      bytes, command == nullptr || is_repeatable(*command, args, queued_ == Queued::kWrite));
  return Route::kTaken;
}

void Relay::follow_transaction(const CommandSpec& command) {
  const std::string_view name = full_name(command);
  if (name == "exec" || name == "discard" || name == "reset") {
    queued_ = Queued::kNoTransaction;
  } else if (queued_ == Queued::kNoTransaction) {
    if (name == "multi") queued_ = Queued::kNoWrite;
  } else if ((command.flags & kWrite) != 0) {
    queued_ = Queued::kWrite;
  }
}

// None of its commands has run.
void Relay::pass_transaction(Client& client) {
  assert(output_.requests.empty() && !is_busy());
  append_request(&output_.requests, {"MULTI"});
  repeated_ = "+OK\r\n";
  for (const QueuedCommand& queued : client.transaction.take().queue) {
    append_request(&output_.requests, queued.args);
    repeated_ += "+QUEUED\r\n";
  }
  if (is_silent(client)) repeated_.clear();
  resumption_.note_request(output_.requests, /*is_repeatable=*/false);
  resumption_.release();
}

std::optional<std::string_view> Relay::take_replies(std::string_view bytes) {
  const size_t known = std::min(bytes.size(), repeated_.size());
  if (!repeated_.starts_with(bytes.substr(0, known))) return std::nullopt;
  repeated_.erase(0, known);
  return bytes.substr(known);
}

bool Relay::lose_guest() {
  const bool can_go_on = !is_busy() && hold() == Hold::kNone;
  link_ = 0;
  resumption_ = {};
  bond_ = {};
  queued_ = Queued::kNoTransaction;
  is_suspended_ = false;
  repeated_.clear();
  return can_go_on;
}

bool Relay::suspend() {
  is_suspended_ = resumption_.open_bytes() != 0 ? resumption_.is_bound() : !bond_.ties.empty();
  return is_suspended_;
}

void Relay::open(Client& client, uint64_t link, Bond bond) {
  assert(link_ == 0 && link != 0);
  link_ = link;
  bond_ = std::move(bond);
  output_.origin = encode_origin(client, bond_);
}

}  // namespace syntropy
