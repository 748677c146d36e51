// Logins: who sends a request, and what that user may do. The users are those of ACL.
//
// A login gives a random token, which the page sends as "Authorization: Bearer". There are no cookies. So another site cannot act for the user, and another port of the machine never sees the token.
//
// Invariants
//   1. Each request looks the user up again. A token is refused once its password is removed or its user is off.
//   2. A user without a password is accepted only without TLS, from this machine, and under a loopback name. The name keeps out a site that points its own name at this machine.
//
// Thread safety: any thread.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "server/admin/dashboard/http_parser.h"
#include "server/execution/context.h"
#include "server/services/access/user.h"

namespace syntropy {

/// 64 hex digits that cannot be guessed.
std::string random_token();

/// `commands`: names as in ACL rules, such as "info cluster|nodes". Returns the first that the user may not run, or that rename-command has taken away. Empty if there is none.
std::string missing_right(const User& user, std::string_view commands);

class Logins {
 public:
  static constexpr size_t kMostTokens = 1000;  // beyond that, the longest unused one ends
  static constexpr uint64_t kIdleMs = uint64_t{12} * 3600 * 1000;  // an unused token ends

  /// `server` outlives this.
  explicit Logins(ServerContext& server) : server_(server) {}

  // Errors are for people. kUnavailable: too many wrong passwords came from this address.

  /// Returns a token.
  Result<std::string> log_in(const HttpRequest& request, const std::string& name,
                             const std::string& password);
  /// By a token, by Basic authentication, or as "default" if that needs no password.
  Result<UserPtr> identify(const HttpRequest& request);
  void log_out(const HttpRequest& request);

 private:
  struct Login {
    std::string user;
    std::string password_hash;
    uint64_t used_ms = 0;  // monotonic
  };

  Result<UserPtr> check_password(const HttpRequest& request, const std::string& name,
                                 const std::string& password);
  uint64_t now_ms() const;

  ServerContext& server_;
  std::mutex mutex_;
  std::map<std::string, Login> logins_;  // by the hash of the header, so that timing tells nothing
};

}  // namespace syntropy
