// Probes: /livez, /readyz and /metrics on `probe-port`, in plain HTTP and without a login.
//
//   /livez    200 while the process answers, also while its shard is down or its store opens
//   /readyz   200 if HealthFacts::ready(); else 503, with the kinds of the problems
//   /metrics  as on the dashboard's port (metrics.h). It names no key
//
// Thread safety: any thread.
#pragma once

#include <list>
#include <shared_mutex>

#include "server/admin/dashboard/http_server.h"
#include "server/config/config.h"
#include "server/execution/context.h"

namespace syntropy {

/// The answer of /readyz, and of the dashboard's /healthz. It names no address and no path.
HttpResponse readiness(const ServerContext& server);

class Probes {
 public:
  /// Once. Does nothing without a `probe-port`. The error names the address.
  Status listen(const Config& config);
  /// Null: the node is starting or stopping. The context must live until the next call.
  void watch(ServerContext* server);

 private:
  HttpResponse answer(const HttpRequest& request);

  std::shared_mutex mutex_;  // guards server_
  ServerContext* server_ = nullptr;
  std::list<HttpServer> listeners_;
};

}  // namespace syntropy
