// QuorumScene: a ClusterScene whose requests take the server's path, and wait for their copies.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/cluster/shipping/commit_recorder.h"
#include "tests/server/cluster/cluster_scene.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class QuorumScene : public ClusterScene {
 protected:
  enum class Reply { kNotAdmitted, kFailed, kAbsent, kPresent };
  static constexpr TimeMs kFailoverMs = 30'000;
  /// After a pause so long, each member has stored the commit point.
  static constexpr TimeMs kCommitStoredMs = 4 * shipping::CommitRecorder::kPauseMs;

  /// SET key NX, or a GET. The reply says whether the key was there before.
  Reply request(SimNode& at, const std::string& key, const Wish& wish) {
    const std::optional<Admitted> admitted = admit_at(at, key, wish);
    if (!admitted) return Reply::kNotAdmitted;
    bool found = false;
    const Status done = execute_admitted(*admitted, [&](Tick& tick) {
      found = tick.get(0, key).has_value();
      if (wish.writes && !found) tick.put(0, key, RowKind::kString, "v", 0);
    });
    if (!done.ok()) return Reply::kFailed;
    const auto released = std::make_shared<bool>(false);
    when_released(at, wish.writes && !found, admitted->guarantee, [released] { *released = true; });
    if (!run_until([&] { return *released; }, SimNode::kWriteAcksTimeoutMs + 10)) {
      return Reply::kFailed;
    }
    return found ? Reply::kPresent : Reply::kAbsent;
  }
  Reply set_nx(SimNode& at, const std::string& key, WriteAcks acks = WriteAcks::kMajority) {
    return request(at, key, {acks});
  }
  Reply get(SimNode& at, const std::string& key) {
    return request(at, key, {WriteAcks::kMajority, /*writes=*/false});
  }
  bool admits(SimNode& at) { return admit_at(at, key_, {WriteAcks::kMajority}).has_value(); }
  void cut(size_t a, size_t b) {
    network_.cut(node(a).host(), node(b).host());
    network_.cut(node(b).host(), node(a).host());
  }
  /// Of the two nodes, the one that serves slot 0 and takes writes within the time of a failover.
  SimNode* await_heir(size_t a, size_t b) {
    const auto leads = [this](size_t at) { return node(at).serves(0) && node(at).is_writer(); };
    if (!run_until([&] { return leads(a) || leads(b); }, kFailoverMs)) return nullptr;
    return leads(a) ? &node(a) : &node(b);
  }
  /// The node that admits writes to the first shard within the time of a failover. Null: none does.
  SimNode* await_leader() {
    const auto leads = [this](const auto& one) { return admits(*one); };
    if (!run_until([&] { return std::ranges::any_of(nodes_, leads); }, kFailoverMs)) return nullptr;
    return std::ranges::find_if(nodes_, leads)->get();
  }
  void forget(size_t at, size_t whom) {
    ASSERT_TRUE(node(at).membership().forget(node(whom).id(), node(at).now()).ok());
    node(at).cluster().obey_membership();
  }
  size_t members(size_t index) { return node(index).cluster().gate().routing()->members.count; }

  // Of node 0, in different slots.
  const std::string key_ = keys_in({{0, 1000}}, 1).front();
  const std::string other_key_ = keys_in({{1001, 2000}}, 1).front();
};

}  // namespace syntropy::testing
