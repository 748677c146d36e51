// Holds requests against users (server/services/access). Every way to a command passes check_access(): the dispatcher before it
// runs, queues or forwards a request, EXEC again for each queued one, and a script for each call.
//
// Thread safety: a client's own thread. Functions without a client, and close_revoked_clients(), from any thread.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/services/access/access_control.h"

namespace syntropy {

enum class AccessPath : uint8_t { kRequest, kExec, kScript };

/// CommandSpec::Derived::key_access of the command.
std::optional<uint8_t> uniform_key_access(const CommandSpec& spec);

/// Where a request runs. By default it may run in any database, and so needs all of them.
struct DatabaseScope {
  const ServerContext* server = nullptr;  // knows how many databases there are
  uint16_t selected = 0;
};

/// Of the client's next command. Within MULTI, the queued SELECTs count.
inline DatabaseScope database_scope(const ServerContext& server, const Client& client) {
  return {&server, client.transaction.contents().queue.empty() ? client.db : client.queued_db};
}
/// Call it before a command is added to the client's transaction.
void note_queued(const ServerContext& server, Client& client, const CommandSpec& spec,
                 std::span<const std::string_view> args);

/// A key that names a feed of the scope's server also needs the right to read the feed's prefixes.
/// The result points into `args`.
Denial check_access(const User& user, const CommandSpec& spec,
                    std::span<const std::string_view> args, const DatabaseScope& scope = {},
                    bool reads_any_key = false);
Denial check_access(const ServerContext& server, const Client& client, const CommandSpec& spec,
                    std::span<const std::string_view> args, bool reads_any_key = false);

/// Looks the client's user up again. A user that was deleted has no rights.
void refresh_user(const ServerContext& server, const Client& client);

/// The client's user as it is now; null if it may do everything. Every request asks.
inline const User* restricted_user(const ServerContext& server, const Client& client) {
  if (!client.user) return nullptr;
  if (client.user_generation != server.access->generation()) refresh_user(server, client);
  return client.user->allows_everything() ? nullptr : client.user.get();
}

/// Redis' error for a denial. `command` is its full_name().
std::string denial_error(Denial::Reason reason, std::string_view user, std::string_view command,
                         AccessPath path);
/// Notes for ACL LOG that a request of the client was denied.
void log_denial(const ServerContext& server, Client& client, const Denial& denial);
/// All three steps: the error, which is noted for ACL LOG; empty if the request is allowed.
std::string access_refusal(const ServerContext& server, Client& client, const CommandSpec& spec,
                           std::span<const std::string_view> args, AccessPath path);

enum class LoginOutcome : uint8_t {
  kAccepted,
  kWrongGuess,     // it counts against the client's address (login_throttle.h)
  kWrongRepeated,  // this node has checked the same name and password before
};

/// If the password is wrong, that is noted for ACL LOG, and the client stays who it was. The caller
/// has asked the LoginThrottle.
LoginOutcome log_in(const ServerContext& server, Client& client, std::string_view name,
                    std::string_view password);
/// The client becomes "default", and is authenticated if that needs no password.
void log_out(const ServerContext& server, Client& client);

/// After a change of users: closes the clients whose user is gone, that listen to a channel they have lost, or
/// that subscribe, track, monitor or replicate by a command that they have lost. `asking` gets its reply first.
void close_revoked_clients(const ServerContext& server, Client* asking = nullptr);

}  // namespace syntropy
