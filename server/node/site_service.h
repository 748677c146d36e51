// SiteService: the sites of a server (server/node/server.h). While the store is linked it runs a SiteNode,
// with its bus and its threads. A store becomes linked by a command, or by its primary or another shard.
//
// Thread safety: any thread, but use_cluster() and stop() by the one that owns the server.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "server/execution/context.h"
#include "server/node/site_bus.h"
#include "server/node/store_threads.h"
#include "server/sites/cluster_home.h"
#include "server/sites/group/invitation.h"
#include "server/sites/sites.h"

namespace syntropy {

class SiteService final : public Sites {
 public:
  struct Host {
    /// Runs a job on a worker.
    std::function<void(std::function<void()>)> post;
    /// From a worker: runs the job while no request runs, and no dead row is dropped. kUnavailable: there
    /// was no such moment.
    std::function<Status(const std::function<Status()>&)> run_exclusively;
  };
  using ConflictListener = decltype(LinkEvents::lost);

  /// `server` outlives this. So must this outlive the callbacks of the server's Durability and Cluster.
  SiteService(const ServerContext& server, Host host);
  ~SiteService() override;

  /// The node has become part of a cluster. It was not linked as a standalone node.
  void use_cluster(Cluster& cluster);
  /// BroadcastListeners::receive_sites.
  Result<std::vector<std::string>> receive(const NodeId& from, std::string_view message);
  /// To be called often. Starts the links when the store has become linked.
  void tend();
  /// CONFIG SET.
  void apply(const Config& config);
  /// For new links.
  Status reload_certificates(const Config& config) const;
  /// It is called on the links' loop, until stop().
  void set_conflict_listener(ConflictListener listener);
  /// Ends the links and all waits, for good.
  void stop();

  std::shared_ptr<SiteNode> node() const override;
  std::shared_ptr<const SiteReport> report() const override;
  bool is_site_loading() const override { return store_.load()->is_site_loading(); }
  void publish(std::string_view channel, std::string_view message, bool to_shard) const override;
  bool has_offline_work() const override { return has_offline_work_; }
  Result<UnsentKeys> unsent(size_t max_keys) override;
  Status merge_offline_work() override;
  Status create(std::string_view name) override;
  Status join(std::string_view invitation) override;
  Result<std::string> rejoin(std::string_view invitation, bool brings_work) override;
  Status leave(bool is_forced) override;
  Status use_tls() override;
  Status change_list(const std::function<Status(SiteList*, Random&)>& change) override;

 private:
  struct Links {
    Links(SiteBus opened, SiteStore& store, const ServerContext& server, const SiteList& list,
          LinkEvents events);

    /// Whether these links are the ones that the list asks for.
    bool fit(const SiteList& list) const {
      return list.self == site && list.authority.empty() != has_tls;
    }

    const SiteId site;
    const bool has_tls;
    SiteBus bus;
    StoreThreads work;
    SiteNode node;
  };

  std::shared_ptr<Links> links() const;
  void note_error(const Status& status);
  void adopt(const SiteList& list);
  void tend_offline_work();
  void deliver(const LinkPublish& publication) const;
  Result<HlcStamp> delivered() const;
  // All below with change_mutex_ held.
  Status check_linkable() const;
  Result<SiteBus> open_bus(SiteList* list);
  Status link(SiteList list, const std::function<Status(const SiteList&)>& store);
  /// Whether this node, with its options, may run links for its store.
  Status check_store() const;
  Status start_links(SiteBus bus, const SiteList& list);
  void stop_links();
  Result<std::string> save_and_empty();
  Result<OfflineWork> find_work(const Site& own) const;
  Status ask_to_be_retired();

  const ServerContext& server_;
  const Host host_;
  LoneHome lone_home_;
  SiteStore lone_store_;
  std::unique_ptr<ClusterHome> cluster_home_;  // set once, before `store_` leads to the next
  std::unique_ptr<SiteStore> cluster_store_;
  std::atomic<SiteStore*> store_{&lone_store_};
  std::atomic<bool> has_offline_work_{true};  // until a look has found none
  std::atomic<bool> is_merging_{false};       // a worker has that job
  std::mutex offline_mutex_;                  // held while offline work is stored or merged

  std::mutex change_mutex_;  // held while the store becomes linked; guards the next four
  SeededRandom random_;
  bool is_stopped_ = false;
  uint64_t retry_at_ms_ = 0;                   // monotonic
  std::vector<std::shared_ptr<Links>> ended_;  // late callbacks still post to their transports

  mutable std::mutex mutex_;  // guards all below
  std::shared_ptr<Links> links_;
  ConflictListener on_conflict_;
  std::string error_;  // why the links can't start, or the list of another shard was refused
};

}  // namespace syntropy
