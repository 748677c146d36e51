#include "tools/simulate/reconciliation_study.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

namespace syntropy {
namespace {

constexpr size_t kNodes = 30;
constexpr size_t kKeys = 8;
constexpr size_t kRounds = 60;
constexpr size_t kWritesPerRound = 15;
constexpr size_t kDigestItemBytes = 11;  // an id and a version of three bytes

class BudgetedGossip {
 public:
  BudgetedGossip(DeltaMethod method, size_t budget_bytes, uint64_t seed)
      : method_(method), budget_bytes_(budget_bytes), random_(seed), views_(kNodes) {
    for (size_t node = 0; node < kNodes; ++node) {
      ids_.push_back(NodeId::random(random_));
      for (size_t key = 1; key <= kKeys; ++key) write(node, key);
      const MemberRecordPtr record = *views_[node].find(ids_[node]);
      for (MemberList& view : views_) view.put(record);
    }
  }

  Staleness run() {
    for (round_ = 1; round_ <= kRounds; ++round_) {
      for (size_t i = 0; i < kWritesPerRound; ++i) {
        const size_t node = random_.below(kNodes);
        write(node, 1 + random_.below(kKeys));
      }
      for (size_t node = 0; node < kNodes; ++node) {
        const size_t peer = (node + 1 + random_.below(kNodes - 1)) % kNodes;
        std::visit([&](auto order) { send(node, peer, order); }, method_);
        std::visit([&](auto order) { send(peer, node, order); }, method_);
      }
      for (const MemberList& view : views_) count_stale_entries(view);
    }
    constexpr double kSamples = kRounds * kNodes;
    return {sums_.stale_entries / kSamples, sums_.max_lag_rounds,
            sums_.digest_bytes / (2 * kSamples)};
  }

 private:
  struct LastWrite {
    EntryVersion version = 0;
    size_t round = 0;
  };

  void write(size_t node, size_t key) {
    const MemberRecordPtr* own = views_[node].find(ids_[node]);
    const Entry entry = {static_cast<EntryKey>(key), own == nullptr ? 1 : (*own)->max_version + 1,
                         std::make_shared<const std::string>(10, 'v')};
    apply_precise(views_[node], {ids_[node], 0, {entry}, nullptr});
    last_writes_[{ids_[node], entry.key}] = {entry.version, round_};
  }

  void send(size_t from, size_t to, DeltaOrder order) {
    const Digest digest = build_digest(views_[to]);
    sums_.digest_bytes += static_cast<double>(kDigestItemBytes * digest.size());
    std::vector<DeltaSource> sources = missing_from(views_[from], digest);
    GossipState receiver(ids_[to], {});
    receiver.start_with(views_[to]);
    for (const MemberDelta& delta : build_delta(sources, order, budget_bytes_, random_).deltas) {
      MemberChange change;
      receiver.apply(delta, &change);
    }
    views_[to] = receiver.members();
  }

  void send(size_t from, size_t to, PreciseOrder order) {
    const PreciseDigest digest = build_precise_digest(views_[to]);
    sums_.digest_bytes += static_cast<double>(wire_size(digest));
    const DeltaResult sent =
        build_precise_delta(views_[from], digest, order, budget_bytes_, random_);
    for (const MemberDelta& delta : sent.deltas) apply_precise(views_[to], delta);
  }

  void count_stale_entries(const MemberList& view) {
    for (const auto& [place, last] : last_writes_) {
      if ((*view.find(place.first))->find(place.second)->version == last.version) continue;
      sums_.stale_entries += 1;
      sums_.max_lag_rounds = std::max(sums_.max_lag_rounds, round_ - last.round);
    }
  }

  const DeltaMethod method_;
  const size_t budget_bytes_;
  SeededRandom random_;
  std::vector<NodeId> ids_;
  std::vector<MemberList> views_;
  std::map<std::pair<NodeId, EntryKey>, LastWrite> last_writes_;
  size_t round_ = 0;
  Staleness sums_;
};

}  // namespace

Staleness measure_staleness(DeltaMethod method, size_t budget_bytes, uint64_t seed) {
  return BudgetedGossip(method, budget_bytes, seed).run();
}

std::string staleness_table(uint64_t seed) {
  const std::pair<const char*, DeltaMethod> methods[] = {
      {"Scuttlebutt, depth first", DeltaOrder::kDepth},
      {"Scuttlebutt, breadth first", DeltaOrder::kBreadth},
      {"precise, oldest first", PreciseOrder::kOldestFirst},
      {"precise, newest first", PreciseOrder::kNewestFirst}};
  std::string table =
      "reconciliation              delta bytes  digest bytes  stale entries  max lag in rounds\n";
  for (const size_t budget_bytes : {250, 20'000}) {
    for (const auto& [name, method] : methods) {
      const Staleness result = measure_staleness(method, budget_bytes, seed);
      table += fmt::format("{:<26}  {:>11}  {:>12.0f}  {:>13.1f}  {:>17}\n", name, budget_bytes,
                           result.digest_bytes, result.stale_entries, result.max_lag_rounds);
    }
  }
  return table;
}

}  // namespace syntropy
