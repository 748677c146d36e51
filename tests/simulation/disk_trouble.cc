#include "tests/simulation/disk_trouble.h"

#include <algorithm>
#include <utility>

#include "storage/row/local_keys.h"
#include "tests/simulation/liveness.h"

namespace syntropy::testing {
namespace {

size_t synced_log_bytes(SimNode& node) {
  const std::unique_ptr<MemorySegments> synced = node.disk().log().synced_copy();
  const std::vector<uint64_t> segments = *synced->list();
  size_t bytes = 0;
  for (const uint64_t segment : segments) bytes += synced->bytes(segment).size();
  return bytes;
}

}  // namespace

void DiskTrouble::keep_copy() {
  if (!world_.random().one_in(4)) return;
  SimNode& node = world_.any_node();
  if (!node.up()) return;
  copies_[node.index()] = {node.copy_disk(), node.log().position()};
}

// What no disk of a shard has any more, nobody can be asked for: leftovers elsewhere, of moves that were
// broken off, are no copies.
bool DiskTrouble::has_last_copy(SimNode& node) {
  return std::ranges::none_of(world_.nodes(), [&](const auto& other) {
    if (other.get() == &node || !other->running() || world_.is_forgotten(*other)) return false;
    if (other->is_witness()) return false;
    const Membership& membership = other->membership();
    if (membership.shard() != node.membership().shard()) return false;
    if (!membership.primary()) return !membership.epochs().slots.empty();
    return other->cluster().replication().primary.state ==
           ReplicationStatus::Link::State::kConnected;
  });
}

// The epoch of the node's newest claim that it, or another one that is up, knows.
uint64_t DiskTrouble::claim_known_of(const NodeId& node) {
  uint64_t epoch = 0;
  for (const auto& other : world_.nodes()) {
    if (!other->up()) continue;
    if (other->id() == node) epoch = std::max(epoch, other->membership().epochs().config_epoch);
    const std::optional<MemberView> member = other->membership().member(node);
    if (member) epoch = std::max(epoch, member->claim.epoch);
  }
  return epoch;
}

void DiskTrouble::disk_changed(const SimNode& node) {
  world_.observer().disk_changed(node.id(),
                                 [this](const NodeId& id) { return claim_known_of(id); });
  // What most of all have forgotten, nobody can be held to.
  changed_disks_.insert(node.index());
  ++world_.past().changed_disks;
  if (2 * changed_disks_.size() >= world_.nodes().size()) world_.observer().forget_service();
}

// The store refuses writes until it has recovered, as it tries once a second.
void DiskTrouble::fail_disk() {
  SimNode& node = world_.any_node();
  if (!node.up()) return;
  world_.trace("the disk of " + node.name() + " fails");
  const Status error = Status::io_error("the disk fails");
  if (world_.random().one_in(2)) {
    node.disk().log().fail_next_sync(error);
  } else {
    node.disk().log().fail_next_append(error);
  }
  if (world_.random().one_in(2)) node.disk().log().fail_next_create(error);
  node.disk().maybe_fail_tables(error);
}

std::vector<SimNode*> DiskTrouble::one_or_all(uint64_t all_one_in) {
  if (!world_.random().one_in(all_one_in)) return {&world_.any_node()};
  std::vector<SimNode*> all;
  for (const auto& node : world_.nodes()) all.push_back(node.get());
  return all;
}

void DiskTrouble::fill_disk() {
  for (SimNode* const node : one_or_all(4)) {
    world_.trace("the disk of " + node->name() + " is full");
    node->disk().log().set_full(true);
  }
}

// Equal volumes fill together.
void DiskTrouble::reach_reserve() {
  for (SimNode* const node : one_or_all(2)) {
    world_.trace("the disk of " + node->name() + " is down to its reserve");
    node->set_at_reserve(true);
  }
}

void DiskTrouble::slow_disk() {
  constexpr TimeMs kSlowMs = LivenessCheck::kSlowSyncMs;
  const TimeMs delay_ms = world_.random().one_in(2) ? kSlowMs : world_.random().below(kSlowMs);
  std::vector<SimNode*> slowed = one_or_all(6);
  // Only a primary that stays slow for a whole spell shows whether it hands over.
  if (delay_ms == kSlowMs && slowed.size() == 1 && slowed.front()->up() &&
      !world_.random().one_in(4)) {
    for (SimNode* const peer : world_.peers_of(*slowed.front())) {
      if (!peer->membership().primary()) slowed = {peer};
    }
    world_.begin_spell();
  }
  for (SimNode* const node : slowed) {
    world_.trace("a sync of " + node->name() + " takes " + std::to_string(delay_ms) + " ms more");
    node->set_sync_delay(delay_ms);
  }
}

void DiskTrouble::hang_disk(DiskHang hang) {
  SimNode& node = world_.any_node();
  if (node.disk_hang() != DiskHang::kNone) return;
  world_.trace("the disk of " + node.name() + (hang == DiskHang::kSyncs ? " hangs" : " is frozen"));
  node.hang_disk(hang);
}

void DiskTrouble::repair() {
  for (const auto& node : world_.nodes()) {
    if (node->can_start() && node->sync_delay_ms() == 0 && !node->is_at_reserve()) continue;
    world_.trace("the disk of " + node->name() + " works again");
    node->disk().log().set_full(false);
    node->set_at_reserve(false);
    node->set_sync_delay(0);
    node->hang_disk(DiskHang::kNone);
  }
}

// --- lost writes ---------------------------------------------------------------------------------

// Whether others know where it is: without its disk it doesn't know where they are.
bool DiskTrouble::is_known(const SimNode& node) const {
  return std::ranges::any_of(world_.nodes(), [&node](const auto& other) {
    if (other.get() == &node || !other->running()) return false;
    const std::optional<MemberView> seen = other->membership().member(node.id());
    return seen && seen->address.host == node.announced_host();
  });
}

bool DiskTrouble::may_lose(SimNode& node, Loss loss) {
  if (!node.up() || !node.can_start() || has_last_copy(node)) return false;
  // Nobody remembers the slots of a forgotten node but its own disk.
  const bool is_remembered = !world_.is_forgotten(node) && is_known(node);
  std::string state;
  switch (loss) {
    case Loss::kOldCopy:
      return copies_[node.index()].disk != nullptr;
    case Loss::kEmptied:
      return is_remembered;
    case Loss::kLostFile:
      return true;
    case Loss::kFlippedBit:
    case Loss::kCutLog:
      // The node must still know who it is.
      return is_remembered &&
             node.disk().tables().get_durable(meta_key("cluster/state"), &state).ok();
  }
  return false;
}

void DiskTrouble::lose_writes(Loss loss) {
  SimNode& node = world_.any_node();
  if (world_.random().one_in(2)) return lose_writes_of_bare_majority(node, loss);
  if (lose_writes_of(node, loss))
    processes_.start_in(world_.downtime_ms(3 * world_.settings().node_timeout), node);
}

// A minority is down while the others commit. Then all are down, and this node loses writes. It comes back
// with that minority, and they are a majority. The members that have the writes come last.
void DiskTrouble::lose_writes_of_bare_majority(SimNode& node, Loss loss) {
  const TimeMs timeout = world_.settings().node_timeout;
  if (!node.up()) return;
  std::vector<SimNode*> lagging = world_.peers_of(node);
  const size_t minority = lagging.size() / 2;
  std::erase_if(lagging, [](SimNode* peer) { return !peer->membership().primary(); });
  while (lagging.size() > minority)
    lagging.erase(lagging.begin() + static_cast<ptrdiff_t>(world_.random().below(lagging.size())));
  for (SimNode* const peer : lagging) {
    world_.trace("kill " + peer->name() + ", which will miss writes");
    peer->kill();
  }
  if (loss == Loss::kOldCopy) copies_[node.index()] = {node.copy_disk(), node.log().position()};
  world_.in(100 + world_.random().below(timeout), [this, &node, loss, lagging, timeout] {
    if (!world_.troubled() || world_.over()) return;
    for (SimNode* const peer : lagging) processes_.start_in(1 + world_.random().below(300), *peer);
    if (!may_lose(node, loss)) return;
    const std::vector<SimNode*> keepers = world_.peers_of(node);
    (void)lose_writes_of(node, loss);
    if (!lagging.empty()) world_.reach(RareState::kDamageBesideLaggingMember);
    processes_.start_in(1 + world_.random().below(300), node);
    for (SimNode* const keeper : keepers) {
      world_.trace("kill " + keeper->name() + ", which has those writes");
      keeper->kill();
      processes_.start_in(timeout + world_.random().below(4 * timeout), *keeper);
    }
    world_.renew_spell();
  });
}

bool DiskTrouble::lose_writes_of(SimNode& node, Loss loss) {
  if (!may_lose(node, loss)) return false;
  const auto held = world_.held_by(node);
  const OlderDisk& copy = copies_[node.index()];
  // Nobody can tell what the copy lacks of the log of the shard that the node went to since.
  const bool is_of_other_shard =
      copy.disk != nullptr && !node.log().position().common_offset(copy.position);
  const bool is_damage = loss == Loss::kFlippedBit || loss == Loss::kCutLog;
  const bool loses_power = is_damage && world_.is_always_strict() && world_.random().one_in(4);
  if (loses_power) world_.trace("power cut of " + node.name());
  loses_power ? node.lose_power() : node.kill();
  world_.past().lost_at[node.index()] = world_.now();
  world_.past().may_have_lost = true;
  const size_t synced_before = synced_log_bytes(node);
  const bool brings_rows_back = change_disk(node, loss) && is_of_other_shard;
  world_.figures().lost_with_disks +=
      world_.ledger().lose_since(held, node.engine(), world_.other_stores(node));
  std::vector<MemoryDisk*> disks;
  for (const auto& any : world_.nodes()) disks.push_back(&any->disk());
  world_.ledger().note_unsynced(held, disks);
  world_.ledger().disk_changed(node.index(), node.engine());
  if (brings_rows_back) world_.ledger().brought_back(node.engine());
  // After a power cut, a log that is cut short can look like one that was never synced.
  // With `everysec`, a cut that takes only unsynced bytes leaves the same files as a power cut.
  const bool is_like_power_cut = world_.settings().sync != SyncPolicy::kAlways &&
                                 !world_.is_always_strict() &&
                                 synced_log_bytes(node) == synced_before;
  if (loss == Loss::kOldCopy || (loss == Loss::kCutLog && (loses_power || is_like_power_cut))) {
    world_.past().lost_unnoticed = true;
    world_.impairments().lose_writes_unnoticed(node);
  } else {
    world_.impairments().lose_writes(node);
  }
  disk_changed(node);
  return true;
}

// Returns whether the node's own records are now those of its older copy.
bool DiskTrouble::change_disk(SimNode& node, Loss loss) {
  OlderDisk& copy = copies_[node.index()];
  switch (loss) {
    case Loss::kOldCopy:
      world_.trace(node.name() + " comes back with an older disk");
      node.replace_disk(std::exchange(copy, {}).disk);
      return true;
    case Loss::kEmptied:
      empty_disk(node);
      copy = {};
      return false;
    case Loss::kLostFile:
      return lose_file(node);
    case Loss::kFlippedBit:
      damage_log(node,
                 world_.random().one_in(2) ? LogDamage::kFlippedBit : LogDamage::kFlippedLastBit);
      return false;
    case Loss::kCutLog:
      damage_log(node, LogDamage::kCut);
      return false;
  }
  return false;
}

// Only a set takes in a new node by itself, and only while it has its majority.
void DiskTrouble::empty_disk(SimNode& node) {
  const bool is_any_impaired = std::ranges::any_of(
      world_.nodes(), [this](const auto& any) { return world_.impairments().is_impaired(*any); });
  if (!world_.mix().is_set() || is_any_impaired || world_.random().one_in(2)) {
    world_.trace(node.name() + " comes back with an empty disk");
    return node.empty_disk();
  }
  world_.trace(node.name() + " comes back with an empty folder, as a new node");
  world_.reach(RareState::kMemberReplaced);
  world_.past().former_ids.push_back(node.id());
  node.new_disk();
  node.disk().kill();
}

bool DiskTrouble::lose_file(SimNode& node) {
  world_.trace(node.name() + " is salvaged after the loss of a file");
  const auto first = static_cast<uint16_t>(world_.random().below(kSlotCount));
  const auto last = static_cast<uint16_t>(first + world_.random().below(kSlotCount - first));
  const bool own_too = world_.random().one_in(2);
  node.lose_rows(first, last, copies_[node.index()].disk.get(), own_too);
  return own_too;
}

// If the node refuses to start, the operator does what its error says.
void DiskTrouble::damage_log(SimNode& node, LogDamage damage) {
  constexpr const char* kWhat[] = {"has a flipped bit", "has a flipped bit near its end", "is cut"};
  if (!node.disk().damage_log(damage)) return;
  world_.trace("the log of " + node.name() + " " + kWhat[static_cast<size_t>(damage)]);
  const LogSurvey survey = node.disk().engine().survey();
  if (survey.damage.ok()) return;
  if (survey.breaks_tables) {
    world_.trace(node.name() + " is salvaged");
    world_.reach(RareState::kStartAfterStoreSalvage);
    return node.salvage();
  }
  world_.trace(node.name() + " will start with wal-recovery salvage");
  world_.reach(RareState::kStartAfterLogSalvage);
  node.disk().options().on_damage = LogDamagePolicy::kKeepPrefix;
}

}  // namespace syntropy::testing
