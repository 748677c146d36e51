// Comparing and mending row by row: what `syntropy compare` and `syntropy repair` do between
// Syntropy nodes and directories.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>
#include <utility>

#include "storage/base/clock.h"
#include "tools/cli/compare.h"
#include "tools/cli/compare/directory_side.h"
#include "tools/cli/compare/node_side.h"
#include "tools/cli/compare/value_repair.h"
#include "tools/cli/progress.h"
#include "tools/cli/topology.h"

namespace syntropy {
namespace {

/// Real time, the progress line, and the limit.
class RowHost final : public RowComparisonHost {
 public:
  RowHost(const CompareOptions& options, ReconcileSide& a, ReconcileSide& b)
      : options_(options), a_(a), b_(b), started_us_(clock_.monotonic_us()) {}

  uint64_t now_ms() override { return clock_.monotonic_us() / 1000; }
  void wait_ms(uint64_t ms) override { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }
  void making_trees(std::string_view side, uint64_t slots_left) override {
    progress_.show("waiting until the trees of " + std::string(side) + " are made",
                   kSlotCount - slots_left, kSlotCount);
  }
  void after_round_trip(const ReconcileSummary& so_far) override {
    const uint64_t bytes = a_.traffic().bytes + b_.traffic().bytes;
    progress_.show(
        "comparing rows", 0, 0,
        fmt::format("{} different, {}", with_separators(so_far.differences()), bytes_text(bytes)));
    const uint64_t wait_us =
        throttle_us(bytes, options_.limit_bytes_per_second, clock_.monotonic_us() - started_us_);
    if (wait_us != 0) std::this_thread::sleep_for(std::chrono::microseconds(wait_us));
  }
  uint64_t elapsed_us() const { return clock_.monotonic_us() - started_us_; }
  void clear() { progress_.clear(); }

 private:
  const CompareOptions& options_;
  ReconcileSide& a_;
  ReconcileSide& b_;
  SystemClock clock_;
  const uint64_t started_us_;
  Progress progress_;
};

bool is_snapshot(const Endpoint& endpoint) {
  return endpoint.kind == Endpoint::Kind::kBackup ||
         (endpoint.kind == Endpoint::Kind::kDirectory &&
          DirectorySide::is_snapshot(endpoint.directory));
}

/// What a run does to values.
ValueRepairPlan plan_of(const Endpoint& a, const Endpoint& b, const CompareOptions& options) {
  ValueRepairPlan plan;
  if (!options.slots.empty()) plan.slots = *parse_slots(options.slots);
  plan.has_libraries = compares_libraries_by_rows(a, b, options);
  plan.explained_elements = options.max_elements;
  // Versions say which write is newer, so both sides can take. A snapshot is there to stay as it is.
  Direction direction = Direction::kBoth;
  if (is_snapshot(b)) direction = Direction::kPull;
  if (is_snapshot(a)) direction = Direction::kPush;
  if (options.direction_chosen) direction = options.repair->direction;
  plan.explained_sides = {direction != Direction::kPush, direction != Direction::kPull};
  plan.pull = options.repair && plan.explained_sides.a;
  plan.push = options.repair && plan.explained_sides.b;
  return plan;
}

/// One side, as far as the two kinds differ.
struct Side {
  std::unique_ptr<ReconcileSide> side;
  NodeSide* node = nullptr;
  DirectorySide* directory = nullptr;
};

/// `written`: rows are going to be written to it.
Result<Side> open_side(const Endpoint& endpoint, const ValueRepairPlan& plan, bool written) {
  Side opened;
  if (endpoint.kind == Endpoint::Kind::kDirectory) {
    Result<std::unique_ptr<DirectorySide>> side = DirectorySide::open(endpoint.directory, written);
    if (!side.ok()) return side.status();
    opened.directory = side->get();
    opened.side = std::move(*side);
    return opened;
  }
  Result<std::unique_ptr<NodeSide>> side = NodeSide::open(endpoint.address);
  if (!side.ok()) return side.status();
  if (written) {
    const Status writable = (*side)->check_writable(plan.slots);
    if (!writable.ok()) return writable;
  }
  opened.node = side->get();
  opened.side = std::move(*side);
  return opened;
}

/// One run over two sides.
class RowRun {
 public:
  RowRun(const CompareOptions& options, const ValueRepairPlan& plan, Side& a, Side& b)
      : options_(options), plan_(plan), a_(a), b_(b), host_(options, *a.side, *b.side) {}

  Status run(ComparisonReport* report) {
    const bool dry = options_.repair && options_.repair->dry_run;
    const bool mends = plan_.mends() && !dry;
    ValueRepairPlan looking = plan_;
    looking.pull = looking.push = false;
    ValueRepairPlan explaining = mends ? plan_ : looking;
    for (size_t kind = 0; kind < Difference::kKinds && options_.max_elements != 0; ++kind) {
      explaining.explained_keys[kind] =
          options_.max_keys - report->first[static_cast<Difference::Kind>(kind)].size();
    }
    RowComparisonOptions comparing;
    comparing.rechecks = options_.comparison.rechecks;
    comparing.recheck_delay_ms = options_.comparison.recheck_delay_ms;
    comparing.patience_ms = static_cast<uint64_t>(options_.timeout_s * 1000);
    ValueRepair repair(*a_.side, *b_.side, comparing, host_);
    const Result<ValueOutcome> found = repair.run(explaining, [&](const Difference& difference) {
      std::vector<Difference>& first = report->first[difference.kind];
      if (first.size() < options_.max_keys) first.push_back(difference);
    });
    if (!found.ok()) return found.status();
    take(*found, report);
    report->dry_run = dry;
    const ValueOutcome* last = &*found;
    Result<ValueOutcome> left = ValueOutcome();
    if (mends) {
      left = repair.run(looking, [](const Difference&) {});
      if (!left.ok()) return left.status();
      report->repair->left += left->total() - std::min(left->total(), found->repair.failed);
      add_sessions(left->rows, report);
      last = &*left;
      for (const Side* side : {&a_, &b_}) {
        if (side->directory == nullptr) continue;
        const Status closed = side->directory->close();
        if (!closed.ok()) return closed;
      }
    }
    RowProof& proof = *report->proof;
    proof.proven = proof.proven && last->rows.proven;
    proof.on_their_way += last->rows.on_their_way;
    proof.equal_by_value += last->equal_by_value;
    host_.clear();
    report->traffic_a.add(a_.side->traffic());
    report->traffic_b.add(b_.side->traffic());
    report->elapsed_us += host_.elapsed_us();
    return {};
  }

 private:
  void take(const ValueOutcome& found, ComparisonReport* report) const {
    report->counts.add({.compared = found.rows.rows, .differences = found.counts});
    if (!report->proof) report->proof = RowProof{.proven = true};
    report->proof->in_use = a_.side->in_use() || b_.side->in_use();
    add_sessions(found.rows, report);
    if (!options_.repair) return;
    RepairCounts repair = found.repair;
    if (options_.repair->dry_run) {
      const ComparisonCounts counts{.differences = found.counts};
      if (plan_.pull) repair.copied_to_a = counts.of(Difference::Kind::kMissingHere) - repair.withheld_from_a;
      if (plan_.push) repair.copied_to_b = counts.of(Difference::Kind::kMissingThere) - repair.withheld_from_b;
      repair.by_version = counts.of(Difference::Kind::kDifferent);
    }
    if (!report->repair) report->repair.emplace();
    report->repair->add(repair, {});
  }

  static void add_sessions(const RowOutcome& found, ComparisonReport* report) {
    RowProof& proof = *report->proof;
    proof.sessions += found.sessions;
    proof.round_trips += found.round_trips;
    proof.identify_bytes += found.identify_bytes;
    proof.row_bytes += found.row_bytes;
  }

  const CompareOptions& options_;
  const ValueRepairPlan& plan_;
  Side& a_;
  Side& b_;
  RowHost host_;
};

/// A node that became a replica meanwhile, or takes no writes for another reason.
Status explained(const Status& status, const ValueRepairPlan& plan) {
  if (!plan.mends() || status.message().find("follows another") == std::string_view::npos) {
    return status;
  }
  return {status.code(), std::string(status.message()) + ": repair at its primary"};
}

bool stands_for_cluster(const Endpoint& endpoint, const CompareOptions& options) {
  return options.whole_clusters && endpoint.kind == Endpoint::Kind::kNode;
}

/// The primaries that a side stands for, or the side itself.
Result<Topology> shards_of(const Endpoint& endpoint, const CompareOptions& options) {
  if (!stands_for_cluster(endpoint, options)) return Topology{{{endpoint.address}}};
  Result<Topology> topology = TopologyFinder(endpoint.address).find();
  SlotRanges served;
  for (size_t i = 0; topology.ok() && i < topology->shards.size(); ++i)
    served.add(topology->shards[i].slots);
  if (!topology.ok() || served == SlotRanges::all()) return topology;
  return Status::unavailable("the cluster of " + endpoint.text() +
                             " has slots that no node serves");
}

/// A replica set or a cluster keeps no record of a deletion. So it gets a key that it lacks only if the
/// operator has said which way keys go, or has named a snapshot to copy from.
Status spare_members(const Side& a, const Side& b, const CompareOptions& options,
                     ValueRepairPlan* plan) {
  if (options.direction_chosen || !plan->explained_sides.a || !plan->explained_sides.b) return {};
  for (const auto& [node, takes] : {std::pair(a.node, &plan->takes_absent_keys.a),
                                    std::pair(b.node, &plan->takes_absent_keys.b)}) {
    if (node == nullptr) continue;
    const Result<bool> is_member = node->is_member();
    if (!is_member.ok()) return is_member.status();
    *takes = !*is_member;
  }
  return {};
}

Status compare_shards(const Endpoint& a, const Endpoint& b, const CompareOptions& options,
                      ValueRepairPlan plan, ComparisonReport* report) {
  const bool dry = options.repair && options.repair->dry_run;
  Result<Side> side_a = open_side(a, plan, plan.pull && !dry);
  if (!side_a.ok()) return side_a.status();
  Result<Side> side_b = open_side(b, plan, plan.push && !dry);
  if (!side_b.ok()) return side_b.status();
  if (Status spared = spare_members(*side_a, *side_b, options, &plan); !spared.ok()) return spared;
  return explained(RowRun(options, plan, *side_a, *side_b).run(report), plan);
}

}  // namespace

WrittenSides sides_written_by_rows(const Endpoint& a, const Endpoint& b,
                                   const CompareOptions& options) {
  return plan_of(a, b, options).explained_sides;
}

bool compares_libraries_by_rows(const Endpoint& a, const Endpoint& b,
                                const CompareOptions& options) {
  return !options.whole_clusters || a.kind == Endpoint::Kind::kDirectory ||
         b.kind == Endpoint::Kind::kDirectory;
}

Status compare_rows(const Endpoint& a, const Endpoint& b, const CompareOptions& options,
                    ComparisonReport* report) {
  const ValueRepairPlan plan = plan_of(a, b, options);
  const Result<Topology> of_a = shards_of(a, options);
  const Result<Topology> of_b = of_a.ok() ? shards_of(b, options) : of_a;
  if (!of_b.ok()) return of_b.status();
  if (options.repair && !options.direction_chosen && plan.pull != plan.push && !options.json &&
      (plan.push ? a : b).kind == Endpoint::Kind::kDirectory) {
    std::printf("%s is a snapshot, so it is only read; --direction overrides that\n",
                plan.push ? "A" : "B");
  }
  for (const ShardNodes& shard_a : of_a->shards) {
    for (const ShardNodes& shard_b : of_b->shards) {
      ValueRepairPlan part = plan;
      part.slots = plan.slots.intersection(shard_a.slots).intersection(shard_b.slots);
      if (part.slots.empty()) continue;
      const Status compared =
          compare_shards({a.kind, shard_a.primary, {}, a.directory},
                         {b.kind, shard_b.primary, {}, b.directory}, options, std::move(part), report);
      if (!compared.ok()) return compared;
    }
  }
  // Rows of a slot that has moved meanwhile may have been missed.
  for (const auto& [side, before] : {std::pair(&a, &*of_a), std::pair(&b, &*of_b)}) {
    const Result<Topology> after = shards_of(*side, options);
    if (!after.ok()) return after.status();
    if (!after->has_same_owners(*before))
      return Status::unavailable("slots of " + side->text() + " changed their node: run it again");
  }
  return {};
}

}  // namespace syntropy
