#include "tests/sites/site_troubles.h"

#include <fmt/format.h>

#include <algorithm>

#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kShortMs = 1500;   // three node timeouts
constexpr TimeMs kOutageMs = 4000;  // many purge intervals
constexpr TimeMs kLookMs = 10;      // less than the time between two reports of a node

// Each invitation has a number of its own.
bool is_named(const SimSite& site, const std::string& name) {
  return name == site.name || name.starts_with(site.name + "-");
}

}  // namespace

void SiteTroubles::begin() {
  for (const auto kind :
       {&SiteTroubles::part_two_sites, &SiteTroubles::isolate_site, &SiteTroubles::isolate_node,
        &SiteTroubles::kill, &SiteTroubles::lose_power, &SiteTroubles::stop_process,
        &SiteTroubles::fail_disk, &SiteTroubles::set_clock, &SiteTroubles::lose_messages,
        &SiteTroubles::fail_over, &SiteTroubles::move_slots, &SiteTroubles::pause,
        &SiteTroubles::retire, &SiteTroubles::keep_copy, &SiteTroubles::lose_disk,
        &SiteTroubles::skip_days, &SiteTroubles::rescope, &SiteTroubles::rotate_secret}) {
    if (world_.random().below(5) < 2) kinds_.push_back(kind);
  }
  for (const auto& site : world_.sites()) {
    if (site->part != SimSite::Part::kOutside) continue;
    ++figures_.joins;
    for_a_while(world_.options().trouble_ms, [this, &site] { operator_.link(*site); });
  }
  if (world_.options().loses_only_copy) lose_only_copy();
  if (!kinds_.empty()) strike();
}

void SiteTroubles::strike() {
  if (!world_.is_troubled()) return;
  // Some runs are calm enough for the watermark to rise between two troubles.
  world_.in(20 + world_.random().below(world_.options().seed % 2 == 0 ? 500 : 1500),
            [this] { strike(); });
  ++figures_.troubles;
  (this->*kinds_[world_.random().below(kinds_.size())])();
}

void SiteTroubles::for_a_while(TimeMs max_ms, std::function<void()> undo) {
  undos_[++undo_count_] = std::move(undo);
  world_.in(20 + world_.random().below(max_ms), [this, number = undo_count_] {
    if (auto due = undos_.extract(number)) due.mapped()();
  });
}

bool SiteTroubles::mend() {
  while (!undos_.empty()) undos_.extract(undos_.begin()).mapped()();
  recover_if_stalled();
  retire_if_refused();
  retire_heirs();
  if (operator_.is_idle()) operator_.retire_unused_invitations();
  if (operator_.is_idle()) operator_.resume_links();
  return operator_.is_idle();
}

bool SiteTroubles::has_lost(const LinkedNode& node, const LogMark& mark) const {
  return lost_disk_ && lost_disk_->node == &node && lost_disk_->kept && *lost_disk_->kept < mark;
}

bool SiteTroubles::have_all_joined() const {
  return std::ranges::none_of(
      world_.sites(), [](const auto& site) { return site->part == SimSite::Part::kOutside; });
}

// An edge keeps the rows that it only reads. So its hub must not lose what it has synced.
bool SiteTroubles::has_edges(const SimSite& site) const {
  return std::ranges::any_of(world_.sites(),
                             [&site](const auto& other) { return other->hub == &site; });
}

// Whether another core site has loaded all slots. The nodes of `site` run, and are linked.
bool SiteTroubles::has_source(const SimSite& site) const {
  return std::ranges::any_of(world_.sites(), [&site](const auto& other) {
    const auto knows_it = [&other](LinkedNode* node) {
      const std::shared_ptr<const SiteList> list = node->sim().keyspace().site().list();
      return list->find(other->id) != nullptr && list->is_peer(*list->find(other->id));
    };
    LinkedNode* const leader = other->hub == nullptr ? other->leader_of(0) : nullptr;
    return leader != nullptr && !leader->store().is_site_loading() &&
           std::ranges::all_of(site.nodes, knows_it);
  });
}

// --- the network ---------------------------------------------------------------------------------

void SiteTroubles::cut(const Nodes& from, const Nodes& to, int change) {
  for (LinkedNode* const sender : from) {
    for (LinkedNode* const receiver : to) {
      const std::pair way{sender->sim().host(), receiver->sim().host()};
      const bool is_cut = (cuts_[way] += change) > 0;
      is_cut ? world_.network().cut(way.first, way.second)
             : world_.network().heal(way.first, way.second);
    }
  }
}

void SiteTroubles::cut_for(const Nodes& one, const Nodes& other, TimeMs max_ms, bool is_both_ways) {
  const auto change = [=, this](int by) {
    cut(one, other, by);
    if (is_both_ways) cut(other, one, by);
  };
  change(1);
  for_a_while(max_ms, [this, change, name = one.front()->name()] {
    world_.trace("a cut of " + name + " ends");
    change(-1);
  });
}

SiteTroubles::Nodes SiteTroubles::all_but(const Nodes& nodes) const {
  Nodes others;
  for (const auto& node : world_.nodes()) {
    if (std::ranges::find(nodes, node.get()) == nodes.end()) others.push_back(node.get());
  }
  return others;
}

void SiteTroubles::part_two_sites() {
  const SimSite& one = world_.any_site();
  const SimSite& other = world_.any_site();
  if (&one == &other) return;
  world_.trace(one.name + " is cut from " + other.name);
  cut_for(one.nodes, other.nodes, kOutageMs, !world_.random().one_in(4));
}

void SiteTroubles::isolate_site() {
  const SimSite& site = world_.any_site();
  world_.trace(site.name + " is cut from all");
  cut_for(site.nodes, all_but(site.nodes), kOutageMs);
  clients_.delete_for_good(world_.any_site());
}

// Other sites may still reach a primary that its own has replaced.
void SiteTroubles::isolate_node() {
  LinkedNode& node = world_.any_node();
  Nodes others = node.site().nodes;
  std::erase(others, &node);
  const bool is_of_all = others.empty() || world_.random().one_in(2);
  world_.trace(node.name() + (is_of_all ? " is cut from all" : " is cut from its site"));
  cut_for({&node}, is_of_all ? all_but({&node}) : others, 2 * kShortMs);
}

void SiteTroubles::lose_messages() {
  SimSite& site = world_.any_site();
  world_.trace("messages are lost within " + site.name);
  site.settings.messages = {100, 50, 100, 200};
  for_a_while(kShortMs, [&site] { site.settings.messages = {}; });
}

// --- nodes ---------------------------------------------------------------------------------------

void SiteTroubles::kill() { kill_for(world_.any_node(), kShortMs); }

void SiteTroubles::kill_for(LinkedNode& node, TimeMs max_ms) {
  if (!node.sim().up()) return;
  world_.trace("kill " + node.name());
  node.sim().kill();
  for_a_while(max_ms, [this, &node] {
    world_.trace(node.name() + " starts");
    node.sim().start();
  });
}

// Of one node, or of a whole site. Nobody hears that the connections are gone.
void SiteTroubles::lose_power() {
  LinkedNode& first = world_.any_node();
  for (LinkedNode* const node : world_.random().one_in(3) ? first.site().nodes : Nodes{&first}) {
    if (!node->sim().up()) continue;
    world_.trace("power cut of " + node->name());
    cut({node}, all_but({node}), 1);
    node->sim().lose_power();
    for_a_while(kShortMs, [this, node] {
      world_.trace(node->name() + " starts");
      cut({node}, all_but({node}), -1);
      node->sim().start();
    });
  }
}

void SiteTroubles::stop_process() {
  LinkedNode& node = world_.any_node();
  if (!node.sim().running()) return;
  world_.trace(node.name() + " is stopped");
  node.sim().stop();
  for_a_while(kShortMs, [&node] {
    if (node.sim().up()) node.sim().resume();
  });
}

void SiteTroubles::fail_disk() {
  LinkedNode& node = world_.any_node();
  if (!node.sim().up()) return;
  world_.trace("the disk of " + node.name() + " fails");
  const Status error = Status::io_error("the disk fails");
  MemorySegments& log = node.sim().disk().log();
  world_.random().one_in(2) ? log.fail_next_sync(error) : log.fail_next_append(error);
  node.log_files().fail_next_append(error);
  for_a_while(kShortMs, [&node] {
    node.log_files().mend();
    if (node.sim().up()) node.sim().disk().mend();
  });
}

void SiteTroubles::lose_disk() { lose_disk_of(world_.any_node()); }

// Only if each replica of the site believes that it follows, and no operator's change is on its way. A replica
// that was cut off a moment ago still believes so.
void SiteTroubles::lose_disk_of(LinkedNode& node) {
  SimNode& sim = node.sim();
  const auto is_whole = [](LinkedNode* member) {
    SimNode& other = member->sim();
    return other.running() && other.is_member() && other.keyspace().site().is_linked() &&
           (!other.membership().primary() || other.cluster().replication().primary.state ==
                                                 ReplicationStatus::Link::State::kConnected);
  };
  const SimSite& site = node.site();
  if (site.nodes.size() == site.shards || !operator_.is_idle() ||
      !std::ranges::all_of(site.nodes, is_whole) || lost_disk_) {
    return;
  }
  lost_disk_ = LostDisk{&node, sim.membership().shard(), node.log_mark()};
  world_.trace(node.name() + " loses its disk");
  ++figures_.lost_disks;
  // At times no replica is there to take over, and only another site has the keys.
  if (world_.options().seed % 4 < 2 && has_source(site) && !std::exchange(has_lost_site_, true)) {
    for (LinkedNode* const other : site.nodes) {
      if (other->sim().membership().primary() == sim.id()) kill_for(*other, 2 * kOutageMs);
    }
  }
  sim.kill();
  sim.empty_disk();
  for_a_while(kShortMs, [&sim] { sim.start(); });
}

// The primary commits with its witness for a while, so only its own disk has those writes.
void SiteTroubles::lose_only_copy() {
  LinkedNode* const replica = any_node_that([](LinkedNode* node) {
    const SimSite& site = node->site();
    return site.is_member() && site.shards > 1 && site.nodes.size() == 2 * site.shards &&
           node->sim().membership().primary();
  });
  if (replica == nullptr) return;
  LinkedNode* const primary = any_node_that([replica](LinkedNode* node) {
    return node->sim().id() == replica->sim().membership().primary();
  });
  if (primary == nullptr) return;
  world_.trace(replica->name() + " is cut from its primary");
  cut({primary}, {replica}, 1);
  world_.in(kShortMs / 2, [=, this] { lose_disk_of(*primary); });
  world_.in(kShortMs, [=, this] { cut({primary}, {replica}, -1); });
}

// While a site is cut off.
void SiteTroubles::skip_days() {
  constexpr int64_t kDayMs = 86'400'000;
  isolate_site();
  world_.trace("days pass");
  world_.skip(kDayMs * static_cast<int64_t>(1 + world_.random().below(20)));
}

// Of all nodes of a site, and at times further than links allow.
void SiteTroubles::set_clock() {
  SimSite& site = world_.any_site();
  const int64_t ahead_ms = static_cast<int64_t>(world_.random().below(3000)) - 1500;
  world_.trace("the clocks of " + site.name + " are " + std::to_string(ahead_ms) + " ms ahead");
  const auto set = [this, &site](int64_t ms) {
    for (LinkedNode* const node : site.nodes)
      node->sim().clock().jump_to_ms(world_.skipped_ms() + ms);
  };
  set(ahead_ms);
  for_a_while(2 * kShortMs, [set] { set(0); });
}

// --- operators -----------------------------------------------------------------------------------

LinkedNode* SiteTroubles::any_node_that(const std::function<bool(LinkedNode*)>& fits) {
  Nodes nodes = all_but({});
  std::erase_if(nodes, std::not_fn(fits));
  return nodes.empty() ? nullptr : nodes[world_.random().below(nodes.size())];
}

void SiteTroubles::fail_over() {
  LinkedNode* const replica = any_node_that([](LinkedNode* node) {
    return !node->site().settings.is_standalone && node->sim().running() &&
           node->sim().membership().primary();
  });
  if (replica == nullptr) return;
  SimNode& sim = replica->sim();
  const FailoverMode mode =
      world_.random().one_in(3) ? FailoverMode::kForce : FailoverMode::kDefault;
  if (!sim.membership().fail_over(mode, sim.now()).ok()) return;
  world_.trace("failover to " + replica->name());
  ++figures_.failovers;
  sim.cluster().obey_membership();
}

void SiteTroubles::move_slots() {
  SeededRandom& random = world_.random();
  LinkedNode* const member =
      any_node_that([](LinkedNode* node) { return node->site().shards > 1; });
  if (member == nullptr) return;
  const SimSite& site = member->site();
  const auto slot = static_cast<uint16_t>(random.below(kSlotCount));
  LinkedNode* const source = site.leader_of(slot);
  LinkedNode* const target = any_node_that([&](LinkedNode* node) {
    return &node->site() == &site && node != source && node->sim().running() &&
           !node->sim().membership().epochs().slots.empty() && !node->sim().membership().primary();
  });
  if (source == nullptr || target == nullptr) return;
  const auto last = static_cast<uint16_t>(slot + random.below(kSlotCount - slot));
  const SlotRanges& own = source->sim().membership().epochs().slots;
  const SlotRanges slots = own.intersection(SlotRanges{{slot, last}});
  if (slots == own || slots.empty()) return;
  world_.trace(source->name() + " moves slots " + slots.text() + " to " + target->name());
  ++figures_.moves;
  source->sim().cluster().mover().start(slots, target->sim().id());
  source->sim().cluster().obey_membership();
}

void SiteTroubles::pause() {
  SimSite& site = world_.any_site();
  if (site.is_member() && !std::exchange(is_pausing_, true))
    operator_.pause_for(site, world_.random().below(kShortMs));
}

// Mostly a site that is away, so that only some of the others have its last writes.
void SiteTroubles::retire() {
  SimSite& site = world_.any_site();
  if (!have_all_joined() || std::exchange(has_lost_site_, true)) return;
  ++figures_.retirements;
  const SimSite& first_cut = world_.any_site();
  if (&first_cut != &site) cut_for(site.nodes, first_cut.nodes, kOutageMs);
  for_a_while(kShortMs, [this, &site] { operator_.retire(site); });
}

void SiteTroubles::rescope() {
  SimSite& edge = world_.any_site();
  if (edge.hub == nullptr || !edge.is_member() || !operator_.is_idle() || has_lost_site_) return;
  constexpr const char* kPrefixes[] = {"{t0}", "{t1}", "{t1}s", "p:", "p:h"};
  const std::string prefix = kPrefixes[world_.random().below(std::size(kPrefixes))];
  KeyScope scope = edge.scope;
  if (world_.random().one_in(2)) scope.reads.clear();
  (world_.random().one_in(3) ? scope.writes : scope.reads).push_back(prefix);
  if (scope.reads.size() > kMaxSitePrefixes || scope.writes.size() > kMaxSitePrefixes) return;
  ++figures_.rescopes;
  operator_.rescope(edge, scope);
}

void SiteTroubles::rotate_secret() {
  if (!have_all_joined() || !operator_.is_idle() || std::exchange(has_lost_site_, true)) return;
  ++figures_.rotations;
  operator_.rotate_secret();
}

void SiteTroubles::keep_copy() {
  LinkedNode* const chosen = any_node_that([this](LinkedNode* node) {
    return node->site().settings.is_standalone && node->sim().up() && !has_edges(node->site());
  });
  if (chosen == nullptr || !have_all_joined() || !operator_.is_idle() ||
      std::exchange(has_lost_site_, true)) {
    return;
  }
  LinkedNode& node = *chosen;
  world_.trace("the disk of " + node.name() + " is copied");
  is_pausing_ = true;
  const auto disk = std::make_shared<std::unique_ptr<MemoryDisk>>(node.sim().copy_disk());
  // Mostly long enough for the watermark to pass the copy.
  for_a_while(2 * kOutageMs, [this, &node, disk, number = clients_.write_count()] {
    restore_copy(node, disk, number);
  });
  clients_.delete_for_good(node.site());
}

void SiteTroubles::restore_copy(LinkedNode& node,
                                const std::shared_ptr<std::unique_ptr<MemoryDisk>>& disk,
                                size_t write_number) {
  SimNode& sim = node.sim();
  if (!sim.up()) return;
  world_.trace(node.name() + " starts from the old copy");
  ++figures_.old_copies;
  node.site().lost_clock =
      std::max(sim.keyspace().clock_stamp(), hlc_stamp(sim.clock().wall_ms(), 0));
  sim.kill();
  sim.replace_disk(std::move(*disk));
  // As forget_writer_of_copy() does.
  if (!sim.disk().open().ok() || !sim.engine().put_own(kWriterRecord, std::nullopt).ok())
    return world_.fail("the copy can't be written");
  clients_.forget_since(node, write_number);
  restored_ = &node;
  node.site().is_old_copy = true;
  find_heirs();
  sim.start();
}

// A site that compares with the old copy while it loads is an old copy too, and passes that on.
void SiteTroubles::find_heirs() {
  world_.in(kLookMs, [this] { find_heirs(); });
  for (LinkedNode* const node : all_but(restored_->site().nodes)) {
    if (node->links() == nullptr || node->site().hub != nullptr) continue;
    const std::shared_ptr<const SiteReport> report = node->links()->report();
    LoadSeen& seen = loads_[node];
    // A report may come between the end of the loading and the end of its comparison.
    if (report->is_loading) seen.loading_until = world_.now() + 10 * kLookMs;
    for (const PeerReport& peer : report->peers) {
      const auto is_it = [&peer](const SimSite* site) { return is_named(*site, peer.name); };
      uint64_t& known = seen.comparisons.try_emplace(peer.name, peer.comparisons).first->second;
      const bool compares = std::exchange(known, peer.comparisons) < peer.comparisons ||
                            peer.condition == PeerCondition::kComparing;
      const bool is_old = is_it(&restored_->site()) || std::ranges::any_of(heirs_, is_it);
      if (is_old && compares && world_.now() < seen.loading_until) heirs_.insert(&node->site());
    }
  }
}

void SiteTroubles::retire_heirs() {
  for (const auto& owned : world_.sites()) {
    SimSite* const site = owned.get();
    if (!heirs_.contains(site)) continue;
    const auto names_it = [site](const PeerReport& peer) {
      return peer.error.starts_with("the site '" + site->name + "-") &&
             peer.error.find("old copy") != std::string::npos;
    };
    const auto is_refused = [&](LinkedNode* node) {
      return node->links() != nullptr &&
             std::ranges::any_of(node->links()->report()->peers, names_it);
    };
    if (site->is_member() && std::ranges::any_of(site->nodes, is_refused)) operator_.retire(*site);
  }
}

// The other data node of the shard that has lost a disk, if a witness knows of writes that only the lost
// disk had. The witness doesn't vote for that node, so the shard can't elect. Null: the shard has lost nothing
// that a majority had, or it has a leader.
LinkedNode* SiteTroubles::survivor_behind_witness() const {
  Nodes survivors;
  LogMark witnessed;
  for (LinkedNode* const node : lost_disk_->node->site().nodes) {
    SimNode& sim = node->sim();
    if (!sim.running()) return nullptr;
    witnessed = std::max(witnessed, sim.witnessed(lost_disk_->shard));
    if (sim.membership().shard() != lost_disk_->shard) continue;
    if (sim.membership().group().leadership().has_majority) return nullptr;
    if (node != lost_disk_->node) survivors.push_back(node);
  }
  if (survivors.size() != 1) return nullptr;
  const bool is_behind = survivors.front()->log_mark() < witnessed && witnessed <= lost_disk_->log;
  return is_behind ? survivors.front() : nullptr;
}

// As docs/recovering.md says. A shard that stalls for any other reason gets no help, and fails the run.
void SiteTroubles::recover_if_stalled() {
  // A shard that can elect has done so by then (docs/guarantees.md).
  constexpr TimeMs kNodeTimeoutsToElect = 5;
  if (!lost_disk_) return;
  LinkedNode* const survivor = survivor_behind_witness();
  std::optional<TimeMs>& since = lost_disk_->stalled_since;
  if (survivor == nullptr) return since.reset();
  if (!since) since = world_.now();
  if (world_.now() < *since + kNodeTimeoutsToElect * survivor->site().settings.node_timeout) return;
  since.reset();
  const LogMark kept = survivor->log_mark();
  world_.trace(fmt::format(
      "{} has the log up to {} in round {}, and the lost disk had {} in round {}", survivor->name(),
      kept.offset, round_of(kept.term), lost_disk_->log.offset, round_of(lost_disk_->log.term)));
  if (!operator_.recover(*survivor)) return;
  ++figures_.recoveries;
  lost_disk_->kept = kept;
  clients_.forget_after(*lost_disk_->node, kept);
}

void SiteTroubles::retire_if_refused() {
  if (restored_ == nullptr || restored_->links() == nullptr || !restored_->site().is_member())
    return;
  const auto is_refused = [](const PeerReport& peer) {
    return peer.error.find("old copy") != std::string::npos;
  };
  if (std::ranges::any_of(restored_->links()->report()->peers, is_refused))
    operator_.retire(restored_->site());
}

}  // namespace syntropy::testing
