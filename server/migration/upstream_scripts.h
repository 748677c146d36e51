// UpstreamScripts: the scripts of a Redis 6 or older. Such a server replicates SCRIPT LOAD, and with
// `lua-replicate-commands no` it sends EVAL and EVALSHA instead of their effects.
//
// A script must do here what it did there. So math.random begins with the seed 0, and replies that
// have no order are sorted, as in these versions. No ACL and no READONLY holds it back.
//
// Thread safety: one thread.
// Source: Redis' documentation of scripts with deterministic writes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>

#include "server/execution/command.h"
#include "server/services/lua/script.h"

namespace syntropy {

class UpstreamScripts {
 public:
  /// Asked while a script runs. True ends the script with an error.
  using Stops = std::function<bool()>;

  /// `server` must outlive this.
  UpstreamScripts(const ServerContext& server, Stops stops)
      : server_(server), stops_(std::move(stops)) {}

  /// Also into the node's cache, so that clients find it after they have switched over. A script that
  /// doesn't compile here is logged, and is an error only when it is run.
  void load(std::string_view code);
  void flush();
  /// EVAL or EVALSHA, in the call's tick. Replies with an error only if the script didn't run to its
  /// end. Its writes until then are in the tick.
  void run(Call& call);

 private:
  using Scripts = std::map<ScriptSha, std::shared_ptr<const Script>>;

  Result<std::shared_ptr<const Script>> find(const Call& call);

  const ServerContext& server_;
  const Stops stops_;
  Scripts known_;    // clients may flush the node's cache, but not these
  Scripts flushed_;  // before the last flush: commands that weren't committed come again
};

}  // namespace syntropy
