#include "server/cluster/shipping/status_board.h"

#include <algorithm>

namespace syntropy::shipping {

void StatusBoard::publish(const Primary* primary, const Replica* replica, Term promised,
                          const Totals& totals, TimeMs now) {
  const std::lock_guard lock(mutex_);
  published_at_ = now;
  status_.replicas.clear();
  good_lags_ms_.clear();
  status_.term = round_of(primary != nullptr ? primary->leadership().term : promised);
  status_.committed = primary != nullptr ? primary->commit_point().majority.value_or(0) : 0;
  status_.primary = replica != nullptr ? replica->link_status(now) : ReplicationStatus::Link();
  status_.full_syncs = totals.full_syncs;
  status_.partial_syncs = totals.partial_syncs;
  status_.failed_checks = totals.failed_checks;
  status_.input_bytes = totals.input_bytes;
  status_.output_bytes = totals.output_bytes;
  if (primary == nullptr) return;
  primary->list_replicas(now, &status_.replicas);
  for (const ReplicationStatus::Replica& shown : status_.replicas) {
    if (shown.state == ReplicationStatus::Replica::State::kOnline && !primary->is_lagging(shown.id))
      good_lags_ms_.push_back(shown.lag_ms);
  }
}

void StatusBoard::note_witness_mark(TimeMs now) {
  const std::lock_guard lock(mutex_);
  marked_at_ = now;
}

ReplicationStatus StatusBoard::status(TimeMs now) const {
  const std::lock_guard lock(mutex_);
  const uint64_t age_ms = now - std::min(now, published_at_);
  ReplicationStatus status = status_;
  for (ReplicationStatus::Replica& replica : status.replicas) {
    replica.lag_ms += age_ms;
    if (replica.equal_ms != UINT64_MAX) replica.equal_ms += age_ms;
  }
  status.primary.idle_ms += age_ms;
  if (status.primary.state != ReplicationStatus::Link::State::kConnected)
    status.primary.down_ms += age_ms;
  if (marked_at_) {
    ReplicationStatus::Link& link = status.primary;
    link.idle_ms = link.down_ms = now - std::min(now, *marked_at_);
    if (link.idle_ms < WitnessFeed::kSilenceMs)
      link.state = ReplicationStatus::Link::State::kConnected;
  }
  return status;
}

uint64_t StatusBoard::good_replicas(TimeMs now, uint64_t max_lag_ms) const {
  const std::lock_guard lock(mutex_);
  const uint64_t age_ms = now - std::min(now, published_at_);
  return static_cast<uint64_t>(std::ranges::count_if(
      good_lags_ms_, [&](uint64_t lag_ms) { return lag_ms + age_ms <= max_lag_ms; }));
}

}  // namespace syntropy::shipping
