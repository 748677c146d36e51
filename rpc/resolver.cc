#include "rpc/resolver.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "storage/base/thread_role.h"

namespace syntropy {
namespace {

constexpr size_t kMaxLookups = 256;

ResolvedHost look_up_host(const std::string& host, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* list = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &list); error != 0) {
    return Status::unavailable("cannot resolve " + host + ": " + ::gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(list, &::freeaddrinfo);
  std::vector<std::string> addresses;
  for (const addrinfo* at = list; at != nullptr; at = at->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    (void)::getnameinfo(at->ai_addr, at->ai_addrlen, text.data(), text.size(), nullptr, 0,
                        NI_NUMERICHOST);
    addresses.emplace_back(text.data());
  }
  std::stable_partition(addresses.begin(), addresses.end(),
                        [](const std::string& ip) { return ip.find(':') == std::string::npos; });
  return addresses;
}

}  // namespace

ResolvedHost resolve_host(const std::string& host) { return look_up_host(host, 0); }

struct Resolver::Lookups {
  void finish(const std::string& host, const ResolvedHost& result) {
    const std::lock_guard lock(mutex);
    for (const Done& done : waiting[host]) done(result);
    waiting.erase(host);
  }

  std::mutex mutex;  // guards `waiting`, and is held during the callbacks
  std::map<std::string, std::vector<Done>> waiting;
};

Resolver::Resolver() : lookups_(std::make_shared<Lookups>()) {}

Resolver::~Resolver() {
  const std::lock_guard lock(lookups_->mutex);
  lookups_->waiting.clear();
}

void Resolver::resolve(const std::string& host, Done done) {
  if (const ResolvedHost literal = look_up_host(host, AI_NUMERICHOST); literal.ok())
    return done(literal);
  {
    const std::lock_guard lock(lookups_->mutex);
    if (lookups_->waiting.size() >= kMaxLookups) {
      return done(Status::unavailable("too many names are being looked up"));
    }
    std::vector<Done>& waiting = lookups_->waiting[host];
    waiting.push_back(std::move(done));
    if (waiting.size() > 1) return;
  }
  try {
    std::thread([lookups = lookups_, host] {
      name_this_thread("resolver");
      lookups->finish(host, resolve_host(host));
    }).detach();
  } catch (const std::system_error& error) {
    lookups_->finish(host, Status::unavailable(error.what()));
  }
}

}  // namespace syntropy
