#include "server/admin/dashboard/dashboard.h"

#include "server/admin/dashboard/actions.h"
#include "server/admin/dashboard/http_server.h"
#include "server/admin/dashboard/logins.h"
#include "server/admin/dashboard/metrics.h"
#include "server/admin/dashboard/page_files.h"
#include "server/admin/dashboard/probes.h"
#include "server/admin/dashboard/survey.h"
#include "server/commands/server/health_facts.h"
#include "server/config/bind_host.h"
#include "server/config/config_store.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

using nlohmann::json;

constexpr uint64_t kCertificateKeptMs = 10'000;

// Keys and error texts may hold bytes that are not UTF-8.
HttpResponse json_response(const json& body, unsigned status = 200) {
  return {status, body.dump(-1, ' ', false, json::error_handler_t::replace), "application/json"};
}

HttpResponse error_response(unsigned status, std::string_view text) {
  return json_response({{"error", text}}, status);
}

HttpResponse error_response(const Status& error) {
  return error_response(error.is(StatusCode::kInvalidArgument) ? 400 : 409, error.message());
}

HttpResponse result_response(const Result<json>& body) {
  return body.ok() ? json_response(*body) : error_response(body.status());
}

HttpResponse login_refusal(const Status& error) {
  HttpResponse response =
      error_response(error.is(StatusCode::kUnavailable) ? 429 : 401, error.message());
  response.headers = "WWW-Authenticate: Bearer\r\n";  // "Basic" would open the browser's own dialog
  return response;
}

/// Empty if the user has them all.
std::string rights_refusal(const User& user, std::string_view commands) {
  const std::string missing = missing_right(user, commands);
  return missing.empty() ? missing
                         : fmt::format("The user '{}' may not run '{}'.", user.name(), missing);
}

HttpResponse file_response(const std::string& path) {
  const std::string name = path.size() <= 1 ? "index.html" : path.substr(1);
  const std::string_view content = page_file(name);
  if (content.empty()) return error_response(404, "There is no such page.");
  const InfoFields types = {{"html", "text/html"},
                            {"css", "text/css"},
                            {"js", "text/javascript"},
                            {"svg", "image/svg+xml"}};
  return {200, std::string(content),
          field_text(types, name.substr(name.rfind('.') + 1)) + "; charset=utf-8"};
}

Result<InfoFields> posted_fields(const HttpRequest& request) {
  // A browser doesn't send this type to another origin without asking first, and we never agree.
  const Status malformed =
      Status::invalid_argument("Send an object of strings as application/json.");
  if (!request.header("content-type").starts_with("application/json")) return malformed;
  const json body = json::parse(request.body, nullptr, /*allow_exceptions=*/false);
  if (!body.is_object()) return malformed;
  InfoFields fields;
  for (auto at = body.begin(); at != body.end(); ++at) {
    if (!at->is_string()) return malformed;
    fields[at.key()] = at->get<std::string>();
  }
  return fields;
}

json offer_json(const Actions::Offer& offer) {
  json result;
  result["plan"] = offer.id;
  result["name"] = offer.kind->name;
  result["user"] = offer.user;
  result["confirm"] = offer.plan.confirm;
  result["steps"] = json::array();
  for (const OperationStep& step : offer.plan.steps) {
    if (!step.text.empty()) result["steps"].push_back(step.text);
  }
  return result;
}

class DashboardRoutes final : public Dashboard {
 public:
  explicit DashboardRoutes(ServerContext& server) : server_(server) {}
  ~DashboardRoutes() override { stopping_ = true; }

  Status listen(const Config& config);

 private:
  Status load_certificate();
  TlsContext certificate();
  HttpResponse route(const HttpRequest& request);
  HttpResponse get(const std::string& path, const User& user);
  HttpResponse post(const HttpRequest& request);
  HttpResponse act(const InfoFields& fields, const User& user);
  HttpResponse overview(const User& user);
  std::string view_refusal(const User& user) const;
  std::string action_refusal(const ActionKind& kind, const User& user) const;

  ServerContext& server_;
  std::atomic<bool> stopping_{false};
  TlsContext tls_;  // these three belong to the thread that accepts
  TlsSettings tls_settings_;
  uint64_t tls_loaded_ms_ = 0;
  Logins logins_{server_};
  Survey survey_{server_, stopping_};
  Actions actions_{server_, stopping_};
  // Last, so that its threads end first.
  HttpServer http_{[this](const HttpRequest& request) { return route(request); },
                   [this] { return certificate(); }};
};

Result<TlsContext> load_https(TlsSettings settings) {
  settings.check = PeerCheck::kNo;  // a password is required instead (logins.h)
  return TlsContext::load(settings, TlsContext::Side::kServer);
}

Status DashboardRoutes::listen(const Config& config) {
  if (const Status usable = Dashboard::check_options(config); !usable.ok()) return usable;
  const std::string& bind = config.monitor.dashboard_bind;
  const Result<std::string> host = bind_host({bind});
  const bool secure = !config.tls.server.identity.cert_file.empty();
  if (const Status loaded = secure ? load_certificate() : Status(); !loaded.ok()) return loaded;
  const int port = config.monitor.dashboard_port;
  if (const Status bound = http_.listen(*host, static_cast<uint16_t>(port)); !bound.ok()) {
    return Status::io_error(
        fmt::format("cannot listen on {} port {}: {}. Change 'dashboard-port' or 'dashboard-bind'.",
                    bind, port, bound.message()));
  }
  logger().info("dashboard: serving {} on {} port {}", secure ? "HTTPS" : "HTTP", bind, port);
  return {};
}

Status DashboardRoutes::load_certificate() {
  tls_loaded_ms_ = server_.clock.monotonic_us() / 1000;
  tls_settings_ = server_.config.current()->tls.server;
  const Result<TlsContext> loaded = load_https(tls_settings_);
  if (loaded.ok()) tls_ = *loaded;
  return loaded.status();
}

TlsContext DashboardRoutes::certificate() {
  const bool is_old = server_.clock.monotonic_us() / 1000 - tls_loaded_ms_ > kCertificateKeptMs;
  if (tls_ && (is_old || server_.config.current()->tls.server != tls_settings_)) {
    const Status loaded = load_certificate();
    if (!loaded.ok()) logger().warn("dashboard: keeping the old certificate: {}", loaded.message());
  }
  return tls_;
}

HttpResponse DashboardRoutes::route(const HttpRequest& request) {
  if (request.method == "POST") return post(request);
  if (request.method != "GET" && request.method != "HEAD") {
    HttpResponse response = error_response(405, "Use GET, HEAD or POST.");
    response.headers = "Allow: GET, HEAD, POST\r\n";
    return response;
  }
  if (request.path == "/healthz") return readiness(server_);
  if (request.path == "/healthz/cluster") {
    const std::string kinds = survey_.problem_kinds();
    return kinds.empty() ? HttpResponse{200, "ok\n"} : HttpResponse{503, kinds};
  }
  if (request.path != "/metrics" && !request.path.starts_with("/api/"))
    return file_response(request.path);
  const Result<UserPtr> user = logins_.identify(request);
  return user.ok() ? get(request.path, **user) : login_refusal(user.status());
}

std::string DashboardRoutes::view_refusal(const User& user) const {
  return rights_refusal(user,
                        server_.cluster != nullptr ? "info cluster|info cluster|nodes" : "info");
}

std::string DashboardRoutes::action_refusal(const ActionKind& kind, const User& user) const {
  if (server_.config.current()->monitor.dashboard_read_only)
    return "Actions are off ('dashboard-read-only').";
  if (kind.needs_cluster && server_.cluster == nullptr)
    return "This node is not part of a cluster.";
  const std::string refused = view_refusal(user);
  return refused.empty() ? rights_refusal(user, kind.rights) : refused;
}

HttpResponse DashboardRoutes::get(const std::string& path, const User& user) {
  std::string refused = view_refusal(user);
  if (refused.empty() && path == "/api/slots") refused = rights_refusal(user, "cluster|slot-stats");
  if (!refused.empty()) return error_response(403, refused);
  if (path == "/metrics") return metrics_of(server_);
  if (path == "/api/cluster") return overview(user);
  if (path == "/api/slots") return result_response(survey_.slots());
  constexpr std::string_view kNodes = "/api/nodes/";
  if (!path.starts_with(kNodes)) return error_response(404, "There is no such page.");
  return result_response(survey_.node(path.substr(kNodes.size()),
                                      {missing_right(user, "slowlog|get").empty(),
                                       missing_right(user, "cluster|listsetaside").empty()}));
}

HttpResponse DashboardRoutes::post(const HttpRequest& request) {
  const std::string site = request.header("sec-fetch-site");
  if (!site.empty() && site != "same-origin")
    return error_response(403, "Requests from other sites are refused.");
  Result<InfoFields> fields = posted_fields(request);
  if (!fields.ok()) return error_response(fields.status());
  if (request.path == "/api/login") {
    const Result<std::string> token =
        logins_.log_in(request, (*fields)["user"], (*fields)["password"]);
    return token.ok() ? json_response({{"token", *token}}) : login_refusal(token.status());
  }
  if (request.path == "/api/logout") {
    logins_.log_out(request);
    return json_response(json::object());
  }
  if (request.path != "/api/actions") return error_response(404, "There is no such page.");
  const Result<UserPtr> user = logins_.identify(request);
  return user.ok() ? act(*fields, **user) : login_refusal(user.status());
}

HttpResponse DashboardRoutes::act(const InfoFields& fields, const User& user) {
  const std::string name = field_text(fields, "name");
  for (const ActionKind& kind : action_kinds()) {
    if (kind.name != name) continue;
    if (const std::string refused = action_refusal(kind, user); !refused.empty()) {
      logger().warn("dashboard: refused the action '{}': {}", name, refused);
      return error_response(403, refused);
    }
    if (fields.contains("plan")) {
      const Status started = actions_.start(kind, user.name(), fields);
      return started.ok() ? json_response(json::object(), 202) : error_response(started);
    }
    const Result<Actions::Offer> offer = actions_.plan(kind, user.name(), fields);
    return offer.ok() ? json_response(offer_json(*offer)) : error_response(offer.status());
  }
  return error_response(400, "There is no action '" + name + "'.");
}

HttpResponse DashboardRoutes::overview(const User& user) {
  Result<json> surveyed = survey_.cluster();
  if (!surveyed.ok()) return error_response(surveyed.status());
  json& body = *surveyed;
  if (!missing_right(user, "cluster|getslotmigrations").empty()) body["moves"] = json::array();
  body["user"] = user.name();
  body["may"] = json::array();
  for (const ActionKind& kind : action_kinds()) {
    if (action_refusal(kind, user).empty()) body["may"].push_back(kind.name);
  }
  body["actions"] = json::array();
  for (const Actions::Progress& progress : actions_.progress()) {
    json& action = body["actions"].emplace_back(offer_json(progress.offer));
    action["steps_done"] = progress.steps_done;
    action["ended_ms"] = progress.ended_ms;
    action["error"] = std::string(progress.outcome.message());
  }
  return json_response(body);
}

}  // namespace

Status Dashboard::check_options(const Config& config) {
  const std::string& bind = config.monitor.dashboard_bind;
  const Result<std::string> host = bind_host({bind});
  if (!host.ok()) return Status::invalid_argument("'dashboard-bind' is not an address: " + bind);
  if (!config.tls.server.identity.cert_file.empty()) return load_https(config.tls.server).status();
  if (is_loopback_ip(*host)) return {};
  return Status::invalid_argument(
      "'dashboard-bind " + bind +
      "' would send passwords over the network in plain text: set 'tls-cert-file' and "
      "'tls-key-file', or use a loopback address");
}

Result<std::unique_ptr<Dashboard>> Dashboard::open(ServerContext& server) {
  const auto config = server.config.current();
  if (config->monitor.dashboard_port == 0) return std::unique_ptr<Dashboard>();
  auto routes = std::make_unique<DashboardRoutes>(server);
  if (const Status listening = routes->listen(*config); !listening.ok()) return listening;
  return std::unique_ptr<Dashboard>(std::move(routes));
}

}  // namespace syntropy
