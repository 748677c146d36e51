#include "server/node/site_service.h"

#include <spdlog/spdlog.h>

#include <filesystem>
#include <future>
#include <utility>

#include "rpc/crypto.h"
#include "server/cluster/open_store.h"
#include "server/config/config_store.h"
#include "server/services/follower.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/snapshots.h"
#include "storage/engine/private_files.h"
#include "storage/engine/rocks/rocks_segment_files.h"
#include "storage/upkeep/discard.h"

namespace syntropy {
namespace {

constexpr uint64_t kRetryMs = 1000;
constexpr size_t kSecretDigits = 64;

SiteOptions site_options(const Config& config, std::string address) {
  SiteOptions options;
  options.address = std::move(address);
  options.rate = config.site.rate;
  options.log_bytes = config.site.log_size;
  options.max_drift_ms = config.storage.max_clock_drift_ms;
  options.max_absence_ms = static_cast<uint64_t>(config.site.max_absence_s) * 1000;
  if (const int interval_s = config.replication.anti_entropy_interval_s; interval_s != 0)
    options.purge_ms = static_cast<TimeMs>(interval_s) * 1000;
  return options;
}

SiteFacts site_facts(const ServerContext& server) {
  return {server.databases(), server.clock.wall_ms(), {}, server.cluster == nullptr};
}

// If the folder can't be made, the first file says so.
std::shared_ptr<SegmentFiles> site_log_files(const Config& config) {
  const std::string dir = config.storage.dir + "/site-log";
  (void)create_private_folder(dir);
  return segment_files_in(dir);
}

// A strict shard may still discard what has no majority.
Status await_copies(SiteHome& home) {
  const auto held = std::make_shared<std::promise<Status>>();
  home.await_copies([held](const Status& status) { held->set_value(status); });
  return held->get_future().get();
}

}  // namespace

SiteService::Links::Links(SiteBus opened, SiteStore& store, const ServerContext& server,
                          SiteId of_site)
    : site(of_site),
      bus(std::move(opened)),
      work(server.durability),
      node({store, *server.trees, work, *bus.transport, site_log_files(*server.config.current())},
           site_options(*server.config.current(), bus.address)) {}

SiteService::SiteService(const ServerContext& server, Host host)
    : server_(server),
      host_(std::move(host)),
      lone_store_(server.keyspace, lone_home_, [&server] { return server.disk->is_spent(); }),
      random_(system_seed()) {}

SiteService::~SiteService() { stop(); }

void SiteService::use_cluster(Cluster& cluster) {
  cluster_home_ = std::make_unique<ClusterHome>(cluster, server_.keyspace, [this](SiteList list) {
    host_.post([this, list = std::move(list)] { adopt(list); });
  });
  cluster_home_->set_write_acks(server_.config.current()->cluster.write_acks);
  cluster_store_ = std::make_unique<SiteStore>(server_.keyspace, *cluster_home_,
                                               [this] { return server_.disk->is_spent(); });
  store_ = cluster_store_.get();
}

Result<std::vector<std::string>> SiteService::receive(const NodeId& from,
                                                      std::string_view message) {
  if (store_ == &lone_store_) return std::vector<std::string>();
  return cluster_home_->receive(from, message);
}

void SiteService::adopt(const SiteList& list) {
  const std::lock_guard lock(change_mutex_);
  const Status adopted = is_stopped_ ? Status() : store_.load()->adopt(list);
  if (adopted.ok() || adopted.is(StatusCode::kUnavailable)) return;  // the list comes again
  note_error(Status::invalid_argument(fmt::format("this shard can't be part of the site '{}': {}",
                                                  list.own().name, adopted.message())));
}

void SiteService::note_error(const Status& status) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(error_, status.message()) != status.message() && !status.ok())
    spdlog::error("sites: {}", status.message());
}

std::shared_ptr<SiteService::Links> SiteService::links() const {
  const std::lock_guard lock(mutex_);
  return links_;
}

std::shared_ptr<SiteNode> SiteService::node() const {
  const std::shared_ptr<Links> running = links();
  return running ? std::shared_ptr<SiteNode>(running, &running->node) : nullptr;
}

std::shared_ptr<const SiteReport> SiteService::report() const {
  const std::lock_guard lock(mutex_);
  if (auto report = links_ ? links_->node.report() : nullptr; report && !report->name.empty())
    return report;
  auto report = std::make_shared<SiteReport>();
  if (const std::shared_ptr<const SiteList> list = server_.keyspace.site().list()) {
    const Site& own = list->own();
    *report = {own.name, own.is_edge(), own.is_retired(), server_.keyspace.site().is_loading()};
  }
  report->node_error = error_;
  return report;
}

void SiteService::tend() {
  const std::shared_ptr<const SiteList> list = server_.keyspace.site().list();
  const std::shared_ptr<Links> running = links();
  if ((list ? list->self : 0) == (running ? running->site : 0)) return;
  const std::unique_lock lock(change_mutex_, std::try_to_lock);
  const uint64_t now_ms = server_.clock.monotonic_us() / 1000;
  if (!lock || is_stopped_ || now_ms < retry_at_ms_ || running != links()) return;
  stop_links();
  if (!list) return;
  // First the store, because a node that has lost its options has lost its port for sites too.
  const Status fits = check_store();
  Result<SiteBus> bus = fits.ok() ? open_site_bus(*server_.config.current(), server_.port, *list,
                                                  server_.keyspace.site(), random_)
                                  : fits;
  const Status started = bus.ok() ? start_links(std::move(*bus), list->self) : bus.status();
  if (!started.ok()) retry_at_ms_ = now_ms + kRetryMs;
  note_error(started);
}

Status SiteService::check_store() const {
  if (server_.trees == nullptr)
    return Status::invalid_argument("a site needs its trees to catch up: set 'merkle-trees yes'");
  // A member that speaks for its whole site would let the peers purge what the other members lack.
  if (const Result<bool> is_member = knows_other_members(server_.engine);
      server_.cluster == nullptr && (!is_member.ok() || *is_member)) {
    return Status::invalid_argument(
        "this store belongs to a cluster or a replica set, and can't speak for its site alone: "
        "start it with its options");
  }
  return {};
}

Status SiteService::start_links(SiteBus bus, SiteId site) {
  auto links = std::make_shared<Links>(std::move(bus), *store_, server_, site);
  if (Status started = links->node.start(); !started.ok()) return started;
  spdlog::info("sites: links have started{}",
               links->bus.address.empty() ? "" : " at " + links->bus.address);
  const std::lock_guard lock(mutex_);
  links_ = std::move(links);
  error_.clear();
  return {};
}

void SiteService::stop_links() {
  std::unique_lock lock(mutex_);
  std::shared_ptr<Links> links = std::exchange(links_, nullptr);
  lock.unlock();
  if (!links) return;
  links->node.stop();
  links->work.stop();
  ended_.push_back(std::move(links));
}

void SiteService::stop() {
  const std::lock_guard lock(change_mutex_);
  is_stopped_ = true;
  stop_links();
}

void SiteService::apply(const Config& config) {
  if (store_ != &lone_store_) cluster_home_->set_write_acks(config.cluster.write_acks);
  if (const std::shared_ptr<Links> running = links())
    running->node.set_options(site_options(config, running->bus.address));
}

Status SiteService::reload_certificates(const Config& config) const {
  const std::shared_ptr<Links> running = links();
  const std::shared_ptr<const SiteList> list = server_.keyspace.site().list();
  if (!running || !list) return {};
  const Result<TlsFiles> files = site_certificates(config, *list);
  return files.ok() ? running->bus.transport->reload_tls(*files) : files.status();
}

Status SiteService::check_linkable() const {
  if (is_stopped_) return Status::unavailable("this node is shutting down");
  if (const Status fits = check_store(); !fits.ok()) return fits;
  if (server_.follower != nullptr && server_.follower->mode() != Follower::Mode::kNone)
    return Status::invalid_argument("this node follows a redis-server: send REPLICAOF NO ONE");
  if (store_ == &lone_store_) return {};
  if (!cluster_home_->slots().led.contains(uint16_t{0}))
    return Status::unavailable(
        "send this to the primary that serves slot 0, as 'syntropy site' does");
  return cluster_home_->check_linkable();
}

// Also gives the list the address of this node.
Result<SiteBus> SiteService::open_bus(SiteList* list) {
  Result<SiteBus> bus = open_site_bus(*server_.config.current(), server_.port, *list,
                                      server_.keyspace.site(), random_);
  if (bus.ok() && !bus->address.empty()) list->find(list->self)->addresses = {bus->address};
  return bus;
}

// The bus comes first, so that a wrong option leaves the store as it is.
Status SiteService::link(SiteList list, const std::function<Status(const SiteList&)>& store) {
  stop_links();
  Result<SiteBus> bus = open_bus(&list);
  if (!bus.ok()) return bus.status();
  if (list.sites.size() == 1 && bus->address.empty())
    return Status::invalid_argument("other sites must reach the founder: set 'site-port'");
  Status done;
  if (server_.keyspace.replication_log() == nullptr) {
    ReplicationLogOptions options;
    options.backlog_bytes = server_.config.current()->backlog_bytes();
    done = host_.run_exclusively(
        [&] { return server_.keyspace.start_replication(options, LineageId::random(random_)); });
  }
  if (done.ok()) done = store(list);
  if (done.ok()) done = start_links(std::move(*bus), list.self);
  return done.ok() ? await_copies(store_.load()->home()) : done;
}

Status SiteService::create(std::string_view name) {
  const std::lock_guard lock(change_mutex_);
  SiteStore& store = *store_;
  Status ready = store.check_create();
  if (ready.ok()) ready = check_linkable();
  if (!ready.ok()) return ready;
  Result<SiteList> list =
      found_group(name, secure_random_hex(kSecretDigits), site_facts(server_), random_);
  if (!list.ok()) return list.status();
  Result<std::string> authority = read_site_authority(*server_.config.current());
  if (!authority.ok()) return authority.status();
  list->authority = std::move(*authority);
  return link(std::move(*list), [&store](const SiteList& first) { return store.create(first); });
}

Status SiteService::join(std::string_view invitation) {
  const std::lock_guard lock(change_mutex_);
  SiteStore& store = *store_;
  Result<SiteList> list = read_invitation(invitation);
  Status ready = list.ok() ? store.check_join() : list.status();
  if (ready.ok()) ready = check_linkable();
  if (!ready.ok()) return ready;
  // A second nonce would make the peers take this store for another one.
  const std::shared_ptr<const SiteList> present = server_.keyspace.site().list();
  if (present && present->self == list->self) return {};
  accept_invitation(&*list, site_facts(server_), random_);
  return link(std::move(*list), [&store](const SiteList& first) { return store.join(first); });
}

// The saved store leaves the folder of snapshots, where newer ones would replace it.
Result<std::string> SiteService::save_and_empty() {
  namespace fs = std::filesystem;
  if (Status saved = server_.snapshots.save(); !saved.ok()) return saved;
  const std::vector<std::string> names = server_.snapshots.list();
  if (names.empty()) return Status::io_error("the snapshot was made, and can't be found");
  const fs::path dir = server_.config.current()->storage.dir;
  const fs::path saved = dir / ("before-rejoin-" + names.back());
  std::error_code error;
  fs::rename(dir / "snapshots" / names.back(), saved, error);
  if (error) return Status::io_error(fmt::format("{}: {}", saved.string(), error.message()));
  spdlog::warn("sites: this store is saved in {}, and will be emptied", saved.string());
  Status done = lone_store_.close_site();
  if (done.ok()) done = discard_keys(server_.keyspace);
  return done.ok() ? Result<std::string>(saved.string()) : done;
}

Result<std::string> SiteService::rejoin(std::string_view invitation) {
  const std::lock_guard lock(change_mutex_);
  Result<SiteList> list = read_invitation(invitation);
  if (!list.ok()) return list.status();
  const std::shared_ptr<const SiteList> present = server_.keyspace.site().list();
  if (!present) return Status::invalid_argument("this node is no site: use 'syntropy site join'");
  if (present->self == list->self)
    return Status::invalid_argument("that invitation was used by this site: ask for a new one");
  if (store_ != &lone_store_) {
    return Status::invalid_argument(
        "only a standalone node can rejoin: back this site up, start its nodes with empty folders, "
        "and "
        "use 'syntropy site join'");
  }
  if (Status ready = check_linkable(); !ready.ok()) return ready;
  accept_invitation(&*list, site_facts(server_), random_);
  Result<std::string> saved = std::string();
  const Status done = link(std::move(*list), [&](const SiteList& first) {
    return host_.run_exclusively([&] {
      saved = save_and_empty();
      return saved.ok() ? lone_store_.join(first) : saved.status();
    });
  });
  return done.ok() ? saved : done;
}

Status SiteService::change_list(const std::function<Status(SiteList*, Random&)>& change) {
  const std::lock_guard lock(change_mutex_);
  SiteStore& store = *store_;
  if (!server_.keyspace.site().is_linked()) return not_a_site();
  if (!store.home().slots().led.contains(uint16_t{0}))
    return Status::unavailable(
        "send this to the primary that serves slot 0, as 'syntropy site' does");
  const Status changed = store.change_list([&](SiteList* list) { return change(list, random_); });
  return changed.ok() ? await_copies(store.home()) : changed;
}

}  // namespace syntropy
