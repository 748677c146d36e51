#include "server/dispatch/spooled_command.h"

#include "server/services/upkeep/background_pace.h"
#include "storage/base/clock.h"

namespace syntropy {

SpooledCommand::SpooledCommand(ServerContext& server, Client& client,
                               const CommandRunner::Command& command,
                               std::span<const std::string_view> keys, const Turn& turn)
    : reader_(server.keyspace),
      spool_(server.keyspace, [&server] { pace_background_write(server.keyspace); }) {
  Turn reading{reader_, turn.stats, turn.config, server.clock.wall_ms(), turn.last};
  RequestBudget budget(budget_limits(turn.config));
  add_input(budget, command.args);
  const RunTerms terms{.now_ms = reading.now_ms, .budget = budget_for(command.spec, &budget)};
  ReplyWriter writer(&reply_, client.protocol, terms.budget);
  bool has_begun = false;
  const RunOutcome outcome = run_command(reader_, terms, [&] {
    has_begun = spool_.begin(reader_, keys);
    if (has_begun) CommandRunner(server).call(client, command, writer, reading);
  });
  if (!has_begun || outcome == RunOutcome::kLocked) {
    state_ = State::kLocked;
  } else if (spool_.is_unfit()) {
    state_ = State::kUnfit;
  } else if (outcome == RunOutcome::kDone) {
    state_ = reply_.starts_with('-') ? State::kRefused : State::kReady;
  }
}

}  // namespace syntropy
