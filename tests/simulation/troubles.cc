#include "tests/simulation/troubles.h"

#include <algorithm>

namespace syntropy::testing {

// Each run has some of the kinds, so that they are met alone as well as mixed.
void Troubles::choose() {
  const std::vector<Kind> all = {
      Kind::kKill,        Kind::kLosePower,   Kind::kLoseAllPower,  Kind::kOldDisk,
      Kind::kEmptyDisk,   Kind::kStopProcess, Kind::kPartition,     Kind::kIsolate,
      Kind::kOneWay,      Kind::kBridge,      Kind::kSlowLinks,     Kind::kMessageTrouble,
      Kind::kSetClocks,   Kind::kFailOver,    Kind::kForgetAndMeet, Kind::kMoveSlots,
      Kind::kGlitchClock,
  };
  while (kinds_.empty()) {
    const uint64_t share = 1 + world_.random().below(4);
    for (const Kind kind : all) {
      if (world_.random().below(4) < share) kinds_.push_back(kind);
    }
  }
  if (!world_.options().set && (world_.options().moves || world_.options().seed % 5 == 0)) {
    kinds_.resize(std::min<size_t>(kinds_.size(), 3));
    kinds_.insert(kinds_.end(), 4, Kind::kMoveSlots);
  }
  if (world_.options().disks || world_.options().seed % 5 == 1) {
    kinds_.insert(kinds_.end(), 2, Kind::kFailDisk);
  }
  // Of a quarter of the runs, which doesn't depend on what else they have.
  if (world_.options().seed % 4 == 0) kinds_.push_back(Kind::kLostFile);
  if (world_.options().seed % 4 == 1) kinds_.push_back(Kind::kDieUnheard);
  if (world_.options().seed % 4 == 2) kinds_.push_back(Kind::kSetSlot);
  if (world_.options().seed % 7 == 3)
    kinds_.insert(kinds_.end(), {Kind::kSlowDisk, Kind::kFailOver});
  flushes_ = world_.options().seed % 4 == 3;
  if (flushes_) std::erase(kinds_, Kind::kMoveSlots);
  if (world_.options().strict) {
    std::erase(kinds_, Kind::kSetSlot);  // a strict shard refuses it
    if (world_.options().seed % 11 == 0) kinds_.push_back(Kind::kSwitchMode);
  }
  kinds_.push_back(Kind::kHealNetwork);
  clocks_.skew_clocks();
}

void Troubles::strike() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(100 + world_.random().below(3 * world_.settings().node_timeout), [this] { strike(); });
  disks_.keep_copy();
  ++world_.figures().events;
  cause(kinds_[world_.random().below(kinds_.size())]);
}

void Troubles::end() {
  world_.trace("trouble ends");
  world_.set_troubled(false);
  world_.settings().messages = {};
  world_.network().clear_links();
  for (auto& node : world_.nodes()) {
    // A frozen machine knows only by its date that it was frozen, so that is set after it goes on.
    if (node->up() && !node->running()) {
      world_.in(10, [&node] { node->clock().jump_to_ms(0); });
    } else {
      node->clock().jump_to_ms(0);
    }
    if (node->up()) node->resume();
    if (node->up()) node->work().set_sync_delay(0);
    node->disk().mend();
    processes_.start_again(*node);
  }
  links_.heal_network();
  operator_.clean_up();
}

void Troubles::cause(Kind kind) {
  switch (kind) {
    case Kind::kKill:
      return processes_.kill();
    case Kind::kLosePower:
      return processes_.lose_power();
    case Kind::kLoseAllPower:
      return processes_.lose_all_power();
    case Kind::kStopProcess:
      return processes_.stop_process();
    case Kind::kDieUnheard:
      return processes_.die_unheard();
    case Kind::kFailDisk:
      return disks_.fail_disk();
    case Kind::kSlowDisk:
      return disks_.slow_disk();
    case Kind::kOldDisk:
      return disks_.old_disk();
    case Kind::kEmptyDisk:
      return disks_.empty_disk();
    case Kind::kLostFile:
      return disks_.lost_file();
    case Kind::kPartition:
      return links_.partition();
    case Kind::kIsolate:
      return links_.isolate();
    case Kind::kOneWay:
      return links_.one_way();
    case Kind::kBridge:
      return links_.bridge();
    case Kind::kHealNetwork:
      return links_.heal_network();
    case Kind::kSlowLinks:
      return links_.slow_links();
    case Kind::kMessageTrouble:
      return links_.message_trouble();
    case Kind::kSetClocks:
      return clocks_.set_clocks();
    case Kind::kGlitchClock:
      return clocks_.glitch_clock();
    case Kind::kFailOver:
      return operator_.fail_over();
    case Kind::kForgetAndMeet:
      return operator_.forget_and_meet();
    case Kind::kMoveSlots:
      return operator_.move_slots();
    case Kind::kSetSlot:
      return operator_.set_slot();
    case Kind::kSwitchMode:
      return operator_.switch_mode();
  }
}

}  // namespace syntropy::testing
