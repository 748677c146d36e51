#include "server/cluster/sets/succession.h"

#include <optional>
#include <tuple>

#include "server/cluster/broadcasts.h"
#include "server/cluster/node_name.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr TimeMs kSuccessionRepeatMs = 1000;  // a message may be lost

}  // namespace

NodeId best_successor(const Membership& membership, const LogProgress& progress,
                      const NodeId& wanted) {
  std::optional<std::tuple<bool, uint32_t, uint64_t, NodeId>> best;
  for (const FollowerProgress& follower : progress.followers) {
    const std::optional<MemberView> view = membership.member(follower.id);
    if (!view || !follower.caught_up || view->liveness != Liveness::kAlive ||
        view->place.is_witness || (wanted ? follower.id != wanted : view->role.no_failover)) {
      continue;
    }
    const std::tuple rank(membership.is_disk_full(follower.id), view->place.priority,
                          progress.offset - follower.offset, follower.id);
    if (!best || rank < *best) best = rank;
  }
  return best && !membership.epochs().slots.empty() ? std::get<NodeId>(*best) : NodeId();
}

Status Succession::begin(const Membership& membership, const LogProgress& progress,
                         const HandOverRequest& request) {
  if (is_under_way_) return Status::already_exists("a failover is under way");
  request_ = request;
  request_.to = best_successor(membership, progress, request.to);
  if (!request_.to) return Status::unavailable("no replica can take over");
  logger().warn("cluster: this primary hands over to {}", node_name(membership, request_.to));
  is_under_way_ = true;
  give_up_at_ = transport_.now() + request.timeout_ms;
  send(membership, Word::kBegin);
  return {};
}

bool Succession::abort(const Membership& membership) {
  if (!is_under_way_.exchange(false)) return false;
  send(membership, Word::kGiveUp);
  return true;
}

void Succession::send(const Membership& membership, Word word) {
  repeat_at_ = transport_.now() + kSuccessionRepeatMs;
  transport_.send(locate_member(membership, request_.to), kSuccessionType,
                  std::string(1, static_cast<char>(word)));
}

Status Succession::on_message(Membership& membership, const NodeId& from,
                              std::string_view payload) {
  if (payload.size() != 1 || static_cast<Word>(payload[0]) > Word::kGiveUp) {
    return Status::corruption("a request to take over is ill-formed");
  }
  if (from != membership.primary()) return {};
  switch (static_cast<Word>(payload[0])) {
    case Word::kBegin:
      (void)membership.fail_over(FailoverMode::kDefault, transport_.now());
      break;
    case Word::kForce:
      (void)membership.fail_over(FailoverMode::kForce, transport_.now());
      break;
    case Word::kGiveUp:
      membership.cancel_failover(transport_.now());
      break;
  }
  return {};
}

void Succession::review(const Membership& membership, const LogProgress& progress) {
  if (!is_under_way_) return;
  if (membership.primary()) {
    is_under_way_ = false;
  } else if (transport_.now() >= give_up_at_ ||
             membership.liveness(request_.to) != Liveness::kAlive) {
    is_under_way_ = false;
    send(membership, request_.forces ? Word::kForce : Word::kGiveUp);
  } else if (transport_.now() >= repeat_at_) {
    // The replica has left: it has won long ago, or it has stopped as well.
    if (progress.find(request_.to) == nullptr) is_under_way_ = false;
    send(membership, Word::kBegin);
  }
}

}  // namespace syntropy
