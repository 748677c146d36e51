// The dispatcher for requests of a pipeline that are executed together (server/execution/series.h).
#include <algorithm>

#include "server/commands/common/key_events.h"
#include "server/dispatch/dispatcher.h"
#include "server/services/clients/key_watch.h"
#include "server/services/upkeep/evictor.h"

namespace syntropy {

// Whether the admission of this request holds for those like it, and nobody can tell what happens
// between two of them.
bool Dispatcher::may_begin_series(const Client& client, const Request& request,
                                  const Turn& turn) const {
  return client.reply_mode == Client::ReplyMode::kOn && client.asking == 0 && client.caching == 0 &&
         !client.proxied && !server_.evictor->is_over_limit() &&
         !is_lfu(turn.config.eviction.policy) && !turn.tick.wants_events() &&
         !server_.watch->waiters().awaits(request.args[1]);
}

void Dispatcher::gather_series(const Session& session, const Request& request, const Turn& turn) {
  const size_t most = std::min(size_t{turn.commands_left} + 1, Series::kMostRequests);
  series_.begin(request.args);
  series_bytes_.assign(1, 0);
  while (series_.size() < most) {
    // What doesn't fit is not even parsed.
    const size_t used = series_bytes_.back();
    const size_t bytes = session.parser_.peek(
        session.following_.substr(used, Series::kEnoughBytes - used), &peeked_);
    if (bytes == 0 || !series_.add(peeked_)) break;
    series_bytes_.push_back(used + bytes);
  }
}

std::optional<Session::Wait> Dispatcher::run_series(Session& session, const Request& request,
                                                    Turn& turn) {
  Client& client = session.client();
  if (session.alone_ != 0) {
    --session.alone_;
    return std::nullopt;
  }
  if (session.following_.empty() || !may_begin_series(client, request, turn)) return std::nullopt;
  gather_series(session, request, turn);
  if (series_.size() == 1) return std::nullopt;

  ReplyWriter reply(&session.output_, client.protocol);
  const size_t mark = reply.size();
  const RunOutcome outcome =
      run_command(turn.tick, {turn.now_ms, RunLock::kExclusive, request.tier}, [&] {
        Call call{request.args, *request.spec, client, turn.tick, reply, server_, turn.now_ms};
        call_series_handler(call, series_);
      });
  if (outcome == RunOutcome::kDone && !series_.reply_ends().empty()) {
    end_series(session, request, mark, turn);
    return Session::Wait::kNone;
  }
  reply.truncate(mark);
  if (outcome == RunOutcome::kMissed && !turn.tick.is_too_long())
    return wait_for_rows(session, turn);
  session.alone_ = series_.size() - 1;
  return std::nullopt;
}

// Each request that was answered counts as a command, with an equal share of the time.
void Dispatcher::end_series(Session& session, Request request, size_t mark, Turn& turn) {
  const std::span<const size_t> ends = series_.reply_ends();
  const auto elapsed = turn.lap() / static_cast<int64_t>(ends.size());
  for (size_t i = 0; i < ends.size(); mark = ends[i++]) {
    request.args = series_[i];
    turn.tick.set_changes(1);
    account(session.client(), request, {&session.output_[mark], ends[i] - mark}, elapsed, turn);
    turn.dependents.push_back({&session, {mark, ends[i]}, request.spec});
  }
  const size_t further = ends.size() - 1;
  turn.commands_left -= static_cast<uint32_t>(further);
  session.following_.remove_prefix(series_bytes_[further]);
  session.warmed_ -= std::min(session.warmed_, further);
  session.fetches_ = 0;
  if (!turn.tick.key_changes().filled.empty()) serve_waiters(turn);
}

}  // namespace syntropy
