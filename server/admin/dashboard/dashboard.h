// Dashboard: the web page of a node, /metrics and /healthz (docs/monitoring.md).
//
//   HttpServer -> routes -> Logins               who asks, and may they?
//                        -> Survey, Actions      -> NodeCalls -> this node, or the ProxyPool
//
// Thread safety: open() and the destructor from one thread. It serves on threads of its own.
#pragma once

#include <memory>

#include "server/config/config.h"
#include "server/execution/context.h"
#include "storage/base/status.h"

namespace syntropy {

class Dashboard {
 public:
  /// Null if 'dashboard-port' is 0. The node must be running until the result is destroyed. Errors name the option to change.
  static Result<std::unique_ptr<Dashboard>> open(ServerContext& server);
  /// Refuses the address and the certificate that open() would refuse. It opens no socket.
  static Status check_options(const Config& config);
  /// Stops serving. Actions end before their next step.
  virtual ~Dashboard() = default;
};

}  // namespace syntropy
