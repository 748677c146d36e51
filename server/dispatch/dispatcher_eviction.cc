// The dispatcher while the stored data are over their limit (server/services/upkeep/evictor.h).
#include <algorithm>

#include "server/commands/connection/transactions.h"
#include "server/commands/scripting/script_rules.h"
#include "server/dispatch/dispatcher.h"
#include "server/services/upkeep/evictor.h"

namespace syntropy {
namespace {

bool needs_room(const ServerContext& server, const CommandSpec& spec,
                std::span<const std::string_view> args) {
  if ((spec.flags & kRunsScript) != 0) return script_needs_room(server, spec, args);
  return (spec.flags & kDenyOom) != 0;
}

}  // namespace

bool Dispatcher::is_refused_when_full(const Client& client, const Request& request) const {
  const CommandSpec& spec = *request.spec;
  if (must_queue(client, spec)) return true;
  if (!is_exec(spec)) return needs_room(server_, spec, request.args);
  return std::ranges::any_of(client.queue, [this](const QueuedCommand& queued) {
    const std::vector<std::string_view> args(queued.args.begin(), queued.args.end());
    return needs_room(server_, *queued.spec, args);
  });
}

Dispatcher::Room Dispatcher::find_room(const Session& session, const Request& request,
                                       const Turn& turn) const {
  const Evictor& evictor = *server_.evictor;
  const bool needs = is_refused_when_full(*session.client_, request);
  if (!needs && !(request.runs_scripts && request.may_write)) return Room::kEnough;
  // The tick may hold deletions, which count once it is committed.
  const bool may_change = evictor.has_candidates() || turn.tick.has_writes();
  if (may_change && !session.awaited_room_) return Room::kAwait;
  return needs && evictor.is_full() ? Room::kNone : Room::kEnough;
}

}  // namespace syntropy
