// Server (server.h): who gets in, and where: users, certificates and ports.
#include <spdlog/spdlog.h>

#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/node/certificates.h"
#include "server/node/server.h"
#include "storage/base/random.h"

namespace syntropy {

Status Server::open_access() {
  const auto config = config_.current();
  context_->reload_certificates = [this] { return use_certificates(*config_.current()); };
  certificate_files_ = certificate_files_state(*config);
  const Status opened = context_->access->open(
      command_catalog(), config->cluster.has_peers() ? user_broadcast() : nullptr);
  return opened.ok() ? use_certificates(*config) : opened;
}

std::function<void(std::string)> Server::user_broadcast() {
  return [this](std::string message) {
    if (cluster_) cluster_->tell_users(std::move(message));
  };
}

Status Server::use_certificates(const Config& config) {
  Result<TlsContexts::Set> loaded = load_certificates(config.tls);
  Status usable = loaded.ok() && cluster_ ? cluster_->reload_certificates(config) : loaded.status();
  if (usable.ok()) usable = sites_->reload_certificates(config);
  if (!usable.ok()) return usable;
  context_->tls->replace(std::move(*loaded));
  context_->certificates_expire_s = first_expiry_s(config);
  return usable;
}

// A certificate and its key are replaced one after the other, so a first failure mends itself.
void Server::watch_certificates() {
  const auto config = config_.current();
  const std::string state = certificate_files_state(*config);
  if (std::exchange(certificate_files_, state) == state) return;
  const Status read = use_certificates(*config);
  if (read.ok()) return spdlog::info("the certificates have changed, and were read again");
  spdlog::warn("the old certificates stay in use: {}", read.message());
}

Status Server::apply_access(const Config& previous, const Config& next) {
  if (previous.tls == next.tls && previous.cluster.tls_optional == next.cluster.tls_optional &&
      previous.site.tls == next.site.tls)
    return move_listener(previous, next);
  if (cluster_ && previous.tls.between_nodes() != next.tls.between_nodes())
    return Status::invalid_argument("in a cluster, 'tls-cluster' needs a restart of all nodes");
  if (const Status used = use_certificates(next); !used.ok()) return used;
  const Status moved = move_listener(previous, next);
  if (moved.ok()) return moved;
  if (const Status back = use_certificates(previous); !back.ok())
    spdlog::error("{}", back.message());
  return moved;
}

Status Server::move_listener(const Config& previous, const Config& next) {
  const int port = next.client_port();
  const bool same_port =
      next.network.port == previous.network.port && next.tls.port == previous.tls.port &&
      next.cluster.set_port == previous.cluster.set_port &&
      (next.cluster.set_port == 0 || next.tls.between_nodes() == previous.tls.between_nodes());
  if (!listener_ || (same_port && next.network.bind == previous.network.bind)) return Status();
  if (cluster_ && !same_port &&
      ((next.tls.between_nodes() ? next.tls.port : port) == 0 ||
       next.effective_cluster_port() > UINT16_MAX)) {
    return Status::invalid_argument(
        "a node of a cluster needs a port, up to 55535 unless 'cluster-port' is set");
  }
  if (const Status moved = listener_->move(previous, next); !moved.ok()) {
    spdlog::warn("CONFIG SET: {}", moved.message());
    return Status::invalid_argument(same_port
                                        ? "Failed to bind to specified addresses."
                                        : "Unable to listen on this port. Check server logs.");
  }
  context_->port.store(listener_->port());
  return Status();
}

Result<std::vector<std::string>> Server::hear_users(std::string_view message) {
  const uint64_t generation = context_->access->generation();
  Result<std::vector<std::string>> answers = context_->access->hear(message);
  if (context_->access->generation() != generation) close_revoked_clients(*context_);
  return answers;
}

void Server::compare_users() {
  std::string probe = cluster_ ? context_->access->probe() : "";
  if (!probe.empty()) cluster_->tell_users(std::move(probe), system_seed());
}

}  // namespace syntropy
