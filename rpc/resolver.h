// Resolver: looks up host names without holding up its caller.
//
// Each name has a thread of its own while it is looked up, so a name that gets no answer delays no other,
// nor the end of the process. Nothing is cached here: see host_cache.h.
//
// Thread safety: any thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

/// The IP addresses of a host, those of IPv4 first. Never empty. kUnavailable, with the system's reason.
using ResolvedHost = Result<std::vector<std::string>>;

/// Blocks, unless `host` is an IP address.
ResolvedHost resolve_host(const std::string& host);

class Resolver {
 public:
  using Done = std::function<void(const ResolvedHost&)>;

  Resolver();
  /// No callback runs or lives on afterwards.
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  /// Calls `done` once, on any thread; for an IP address, at once. It must only pass the result on.
  void resolve(const std::string& host, Done done);

 private:
  struct Lookups;
  const std::shared_ptr<Lookups> lookups_;
};

}  // namespace syntropy
