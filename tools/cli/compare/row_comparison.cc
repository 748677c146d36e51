#include "tools/cli/compare/row_comparison.h"

#include <algorithm>
#include <utility>

#include "merkle/reconcile_message.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

using Kind = Difference::Kind;

constexpr uint64_t kPollMs = 100;
constexpr int kMostTries = 3;
constexpr size_t kMaxSubkeys = 1'000'000;
constexpr size_t kMaxSubkeysOfKey = 100'000;

Kind kind_of(DifferenceKind kind) {
  switch (kind) {
    case DifferenceKind::kMissingHere:
      return Kind::kMissingHere;
    case DifferenceKind::kMissingThere:
      return Kind::kMissingThere;
    case DifferenceKind::kDifferent:
      break;
  }
  return Kind::kDifferent;
}

/// Whether they are the answer to what opens a session, and all is equal.
bool says_equal(const std::vector<std::string>& replies) {
  if (replies.size() != 1) return false;
  const Result<ReconcileReply> reply = decode_reply(replies.front());
  const auto* open = reply.ok() ? std::get_if<OpenReply>(&*reply) : nullptr;
  return open != nullptr && open->equal;
}

}  // namespace

Status wait_for_trees(ReconcileSide& side, std::string_view name, uint64_t patience_ms,
                      RowComparisonHost& host) {
  uint64_t least = UINT64_MAX;
  uint64_t since_ms = host.now_ms();
  while (true) {
    const Result<uint64_t> left = side.stale_slots();
    if (!left.ok()) return left.status();
    if (*left == 0) return {};
    if (*left < least) {
      least = *left;
      since_ms = host.now_ms();
    } else if (host.now_ms() - since_ms >= patience_ms) {
      return Status::unavailable("the trees of " + std::string(name) +
                                 " are being built, and the " + "rows of " + std::to_string(*left) +
                                 " slots are still to be read: try again later");
    }
    host.making_trees(name, *left);
    host.wait_ms(kPollMs);
  }
}

Result<RowOutcome> RowComparison::run(const SlotRanges& slots) {
  RowOutcome outcome;
  std::set<RowOwner> seen;
  const unsigned most = in_use() ? 1 + options_.rechecks : 1;
  while (outcome.sessions < most) {
    if (outcome.sessions != 0) host_.wait_ms(options_.recheck_delay_ms);
    Result<Found> found = session(slots);
    if (!found.ok()) return found.status();
    const ReconcileSummary& summary = found->summary;
    outcome.proven = summary.proven;
    outcome.rows = found->rows + summary.missing_here;
    outcome.identify_bytes += summary.identify_bytes;
    outcome.row_bytes += summary.row_bytes;
    outcome.round_trips += summary.round_trips;
    const bool first = outcome.sessions++ == 0;
    if (!found->all) {
      outcome.differences = std::move(found->keys);
      outcome.complete = false;
      return outcome;
    }
    for (const auto& [owner, difference] : found->keys) seen.insert(owner);
    const bool is_equal = found->keys.empty();
    std::erase_if(found->keys, [&](const auto& again) {
      return !first && !outcome.differences.contains(again.first);
    });
    outcome.differences = std::move(found->keys);
    if (is_equal) break;
  }
  outcome.on_their_way = seen.size() - outcome.differences.size();
  return outcome;
}

// As long as what is in the way is that a side has begun to make its trees anew: after FLUSHDB,
// say.
Result<RowComparison::Found> RowComparison::session(const SlotRanges& slots) {
  for (int tried = 1;; ++tried) {
    Status ready = wait_for_trees(a_, "A", options_.patience_ms, host_);
    if (ready.ok()) ready = wait_for_trees(b_, "B", options_.patience_ms, host_);
    if (!ready.ok()) return ready;
    Result<Found> found = try_session(slots);
    if (found.ok() || tried == kMostTries) return found;
    const Result<uint64_t> left_a = a_.stale_slots();
    const Result<uint64_t> left_b = b_.stale_slots();
    if (!left_a.ok() || !left_b.ok() || *left_a + *left_b == 0) return found;
  }
}

Result<RowComparison::Found> RowComparison::try_session(const SlotRanges& slots) {
  Found found;
  Result<ReconcileSide::Step> step = a_.begin(slots);
  while (true) {
    if (!step.ok()) return step.status();
    collect(*step, &found);
    if (step->done || !found.all) return found;
    if (step->requests.empty()) {
      return Status::corruption("the session at A waits for replies and asks for none");
    }
    for (const std::string& request : step->requests) note_rows(request, &found);
    const Result<std::vector<std::string>> replies = b_.answer(step->requests);
    if (!replies.ok()) return replies.status();
    host_.after_round_trip(step->summary);
    if (says_equal(*replies)) {  // then A has nothing more to say
      found.summary.identify_bytes += replies->front().size();
      found.summary.proven = true;
      return found;
    }
    step = a_.go_on(*replies);
  }
}

// What opens a session, or one that is begun anew, says how many rows the side has.
void RowComparison::note_rows(const std::string& request, Found* found) const {
  const Result<ReconcileRequest> decoded = decode_request(request);
  if (!decoded.ok()) return;
  if (const auto* open = std::get_if<OpenRequest>(&decoded->what)) found->rows = open->rows;
}

void RowComparison::collect(const ReconcileSide::Step& step, Found* found) const {
  found->summary = step.summary;
  if (step.begun_anew) {
    found->keys.clear();
    found->subkeys = 0;
  }
  for (const auto& row : step.differences) {
    const Result<RowKeyView> at = decode_row_key(row.row_key);
    if (!at.ok()) continue;
    const Kind kind = kind_of(row.kind);
    const auto known =
        found->keys.try_emplace({at->db, std::string(at->key)}, RowDifference{kind}).first;
    RowDifference& difference = known->second;
    // Rows of a collection may differ in different ways.
    if (difference.kind != kind) difference.kind = Kind::kDifferent;
    found->all = found->keys.size() <= options_.max_remembered;
    if (at->subkey.empty() || !difference.subkeys) continue;
    if (found->subkeys < kMaxSubkeys && difference.subkeys->size() < kMaxSubkeysOfKey) {
      difference.subkeys->emplace_back(at->subkey);
      ++found->subkeys;
    } else {
      found->subkeys -= difference.subkeys->size();
      difference.subkeys.reset();
    }
  }
}

}  // namespace syntropy
