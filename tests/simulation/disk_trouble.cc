#include "tests/simulation/disk_trouble.h"

#include <algorithm>
#include <utility>

namespace syntropy::testing {
namespace {

// Damage to the log breaks the tables only if they hold a part of a write-back, which chance seldom leaves.
void break_off_write_back(MemoryDisk& disk) {
  disk.tables().fail_next_store(Status::io_error("the process ends"));
  (void)disk.engine().flush();
  disk.tables().mend();
  (void)disk.tables().sync();
}

}  // namespace

void DiskTrouble::keep_copy() {
  if (!world_.random().one_in(4)) return;
  SimNode& node = world_.any_node();
  if (!node.up()) return;
  copies_[node.index()] = node.copy_disk();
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

void DiskTrouble::note_loss(const SimNode& node) {
  Past& past = world_.past();
  past.lost_disk.note(bit_of(node.index()), world_.now());
  past.has_changed_members = true;
  world_.shards().lose_writes(node);
  world_.observer().disk_changed(node.id(),
                                 [this](const NodeId& id) { return claim_known_of(id); });
  // What most of all have forgotten, nobody can be held to.
  if (2 * count_nodes(past.lost_disk.since(0)) >= world_.nodes().size())
    world_.observer().forget_service();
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
  constexpr TimeMs kSlowMs = HealthWatch::kSlowSyncMs;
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

bool DiskTrouble::may_lose(SimNode& node, DiskLoss loss) {
  if (!node.up() || !node.can_start() || has_last_copy(node)) return false;
  // Nobody remembers the slots of a forgotten node but its own disk.
  const bool is_remembered = !world_.is_forgotten(node) && is_known(node);
  switch (loss) {
    case DiskLoss::kOldCopy:
      return copies_[node.index()] != nullptr;
    case DiskLoss::kLostFile:
      return true;
    case DiskLoss::kEmptied:
    case DiskLoss::kFlippedBit:
    case DiskLoss::kCutLog:
      return is_remembered;
  }
  return false;
}

void DiskTrouble::lose_writes(DiskLoss loss) {
  SimNode& node = world_.any_node();
  if (world_.random().one_in(2)) return lose_writes_of_bare_majority(node, loss);
  if (lose_writes_of(node, loss))
    processes_.start_in(world_.downtime_ms(3 * world_.settings().node_timeout), node);
}

// A minority is down while the others commit. Then all are down, and this node loses writes. It comes back
// with that minority, and they are a majority. The members that have the writes come last.
void DiskTrouble::lose_writes_of_bare_majority(SimNode& node, DiskLoss loss) {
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
  if (loss == DiskLoss::kOldCopy) copies_[node.index()] = node.copy_disk();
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

bool DiskTrouble::lose_writes_of(SimNode& node, DiskLoss loss) {
  if (!may_lose(node, loss)) return false;
  const bool is_damage = loss == DiskLoss::kFlippedBit || loss == DiskLoss::kCutLog;
  const bool loses_power = is_damage && world_.random().one_in(4);
  world_.watch_faults();  // how the node stands at its end
  if (is_damage && world_.random().one_in(2)) break_off_write_back(node.disk());
  if (loses_power) world_.trace("power cut of " + node.name());
  loses_power ? node.lose_power() : node.kill();
  change_disk(node, loss);
  note_loss(node);
  if (loss == DiskLoss::kOldCopy) world_.excuses().note_unnoticed_loss(node, Excuse::kOldCopy);
  if (loss == DiskLoss::kCutLog && loses_power)
    world_.excuses().note_unnoticed_loss(node, Excuse::kCutInPowerLoss);
  world_.watch_faults();
  return true;
}

void DiskTrouble::lose_for_good(SimNode& node) {
  world_.watch_faults();
  node.kill();
  give_new_folder(node);
  note_loss(node);
  world_.watch_faults();
}

void DiskTrouble::change_disk(SimNode& node, DiskLoss loss) {
  switch (loss) {
    case DiskLoss::kOldCopy:
      world_.trace(node.name() + " comes back with an older disk");
      return node.replace_disk(std::move(copies_[node.index()]));
    case DiskLoss::kEmptied:
      return empty_disk(node);
    case DiskLoss::kLostFile:
      return lose_file(node);
    case DiskLoss::kFlippedBit:
      return damage_log(
          node, world_.random().one_in(2) ? LogDamage::kFlippedBit : LogDamage::kFlippedLastBit);
    case DiskLoss::kCutLog:
      return damage_log(node, LogDamage::kCut);
  }
}

void DiskTrouble::empty_disk(SimNode& node) {
  if (world_.random().one_in(2)) return give_new_folder(node);
  world_.trace(node.name() + " comes back with an empty disk");
  copies_[node.index()].reset();
  node.empty_disk();
}

// A set takes in the new node by itself. In a cluster, the operator does that (Operator::tend()).
void DiskTrouble::give_new_folder(SimNode& node) {
  world_.trace(node.name() + " comes back with an empty folder, as a new node");
  world_.reach(RareState::kMemberReplaced);
  world_.past().former_ids.push_back(node.id());
  world_.past().forgotten.note(bit_of(node.index()), world_.now());
  world_.observer().left(node);
  copies_[node.index()].reset();
  node.new_disk();
}

void DiskTrouble::lose_file(SimNode& node) {
  world_.trace(node.name() + " is salvaged after the loss of a file");
  const auto first = static_cast<uint16_t>(world_.random().below(kSlotCount));
  const auto last = static_cast<uint16_t>(first + world_.random().below(kSlotCount - first));
  node.lose_rows(first, last, copies_[node.index()].get(), /*own_too=*/world_.random().one_in(2));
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
