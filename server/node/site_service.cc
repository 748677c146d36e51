#include "server/node/site_service.h"

#include <filesystem>
#include <future>
#include <thread>
#include <utility>

#include "rpc/crypto.h"
#include "server/cluster/cluster.h"
#include "server/cluster/primary_watch.h"
#include "server/config/config_store.h"
#include "server/services/clients/pubsub.h"
#include "server/services/follower.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/snapshots.h"
#include "server/system/logger.h"
#include "storage/engine/private_files.h"
#include "storage/engine/rocks/rocks_segment_files.h"
#include "storage/upkeep/discard.h"

namespace syntropy {
namespace {

constexpr uint64_t kRetryMs = 1000;
constexpr size_t kSecretDigits = 64;
constexpr uint64_t kLeaveMs = 15'000;  // for each of the two steps

SiteOptions site_options(const Config& config, std::string address) {
  SiteOptions options;
  options.address = std::move(address);
  options.rate = config.site.rate;
  options.log_bytes = config.site.log_size;
  options.max_drift_ms = config.storage.max_clock_drift_ms;
  options.max_absence_ms = static_cast<uint64_t>(config.site.max_absence_s) * 1000;
  options.channels = config.site.channels;
  options.evicts = goes_by_use(config.eviction.policy) && config.stored_bytes_limit() != 0;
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

// A failover may still discard what has no majority.
Status await_copies(SiteHome& home) {
  const auto held = std::make_shared<std::promise<Status>>();
  home.await_copies([held](const Status& status) { held->set_value(status); });
  return held->get_future().get();
}

Status check_has_no_edges(const SiteList& list) {
  for (const Site* const site : list.peers()) {
    if (!site->is_edge()) continue;
    return Status::invalid_argument(
        fmt::format("this site is the hub of '{}': retire its edges first", site->name));
  }
  return {};
}

Status only_standalone(std::string_view action, std::string_view advice) {
  return Status::invalid_argument(fmt::format("only a standalone node can {}: {}", action, advice));
}

}  // namespace

SiteService::Links::Links(SiteBus opened, SiteStore& store, const ServerContext& server,
                          const SiteList& list, LinkEvents events)
    : site(list.self),
      has_tls(!list.authority.empty()),
      bus(std::move(opened)),
      work(server.durability),
      node({store, *server.trees, work, *bus.transport, site_log_files(*server.config.current()),
            std::move(events)},
           site_options(*server.config.current(), bus.address)) {}

SiteService::SiteService(const ServerContext& server, Host host)
    : server_(server),
      host_(std::move(host)),
      lone_store_(server.keyspace, lone_home_, [&server] { return server.disk->is_spent(); }),
      random_(system_seed()) {
  apply(*server.config.current());
}

SiteService::~SiteService() { stop(); }

void SiteService::use_cluster(Cluster& cluster) {
  cluster_home_ = std::make_unique<ClusterHome>(cluster, server_.keyspace, [this](SiteList list) {
    host_.post([this, list = std::move(list)] { adopt(list); });
  });
  cluster_home_->set_write_acks(server_.config.current()->cluster.write_acks);
  cluster_store_ = std::make_unique<SiteStore>(server_.keyspace, *cluster_home_,
                                               [this] { return server_.disk->is_spent(); });
  store_ = cluster_store_.get();
  has_offline_work_ = false;  // only a standalone node has any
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
    logger().error("sites: {}", status.message());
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
  if (running) tend_offline_work();
  if (list && running ? running->fit(*list) : !list && !running) return;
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
  const Status started = bus.ok() ? start_links(std::move(*bus), *list) : bus.status();
  if (!started.ok()) retry_at_ms_ = now_ms + kRetryMs;
  note_error(started);
}

Status SiteService::check_store() const {
  if (server_.trees == nullptr)
    return Status::invalid_argument("a site needs its trees to catch up: set 'merkle-trees yes'");
  return {};
}

Status SiteService::start_links(SiteBus bus, const SiteList& list) {
  LinkEvents events;
  events.published = [this](const Site&, const LinkPublish& publication) { deliver(publication); };
  events.lost = [this](const Site& peer, bool are_own, std::vector<SiteRow> rows) {
    std::unique_lock lock(mutex_);
    const ConflictListener listener = on_conflict_;
    lock.unlock();
    if (listener) listener(peer, are_own, std::move(rows));
  };
  auto links = std::make_shared<Links>(std::move(bus), *store_, server_, list, std::move(events));
  if (Status started = links->node.start(); !started.ok()) return started;
  logger().info("sites: links have started{}",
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
  server_.keyspace.site_log().set_options({.backlog_bytes = config.backlog_bytes()});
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

void SiteService::set_conflict_listener(ConflictListener listener) {
  const std::lock_guard lock(mutex_);
  on_conflict_ = std::move(listener);
}

void SiteService::publish(std::string_view channel, std::string_view message, bool to_shard) const {
  if (!server_.keyspace.site().is_linked() || server_.config.current()->site.channels.empty())
    return;
  if (const std::shared_ptr<Links> running = links())
    running->node.publish({std::string(channel), std::string(message), to_shard});
}

// This node leads the channel's slot. So no other node of the site sends the message on.
void SiteService::deliver(const LinkPublish& publication) const {
  const auto& [channel, message, to_shard] = publication;
  if (!to_shard && channel == kSwitchMaster) return;  // it would mislead Sentinel clients
  if (server_.has_slots()) server_.cluster->publish(channel, message, to_shard);
  to_shard ? server_.pubsub.publish_to_shard(channel, message)
           : server_.pubsub.publish(channel, message);
}

Result<HlcStamp> SiteService::delivered() const {
  const Result<HlcStamp> stored = lone_store_.delivered();
  return stored.ok() ? Result<HlcStamp>(std::max(*stored, report()->delivered)) : stored;
}

Result<UnsentKeys> SiteService::unsent(size_t max_keys) {
  const std::shared_ptr<const SiteList> list = server_.keyspace.site().list();
  if (!list) return not_a_site();
  if (store_ != &lone_store_)
    return only_standalone("list unsent keys", "'syntropy site status' shows this site's lag");
  const Result<HlcStamp> since = delivered();
  if (!since.ok()) return since.status();
  Tick tick(server_.keyspace);
  tick.begin_command(server_.clock.wall_ms(), ReadTier::kDisk);
  return list_unsent_keys(tick, write_scope_of(list->own()), *since, max_keys);
}

Status SiteService::merge_offline_work() {
  const std::lock_guard lock(offline_mutex_);
  OfflineMerge sum;
  while (has_offline_work_) {
    const Result<OfflineMerge> merged = lone_store_.merge_offline_piece();
    if (!merged.ok()) return merged.status();
    if (merged->outcome == OfflineMerge::Outcome::kWaits) break;
    has_offline_work_ = merged->outcome == OfflineMerge::Outcome::kMerged;
    if (has_offline_work_) server_.durability.note_write();
    sum.keys += merged->keys;
    sum.unknown_counters += merged->unknown_counters;
  }
  if (sum.keys != 0) logger().info("sites: the offline work on {} keys is merged", sum.keys);
  if (sum.unknown_counters != 0) {
    logger().warn(
        "sites: the group has reset {} counters long ago, so their offline increments are left out",
        sum.unknown_counters);
  }
  return {};
}

void SiteService::tend_offline_work() {
  const SiteState& site = server_.keyspace.site();
  if (!has_offline_work_ || (site.is_loading() && !site.writes_before_loading())) return;
  if (is_merging_.exchange(true)) return;
  host_.post([this] {
    const Status merged = merge_offline_work();
    note_error(merged.ok() ? merged
                           : Status::io_error("the offline work can't be merged: " +
                                              std::string(merged.message())));
    is_merging_ = false;
  });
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
  return {};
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
  // A long command that is under way must not go on without tombstones. Members are linked while they serve.
  if (store_ == &lone_store_ && !server_.keyspace.covers_dead_rows()) {
    done = host_.run_exclusively([&keyspace = server_.keyspace] {
      // A write-back that is under way may have dropped dead rows that readers, and so the trees, still see.
      const Status flushed = keyspace.engine().flush();
      return flushed.ok() ? keyspace.become_site() : flushed;
    });
  }
  if (done.ok()) done = store(list);
  if (done.ok()) done = start_links(std::move(*bus), list);
  return done.ok() ? await_copies(store_.load()->home()) : done;
}

Status SiteService::create(std::string_view name) {
  const std::lock_guard lock(change_mutex_);
  SiteStore& store = *store_;
  Status ready = store.check_create();
  if (ready.ok()) ready = check_linkable();
  if (ready.ok()) ready = check_can_found(*server_.config.current());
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
  if (!list.ok()) return list.status();
  // A second nonce would make the peers take this store for another one.
  const std::shared_ptr<const SiteList> present = server_.keyspace.site().list();
  if (present && present->self == list->self && !present->own().is_retired())
    return merge_offline_work();
  Status ready = store.check_join(*list);
  if (ready.ok()) ready = check_can_join(*server_.config.current(), *list);
  if (ready.ok()) ready = check_linkable();
  if (!ready.ok()) return ready;
  if (present && present->self == list->self)
    return Status::invalid_argument("this site was retired: ask for a new invitation");
  accept_invitation(&*list, site_facts(server_), random_);
  const Status linked = link(std::move(*list), [&](const SiteList& first) {
    const std::lock_guard stores(offline_mutex_);
    has_offline_work_ = &store == &lone_store_;
    return store.join(first);
  });
  return linked.ok() ? merge_offline_work() : linked;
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
  logger().warn("sites: this store is saved in {}, and will be emptied", saved.string());
  Status done = lone_store_.close_site();
  if (done.ok()) done = discard_keys(server_.keyspace);
  return done.ok() ? Result<std::string>(saved.string()) : done;
}

Result<OfflineWork> SiteService::find_work(const Site& own) const {
  const Result<HlcStamp> since = delivered();
  if (!since.ok()) return since.status();
  Tick tick(server_.keyspace);
  tick.begin_command(server_.clock.wall_ms(), ReadTier::kDisk);
  // With 0, the group would have had none of the keys, and deletions would be left out.
  return find_offline_work(tick, write_scope_of(own), std::max<HlcStamp>(*since, 1));
}

Result<std::string> SiteService::rejoin(std::string_view invitation, bool brings_work) {
  const std::lock_guard lock(change_mutex_);
  Result<SiteList> list = read_invitation(invitation);
  if (!list.ok()) return list.status();
  const std::shared_ptr<const SiteList> present = server_.keyspace.site().list();
  if (!present) return Status::invalid_argument("this node is no site: use 'syntropy site join'");
  if (present->self == list->self)
    return Status::invalid_argument("that invitation was used by this site: ask for a new one");
  if (store_ != &lone_store_) {
    return only_standalone(
        "rejoin",
        "back this site up, start its nodes with empty folders, and use 'syntropy site join'");
  }
  if (Status ready = check_linkable(); !ready.ok()) return ready;
  accept_invitation(&*list, site_facts(server_), random_);
  Result<std::string> saved = std::string();
  const Status done = link(std::move(*list), [&](const SiteList& first) {
    return host_.run_exclusively([&] {
      const std::lock_guard stores(offline_mutex_);
      const Result<OfflineWork> work = brings_work ? find_work(present->own()) : OfflineWork();
      saved = work.ok() ? save_and_empty() : work.status();
      Status joined = saved.ok() ? lone_store_.note_delivered(0) : saved.status();
      if (joined.ok()) joined = lone_store_.join(first);
      has_offline_work_ = true;
      return joined.ok() ? lone_store_.keep_offline_work(*work) : joined;
    });
  });
  return done.ok() ? saved : done;
}

Status SiteService::ask_to_be_retired() {
  const std::shared_ptr<SiteNode> running = node();
  if (!running) return Status::unavailable("the links of this node have not started");
  const auto synced = std::make_shared<std::promise<Status>>();
  running->sync(kLeaveMs, [synced](const Status& status) { synced->set_value(status); });
  if (Status delivered = synced->get_future().get(); !delivered.ok()) return delivered;
  running->leave();
  const uint64_t until_us = server_.clock.monotonic_us() + kLeaveMs * 1000;
  while (!server_.keyspace.site().list()->own().is_retired()) {
    if (server_.clock.monotonic_us() >= until_us)
      return Status::unavailable("no peer has retired this site in time: try again");
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return {};
}

Status SiteService::leave(bool is_forced) {
  const std::lock_guard lock(change_mutex_);
  const std::shared_ptr<const SiteList> list = server_.keyspace.site().list();
  if (!list) return not_a_site();
  if (server_.has_slots())
    return Status::invalid_argument(
        "a cluster can't leave: retire it at another site, and it serves alone");
  if (Status ready = check_linkable(); !ready.ok()) return ready;
  if (!list->own().is_retired() && !list->peers().empty()) {
    if (Status alone = check_has_no_edges(*list); !alone.ok()) return alone;
    if (const Status retired = ask_to_be_retired(); !retired.ok() && !is_forced) {
      return Status::invalid_argument(
          fmt::format("this site has not left: {}. With --force it leaves anyway, and you must "
                      "retire it at another site",
                      retired.message()));
    }
  }
  stop_links();
  const Status unlinked = store_.load()->unlink();
  return unlinked.ok() ? await_copies(store_.load()->home()) : unlinked;
}

Status SiteService::use_tls() {
  const std::lock_guard lock(change_mutex_);
  const std::shared_ptr<const SiteList> present = server_.keyspace.site().list();
  if (!present) return not_a_site();
  if (Status ready = check_linkable(); !ready.ok() || !present->authority.empty()) return ready;
  const Result<std::string> authority = read_site_authority(*server_.config.current());
  if (!authority.ok()) return authority.status();
  if (authority->empty()) {
    return Status::invalid_argument(
        "set 'site-tls-cert-file', 'site-tls-key-file' and 'site-tls-ca-cert-file' on all nodes of "
        "this site first");
  }
  SiteList list = *present;
  list.authority = *authority;
  const auto set_authority = [&authority](SiteList* stored) {
    stored->authority = *authority;
    return Status();
  };
  return link(std::move(list),
              [&](const SiteList&) { return store_.load()->change_list(set_authority); });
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
