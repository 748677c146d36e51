#include "server/cluster/own_address.h"

#include <algorithm>

namespace syntropy {
namespace {

constexpr TimeMs kPauseMs = 5000;  // longer than a dial that nobody answers

}  // namespace

bool OwnAddress::is_loopback(const std::string& host) {
  return host.starts_with("127.") || host == "::1";
}

bool OwnAddress::doubt(const std::string& told, const std::string& seen,
                       const std::vector<std::string>& listening, TimeMs now) {
  if (now < next_at_) return false;
  next_at_ = now + kPauseMs;
  moved_ = false;
  hosts_ = {told};
  const auto add = [&](const std::string& host) {
    if (host.empty() || (is_loopback(host) && !is_loopback(told))) return;
    if (std::find(hosts_.begin(), hosts_.end(), host) == hosts_.end()) hosts_.push_back(host);
  };
  add(seen);
  for (const std::string& host : listening) add(host);
  return true;
}

std::string OwnAddress::answered(const std::string& host, bool itself) {
  if (hosts_.empty() || host != hosts_.front()) return {};
  if (itself) {
    hosts_.clear();
    return moved_ ? host : std::string();
  }
  hosts_.pop_front();
  moved_ = true;
  return {};
}

}  // namespace syntropy
