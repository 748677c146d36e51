// Server (server.h): who gets in, and where: users, certificates and ports.

#include <boost/asio/post.hpp>

#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/node/bus_guard.h"
#include "server/node/certificates.h"
#include "server/node/server.h"
#include "server/node/settings_check.h"
#include "server/services/access/user_files.h"
#include "server/services/settings/settings_keeper.h"
#include "server/services/upkeep/evictor.h"
#include "server/system/logger.h"

namespace syntropy {

Status Server::open_access() {
  const auto config = config_.current();
  context_->reload_certificates = [this] { return use_certificates(*config_.current()); };
  certificate_files_ = certificate_files_state(*config);
  if (has_default_without_channels(config->security))
    logger().warn("the line 'user default' allows no channels. For Pub/Sub, add '&*' to it");
  Status opened = context_->access->open(command_catalog());
  if (!opened.ok()) return opened;
  const Result<StartSettings> start = read_start_settings(
      *config, context_->access->users(), context_->access->catalog(), clock_.wall_ms());
  opened = start.ok() ? check_start_settings(*start, keyspace_.get()) : start.status();
  if (!opened.ok()) return opened;
  context_->settings->table().set_listener([this] {
    if (cluster_) cluster_->review_settings();
    tend_settings();
  });
  const auto await = [this](SettingsGoal goal) {
    return cluster_->await_settings(goal, config_.current()->cluster.node_timeout_ms);
  };
  context_->settings->open(*start, await, std::bind_front(&Server::check_bus, this));
  context_->evictor->open(config->storage.dir);
  return use_certificates(*config_.current());
}

// Without a cluster, the options may be those with which the node is to become a member.
Status Server::check_bus(const Config& config, const Users& users) const {
  return context_->cluster != nullptr ? cluster_->check_guard(config, users)
                                      : check_bus_at_start(config, users);
}

// A member whose own bus is on loopback accepts a password, and shares it with this node. This node must
// ask its clients for that password, so it has to close its bus.
void Server::review_bus() {
  const bool must_confine =
      cluster_->is_exposed(*config_.current()) && clients_need_password(context_->access->users());
  if (!context_->settings->note_bus_confined(must_confine)) return;
  cluster_->confine_to_loopback(must_confine);
  if (!must_confine) return logger().info("the bus is open to other machines again");
  logger().error("the bus is closed to other machines: {}",
                 check_bus(*config_.current(), context_->access->users()).message());
}

Result<std::string> Server::run_secret_request(const SecretRequest& request) {
  const Status guarded =
      cluster_->check_guard(*config_.current(), context_->access->users(), request);
  if (!guarded.ok()) return guarded;
  return cluster_->run(request);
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
  if (read.ok()) return logger().info("the certificates have changed, and were read again");
  logger().warn("the old certificates stay in use: {}", read.message());
}

Status Server::apply_access(const Config& previous, const Config& next) {
  if (previous.tls == next.tls && previous.cluster.tls_optional == next.cluster.tls_optional &&
      previous.site.tls == next.site.tls)
    return move_listener(previous, next);
  if (context_->cluster != nullptr && bus_requires_tls(previous)) {
    if (const Status guarded = check_bus(next, context_->access->users()); !guarded.ok())
      return guarded;
  }
  if (cluster_ && previous.tls.between_nodes() != next.tls.between_nodes())
    return Status::invalid_argument("in a cluster, 'tls-cluster' needs a restart of all nodes");
  if (const Status used = use_certificates(next); !used.ok()) return used;
  const Status moved = move_listener(previous, next);
  if (moved.ok()) return moved;
  if (const Status back = use_certificates(previous); !back.ok())
    logger().error("{}", back.message());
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
    logger().warn("CONFIG SET: {}", moved.message());
    return Status::invalid_argument(same_port
                                        ? "Failed to bind to specified addresses."
                                        : "Unable to listen on this port. Check server logs.");
  }
  context_->port.store(listener_->port());
  return Status();
}

void Server::tend_settings() {
  // Until the node has started, it may not know that it is a replica, and must evict nothing.
  if (context_->sites == nullptr || stopping_) return;
  const bool may_confine =
      context_->cluster != nullptr &&
      (cluster_->is_exposed(*config_.current()) || context_->settings->is_bus_confined());
  if (!may_confine && !context_->settings->is_due()) return;
  if (are_settings_due_.exchange(true)) return;
  settings_thread_.post([this] {
    are_settings_due_ = false;
    const uint64_t generation = context_->access->generation();
    const uint64_t options = config_.generation();
    context_->settings->tend();
    if (context_->cluster != nullptr) review_bus();
    // A new limit is checked against the data as they are now, before more writes arrive.
    if (config_.generation() != options) upkeep_->tend_evictor();
    if (context_->access->generation() != generation) close_revoked_clients(*context_);
  });
}

}  // namespace syntropy
