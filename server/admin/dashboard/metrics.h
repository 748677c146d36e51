// /metrics: a node's figures in Prometheus' text format, version 0.0.4. A figure that redis_exporter has as well keeps its name.
//
// Thread safety: any thread.
#pragma once

#include "server/admin/dashboard/http_server.h"
#include "server/execution/context.h"

namespace syntropy {

/// From INFO everything, CLUSTER INFO and the histograms. A missing field gives no series. The answer is
/// 409 if INFO fails, or is renamed.
HttpResponse metrics_of(ServerContext& server);

}  // namespace syntropy
