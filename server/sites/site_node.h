// SiteNode: a node's part in a group of sites, running. The same class runs in the server and in
// tests/sites.
//
//   commits ──> SiteLog ──> LinkSender ───────────────────> other sites
//   SiteStore <── LinkReceiver <───────────────────────────
//                      │ marks
//                      v
//                   MarkBook ──> SiteUpkeep ──> the stored watermarks ──> SitePurger
//
// Every node of a linked site has one. Only that of a primary has links.
//
// Thread safety: any thread, but start() and stop() by the one that owns it. Callbacks come on the loop of
// the transport, or within stop().
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "server/cluster/known_hosts.h"
#include "server/sites/log_spill.h"
#include "server/sites/site_report.h"
#include "server/sites/site_upkeep.h"

namespace syntropy {

class SiteNode final : private TransportHandler, private CommitListener {
 public:
  /// All outlive the node; no job of `work` may be left when it goes. `transport` was made with
  /// site_bus_options() of the store's list.
  struct Parts {
    SiteStore& store;
    RowTrees& trees;
    StoreWork& work;
    Transport& transport;
    std::shared_ptr<SegmentFiles> log_files;  // for the LogSpill
    LinkEvents events = {};                   // each may be empty
  };

  SiteNode(const Parts& parts, SiteOptions options);
  ~SiteNode() override;

  Status start();
  /// Stops the transport. All waits end.
  void stop();
  void set_options(SiteOptions options);

  /// As of a moment ago.
  std::shared_ptr<const SiteReport> report() const;

  /// Sends the message to the other sites, if this node leads the channel's slot and SiteOptions::channels
  /// has it. It is dropped while a link is down or slow.
  void publish(LinkPublish publication);
  /// Asks the core peers to retire this site.
  void leave();

  // Each wait calls `done` once. A timeout of 0 is none.

  /// Until so many core sites hold this node's log as it is now. `done` gets how many do.
  void wait(uint64_t sites, uint64_t timeout_ms, std::function<void(uint64_t)> done);
  /// Until that peer's writes to the slot are here up to the moment. `done` gets 1 if so, and else 0.
  void await(SiteId site, uint16_t slot, SiteMoment moment, uint64_t timeout_ms,
             std::function<void(uint64_t)> done);
  /// Until all core peers hold this node's log as it is now, and this node all that they have now.
  /// kUnavailable says why that is not so.
  void sync(uint64_t timeout_ms, std::function<void(const Status&)> done);
  /// Compares this node's slots with the peer's, both ways. `done` gets how many rows differed; they are
  /// equal afterwards. kUnavailable: there is no link, or it has ended.
  void compare(SiteId site, std::function<void(const Result<uint64_t>&)> done);

 private:
  struct Wait {
    TimeMs deadline = 0;
    /// Returns true if it has told its outcome. With `is_last` it must.
    std::function<bool(bool is_last)> check;
  };

  Status on_message(const Remote&, uint8_t, std::string_view) override;
  void on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) override;
  Status on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) override;
  void on_stream_writable(StreamId) override { wake(); }
  void on_stream_closed(StreamId stream, const Status& why) override;
  void on_alarm(TimeMs) override { pump(); }
  void log_moved() override;

  void wake();
  void pump();
  void tick(TimeMs now);
  TimeMs idle_until(TimeMs now) const;
  bool shares(std::string_view channel) const;
  void forward(const LinkPublish& publication, const Site& from);
  void receive(const Site& from, const LinkPublish& publication);
  void share_uses();
  void add_wait(uint64_t timeout_ms, std::function<Wait()> make);
  bool holds(const Site& site, uint64_t offset) const;
  Status check_synced(const Site& site, uint64_t offset, uint64_t poll);
  PeerReport report_on(const Site& site, TimeMs now);
  void publish_report(TimeMs now);

  SiteOptions options_;
  const LinkEvents events_;
  MarkBook marks_;
  LinkContext context_;
  LogSpill spill_;
  KnownHosts hosts_{context_.transport, context_.keyspace().engine(), context_.work, "site/hosts"};
  LinkTable links_{context_};
  SiteUpkeep upkeep_{context_, links_};
  std::shared_ptr<const SiteList> list_;  // as of the last pump; null: the store isn't linked
  std::list<Wait> waits_;
  TimeMs tick_at_ = 0;     // not before
  TimeMs busy_until_ = 0;  // ticks come quickly until then
  TimeMs report_at_ = 0;
  TimeMs started_at_ = 0;
  bool lists_uses_ = false;                  // a peer evicts
  std::atomic<size_t> publishing_bytes_{0};  // that wait for the loop
  std::atomic<bool> is_woken_{false};        // a pump is on its way
  std::atomic<bool> has_log_moved_{false};   // further commits wake nobody
  TimeMs listen_at_ = UINT64_MAX;            // when they do again

  mutable std::mutex mutex_;  // guards all below
  bool is_stopped_ = false;
  std::vector<std::pair<uint64_t, std::function<Wait()>>> new_waits_;  // with their timeouts
  std::shared_ptr<const SiteReport> report_ = std::make_shared<SiteReport>();
};

}  // namespace syntropy
