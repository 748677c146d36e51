#include "server/dispatch/series_runner.h"

#include <algorithm>

#include "server/commands/common/key_events.h"
#include "server/services/clients/key_watch.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/evictor.h"

namespace syntropy {

std::optional<Answer> SeriesRunner::run(Session& session, const Request& request, Turn& turn) {
  Client& client = session.client();
  Pipeline& pipeline = session.pipeline();
  if (!pipeline.offers_series() || !may_begin(client, request, turn)) return std::nullopt;
  gather(pipeline, request, turn);
  if (series_.size() == 1) return std::nullopt;

  // If the series exceeds one budget, each of its requests runs by itself.
  RequestBudget budget(budget_limits(turn.config));
  ReplyWriter reply(&session.output(), client.protocol, &budget);
  const size_t mark = reply.size();
  const RunTerms terms{turn.now_ms, RunLock::kExclusive, session.read_tier(), false, &budget};
  const RunOutcome outcome = run_command(turn.tick, terms, [&] {
    Call call{request.args, *request.spec, client, turn.tick, reply, server_, turn.now_ms};
    call_series_handler(call, series_);
  });
  if (outcome == RunOutcome::kDone && !series_.reply_ends().empty()) {
    account(session, request, mark, turn);
    return Answer::kAnswered;
  }
  reply.truncate(mark);
  if (outcome == RunOutcome::kMissed && !turn.tick.long_command().is_too_long())
    return Answer::kMissedRows;
  pipeline.offer_no_series_for(series_.size() - 1);
  return std::nullopt;
}

// Whether the admission of this request holds for those like it, and no client can tell what
// happens between two of them.
bool SeriesRunner::may_begin(const Client& client, const Request& request, const Turn& turn) const {
  return client.reply_mode == Client::ReplyMode::kOn && client.caching == 0 && !client.proxied &&
         !server_.evictor->is_over_limit() && !server_.disk->is_low() &&
         !is_lfu(turn.config.eviction.policy) && !turn.tick.wants_events() &&
         !turn.tick.feeds().watches(client.db, request.args[1]) &&
         !server_.watch->waiters().awaits(request.args[1]);
}

void SeriesRunner::gather(const Pipeline& pipeline, const Request& request, const Turn& turn) {
  const size_t max_size = std::min(size_t{turn.commands_left} + 1, Series::kMostRequests);
  series_.begin(request.args);
  request_ends_.assign(1, 0);
  while (series_.size() < max_size) {
    const size_t bytes = pipeline.peek(request_ends_.back(), Series::kEnoughBytes, &peeked_);
    if (bytes == 0 || !series_.add(peeked_)) break;
    request_ends_.push_back(request_ends_.back() + bytes);
  }
}

// Each request that was answered counts as a command, with an equal share of the time.
void SeriesRunner::account(Session& session, const Request& request, size_t mark, Turn& turn) {
  const std::span<const size_t> ends = series_.reply_ends();
  const auto elapsed = turn.lap() / static_cast<int64_t>(ends.size());
  const CommandRunner runner(server_);
  for (size_t i = 0; i < ends.size(); mark = ends[i++]) {
    turn.tick.set_changes(1);
    runner.account(session.client(), {*request.spec, series_[i], request.keys.only_slot()},
                   {&session.output()[mark], ends[i] - mark}, elapsed, turn);
    session.note_reply(server_, request, {mark, ends[i]}, turn);
  }
  const size_t further = ends.size() - 1;
  turn.commands_left -= static_cast<uint32_t>(further);
  session.pipeline().join(further, request_ends_[further]);
}

}  // namespace syntropy
