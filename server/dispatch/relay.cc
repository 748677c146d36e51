#include "server/dispatch/relay.h"

#include <algorithm>
#include <cassert>

#include "server/cluster/primary_watch.h"
#include "server/commands/table.h"
#include "server/protocol/resp/request_writer.h"
#include "server/services/access/user.h"
#include "server/services/clients/pubsub.h"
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

Target target_of(const CommandSpec& command, std::span<const std::string_view> args) {
  const CommandSpec& spec = spec_of(command, args);
  if (takes_keys(spec)) return Target::kPrimary;
  return spec.placement.target != Target::kPrimary ? spec.placement.target
                                                   : command.placement.target;
}

Target target_for(const Client& client, const CommandSpec* command,
                  std::span<const std::string_view> args, bool may_read_here) {
  if (client.uses_set_port) return Target::kPrimary;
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

// Another node has logged in, to use this very node.
bool is_node(const Client& client) { return !client.user && !client.is_program; }

// Sentinel clients subscribe to events such as +sdown and -odown together with +switch-master.
bool are_sentinel_events(std::span<const std::string_view> channels) {
  return std::ranges::all_of(channels, [](std::string_view name) {
    return name.starts_with('+') || name.starts_with('-') || name.starts_with("__sentinel__:");
  });
}

// What goes to the primary in place of a password of AUTH or HELLO.
std::string hashed_password(Client& client, const std::string& password) {
  constexpr size_t kMaxRemembered = 16;
  std::vector<std::string>& made = client.hashed_passwords;
  if (std::ranges::count(made, password) != 0) return password;  // the request is passed on again
  // The primary trusts what looks like a hash. So that never passes as the client has sent it.
  const bool looks_hashed = password.starts_with(kRelayedHashPrefix);
  if (password.size() > User::kMaxPasswordBytes)
    return looks_hashed ? password.substr(1) : password;
  if (made.size() == kMaxRemembered) made.erase(made.begin());
  return made.emplace_back(std::string(kRelayedHashPrefix) + sha256_hex(password));
}

// The request with hashes in place of its passwords. Nullopt if it is to be passed on as it is.
template <class Args>
std::optional<std::string> with_hashed_passwords(Client& client, const CommandSpec* command,
                                                 const Args& args) {
  // The member of a guest has done this already.
  if (command == nullptr || client.is_guest || args.size() < 2) return std::nullopt;
  if ((command->flags & kNoAuth) == 0 && command->subcommands.empty()) return std::nullopt;
  const CommandSpec* const sub =
      command->subcommands.empty() ? command : find_subcommand(*command, args[1]);
  const std::string_view name = sub != nullptr ? full_name(*sub) : std::string_view();
  if (name != "auth" && name != "hello" && name != "acl|setuser") return std::nullopt;
  std::vector<std::string> words(args.begin(), args.end());
  if (name == "auth") {
    words.back() = hashed_password(client, words.back());
  } else if (name == "hello") {
    // As hello_command() reads the options: SETNAME has one argument, and AUTH two.
    for (size_t i = 2; i + 2 < words.size(); i += 2) {
      if (!equals_ignoring_case(words[i], "auth")) continue;
      words[i + 2] = hashed_password(client, words[i + 2]);
      ++i;
    }
  } else {
    for (size_t i = 3; i < words.size(); ++i) {
      if (words[i].starts_with('>') && words[i].size() < User::kMostBytes)
        words[i] = "#" + sha256_hex(words[i].substr(1));
    }
  }
  std::string request;
  append_request(&request, words);
  return request;
}

}  // namespace

bool Relay::is_stranded(const Client& client, const Routing& routing) const {
  if (!routing.primary) return false;
  const bool is_doomed = client.transaction.contents().state == Transaction::State::kAborted &&
                         !client.shared.takes_redirects;
  if (is_doomed || copies_from_set(client)) return true;
  // Every member has Sentinel's events, so only the client's other bonds count.
  if (!hears_sentinel_) return is_bound(client);
  return client.transaction.watched_count() != 0 || client.shared.monitor ||
         client.shared.tracking != TrackingMode::kOff;
}

void Relay::follow_primary(Client& client, const Routing& routing) {
  // A request that runs here could use up CLIENT REPLY SKIP, and the guest would skip another reply.
  if (is_busy() || hold() != Hold::kNone || client.reply_mode == Client::ReplyMode::kSkipNext)
    return;
  if (link_ != 0 && (link_ != routing.relay_link || is_node(client))) leave();
  // The member of a guest lists its client itself.
  const bool is_listed = client.user && hops_ == 0;
  if (link_ == 0 && routing.relay_link != 0 && is_listed && !is_stranded(client, routing))
    open(client, routing.relay_link, {});
}

void Relay::leave() {
  assert(link_ != 0 && !is_busy());
  output_.left_link = link_;
  (void)lose_guest();
}

Relay::Route Relay::route(Client& client, std::span<const std::string_view> args,
                          std::string_view bytes, const Routing& routing) {
  const Route chosen = choose_route(client, args, bytes, routing);
  has_run_here_ = chosen == Route::kHere;
  return chosen;
}

// Sentinel's events come from this node, so that they reach the client while no primary does.
std::optional<Relay::Route> Relay::route_for_sentinel(const Client& client, Effect effect,
                                                      std::span<const std::string_view> args,
                                                      const Routing& routing) {
  const bool adds_events =
      effect == Effect::kSubscribesToChannels && are_sentinel_events(args.subspan(1));
  hears_sentinel_ = hears_sentinel_ && is_listening(client);
  if (!hears_sentinel_) {
    if (!adds_events || std::ranges::count(args, kSwitchMaster) == 0 || client.uses_set_port ||
        hold() != Hold::kNone || is_listening(client) || client.transaction.is_queueing()) {
      return std::nullopt;
    }
    if (is_busy()) return Route::kAfterReplies;
    hears_sentinel_ = true;
    return Route::kHere;
  }
  const bool subscribes =
      effect == Effect::kSubscribesToChannels || effect == Effect::kSubscribesOtherwise;
  // In RESP3, a subscriber may send any request.
  if (!subscribes && effect != Effect::kUnsubscribes && effect != Effect::kResets &&
      !only_listens(client)) {
    return std::nullopt;
  }
  if (is_busy()) return Route::kAfterReplies;
  if (effect == Effect::kResets) {
    if (link_ != 0) leave();  // the next guest gets the new state
    return Route::kHere;
  }
  if (hold() == Hold::kCaptive) return std::nullopt;
  if (!subscribes || adds_events) return Route::kHere;
  // All other messages are at the primary, and one node has to count the client's subscriptions.
  if (link_ == 0 && routing.leads_set()) {
    hears_sentinel_ = false;
    return Route::kHere;
  }
  if (client.transaction.is_queueing()) return std::nullopt;
  return link_ == 0 && routing.relay_link == 0 ? Route::kNoPrimary : Route::kMoveSubscriptions;
}

void Relay::move_subscriptions(Client& client, PubSub& pubsub, const Routing& routing) {
  assert(hears_sentinel_ && !is_busy());
  const std::vector<std::string> names = pubsub.names_of(client, Listening::kChannel);
  pubsub.forget(client);
  hears_sentinel_ = false;
  if (link_ == 0) open(client, routing.relay_link, {});
  uses_guest_ = true;
  std::vector<std::string_view> args = {"SUBSCRIBE"};
  ReplyWriter confirmations(&repeated_, client.protocol);
  for (const std::string& name : names) {
    args.emplace_back(name);
    confirmations.push(3);
    confirmations.bulk(PubSub::verb(Listening::kChannel, /*ends=*/false));
    confirmations.bulk(name);
    confirmations.integer(std::ssize(args) - 1);
  }
  std::string request;
  append_request(&request, args);
  output_.requests += request;
  resumption_.note_request(request, /*is_repeatable=*/false);
}

Relay::Route Relay::choose_route(Client& client, std::span<const std::string_view> args,
                                 std::string_view bytes, const Routing& routing) {
  if (is_suspended_) return Route::kAfterReplies;
  if (link_ != 0 && link_ != routing.relay_link && hold() == Hold::kNone) {
    if (is_busy()) return Route::kAfterReplies;
    leave();
  }
  const CommandSpec* const command = find_command(args[0]);
  const Effect effect = command != nullptr ? command->placement.effect : Effect::kNone;
  if (const std::optional<Route> chosen = route_for_sentinel(client, effect, args, routing))
    return *chosen;
  if (is_node(client) || (link_ == 0 && routing.leads_set())) return Route::kHere;
  if (!uses_guest_ && is_stranded(client, routing)) return Route::kStranded;
  switch (target_for(client, command, args, routing.has_copy && hold() == Hold::kNone)) {
    case Target::kMember:
      if (is_busy()) return Route::kAfterReplies;
      if (hold() == Hold::kCaptive) break;
      // A transaction that runs here may change the database or the user, and the next guest gets those.
      if (effect == Effect::kEndsTransaction && link_ != 0 && hold() == Hold::kNone) leave();
      return Route::kHere;
    case Target::kHealthCheck:
      if (!uses_guest_) return Route::kHere;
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
  }
  if (!std::exchange(uses_guest_, true) && client.transaction.is_queueing())
    pass_transaction(client);
  const std::optional<std::string> hashed = with_hashed_passwords(client, command, args);
  if (hashed) bytes = *hashed;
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
    if (const std::optional<std::string> hashed =
            with_hashed_passwords(client, find_command(queued.args[0]), queued.args)) {
      output_.requests += *hashed;
    } else {
      append_request(&output_.requests, queued.args);
    }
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
  uses_guest_ = false;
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
  uses_guest_ = !bond_.ties.empty();
  output_.origin = encode_origin(client, bond_);
}

}  // namespace syntropy
