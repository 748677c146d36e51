#include "storage/row/merge.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/long_string.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// A row at the version of the one it is compared with: a counter if it can be read as one.
struct Contender {
  Contender(const RowView& from, RowKind kind) : row(from), counter(parse_counter(from, kind)) {}

  const RowView& row;
  Result<Counter> counter;

  Version expiry_version() const {
    return counter->expiry_version == Version{} ? row.version : counter->expiry_version;
  }
};

std::string encoded(const RowView& row) {
  std::string bytes;
  encode_row(row, &bytes);
  return bytes;
}

// < 0, 0 or > 0 as the class of `a` is below, equal to or above that of `b`.
int compare_classes(const Contender& a, const Contender& b) {
  if (a.counter.ok() != b.counter.ok()) return a.counter.ok() ? 1 : -1;
  if (!a.counter.ok() && expiry_version_of(a.row) != expiry_version_of(b.row)) {
    return expiry_version_of(a.row) < expiry_version_of(b.row) ? -1 : 1;
  }
  if (!a.counter.ok()) return encoded(a.row).compare(encoded(b.row));
  if (a.counter->base == b.counter->base) return 0;
  return a.counter->base < b.counter->base ? -1 : 1;
}

bool supersedes(const CounterEntry& a, const CounterEntry& b) {
  return std::tie(a.since, a.stamp, a.total) > std::tie(b.since, b.stamp, b.total);
}

std::vector<CounterEntry> join_entries(const std::vector<CounterEntry>& a,
                                       const std::vector<CounterEntry>& b) {
  std::vector<CounterEntry> joined;
  joined.reserve(a.size() + b.size());
  auto left = a.begin();
  auto right = b.begin();
  while (left != a.end() || right != b.end()) {
    if (right == b.end() || (left != a.end() && left->writer < right->writer)) {
      joined.push_back(*left++);
    } else if (left == a.end() || right->writer < left->writer) {
      joined.push_back(*right++);
    } else {
      joined.push_back(supersedes(*left, *right) ? *left : *right);
      ++left;
      ++right;
    }
  }
  return joined;
}

void join_counters(const Contender& a, const Contender& b, RowKind kind, std::string* out) {
  const auto age_of = [](const Contender& side) {
    return std::pair(side.expiry_version(), side.row.expires_at_ms);
  };
  const Contender& newer_expiry = age_of(a) >= age_of(b) ? a : b;

  RowView joined = a.row;
  joined.expires_at_ms = newer_expiry.row.expires_at_ms;
  if (a.row.kind == RowKind::kString && b.row.kind == RowKind::kString) {
    encode_row(newer_expiry.row, out);  // the same integer, so the same payload
    return;
  }
  Counter counter;
  counter.base = a.counter->base;
  counter.expiry_version = newer_expiry.counter->expiry_version;
  counter.entries = join_entries(a.counter->entries, b.counter->entries);
  std::string payload;
  encode_counter(counter, &payload, kind);
  joined.kind = kind;
  joined.payload = payload;
  encode_row(joined, out);
}

// The older value has ended any collection before it. If its deletion forgot that, the parts of such a
// collection would live on without a head.
void inherit_floor(const RowView& older, const RowView& deletion, std::string* out) {
  ValueHistory history = history_of(deletion, HistoryUse::kKey);
  if (history.use != HistoryUse::kKey || older.version <= history.collection_floor())
    return encode_row(deletion, out);
  history.held = older.version;
  encode_history_row(history, out);
}

// Rule 1.
void merge_versions(const RowView& older, const RowView& newer, std::string* out) {
  if (newer.kind == RowKind::kTombstone && !newer.history.empty())
    return inherit_floor(older, newer, out);
  if (counter_last_since(older) <= newer.version.stamp) return encode_row(newer, out);
  if (newer.kind == RowKind::kTombstone) {
    out->append(rebase_counter(older, newer.version).value());
    return;
  }
  const Result<Counter> counter = parse_counter(newer, older.kind);
  if (!counter.ok()) return encode_row(newer, out);
  const std::string rebased = rebase_counter(older, newer.version, counter->base).value();
  merge(*decode_row(rebased), newer, out);
}

}  // namespace

void merge(const RowView& a, const RowView& b, std::string* out) {
  if (is_collection(a.kind) || is_collection(b.kind)) return merge_collections(a, b, out);
  const bool has_history = !a.history.empty() || !b.history.empty();
  if (has_history && is_scalar(a.kind) && is_scalar(b.kind)) return merge_histories(a, b, out);
  if (a.version < b.version) return merge_versions(a, b, out);
  if (b.version < a.version) return merge_versions(b, a, out);
  if (merge_joinables(a, b, out) || merge_long_strings(a, b, out)) return;
  const bool has_score = a.kind == RowKind::kScoreCounter || b.kind == RowKind::kScoreCounter;
  const RowKind kind = has_score ? RowKind::kScoreCounter : RowKind::kCounter;
  const Contender left(a, kind);
  const Contender right(b, kind);
  const int order = compare_classes(left, right);
  if (order == 0 && left.counter.ok()) {
    join_counters(left, right, kind, out);
  } else {
    encode_row(order >= 0 ? a : b, out);
  }
}

}  // namespace syntropy
