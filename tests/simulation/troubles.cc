#include "tests/simulation/troubles.h"

#include <algorithm>

namespace syntropy::testing {

void Troubles::begin() {
  until_ = world_.now() + world_.options().trouble_ms;
  clocks_.skew_clocks();
  operator_.tend();
  world_.in(100, [this] { strike(); });
}

void Troubles::strike() {
  if (world_.now() >= until_ || world_.over()) return;
  if (world_.now() < world_.spell_end())
    return world_.in(world_.spell_end() - world_.now(), [this] { strike(); });
  const Mix& mix = world_.mix();
  world_.in(100 + world_.random().below(3 * mix.node_timeout_ms), [this] { strike(); });
  disks_.keep_copy();
  ++world_.figures().events;
  const Trouble trouble = mix.troubles[world_.random().below(mix.troubles.size())];
  if (trouble != Trouble::kRepair && world_.random().below(100) < mix.spell_percent) {
    // Faults that stand for good would soon leave no sound majority.
    if (!world_.random().one_in(4)) repair(/*is_complete=*/true);
    world_.begin_spell();
  }
  cause(trouble);
}

void Troubles::repair(bool is_complete) {
  links_.heal_network();
  if (is_complete || world_.random().one_in(2)) disks_.repair();
  if (is_complete || world_.random().one_in(2)) links_.repair_resolver();
  if (!is_complete) return;
  world_.settings().messages = {};
  world_.network().clear_links();
}

void Troubles::end() {
  world_.trace("trouble ends");
  world_.set_troubled(false);
  // Long writes need not outlast anything now.
  world_.settings().spool_step_ms = std::min<TimeMs>(world_.settings().spool_step_ms, 20);
  disks_.repair();
  for (auto& node : world_.nodes()) {
    // A frozen machine knows only by its date that it was frozen, so that is set after it goes on.
    if (node->up() && !node->running()) {
      world_.in(10, [&node] { node->clock().jump_to_ms(0); });
    } else {
      node->clock().jump_to_ms(0);
    }
    if (node->up()) node->resume();
    node->disk().mend();
    processes_.start_again(*node);
  }
  repair(/*is_complete=*/true);
  operator_.clean_up();
}

void Troubles::fail_resolver() {
  links_.fail_resolver();
  processes_.restart_replica_and_kill_primary();
}

void Troubles::cause(Trouble trouble) {
  // clang-format off
  switch (trouble) {
    case Trouble::kKill: return processes_.kill();
    case Trouble::kLosePower: return processes_.lose_power();
    case Trouble::kLoseAllPower: return processes_.lose_all_power();
    case Trouble::kStopProcess: return processes_.stop_process();
    case Trouble::kDieUnheard: return processes_.die_unheard();
    case Trouble::kFailDisk: return disks_.fail_disk();
    case Trouble::kSlowDisk: return disks_.slow_disk();
    case Trouble::kFillDisk: return disks_.fill_disk();
    case Trouble::kReachReserve: return disks_.reach_reserve();
    case Trouble::kHangDisk: return disks_.hang_disk(DiskHang::kSyncs);
    case Trouble::kFreezeDisk: return disks_.hang_disk(DiskHang::kWrites);
    case Trouble::kOldDisk: return disks_.lose_writes(DiskLoss::kOldCopy);
    case Trouble::kEmptyDisk: return disks_.lose_writes(DiskLoss::kEmptied);
    case Trouble::kLostFile: return disks_.lose_writes(DiskLoss::kLostFile);
    case Trouble::kFlipBit: return disks_.lose_writes(DiskLoss::kFlippedBit);
    case Trouble::kCutLog: return disks_.lose_writes(DiskLoss::kCutLog);
    case Trouble::kPartition: return links_.partition();
    case Trouble::kIsolate: return links_.isolate();
    case Trouble::kOneWay: return links_.one_way();
    case Trouble::kBridge: return links_.bridge();
    case Trouble::kCutLink: return links_.cut_link();
    case Trouble::kSlowLinks: return links_.slow_links();
    case Trouble::kMessageTrouble: return links_.message_trouble();
    case Trouble::kFailResolver: return fail_resolver();
    case Trouble::kSetClocks: return clocks_.set_clocks();
    case Trouble::kGlitchClock: return clocks_.glitch_clock();
    case Trouble::kFailOver: return operator_.fail_over();
    case Trouble::kFailOverAfterLongWrite: return operator_.fail_over_after_long_write();
    case Trouble::kFailOverToFilled: return operator_.fail_over_to_filled();
    case Trouble::kForgetAndMeet: return operator_.forget_and_meet();
    case Trouble::kMoveSlots: return operator_.move_slots();
    case Trouble::kRecover: return operator_.lose_majority();
    case Trouble::kRepair: return repair(/*is_complete=*/false);
  }
  // clang-format on
}

}  // namespace syntropy::testing
