#include "server/admin/dashboard/probes.h"

#include <fmt/format.h>

#include <mutex>

#include "server/admin/dashboard/metrics.h"
#include "server/commands/server/health_facts.h"
#include "server/config/bind_host.h"
#include "server/services/health/health_board.h"

namespace syntropy {

HttpResponse readiness(const ServerContext& server) {
  if (server.is_draining) return {503, "stopping\n"};
  const HealthFacts facts = health_facts(server);
  HttpResponse response{503, ""};
  for (const MachineBoard::Answer& node : server.health->machines().ask_nodes("READY"))
    response.body += node.text.value_or("node-down\n");
  if (facts.ready() && response.body.empty()) return {200, "ok\n"};
  for (const HealthProblem& problem : find_problems(facts)) {
    if (problem.level == Severity::kCritical) response.body += problem.kind + "\n";
  }
  return response;
}

Status Probes::listen(const Config& config) {
  const auto port = static_cast<uint16_t>(config.monitor.probe_port);
  if (port == 0) return {};
  for (const BindAddress& address : config.network.bind) {
    HttpServer& listener =
        listeners_.emplace_back([this](const HttpRequest& request) { return answer(request); },
                                [] { return TlsContext(); });
    const Result<std::string> host = bind_host(address);
    const Status listens = host.ok() ? listener.listen(*host, port) : host.status();
    if (listens.ok() || address.optional) continue;
    return Status::io_error(fmt::format("cannot listen on {} port {} ('probe-port'): {}",
                                        address.address, port, listens.message()));
  }
  return {};
}

void Probes::watch(ServerContext* server) {
  const std::lock_guard lock(mutex_);
  server_ = server;
}

HttpResponse Probes::answer(const HttpRequest& request) {
  if (request.path == "/livez") return {200, "ok\n"};
  const bool wants_metrics = request.path == "/metrics";
  if (request.path != "/readyz" && !wants_metrics)
    return {404, "this port has /livez, /readyz and /metrics\n"};
  const std::shared_lock lock(mutex_);
  if (server_ == nullptr) return {503, "starting or stopping\n"};
  return wants_metrics ? metrics_of(*server_) : readiness(*server_);
}

}  // namespace syntropy
