// A node's figures in Prometheus' text format, version 0.0.4. A figure that redis_exporter has as well keeps its name.
//
// Thread safety: a pure function.
#pragma once

#include <string>

#include "server/services/health/info_fields.h"

namespace syntropy {

/// `info`: INFO everything, and in a cluster CLUSTER INFO too. A missing field gives no series.
std::string prometheus_text(const InfoFields& info);

}  // namespace syntropy
