#include "server/dispatch/relay.h"

#include <algorithm>
#include <cassert>

#include "server/cluster/primary_watch.h"
#include "server/commands/table.h"
#include "server/protocol/resp/request_writer.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// A replaced primary passes its guests on. Two members that each take the other for the primary don't.
constexpr uint64_t kMaxHops = 2;

using Target = CommandPlacement::Target;
using Effect = CommandPlacement::Effect;

// The request's subcommand, or else the command itself.
const CommandSpec& spec_of(const CommandSpec& command, std::span<const std::string_view> args) {
  const bool has_subcommand = !command.subcommands.empty() && args.size() > 1;
  const CommandSpec* const found = has_subcommand ? find_subcommand(command, args[1]) : nullptr;
  // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): all specs are static
  return found != nullptr ? *found : command;
}

bool is_repeatable(const CommandSpec& command, std::span<const std::string_view> args,
                   bool follows_queued_write) {
  switch (std::max(command.placement.repeat, spec_of(command, args).placement.repeat)) {
    case CommandPlacement::Repeat::kIfAboutRows:
      return (command.flags & (kReadOnly | kWrite | kRunsScript)) != 0;
    case CommandPlacement::Repeat::kBehindWrite:
      return follows_queued_write;
    case CommandPlacement::Repeat::kAlways:
      break;
  }
  return true;
}

// Applications set this option, and expect it where their keys are.
bool is_about_notifications(const CommandSpec& spec, std::span<const std::string_view> args) {
  const size_t arity = full_name(spec) == "config|set" ? 4 : 3;
  return full_name(spec).starts_with("config|") && args.size() == arity &&
         equals_ignoring_case(args[2], "notify-keyspace-events");
}

Target target_of(const CommandSpec& command, std::span<const std::string_view> args) {
  const CommandSpec& spec = spec_of(command, args);
  if (takes_keys(spec) || is_about_notifications(spec, args)) return Target::kPrimary;
  return spec.placement.target != Target::kPrimary ? spec.placement.target
                                                   : command.placement.target;
}

Target target_for(const Client& client, const CommandSpec* command,
                  std::span<const std::string_view> args, bool may_read_here) {
  // Such a request is refused anywhere.
  if (command == nullptr || (!client.authenticated && (command->flags & kNoAuth) == 0))
    return Target::kMember;
  if (client.shared.takes_redirects &&
      ((command->flags & kPubSub) == 0 || client.transaction.is_queueing())) {
    const bool is_of_connection =
        command->group == "connection" && !client.transaction.is_queueing();
    if (!is_of_connection) return Target::kMember;
  }
  // This node has stopped being the primary since MULTI.
  if (client.transaction.is_queueing()) return Target::kPrimary;
  if (may_read_here && client.shared.readonly && (command->flags & kReadOnly) != 0)
    return Target::kMember;
  return target_of(*command, args);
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
  const Effect effect = command != nullptr ? command->placement.effect : Effect::kNone;
  if (effect == Effect::kSubscribesToChannels && std::ranges::count(args, kSwitchMaster) != 0 &&
      hold() == Hold::kNone) {
    if (is_busy()) return Route::kAfterReplies;
    hears_sentinel_ = true;
    return Route::kHere;
  }
  if ((!client.user && !client.is_program) || (hears_sentinel_ && is_listening(client)))
    return Route::kHere;
  if (link_ == 0 && routing.leads_set()) return Route::kHere;
  if (link_ == 0 && is_stranded(client, routing)) return Route::kStranded;
  switch (target_for(client, command, args, routing.has_copy && hold() == Hold::kNone)) {
    case Target::kMember:
      if (is_busy()) return Route::kAfterReplies;
      if (hold() != Hold::kCaptive) return Route::kHere;
      break;
    case Target::kHealthCheck:
      if (link_ == 0) return Route::kHere;
      break;
    case Target::kEither:
      if (link_ == 0 && routing.relay_link == 0) return Route::kHere;
      if (effect == Effect::kResets) client.shared.readonly = false;
      break;
    case Target::kPrimary:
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
  const Effect effect = command.placement.effect;
  if (effect == Effect::kEndsTransaction || effect == Effect::kResets) {
    queued_ = Queued::kNoTransaction;
  } else if (queued_ == Queued::kNoTransaction) {
    if (effect == Effect::kBeginsTransaction) queued_ = Queued::kNoWrite;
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
