// One run of a script or a function, for the handlers of EVAL, FCALL and their kin.
//
// The script's commands see the caller's client, with `in_transaction` set. What they change of it
// (SELECT, the protocol) is restored afterwards.
//
// If the script raises an error, its earlier writes stay, as in Redis. If it is killed, runs out of
// memory or meets the shutdown, they are rolled back.
//
// Thread safety: as the call.
#pragma once

#include <memory>

#include "server/execution/command.h"
#include "server/services/scripts/library_set.h"

namespace syntropy {

/// Takes the lock that the call's script needs.
void lock_for_script(Call& call);

/// These reply. The client must have a ScriptAttempt, and the tick its lock. The `keys` begin at
/// call.args[3], and the script's arguments follow them.
void run_script(Call& call, const std::shared_ptr<const Script>& script, size_t keys);
void run_function(Call& call, const LibrarySet::Entry& function, size_t keys);

/// Whether the command at hand will be rolled back, so that to go on with it is pointless.
inline bool is_given_up(const Tick& tick) {
  return !tick.misses().empty() || tick.long_command().is_too_long() || !tick.error().ok() ||
         RequestBudget::current().is_exceeded();
}

}  // namespace syntropy
