// ScriptRunner: runs the requests that run scripts: EVAL, FCALL, and EXEC with one of them queued.
//
// Nobody knows beforehand which rows a script reads, or how long it takes. So it is tried, and
// rolled back if it would hold up others:
//
//   1. I/O thread   tentative, in the tick; again after a fetch. Nearly all scripts end here.
//   2. worker       a Rehearsal, without the lock
//   3. worker       tentative; again after a fetch, without the lock in between
//   4. worker       final, behind the closed ScriptGate
//
// Thread safety: one per thread.
#pragma once

#include <cstdint>
#include <string>

#include "server/dispatch/command_runner.h"
#include "server/services/scripts/script_attempt.h"

namespace syntropy {

class ScriptRunner {
 public:
  explicit ScriptRunner(ServerContext& server) : server_(server), runner_(server) {}

  /// Step 1, as CommandRunner::run(). With kDisk it is kTooLong at once.
  Answer run_in_tick(Client& client, const Request& request, ReadTier tier, std::string* output,
                     Turn& turn);
  /// Steps 2 to 4. False, with nothing done, if the request is no longer admitted, or a key is locked.
  /// Otherwise the caller commits the tick, and calls finish() then.
  bool run_on_worker(Client& client, const Request& request, std::string* output, Turn& turn);
  /// Lets the last try have its effects outside of the tick, such as its publications.
  void finish() { attempt_.finish(server_.stats); }

 private:
  void begin_attempt(ScriptAttempt::Mode mode, uint32_t seed, Client& client, Turn& turn);
  Answer attempt(ScriptAttempt::Mode mode, uint32_t seed, Client& client, const Request& request,
                 std::string* output, Turn& turn);

  ServerContext& server_;
  CommandRunner runner_;
  ScriptAttempt attempt_;
};

}  // namespace syntropy
