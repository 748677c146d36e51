#include "server/cluster/settings/settings_exchange.h"

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint64_t kProbeIntervalMs = 1000;
constexpr uint64_t kAskAgainMs = 100;  // the bus may lose messages
// A member that has just fallen silent delays the reply to a change by no more than this.
constexpr uint64_t kGraceMs = 1000;
constexpr std::string_view kAsk("?\0", 2);

}  // namespace

Status SettingsExchange::step(const NodeId& from, std::string_view message) {
  if (message.starts_with(kAsk)) return on_state(from, message.substr(kAsk.size()), true);
  if (message.starts_with('a')) return on_state(from, message.substr(1), false);
  if (!message.starts_with('t'))
    return Status::corruption("a message about settings is of no known kind");
  const Result<SettingTable> theirs = SettingTable::decode(message.substr(1));
  if (!theirs.ok()) return theirs.status();
  settings_.merge(*theirs);
  return {};
}

Status SettingsExchange::on_state(const NodeId& from, std::string_view bytes, bool is_ask) {
  ByteReader reader(bytes);
  uint64_t its_round = 0;
  uint64_t answered_round = 0;
  uint8_t is_stored = 0;
  if (!reader.read_varint64(&its_round) || !reader.read_varint64(&answered_round) ||
      !reader.read_u8(&is_stored) || reader.rest().size() != Sha256().size()) {
    return Status::corruption("a message about settings is ill-formed");
  }
  Peer& peer = peers_[from];
  const SharedSettings::State own = settings_.state();
  const bool is_equal = reader.rest() == view(own.digest);
  if (is_ask) {
    peer.its_round = its_round;
    peer.awaits_store = !own.is_stored;
    if (!is_equal) send_pieces(from, settings_.snapshot().first.pieces());
    send_state(from, /*is_ask=*/false);
  } else if (answered_round > round_) {
    // That round was one of this node's last process.
  } else if (is_equal) {
    peer.agreed_round = std::max(peer.agreed_round, answered_round);
    if (is_stored != 0) peer.stored_round = std::max(peer.stored_round, answered_round);
  } else if (std::exchange(peer.resent_round, round_) != round_) {
    send_pieces(from, settings_.snapshot().first.pieces());
    send_state(from, /*is_ask=*/true);
  }
  return {};
}

void SettingsExchange::send_state(const NodeId& to, bool is_ask) {
  const SharedSettings::State own = settings_.state();
  std::string message(is_ask ? kAsk : "a");
  put_varint64(&message, round_);
  put_varint64(&message, peers_[to].its_round);
  message.push_back(own.is_stored ? 1 : 0);
  sends_.emplace_back(to, message.append(view(own.digest)));
}

void SettingsExchange::send_pieces(const NodeId& to, const std::vector<std::string>& pieces) {
  for (const std::string& piece : pieces) sends_.emplace_back(to, 't' + piece);
}

void SettingsExchange::await(SettingsGoal goal, Done done) {
  waits_.push_back({.goal = goal, .done = std::move(done)});
}

void SettingsExchange::begin(Wait& wait, uint64_t now_ms) {
  wait.round = ++round_;
  wait.since_ms = now_ms;
}

void SettingsExchange::tick(const View& view, uint64_t now_ms) {
  const SharedSettings::State state = settings_.state();
  for (Wait& wait : waits_) {
    if (wait.round == 0) begin(wait, now_ms);
  }
  review_current(view, state, now_ms);
  std::erase_if(waits_,
                [&](const Wait& wait) { return finish(view, wait, state.is_stored, now_ms); });
  send_due(view, state, now_ms);
  tick_at_ms_ = is_current_ && waits_.empty() ? probe_at_ms_ : std::min(probe_at_ms_, ask_at_ms_);
  assert(tick_at_ms_ > now_ms);
}

void SettingsExchange::send_due(const View& view, const SharedSettings::State& state,
                                uint64_t now_ms) {
  // A large cluster gets only the change.
  const std::vector<std::string> changes = settings_.take_unsent().pieces();
  if (std::exchange(seen_version_, state.version) != state.version && view.needs_majority) ++round_;
  const bool is_waiting = !is_current_ || !waits_.empty();
  const bool asks_all = asked_round_ != round_ || (is_waiting && now_ms >= ask_at_ms_);
  for (const auto& [id, is_reachable] : view.others) {
    send_pieces(id, changes);
    if (asks_all) send_state(id, /*is_ask=*/true);
    const auto peer = peers_.find(id);
    if (peer == peers_.end()) continue;
    if (asks_all) peer->second.resent_round = 0;  // the table may have been lost on its way
    if (state.is_stored && std::exchange(peer->second.awaits_store, false))
      send_state(id, /*is_ask=*/false);
  }
  if (asks_all) ask_at_ms_ = now_ms + kAskAgainMs;
  if (now_ms >= probe_at_ms_) {
    probe_at_ms_ = now_ms + kProbeIntervalMs;
    ++round_;
    // Each node begins its turns elsewhere, by the time of its start.
    probes_ = probes_ == 0 ? now_ms + 1 : probes_ + 1;
    if (state.version != 0 && !view.others.empty())
      send_state(view.others[probes_ % view.others.size()].id, /*is_ask=*/true);
  }
  asked_round_ = round_;
}

SettingsExchange::Tally SettingsExchange::tally(const View& view, const Wait& wait,
                                                bool counts_itself) {
  Tally tally;
  size_t agreeing = counts_itself ? 1 : 0;
  for (const auto& [id, is_reachable] : view.others) {
    const Peer& peer = peers_[id];
    const uint64_t round =
        wait.goal == SettingsGoal::kStored ? peer.stored_round : peer.agreed_round;
    if (round >= wait.round) {
      ++agreeing;
    } else if (is_reachable) {
      tally.has_all_in_reach = false;
    }
  }
  tally.has_majority = 2 * agreeing > view.others.size() + 1;
  return tally;
}

void SettingsExchange::review_current(const View& view, const SharedSettings::State& state,
                                      uint64_t now_ms) {
  if (!view.needs_majority) {
    is_current_ = true;
    return;
  }
  const bool has_taken_over = !std::exchange(led_, view.leads) && view.leads;
  const bool has_new_primary = std::exchange(followed_, view.primary) != view.primary;
  const bool is_back =
      !std::exchange(reached_primary_, view.reaches_primary) && view.reaches_primary;
  if (has_taken_over || is_back) is_current_ = false;
  if (is_current_) return;
  if (has_taken_over || is_back || has_new_primary || catch_up_.round == 0)
    begin(catch_up_, now_ms);
  if (!view.leads && !view.primary) return;  // the node has yet to join its set
  // A member without a majority goes on with what it has. It may still serve its copy.
  const bool has_waited_enough = now_ms >= catch_up_.since_ms + view.timeout_ms;
  if (!tally(view, catch_up_, /*counts_itself=*/true).has_majority && !has_waited_enough) return;
  if (view.leads && !state.is_founded) settings_.request_founding();
  is_current_ = state.is_applied && state.is_founded;
}

bool SettingsExchange::finish(const View& view, const Wait& wait, bool is_stored, uint64_t now_ms) {
  const bool needs_store = wait.goal == SettingsGoal::kStored;
  const Tally votes = tally(view, wait, /*counts_itself=*/is_stored || !needs_store);
  const uint64_t waited_ms = now_ms - wait.since_ms;
  const bool waits_for_rest = needs_store && !votes.has_all_in_reach && waited_ms < kGraceMs;
  if (view.others.empty()) {
    wait.done(SettingsOutcome::kAlone);
  } else if (votes.has_majority && !waits_for_rest) {
    wait.done(SettingsOutcome::kReached);
  } else if (waited_ms >= view.timeout_ms) {
    wait.done(votes.has_majority ? SettingsOutcome::kReached : SettingsOutcome::kNoMajority);
  } else if (!votes.has_majority && votes.has_all_in_reach && is_stored) {
    wait.done(SettingsOutcome::kNoMajority);  // no further answer is to be expected
  } else {
    return false;
  }
  return true;
}

}  // namespace syntropy
