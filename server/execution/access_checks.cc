#include "server/execution/access_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "rpc/crypto.h"
#include "server/config/config_store.h"
#include "server/config/values.h"
#include "server/execution/client_report.h"
#include "server/execution/key_positions.h"
#include "server/services/clients/pubsub.h"
#include "server/services/scripts/script_attempt.h"
#include "storage/base/clock.h"
#include "storage/base/coding.h"
#include "storage/keyspace/keyspace.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

// What a key's flags ask for, as Redis' documentation of key specifications has it.
uint8_t access_of_flags(std::string_view flags) {
  const auto has = [&](std::string_view flag) { return flags.find(flag) != flags.npos; };
  return (has("access") ? kReadsKey : 0) |
         (has("update") || has("insert") || has("delete") ? kWritesKey : 0);
}

// Whether the command names one key, at `keys.first`, and nothing else that needs a right.
bool has_one_key(const CommandSpec& spec) {
  return spec.keys.first > 0 && spec.keys.last == spec.keys.first && spec.keys.count_at == 0 &&
         (spec.flags & kPubSub) == 0;
}

void find_channels(std::string_view command, std::span<const std::string_view> args,
                   AccessRequest* request) {
  request->channels_are_patterns = command == "psubscribe";
  if ((command == "publish" || command == "spublish") && args.size() > 1)
    request->channels = args.subspan(1, 1);
  if (command == "subscribe" || command == "ssubscribe" || command == "psubscribe")
    request->channels = args.subspan(1);
}

// Nullopt: the command itself refuses that argument.
std::optional<uint16_t> named_database(std::string_view argument, uint32_t count) {
  const std::optional<int64_t> number = parse_integer(argument);
  if (!number || *number < 0 || *number >= count) return std::nullopt;
  return static_cast<uint16_t>(*number);
}

bool is_about_data(const CommandSpec& spec) {
  const auto is_in = [&](std::string_view name) { return spec.categories.find(name) != name.npos; };
  return (takes_keys(spec) && (spec.flags & kPubSub) == 0) || is_in("@keyspace") ||
         is_in("@read") || is_in("@write");
}

// Of several options DB, the last one counts. Empty: there is no target.
std::string_view target_database(const CommandSpec& spec, std::span<const std::string_view> args) {
  const auto rest = args.subspan(std::min(args.size(), static_cast<size_t>(spec.keys.last) + 1));
  std::string_view target = rest.size() == 1 ? rest[0] : std::string_view();
  for (size_t i = 0; i + 1 < rest.size(); ++i) {
    if (equals_ignoring_case(rest[i], "db")) target = rest[++i];
  }
  return target;
}

void find_databases(const CommandSpec& spec, std::span<const std::string_view> args,
                    const DatabaseScope& scope, AccessRequest* request) {
  if (spec.databases == DatabaseUse::kByKind && !is_about_data(spec)) return;
  if (scope.server == nullptr) {
    request->databases_below = UINT32_MAX;
    return;
  }
  const auto add_named = [&](std::string_view argument) {
    if (const std::optional<uint16_t> number = named_database(argument, scope.server->databases()))
      request->databases.push_back({*number, argument});
  };
  switch (spec.databases) {
    case DatabaseUse::kTarget:
      add_named(target_database(spec, args));
      [[fallthrough]];
    case DatabaseUse::kByKind:
    case DatabaseUse::kSelected:
      request->databases.push_back({scope.selected, {}});
      break;
    case DatabaseUse::kArguments:
      for (const std::string_view argument : args.subspan(1)) add_named(argument);
      break;
    case DatabaseUse::kAll:
      request->databases_below = scope.server->databases();
      break;
  }
}

// What LoginThrottle remembers of a name and a password. Nullopt: they are too long to be right.
std::optional<uint64_t> login_fingerprint(std::string_view name, std::string_view password) {
  if (name.size() > User::kMostBytes || password.size() > User::kMaxPasswordBytes)
    return std::nullopt;
  return load_le<uint64_t>(hmac_sha256(std::to_string(name.size()), {name, password}).data());
}

void note_denial(const ServerContext& server, Client& client, const Denial& denial,
                 std::string_view user, bool in_script) {
  const char* const context =
      client.transaction.is_queueing() || client.in_transaction ? "multi" : "toplevel";
  const DenialLog::Entry entry{denial.reason,
                               in_script ? "lua" : context,
                               std::string(denial.object.substr(0, DenialLog::kMostTextBytes)),
                               std::string(user.substr(0, DenialLog::kMostTextBytes)),
                               describe_client(client, server.clock.monotonic_us() / 1000),
                               server.clock.wall_ms()};
  const auto add = [&server, entry] {
    server.access->denials().add(entry, server.config.current()->security.acl_log_max_len);
  };
  if (client.attempt == nullptr) return add();
  client.attempt->once(add, entry.object.size() + entry.user.size() + entry.client.size());
}

void assign_user(Client& client, UserPtr user) {
  const std::lock_guard lock(client.shared.mutex);
  client.shared.user = user->name();
  client.user = std::move(user);
  client.user_generation = 0;
}

// A feed shows the keys of its prefixes, so a request that names the feed also reads all of those.
// The added keys point into `feeds`.
void add_feed_prefixes(const FeedTable& feeds, uint16_t db, AccessRequest* request) {
  const size_t named = request->keys.size();
  for (const FeedTable::Entry& entry : feeds.entries) {
    const auto keys = std::span(request->keys).first(named);
    if (entry.feed.db != db ||
        !std::ranges::contains(keys, entry.feed.name, &AccessRequest::Key::name))
      continue;
    for (const std::string& prefix : entry.feed.prefixes)
      request->keys.push_back({prefix, kReadsKey, /*is_prefix=*/true});
  }
}

// User::check() with the prefixes of the feeds that the request names.
Denial check_with_feeds(const User& user, const FeedBoard& board, uint16_t db,
                        AccessRequest* request) {
  const std::shared_ptr<const FeedTable> feeds = board.table();
  const size_t named = request->keys.size();
  add_feed_prefixes(*feeds, db, request);
  Denial denial = user.check(*request);
  if (denial.reason != Denial::Reason::kKey || denial.index < named || named == 0) return denial;
  // The denial outlives `feeds`, so it names the request's own word for the feed.
  const auto has_denied_prefix = [&](const AccessRequest::Key& key) {
    const FeedTable::Entry* const entry = feeds->find(db, key.name);
    return entry != nullptr && std::ranges::contains(entry->feed.prefixes, denial.object);
  };
  const auto feed = std::ranges::find_if(request->keys, has_denied_prefix);
  return {Denial::Reason::kKey, static_cast<size_t>(feed - request->keys.begin()), feed->name};
}

// Whether a selector allows the command with some arguments, in each database below `databases`.
bool may_run(const ServerContext& server, const User& user, std::string_view command,
             uint32_t databases = 0) {
  const auto& commands = server.access->catalog().by_rule_name;
  const auto named = commands.find(command);
  if (named == commands.end()) return false;
  AccessRequest request;
  request.command = named->second.front();
  request.databases_below = databases;
  return std::ranges::any_of(user.selectors(), [&](const Selector& selector) {
    return selector.may_allow(request.command) &&
           selector.check(request).reason != Denial::Reason::kDatabase;
  });
}

// Whether the client still gets what a command has begun that its user may no longer send.
bool has_lost_command(const ServerContext& server, Client& client, const User& user) {
  ClientShared& shared = client.shared;
  {
    // A node and an embedding program are listed as "default", but don't act as that user.
    const std::scoped_lock lock(shared.mutex);
    if (client.is_program || !shared.node.empty()) return false;
  }
  const auto lacks = [&](std::string_view command, uint32_t databases = 0) {
    return !may_run(server, user, command, databases);
  };
  const auto listens_to = [&](Listening kind) {
    return shared.listening.at(static_cast<size_t>(kind)) != 0;
  };
  const uint32_t all = server.databases();
  return (shared.monitor && lacks("monitor", all)) ||
         (shared.replica && lacks("psync", all) && lacks("sync", all)) ||
         (shared.tracking != TrackingMode::kOff && lacks("client|tracking")) ||
         (listens_to(Listening::kChannel) && lacks("subscribe")) ||
         (listens_to(Listening::kPattern) && lacks("psubscribe")) ||
         (listens_to(Listening::kShardChannel) && lacks("ssubscribe"));
}

bool has_lost_channel(const ServerContext& server, const Client& client, const User& user) {
  for (const Listening kind :
       {Listening::kChannel, Listening::kPattern, Listening::kShardChannel}) {
    for (const std::string& name : server.pubsub.names_of(client, kind)) {
      if (!user.allows_channel(name, kind == Listening::kPattern)) return true;
    }
  }
  return false;
}

}  // namespace

std::optional<uint8_t> uniform_key_access(const CommandSpec& spec) {
  const std::string_view flags = spec.keys.flags;
  const bool varies = spec.find_keys != nullptr || flags.find('|') != flags.npos ||
                      flags.find("variable_flags") != flags.npos;
  return varies ? std::nullopt : std::optional(access_of_flags(flags));
}

void note_queued(const ServerContext& server, Client& client, const CommandSpec& spec,
                 std::span<const std::string_view> args) {
  client.queued_db = database_scope(server, client).selected;
  if (spec.databases == DatabaseUse::kArguments && full_name(spec) == "select")
    client.queued_db = named_database(args[1], server.databases()).value_or(client.queued_db);
}

Denial check_access(const User& user, const CommandSpec& spec,
                    std::span<const std::string_view> args, const DatabaseScope& scope,
                    bool reads_any_key) {
  if ((spec.flags & kNoAuth) != 0) return {};
  const std::optional<uint8_t> access = spec.derived.key_access;
  const size_t command = command_index(spec);
  const FeedBoard* const feeds =
      scope.server != nullptr && scope.server->keyspace.feeds().has_feeds()
          ? &scope.server->keyspace.feeds()
          : nullptr;
  // Most requests have one key, and are allowed.
  if (const auto at = static_cast<size_t>(spec.keys.first);
      has_one_key(spec) && access && at < args.size() && !reads_any_key &&
      user.selectors().front().allows(command, {args[at], *access}) &&
      (feeds == nullptr || !feeds->names_feed(scope.selected, args[at])))
    return {};
  constexpr size_t kKeptKeys = 1024;
  thread_local AccessRequest request;
  request.command = command;
  request.first_argument = args.size() > 1 ? args[1] : std::string_view();
  request.reads_any_key = reads_any_key;
  request.keys.clear();
  request.channels = {};
  request.databases.clear();
  request.databases_below = 0;
  if (user.limits_databases()) find_databases(spec, args, scope, &request);
  if ((spec.flags & kPubSub) != 0) {
    find_channels(full_name(spec), args, &request);
  } else if (spec.keys.flags == "not_key") {
    // A cursor, which only says where the request goes.
  } else if (access) {
    for_each_key(spec, args, [&](std::string_view key) { request.keys.push_back({key, *access}); });
  } else {
    for (const RequestedKey& key : requested_keys(spec, args))
      request.keys.push_back({key.name, access_of_flags(key.flags)});
  }
  Denial denial = feeds == nullptr ? user.check(request)
                                   : check_with_feeds(user, *feeds, scope.selected, &request);
  if (request.keys.capacity() > kKeptKeys) request = {};
  const bool names_no_database =
      denial.reason == Denial::Reason::kDatabase && denial.object.empty();
  if (denial.reason == Denial::Reason::kCommand || names_no_database)
    denial.object = full_name(spec);
  return denial;
}

void refresh_user(const ServerContext& server, const Client& client) {
  client.user_generation = server.access->generation();
  const UserPtr user = server.access->find(client.user->name());
  client.user = user ? user : std::make_shared<User>(client.user->name());
}

Denial check_access(const ServerContext& server, const Client& client, const CommandSpec& spec,
                    std::span<const std::string_view> args, bool reads_any_key) {
  const bool in_script = client.attempt != nullptr && client.attempt->in_script;
  const DatabaseScope scope = database_scope(server, client);
  if (in_script && client.script_user) {
    if (const Denial denial = check_access(*client.script_user, spec, args, scope, reads_any_key))
      return denial;
  }
  // A script keeps the rights with which it began, or half of it might be done.
  const User* const user = in_script ? client.user.get() : restricted_user(server, client);
  return user == nullptr || user->allows_everything()
             ? Denial()
             : check_access(*user, spec, args, scope, reads_any_key);
}

std::string denial_error(Denial::Reason reason, std::string_view user, std::string_view command,
                         AccessPath path) {
  const char* const code = path == AccessPath::kScript ? "ERR ACL failure in script: " : "NOPERM ";
  constexpr std::string_view kChanged =
      "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC "
      "call. This command is no longer allowed for the following reason: no permission";
  if (reason == Denial::Reason::kDatabase) {
    return path == AccessPath::kExec ? std::string(kChanged)
                                     : fmt::format("{}No permissions to access database", code);
  }
  const auto by_reason = [&](std::string_view of_command, std::string_view of_key,
                             std::string_view of_channel) {
    if (reason == Denial::Reason::kCommand) return std::string(of_command);
    return std::string(reason == Denial::Reason::kKey ? of_key : of_channel);
  };
  if (path == AccessPath::kExec) {
    return std::string(kChanged) + " to " +
           by_reason("execute the command or subcommand", "touch the specified keys",
                     "access one of the channels used as arguments");
  }
  return code +
         by_reason(fmt::format("User {} has no permissions to run the '{}' command", user, command),
                   "No permissions to access a key", "No permissions to access a channel");
}

void log_denial(const ServerContext& server, Client& client, const Denial& denial) {
  note_denial(server, client, denial, client.user->name(), /*in_script=*/false);
}

std::string access_refusal(const ServerContext& server, Client& client, const CommandSpec& spec,
                           std::span<const std::string_view> args, AccessPath path) {
  const Denial denial = check_access(server, client, spec, args);
  if (!denial) return {};
  const bool in_script = path == AccessPath::kScript;
  const UserPtr user = in_script && client.script_user ? client.script_user : client.user;
  note_denial(server, client, denial, user->name(), in_script);
  return denial_error(denial.reason, user->name(), full_name(spec), path);
}

LoginOutcome log_in(const ServerContext& server, Client& client, std::string_view name,
                    std::string_view password) {
  UserPtr user = server.access->find(name);
  const std::optional<uint64_t> fingerprint = login_fingerprint(name, password);
  const bool is_repeated = fingerprint && server.logins->remember(*fingerprint);
  // A hash counts only if a member has made it of a password (server/dispatch/relay.h).
  const bool is_hashed =
      password.starts_with(kRelayedHashPrefix) &&
      (client.is_guest || std::ranges::count(client.hashed_passwords, password) != 0);
  if (user && (is_hashed ? user->accepts_hash(password.substr(kRelayedHashPrefix.size()))
                         : user->accepts(password))) {
    assign_user(client, std::move(user));
    client.authenticated = true;
    return LoginOutcome::kAccepted;
  }
  if (!is_repeated) server.logins->failed(client.network, server.clock.monotonic_us() / 1000);
  note_denial(server, client, {Denial::Reason::kAuth, 0, "AUTH"}, name, /*in_script=*/false);
  return is_repeated ? LoginOutcome::kWrongRepeated : LoginOutcome::kWrongGuess;
}

void log_out(const ServerContext& server, Client& client) {
  assign_user(client, server.access->default_user());
  client.script_user.reset();
  client.authenticated = client.user->is_open();
}

void close_revoked_clients(const ServerContext& server, Client* asking) {
  for (const std::shared_ptr<Client>& client : server.clients.all()) {
    const UserPtr user = server.access->find(client->shared.copy_user());
    const bool keeps_rights = user && !has_lost_command(server, *client, *user) &&
                              !(is_listening(*client) && has_lost_channel(server, *client, *user));
    if (keeps_rights) continue;
    if (client.get() == asking) {
      client->close_after_reply = true;
    } else if (client->request_close) {
      client->request_close();
    }
  }
}

}  // namespace syntropy
