#include "membership/membership_ready.h"

namespace syntropy {

bool MembershipReady::empty() const {
  return !store && sends.empty() && meets.empty() && !follow && !promoted_over && kept_epoch == 0 &&
         moves.empty() && failed.empty() && refuted.empty() && removed.empty() && !shard_changed &&
         !members_reset && !routing_changed && pause_writes_until == 0 && !resume_writes &&
         !manual_failed && !forgotten && seen_host.empty() && elsewhere.host.empty();
}

void MembershipReady::clear() {
  store = routing_changed = resume_writes = manual_failed = forgotten = false;
  elected_by_shard = shard_changed = members_reset = false;
  sends.clear();
  meets.clear();
  follow.reset();
  promoted_over = NodeId();
  kept_epoch = 0;
  moves.clear();
  failed.clear();
  refuted.clear();
  removed.clear();
  pause_writes_until = 0;
  seen_host.clear();
  elsewhere = {};
}

}  // namespace syntropy
