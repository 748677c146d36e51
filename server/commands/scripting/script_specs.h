// What the subcommands of SCRIPT and FUNCTION have in common.
//
// Thread safety: as the call.
#pragma once

#include "server/commands/common/arguments.h"
#include "server/execution/context.h"
#include "server/services/scripts/scripting.h"

namespace syntropy {

/// A proxy sends it to all primaries.
constexpr CommandSpec to_all(CommandSpec spec, ReplyJoin join, std::string_view tips) {
  spec.join = join;
  return tipped(spec, tips);
}

template <bool kIsFunction>
void kill_script_command(Call& call) {
  const std::string_view error = call.server.scripting->gate.kill(kIsFunction);
  if (!error.empty()) return call.reply.error(error);
  call.reply.ok();
}

/// Whether FLUSH has no option, or SYNC or ASYNC.
inline bool has_flush_syntax(const Call& call) {
  return call.argc() == 2 || (call.argc() == 3 && (equals_ignoring_case(call.args[2], "sync") ||
                                                   equals_ignoring_case(call.args[2], "async")));
}

}  // namespace syntropy
