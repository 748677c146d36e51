// `syntropy verify HOST:PORT`: are the rows of a running node what was written? Those that aren't
// are taken from another node, if there is one.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "storage/base/clock.h"
#include "storage/row/row.h"
#include "tools/cli/commands.h"
#include "tools/cli/compare/comparison_report.h"
#include "tools/cli/compare/node_side.h"
#include "tools/cli/compare/row_comparison.h"
#include "tools/cli/guards/linked_site.h"
#include "tools/cli/progress.h"
#include "tools/cli/verify/tree_problems.h"

namespace syntropy {
namespace {

constexpr int kMostTries = 3;

/// Real time, and the progress line.
class Host final : public RowComparisonHost {
 public:
  uint64_t now_ms() override { return clock_.monotonic_us() / 1000; }
  void wait_ms(uint64_t ms) override { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }
  void making_trees(std::string_view, uint64_t slots_left) override {
    progress.show("waiting until the trees are built", kSlotCount - slots_left, kSlotCount);
  }
  void after_round_trip(const ReconcileSummary&) override {}

  Progress progress;

 private:
  SystemClock clock_;
};

/// One range; waits for the trees where they are being made.
Result<NodeVerdict> verify_range(NodeSide& node, const SlotRange& range, uint64_t patience_ms,
                                 Host& host) {
  for (int tried = 1;; ++tried) {
    Result<NodeVerdict> verdict = node.verify(range);
    if (verdict.ok() || tried == kMostTries) return verdict;
    const Result<uint64_t> left = node.stale_slots();
    if (!left.ok() || *left == 0) return verdict;
    const Status ready = wait_for_trees(node, "the node", patience_ms, host);
    if (!ready.ok()) return ready;
  }
}

/// Takes the rows of the wrong leaves from `source`, and returns how many the node has accepted.
Result<uint64_t> mend_leaves(NodeSide& node, NodeSide& source, const NodeVerdict& verdict) {
  uint64_t mended = 0;
  for (const NodeVerdict::Leaf& leaf : verdict.wrong_leaves) {
    const Result<std::vector<ReconcileRow>> rows = source.fetch(leaf);
    if (!rows.ok()) return rows.status();
    const Result<uint64_t> taken = node.mend(leaf, *rows);
    if (!taken.ok()) return taken.status();
    mended += *taken;
  }
  return mended;
}

void print_broken_strings(const std::vector<std::string>& row_keys, size_t max_named) {
  for (size_t i = 0; i < std::min(row_keys.size(), max_named); ++i) {
    const Result<RowKeyView> key = decode_row_key(row_keys[i]);
    if (!key.ok()) continue;
    std::printf("PROBLEM  db%u key %s: the string lacks pieces, and cannot be read\n",
                unsigned{key->db}, quoted_key(key->key).c_str());
  }
  if (row_keys.size() <= max_named) return;
  std::printf("PROBLEM  %zu more strings lack pieces (--max-problems)\n",
              row_keys.size() - max_named);
}

}  // namespace

int verify_node(const NodeAddress& address, size_t max_problems, const NodeAddress* mend_from) {
  const auto started = std::chrono::steady_clock::now();
  const auto node = NodeSide::open(address);
  if (!node.ok()) return report_failure(node.status());
  std::unique_ptr<NodeSide> source;
  if (mend_from != nullptr) {
    auto opened = NodeSide::open(*mend_from);
    if (!opened.ok()) return report_failure(opened.status());
    source = std::move(*opened);
  }
  uint64_t mended = 0;
  const auto patience_ms = static_cast<uint64_t>(address.timeout_s * 1000);
  Host host;
  TreeProblems found(max_problems);
  std::vector<std::string> broken;
  for (const SlotRange& range : verify_steps()) {
    host.progress.show("checking rows against trees", range.first, kSlotCount,
                       with_separators(found.rows()));
    Result<NodeVerdict> verdict = verify_range(**node, range, patience_ms, host);
    if (!verdict.ok()) return report_failure(verdict.status());
    if (source != nullptr && !verdict->wrong_slots.empty()) {
      const Result<uint64_t> taken = mend_leaves(**node, *source, *verdict);
      if (!taken.ok()) return report_failure(taken.status());
      mended += *taken;
      verdict = verify_range(**node, range, patience_ms, host);
      if (!verdict.ok()) return report_failure(verdict.status());
    }
    found.add(verdict->rows, verdict->wrong_slots.size(), verdict->rotten, verdict->lost.size(),
              verdict->unnamed_leaves);
    broken.insert(broken.end(), verdict->broken.begin(), verdict->broken.end());
  }
  host.progress.clear();
  std::printf("%s\n", address.text().c_str());
  for (const std::string& text : found.texts()) std::printf("PROBLEM  %s\n", text.c_str());
  print_broken_strings(broken, max_problems);
  std::printf("  %-12s%s\n", "rows", found.summary().c_str());
  if (mended != 0) {
    std::printf("  %-12s%s corrupt or lost rows were restored from %s\n", "mended",
                with_separators(mended).c_str(), mend_from->text().c_str());
  }
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - started;
  if (found.sound() && !broken.empty()) {
    const Result<bool> is_site = is_linked_site(address);
    std::printf("DAMAGED: found in %.1f s. %s\n", elapsed.count(),
                is_site.ok() && *is_site
                    ? "If 'syntropy site compare' doesn't restore these strings, write them again"
                    : "'syntropy repair' restores these strings from a node or a snapshot that has "
                      "them");
    return kExitUnhealthy;
  }
  if (found.sound()) {
    std::printf("sound: no problems found in %.1f s\n", elapsed.count());
    return kExitOk;
  }
  std::printf(
      "DAMAGED: found in %.1f s. %s\n", elapsed.count(),
      source == nullptr
          ? "--mend-from HOST:PORT restores the rows from a node that has them"
          : "The other node lacks the remaining rows, or too many adjacent rows are damaged");
  return kExitUnhealthy;
}

}  // namespace syntropy
