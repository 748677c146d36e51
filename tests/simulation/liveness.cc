#include "tests/simulation/liveness.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "storage/base/slot.h"
#include "tests/simulation/recorded_writes.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kStallLookMs = 50;
constexpr TimeMs kProbeMs = 100;
// One in each quarter of the slots.
constexpr const char* kProbeTags[] = {"{b}", "{c}", "{d}", "{a}"};

}  // namespace

void LivenessCheck::begin() {
  for (const char* const tag : kProbeTags) {
    probes_.push_back({tag, world_.now(), world_.now()});
    if (world_.mix().shards() == 1 || world_.mix().quiet_shards) break;
  }
  look();
  write_all();
}

void LivenessCheck::look() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(kStallLookMs, [this] { look(); });
  for (const Probe& probe : probes_) {
    if (world_.now() <= probe.added_at + limit_ms()) continue;
    world_.watch_faults();  // a node may have gone down since the last look
    const bool has_deleted = world_.now() <= probe.committed_at + limit_ms();
    const NodeBits majority =
        world_.excuses().blame_stall(slot_of(probe.tag), world_.now() - limit_ms(),
                                     has_deleted ? Writes::kAdding : Writes::kAny);
    if (majority == 0) continue;
    return world_.fail(std::string(has_deleted ? "no write that adds data" : "no write") +
                       " of slot " + std::to_string(slot_of(probe.tag)) +
                       " has committed for five node timeouts, though these nodes were sound and "
                       "connected:" +
                       node_numbers(majority));
  }
}

void LivenessCheck::write_all() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(kProbeMs, [this] { write_all(); });
  const bool may_be_full =
      world_.health().at_reserve(world_.now() - std::min(world_.now(), limit_ms())) != 0;
  for (Probe& probe : probes_) {
    for (const auto& node : world_.nodes()) {
      if (const std::optional<Admitted> request = admit_at(*node, probe.tag)) {
        write(probe, *request, /*deletes=*/false);
      } else if (may_be_full) {
        const std::optional<Admitted> deletion = admit_at(*node, probe.tag, {.only_deletes = true});
        if (deletion) write(probe, *deletion, /*deletes=*/true);
      }
    }
  }
}

void LivenessCheck::write(Probe& probe, const Admitted& request, bool deletes) {
  std::string key = probe.tag;
  if (!deletes) {
    key = probe.keys.emplace_back(probe.tag + std::to_string(++writes_));
  } else if (!probe.keys.empty()) {
    key = std::move(probe.keys.back());
    probe.keys.pop_back();
  }
  const auto command = [&](Tick& tick) {
    deletes ? (void)tick.erase(0, key) : tick.put(0, key, RowKind::kString, "v", 0);
  };
  const auto replied = [this, &probe, node = request.node, deletes, sent_at = world_.now()] {
    note_commit(probe, *node, deletes, sent_at);
  };
  execute_recorded(world_, request, key, command, replied, limit_ms());
}

void LivenessCheck::note_commit(Probe& probe, SimNode& node, bool deletes, TimeMs sent_at) {
  if (deletes) world_.reach(RareState::kDeletionAtReserve);
  if (node.sync_delay_ms() >= HealthWatch::kSlowSyncMs) return;
  probe.committed_at = world_.now();
  if (!deletes) probe.added_at = world_.now();
  if (sent_at > world_.health().faultless_at() + limit_ms())
    world_.reach(RareState::kCommitWithStandingFault);
  const auto is_stalled = [this](const Probe& other) {
    return world_.now() > other.committed_at + limit_ms();
  };
  if (std::ranges::any_of(probes_, is_stalled)) world_.reach(RareState::kCommitBesideStalledShard);
  const WatchedShard& shard = world_.shards().all().at(node.membership().shard());
  const bool is_alone = std::ranges::none_of(world_.nodes(), [&](const auto& other) {
    return other.get() != &node && other->up() &&
           has_node(shard.members.data_nodes(), other->index());
  });
  if (!is_alone || shard.members.witnesses == 0) return;
  world_.reach(shard.members.hosts != 0 ? RareState::kCommitWithHostedWitness
                                        : RareState::kCommitWithoutReplica);
}

}  // namespace syntropy::testing
