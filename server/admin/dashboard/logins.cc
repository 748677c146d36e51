#include "server/admin/dashboard/logins.h"

#include <openssl/evp.h>

#include <algorithm>

#include "rpc/crypto.h"
#include "server/admin/dashboard/http_server.h"
#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

bool may_omit_password(const HttpRequest& request) {
  std::string host = request.header("host");
  host =
      host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'));
  const bool forwarded =
      request.headers.contains("forwarded") || request.headers.contains("x-forwarded-for");
  return request.peer.loopback && !request.peer.tls && !forwarded &&
         (host == "localhost" || is_loopback_ip(host));
}

/// Empty if it isn't Base64.
std::string from_base64(std::string_view text) {
  std::string bytes(text.size(), '\0');
  int size = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                             reinterpret_cast<const unsigned char*>(text.data()),
                             static_cast<int>(text.size()));
  for (; text.ends_with('='); text.remove_suffix(1)) --size;
  bytes.resize(static_cast<size_t>(std::max(size, 0)));
  return bytes;
}

}  // namespace

std::string random_token() {
  std::string bytes(32, '\0');
  secure_random(bytes.data(), bytes.size());
  return sha256_hex(bytes);
}

std::string missing_right(const User& user, std::string_view commands) {
  for (const std::string_view name : split_words(commands)) {
    const size_t bar = name.find('|');
    std::vector<std::string_view> args = {name.substr(0, bar)};
    const CommandSpec* spec = find_command(args[0]);
    if (spec != nullptr && bar != name.npos)
      spec = find_subcommand(*spec, args.emplace_back(name.substr(bar + 1)));
    if (spec == nullptr || check_access(user, *spec, args)) return std::string(name);
  }
  return {};
}

uint64_t Logins::now_ms() const { return server_.clock.monotonic_us() / 1000; }

// Under the lock, so that parallel guesses are counted one by one.
Result<UserPtr> Logins::check_password(const HttpRequest& request, const std::string& name,
                                       const std::string& password) {
  if (!server_.logins->may_fail(request.peer.network, now_ms())) {
    return Status::unavailable(
        "Too many wrong passwords came from this address. Try again in a second.");
  }
  Client client;
  client.address = request.peer.host + ":0";
  client.shared.name = "dashboard";
  client.network = request.peer.network;
  const LoginOutcome outcome = syntropy::log_in(server_, client, name, password);
  // Repeats aren't throttled, so they would flood the log.
  if (outcome == LoginOutcome::kWrongGuess)
    logger().warn("dashboard: wrong user or password from {}", request.peer.host);
  if (outcome != LoginOutcome::kAccepted)
    return Status::invalid_argument("Wrong user or password.");
  if (client.user->needs_no_password() && !may_omit_password(request)) {
    return Status::invalid_argument(
        "This user has no password, so it can log in only at http://localhost. Give it one with "
        "ACL SETUSER.");
  }
  return client.user;
}

Result<std::string> Logins::log_in(const HttpRequest& request, const std::string& name,
                                   const std::string& password) {
  const std::lock_guard lock(mutex_);
  const Result<UserPtr> user = check_password(request, name, password);
  if (!user.ok()) return user.status();
  if (logins_.size() >= kMostTokens) {
    logins_.erase(std::min_element(
        logins_.begin(), logins_.end(),
        [](const auto& a, const auto& b) { return a.second.used_ms < b.second.used_ms; }));
  }
  const std::string token = random_token();
  logins_[sha256_hex("Bearer " + token)] = {name, sha256_hex(password), now_ms()};
  return token;
}

Result<UserPtr> Logins::identify(const HttpRequest& request) {
  const std::lock_guard lock(mutex_);
  const Status unknown = Status::invalid_argument("Log in as a user of this node.");
  const auto is_open = [&](const UserPtr& user) {
    return user->is_open() && may_omit_password(request);
  };
  const std::string header = request.header("authorization");
  if (header.empty()) {
    const UserPtr user = server_.access->default_user();
    return is_open(user) ? Result<UserPtr>(user) : unknown;
  }
  if (constexpr std::string_view kBasic = "Basic "; header.starts_with(kBasic)) {
    const std::string pair = from_base64(header.substr(kBasic.size()));
    const size_t colon = pair.find(':');
    if (colon == pair.npos) return unknown;
    return check_password(request, pair.substr(0, colon), pair.substr(colon + 1));
  }
  const auto found = logins_.find(sha256_hex(header));
  if (found == logins_.end()) return unknown;
  Login& login = found->second;
  const UserPtr user = server_.access->find(login.user);
  const auto has = [](const auto& list, std::string_view wanted) {
    return std::find(list.begin(), list.end(), wanted) != list.end();
  };
  const bool valid = user && (is_open(user) || (has(user->flags(), "on") &&
                                                has(user->password_hashes(), login.password_hash)));
  if (!valid || now_ms() - login.used_ms > kIdleMs) {
    logins_.erase(found);
    return unknown;
  }
  login.used_ms = now_ms();
  return user;
}

void Logins::log_out(const HttpRequest& request) {
  const std::lock_guard lock(mutex_);
  logins_.erase(sha256_hex(request.header("authorization")));
}

}  // namespace syntropy
