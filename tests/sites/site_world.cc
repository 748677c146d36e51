#include "tests/sites/site_world.h"

#include <fmt/format.h>

#include <utility>

#include "server/cluster/replication/term_lineage.h"
#include "server/sites/group/invitation.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kSitesStartMs = 10'000;
constexpr TimeMs kTendMs = 100;
constexpr TimeMs kNeverMs = 3'600'000;

// Shards, and nodes in each. A shard of two fails over only if another shard hosts its witness.
constexpr std::pair<size_t, size_t> kShapes[] = {{1, 1}, {1, 1}, {1, 1}, {1, 1}, {1, 2}, {1, 3},
                                                 {1, 3}, {2, 1}, {2, 2}, {3, 1}, {3, 2}, {2, 3}};
constexpr size_t kMaxCoreNodes = 8;

}  // namespace

LinkedNode* SimSite::leader_of(uint16_t slot) const {
  for (LinkedNode* const node : nodes) {
    if (node->leads(slot)) return node;
  }
  return nullptr;
}

KeyScope SimSite::own_scope() const {
  SimNode& node = nodes.front()->sim();
  const std::shared_ptr<const SiteList> list = node.up() ? node.keyspace().site().list() : nullptr;
  return list ? list->own().scope : scope;
}

LinkedNode::LinkedNode(SiteWorld& world, SimSite& site, size_t index)
    : world_(world),
      site_(site),
      random_(world.random().next()),
      sim_(index, world.network(), site.settings, random_.next(), world.watch()) {
  sim_.set_tenant(this);
}

LinkedNode::~LinkedNode() { sim_.kill(); }

bool LinkedNode::serves(uint16_t slot) {
  if (!leads(slot) || !(site_.settings.is_standalone || sim_.serves(slot))) return false;
  // A restarted primary claims its slots before it is elected. Until then it admits no request, and shows its log
  // only as far as it knows that to be committed.
  if (!sim_.is_writer()) return false;
  const SiteState& state = sim_.keyspace().site();
  return state.is_linked() && !state.is_loading(slot);
}

LogMark LinkedNode::log_mark() {
  if (site_.settings.is_standalone) return {};
  const LogPosition position = sim_.log().position();
  return {term_of(position), position.offset, /*is_whole=*/true};
}

void LinkedNode::begin_life() {
  home_ = std::make_unique<LoneHome>();
  if (!site_.settings.is_standalone) {
    const auto adopt = [this](const SiteList& list) {
      sim_.work().change([this, list] {
        const Status adopted = store_->adopt(list);
        if (adopted.is(StatusCode::kInvalidArgument))
          world_.fail(name() + " refuses the list of its site: " + std::string(adopted.message()));
      });
    };
    auto home = std::make_unique<ClusterHome>(sim_.cluster(), sim_.keyspace(), adopt);
    cluster_home_ = home.get();
    home_ = std::move(home);
  }
  store_ = std::make_unique<SiteStore>(sim_.keyspace(), *home_);
  tend();
}

// As the server's timer does, and the thread of its trees.
void LinkedNode::tend() {
  sim_.process().in(kTendMs, [this] { tend(); });
  (void)sim_.trees().make_ready();
  if (const std::shared_ptr<const SiteList> list = links_ ? nullptr : sim_.keyspace().site().list())
    start_links(*list);
}

void LinkedNode::end_regular_comparisons() {
  if (links_ != nullptr && std::exchange(link_options_.compare_ms, kNeverMs) != kNeverMs)
    links_->set_options(link_options_);
}

void LinkedNode::start_links(const SiteList& list) {
  BusOptions bus = site_bus_options(list, sim_.keyspace().site(), random_);
  bus.limits.handshake_ms = bus.limits.unacknowledged_ms = 1500;
  static const MessageTrouble kNoTrouble;  // links are streams
  const FaultyTransport::Watch watch{
      {},
      [this](const Status& why) {
        world_.fail(name() + " doesn't understand: " + std::string(why.message()));
      },
      [this] { world_.fail(name() + " wants to be woken again and again, at one moment"); }};
  transport_ = std::make_unique<FaultyTransport>(
      sim_.process(), sim_.host(), bus, [this] { return sim_.now(); }, kNoTrouble, random_, watch);
  work_ =
      std::make_unique<VirtualWork>(sim_.process(), sim_.engine(), site_.settings.sync, random_);
  SiteOptions options = world_.link_options();
  if (site_.hub == nullptr) options.address = address();
  options.purge_ms *=
      1 + random_.below(2);  // so that one site has purged what another one still has
  link_options_ = options;
  links_ = std::make_unique<SiteNode>(
      SiteNode::Parts{*store_, sim_.trees(), *work_, *transport_, log_files_}, options);
  Status started = site_.hub == nullptr ? transport_->listen({sim_.host(), kSitePort}) : Status();
  if (started.ok()) started = links_->start();
  if (!started.ok())
    world_.fail(name() + " can't start its links: " + std::string(started.message()));
}

void LinkedNode::end_life() {
  if (!site_.settings.is_standalone) {
    const auto& epochs = sim_.membership().epochs();
    site_.past_epochs.raise(SlotStamps(epochs.slots, epochs.config_epoch));
  }
  if (links_) links_->stop();
  work_.reset();
  links_.reset();
  transport_.reset();
  store_.reset();
  cluster_home_ = nullptr;
  home_.reset();
}

Result<std::vector<std::string>> LinkedNode::receive_sites(const NodeId& from,
                                                           std::string_view message) {
  return cluster_home_->receive(from, message);
}

SiteWorld::SiteWorld(const SiteSimulationOptions& options)
    : options_(options), random_(options.seed), network_(random_.next()) {
  network_.run_until(kSitesStartMs);
  watch_.violation = [this](const std::string& what) { fail(what); };
  watch_.sent = [](SimNode&, const NodeId&, uint8_t, std::string_view) {};
  draw_link_options();
  const size_t cores = random_.one_in(8) ? 4 : 2 + random_.below(2);
  for (size_t i = 0; i < cores; ++i) {
    auto [shards, copies] = kShapes[random_.below(std::size(kShapes))];
    if (nodes_.size() + shards * copies > kMaxCoreNodes) shards = copies = 1;
    if (i == 0 && options_.was_standalone) shards = 1;
    add_site(std::string(1, static_cast<char>('a' + i)), shards, copies);
  }
  for (uint64_t i = 0, edges = random_.below(3); i < edges; ++i) {
    SimSite& edge = add_site("edge" + std::to_string(i), 1, 1);
    edge.hub = sites_[random_.below(cores)].get();
    edge.scope.writes = {random_.one_in(4) ? "p:" : "{t" + std::to_string(random_.below(2)) + "}"};
    if (random_.one_in(6)) std::swap(edge.scope.reads, edge.scope.writes);
    if (random_.one_in(2)) edge.scope.reads.emplace_back(random_.one_in(2) ? "p:" : "{t0}");
  }
  set_distances();
}

SiteWorld::~SiteWorld() = default;

void SiteWorld::draw_link_options() {
  SiteOptions& options = link_options_;
  options.max_drift_ms = 1000;
  options.purge_ms = 400 + 200 * random_.below(3);
  // Mostly never, because it would mend what the log has got wrong.
  options.compare_ms = random_.one_in(5) ? 1500 : kNeverMs;
  options.heartbeat_ms = options.edge_heartbeat_ms = 250;
  options.retry_ms = 150;
  options.edge_pace_ms = 20;
  options.batch_bytes = random_.one_in(2) ? 256 : 4096;
  options.window_bytes = 4 * options.batch_bytes;
  options.segment_bytes = 1024;
  options.log_bytes = random_.one_in(2) ? 1024 * 1024 : random_.below(3) * 4096;
  if (random_.one_in(2)) {
    options.pull = {.whole_bytes = 512, .commit_bytes = 256};
    has_large_comparisons_ = true;
  }
}

SimSite& SiteWorld::add_site(const std::string& name, size_t shards, size_t copies) {
  SimSite& site = *sites_.emplace_back(std::make_unique<SimSite>());
  site.name = name;
  site.shards = shards;
  SimSettings& settings = site.settings;
  settings.is_standalone = shards * copies == 1;
  settings.node_timeout = 500;
  // A member of a shard syncs each write.
  const bool syncs_later = settings.is_standalone && random_.one_in(2);
  settings.sync = syncs_later ? SyncPolicy::kEverySecond : SyncPolicy::kAlways;
  settings.backlog_bytes = random_.one_in(2) ? 64 * 1024 : 4 * 1024;
  // In two runs of three, collections are spread: at once, or when they have some elements.
  if (options_.seed % 3 != 0) settings.part_limits.elements = options_.seed / 3 % 7;
  settings.part_limits.string_bytes = settings.part_limits.changed_string_bytes;
  if (options_.seed % 4 != 0) settings.min_patch_saving = 1;  // most rows here are short
  settings.spool_step_ms = 50;
  for (size_t i = 0; i < shards * copies; ++i)
    site.nodes.push_back(
        nodes_.emplace_back(std::make_unique<LinkedNode>(*this, site, nodes_.size())).get());
  return site;
}

void SiteWorld::set_distances() {
  for (const auto& from : sites_) {
    for (const auto& to : sites_) {
      if (from == to) continue;
      const uint64_t ms = 2 + random_.below(40);
      for (LinkedNode* const sender : from->nodes) {
        for (LinkedNode* const receiver : to->nodes)
          network_.set_link(sender->sim().host(), receiver->sim().host(), ms, ms / 4);
      }
    }
  }
}

bool SiteWorld::run_until(const std::function<bool()>& done, TimeMs max_ms) {
  const auto is_over = [this] { return !violation_.empty(); };
  for (const TimeMs limit = now() + max_ms; !is_over();
       (void)network_.run_until(is_over, now() + 100)) {
    if (done()) return true;
    if (now() >= limit) break;
  }
  return false;
}

void SiteWorld::skip(int64_t ms) {
  skipped_ms_ += ms;
  for (const auto& node : nodes_) node->sim().clock().jump_to_ms(skipped_ms_);
}

void SiteWorld::fail(const std::string& what) {
  if (!violation_.empty()) return;
  violation_ = fmt::format("at {} ms: {}", now(), what);
  trace(violation_);
}

void SiteWorld::trace(const std::string& what) const {
  if (options_.trace) fmt::print("{:8} {}\n", now(), what);
}

}  // namespace syntropy::testing
