#include "tests/simulation/world.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "storage/base/slot.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/local_keys.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kStartMs = 10'000;

SimSettings settings_for(const Mix& mix, WorldFault fault, MemoryDns& dns) {
  SimSettings settings;
  if (mix.names) settings.dns = &dns;
  settings.node_timeout = mix.node_timeout_ms;
  settings.replication_timeout_ms = mix.replication_timeout_ms;
  settings.sync = mix.sync;
  settings.backlog_bytes = mix.backlog_bytes;
  if (mix.row_elements) settings.part_limits.elements = *mix.row_elements;
  if (mix.long_rows)
    settings.row_cache_bytes = size_t{16} << 20;  // only a cached row changes in place
  if (mix.has_long_writes()) {
    settings.part_limits.tick_changes = settings.part_limits.chunk_changes = 2;
    settings.spool_step_ms = mix.spool_step_ms;
    settings.jobs_take_spool_steps = true;
  }
  if (mix.is_set())
    settings.declare({"set", 1, static_cast<uint32_t>(mix.nodes() - 1)}, mix.nodes());
  if (mix.witness) settings.places[2].is_witness = true;
  settings.syncs_lie = fault == WorldFault::kSyncsLie;
  settings.replicas_purge_early = fault == WorldFault::kEarlyPurge;
  settings.no_linger = fault == WorldFault::kNoLinger;
  return settings;
}

}  // namespace

bool Past::may_have_flushed(uint16_t slot, TimeMs since) const {
  return std::ranges::any_of(
      flushes, [&](const Flush& flush) { return flush.at >= since && flush.slots.contains(slot); });
}

World::World(const SimulationOptions& options)
    : options_(options),
      mix_(draw_mix(options.seed, options.narrowing)),
      random_(options.seed),
      deletions_random_(~options.seed),
      network_(random_.next()),
      settings_(settings_for(mix_, options.world_fault, dns_)),
      observer_([this](std::string what) { fail(std::move(what)); },
                [this](uint16_t slot, TimeMs since, std::string what) {
                  fail_unless_rolled_back({slot, since, now()}, std::move(what));
                },
                [this](uint16_t slot) { return claimed_out_of_reach(slot); }) {
  network_.run_until(kStartMs);
  network_.set_latency_ms(1);
  watch_.violation = [this](std::string what) { fail(std::move(what)); };
  watch_.sent = [this](SimNode& from, const NodeId& to, uint8_t type, std::string_view payload) {
    const uint64_t state[] = {figures_.trace_hash, network_.now(), from.index(), type};
    figures_.trace_hash =
        XXH3_64bits_withSeed(payload.data(), payload.size(), XXH3_64bits(state, sizeof(state)));
    observer_.sent(from, to, type, payload);
  };
  for (size_t i = 0; i < mix_.nodes(); ++i) add_node();
}

SimNode& World::add_node() {
  nodes_.push_back(
      std::make_unique<SimNode>(nodes_.size(), network_, settings_, random_.next(), watch_));
  return *nodes_.back();
}

World::~World() {
  for (auto& node : nodes_) node->kill();
}

void World::fail(std::string what) {
  if (over() || what.find(options_.only) == std::string::npos) return;
  violation_ = "at " + std::to_string(network_.now()) + " ms: " + std::move(what);
  trace(violation_);
  if (options_.trace) trace_nodes();
}

void World::fail_unless_rolled_back(const Loss& loss, std::string what) {
  if (!excuses_.may_allow(loss)) return fail(std::move(what));
  doubts_.emplace_back(loss, std::move(what));
}

void World::report_loss(std::string_view key, TimeMs written_at, std::string what) {
  if (past_.may_have_flushed(slot_of(key), written_at)) return;
  fail_unless_rolled_back({slot_of(key), written_at, now()}, std::move(what));
}

void World::judge_rollbacks() {
  for (const auto& [loss, what] : std::exchange(doubts_, {})) {
    if (!excuses_.allow(loss)) fail(what + ", as seen at " + std::to_string(loss.seen_at) + " ms");
  }
  figures_.excuses = excuses_.used();
}

void World::watch_faults() {
  shards_.look();
  health_.look();
  excuses_.look();
}

std::string World::describe(SimNode& node, bool all) {
  if (!node.up()) return node.name() + " is down";
  const Membership& membership = node.membership();
  const OwnershipState& own = membership.epochs();
  SimNode* primary = membership.primary() ? find(membership.primary()) : nullptr;
  constexpr const char* kLinks[] = {"idle", "connecting", "syncing", "connected"};
  const ReplicationStatus replication = node.cluster().replication();
  const LogPosition position = node.log().position();
  std::string text =
      node.name() + " " + node.id().hex().substr(0, 8) +
      (primary != nullptr ? " replica of " + primary->name() + " " +
                                kLinks[static_cast<size_t>(replication.primary.state)]
       : membership.primary() ? " replica of a former id"
                              : " primary") +
      ", claims '" + own.slots.text() + "' in " + std::to_string(own.config_epoch) + ", owns " +
      std::to_string(membership.slots().count_of(node.id())) + ", health " +
      std::to_string(static_cast<int>(membership.health(node.now()))) + ", lineage " +
      position.lineage().hex().substr(0, 8) + (node.is_installing() ? " installs" : "") +
      (node.cluster().settled() ? "" : ", unsettled") + ", sees ";
  for (const auto& other : nodes_) {
    constexpr const char* kMarks[] = {"+", "?", "-"};
    text += kMarks[static_cast<size_t>(membership.liveness(other->id()))];
  }
  if (node.process().is_blocked()) text += ", blocked";
  if (const size_t spools = node.keyspace().spools().pending_count(); spools != 0)
    text += ", " + std::to_string(spools) + " spools";
  const ShardGroup& group = membership.group();
  text += ", term " + std::to_string(round_of(group.state().promised)) + " of " +
          std::to_string(group.state().config.members.size()) +
          (group.state().config.is_joint() ? " (joint)" : "") +
          (group.state().recovering ? ", recovering" : "") +
          (membership.has_lost_data() ? ", hollow" : "") +
          (group.leadership().has_majority ? ", leads" : "") + ", serves '" +
          group.slots().served.text() + "' gives '" + group.slots().leaving.text() + "'";
  if (const SimNode* const host =
          membership.witness_host() ? find(membership.witness_host()) : nullptr)
    text += ", witness at " + host->name();
  if (!options_.trace_key.empty()) {
    text += ", sets aside " + std::to_string(node.keyspace().set_aside().entries) + ", has " +
            describe_row(node);
  }
  if (!all) return text;
  const auto told = membership.member(node.id());
  const ShardState& shard = membership.group().state();
  text += ", members";
  for (const NodeId& id : shard.config.nodes()) text += " " + id.hex().substr(0, 4);
  if (!told->replication.complete) text += ", incomplete";
  return text + ", knows " + std::to_string(membership.members().size()) + ", told '" +
         told->claim.slots.text() + "' in " + std::to_string(told->claim.epoch) + ", current " +
         std::to_string(own.current_epoch) + ", log " + std::to_string(position.offset) +
         ", applied " + std::to_string(node.log().state().applied) + ", " +
         std::to_string(replication.replicas.size()) + " replicas";
}

std::string World::describe_row(SimNode& node) const {
  std::string row_key, value;
  encode_row_key(0, options_.trace_key, {}, &row_key);
  if (!node.engine().get(row_key, ReadTier::kDisk, &value).ok()) return "no row";
  const Result<RowView> row = decode_row(value);
  if (!row.ok()) return "rot";
  std::string text = (row->kind == RowKind::kTombstone ? "a tombstone of " : "a row of ") +
                     std::to_string(row->version.stamp);
  if (const auto number = counter_value(*row); number.ok()) text += " =" + std::to_string(*number);
  if (!is_collection(row->kind)) return text;
  ElementReader reader(parse_collection(*row)->elements);
  for (ElementView element; reader.next(&element);) {
    const bool is_dead = element.row().kind == RowKind::kTombstone;
    text += (is_dead ? " -" : " +") + std::string(element.name);
  }
  return text;
}

void World::trace_change(SimNode& node) {
  const std::string now = describe(node, false);
  if (std::exchange(traced_[node.index()], now) != now) trace("    " + now);
}

void World::trace_nodes() {
  for (auto& node : nodes_) trace(describe(*node, true));
}

void World::trace(const std::string& what) const {
  if (!options_.trace) return;
  std::printf("%8llu %s\n", static_cast<unsigned long long>(network_.now()), what.c_str());
}

void World::run_for(TimeMs ms) {
  (void)network_.run_until([this] { return over(); }, network_.now() + ms);
}

bool World::run_until(const std::function<bool()>& done, TimeMs most) {
  const TimeMs limit = network_.now() + most;
  while (!over() && network_.now() < limit) {
    if (done()) return true;
    run_for(100);
  }
  return !over() && done();
}

void World::begin_spell() { spell_end_ = now() + 6 * mix_.node_timeout_ms; }

TimeMs World::downtime_ms(TimeMs max_ms) {
  if (now() < spell_end_ && random_.one_in(2)) return spell_end_ - now();
  return 50 + random_.below(max_ms);
}

std::vector<SimNode*> World::peers_of(SimNode& node) {
  std::vector<SimNode*> peers;
  for (auto& other : nodes_) {
    if (other.get() == &node || !other->up()) continue;
    if (other->membership().shard() == node.membership().shard()) peers.push_back(other.get());
  }
  return peers;
}

SimNode& World::owner_of(uint16_t slot) {
  const auto owner = std::ranges::find_if(nodes_, [slot](const auto& node) {
    return node->up() && node->membership().slots().owner(slot) == node->id();
  });
  assert(owner != nodes_.end());
  return **owner;
}

SimNode* World::find(const NodeId& id) {
  for (auto& node : nodes_) {
    if (node->id() == id) return node.get();
  }
  return nullptr;
}

// It was given to a node that was cut off at that moment, and replaced by one that doesn't know; or
// its owner is forgotten.
bool World::claimed_out_of_reach(uint16_t slot) const {
  return std::any_of(nodes_.begin(), nodes_.end(), [this, slot](const auto& node) {
    if (node->up()) {
      const bool outside = !node->with_majority() || is_forgotten(*node);
      return outside && node->cluster().membership().epochs().slots.contains(slot);
    }
    const auto stored = StateStore(node->engine()).load();
    return stored.ok() && *stored && (*stored)->membership.ownership.slots.contains(slot);
  });
}

bool World::is_forgotten(const SimNode& node) const {
  if (node.index() >= kMaxWatchedNodes || !has_node(past_.forgotten.since(0), node.index()))
    return false;
  return std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& other) {
    return other->up() && other->cluster().membership().members().find(node.id()) == nullptr;
  });
}

}  // namespace syntropy::testing
