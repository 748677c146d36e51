#include "tools/cli/compare/value_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "storage/row/library_row.h"
#include "tools/cli/compare/comparison_report.h"

namespace syntropy {
namespace {

constexpr size_t kSuspectsAtOnce = 1000;

// The lower and the upper half of at least two slots.
std::array<SlotRanges, 2> halves_of(const SlotRanges& slots) {
  const auto middle = std::midpoint(slots.ranges().front().first, slots.ranges().back().last);
  const SlotRanges lower = slots.intersection(SlotRanges{{0, middle}});
  return {lower, slots.difference(lower)};
}

Difference::Kind kind_between(const ValueDigest& a, const ValueDigest& b) {
  const auto knows_key = [](const ValueDigest& side) {
    return side.is_live || side.is_deleted || side.is_broken;
  };
  if (!knows_key(a)) return Difference::Kind::kMissingHere;
  return knows_key(b) ? Difference::Kind::kDifferent : Difference::Kind::kMissingThere;
}

}  // namespace

uint64_t ValueOutcome::total() const {
  return std::accumulate(counts.begin(), counts.end(), uint64_t{0});
}

ValueRepair::ValueRepair(ReconcileSide& a, ReconcileSide& b, const RowComparisonOptions& options,
                         RowComparisonHost& host)
    : a_{a, ValueClient([&a](const std::string& request) { return a.exchange(request); }), "A"},
      b_{b, ValueClient([&b](const std::string& request) { return b.exchange(request); }), "B"},
      options_(options),
      host_(host) {}

Result<ValueOutcome> ValueRepair::run(const ValueRepairPlan& plan, const Found& found) {
  plan_ = plan;
  found_ = found;
  outcome_ = {};
  outcome_.rows.proven = true;
  Status status = learn_databases();
  if (status.ok()) status = compare_slots(plan.slots);
  const size_t databases = std::max(a_.physical.size(), b_.physical.size());
  for (uint32_t db = 0; db < databases && status.ok(); ++db) {
    if (!is_rearranged(db)) continue;
    status = walk_database(static_cast<uint16_t>(db), a_);
    if (status.ok()) status = walk_database(static_cast<uint16_t>(db), b_);
  }
  if (!status.ok()) return status;
  return std::move(outcome_);
}

Status ValueRepair::learn_databases() {
  for (End* const end : {&a_, &b_}) {
    Result<std::vector<uint16_t>> physical = end->values.databases();
    if (!physical.ok()) return physical.status();
    end->physical = std::move(*physical);
  }
  return {};
}

// Whether equal rows of that database may belong to different databases on the two sides.
bool ValueRepair::is_rearranged(uint32_t db) const {
  const auto physical = [db](const End& end) {
    return db < end.physical.size() ? uint32_t{end.physical[db]} : db;
  };
  return physical(a_) != physical(b_);
}

Status ValueRepair::compare_slots(const SlotRanges& slots) {
  RowComparisonOptions options = options_;
  if (plan_.mends()) options.rechecks = 0;  // to merge what is on its way does no harm
  if (slots.count() == 1) options.max_remembered = SIZE_MAX;
  Result<RowOutcome> rows = RowComparison(a_.side, b_.side, options, host_).run(slots);
  if (!rows.ok()) return rows.status();
  RowOutcome& sum = outcome_.rows;
  sum.sessions += rows->sessions;
  sum.identify_bytes += rows->identify_bytes;
  sum.row_bytes += rows->row_bytes;
  sum.round_trips += rows->round_trips;
  if (!rows->complete) {
    rows->differences.clear();
    for (const SlotRanges& half : halves_of(slots)) {
      const Status compared = compare_slots(half);
      if (!compared.ok()) return compared;
    }
    return {};
  }
  sum.proven = sum.proven && rows->proven;
  sum.on_their_way += rows->on_their_way;
  sum.rows += rows->rows;
  return take_rows(&*rows);
}

Status ValueRepair::take_rows(RowOutcome* rows) {
  std::map<uint16_t, uint16_t> databases;  // by physical number, where SWAPDB has changed it
  for (size_t db = 0; db < a_.physical.size(); ++db) {
    if (a_.physical[db] != db) databases[a_.physical[db]] = static_cast<uint16_t>(db);
  }
  std::vector<Suspect> suspects;
  for (auto& [owner, difference] : rows->differences) {
    const auto swapped = databases.find(owner.database);
    const uint16_t db = swapped == databases.end() ? owner.database : swapped->second;
    if (is_rearranged(db) || (db == kLibraryDb && !plan_.has_libraries)) continue;
    ValueQuery query{db, owner.key, std::move(difference.subkeys), 0, plan_.max_elements};
    suspects.push_back({std::move(query)});
    if (suspects.size() < kSuspectsAtOnce) continue;
    const Status examined = examine(std::exchange(suspects, {}), false);
    if (!examined.ok()) return examined;
  }
  return examine(std::move(suspects), false);
}

Status ValueRepair::walk_database(uint16_t db, End& end) {
  if (db >= end.physical.size()) return {};
  uint64_t cursor = 0;
  do {
    Result<std::vector<std::string>> keys = end.values.keys(db, &cursor);
    if (!keys.ok()) return keys.status();
    std::vector<Suspect> suspects;
    for (std::string& key : *keys) {
      if (!plan_.slots.contains(slot_of(key))) continue;
      suspects.push_back({{db, std::move(key), std::nullopt, 0, plan_.max_elements}});
    }
    const Status examined = examine(std::move(suspects), /*skips_keys_of_a=*/&end == &b_);
    if (!examined.ok()) return examined;
  } while (cursor != 0);
  return {};
}

Status ValueRepair::ask_digests(End& end, ValueDigest Suspect::*digest,
                                std::span<Suspect* const> suspects) {
  std::vector<ValueQuery> queries;
  for (const Suspect* const suspect : suspects) queries.push_back(suspect->query);
  for (size_t done = 0; done < queries.size();) {
    const Result<std::vector<ValueDigest>> answers =
        end.values.digests(std::span(queries).subspan(done));
    if (!answers.ok()) return answers.status();
    for (ValueDigest answer : *answers) {
      ValueQuery& query = queries[done];
      while (answer.next != 0) {
        query.cursor = answer.next;
        const Result<std::vector<ValueDigest>> page = end.values.digests({&query, 1});
        if (!page.ok()) return page.status();
        answer.sum += page->front().sum;
        answer.next = page->front().next;
      }
      suspects[done++]->*digest = answer;
    }
    tell_progress();
  }
  return {};
}

Status ValueRepair::examine(std::vector<Suspect> suspects, bool skips_keys_of_a) {
  std::vector<Suspect*> open;
  open.reserve(suspects.size());
  for (Suspect& suspect : suspects) open.push_back(&suspect);
  while (!open.empty()) {
    Status asked = ask_digests(a_, &Suspect::a, open);
    if (asked.ok()) asked = ask_digests(b_, &Suspect::b, open);
    if (!asked.ok()) return asked;
    // The parts that differ tell all only if the other parts mean the same on both sides.
    std::erase_if(open, [](Suspect* suspect) {
      if (suspect->a.shape != 0 && suspect->a.shape == suspect->b.shape) return true;
      const bool had_subkeys = std::exchange(suspect->query.subkeys, std::nullopt).has_value();
      const bool are_both_live = suspect->a.is_live && suspect->b.is_live;
      return !had_subkeys || !are_both_live || !(suspect->a.is_partial || suspect->b.is_partial);
    });
  }
  std::vector<ValueQuery> to_a;
  std::vector<ValueQuery> to_b;
  for (const auto& [query, a, b] : suspects) {
    if (skips_keys_of_a && a.is_live) continue;
    if (!a.is_broken && !b.is_broken && a.is_live == b.is_live && (!a.is_live || a.sum == b.sum)) {
      ++outcome_.equal_by_value;
      continue;
    }
    const bool is_withheld = withholds(a, b);
    const Status told =
        report(query, kind_between(a, b),
               a.is_broken ? "unreadable at A" : (b.is_broken ? "unreadable at B" : ""),
               is_withheld ? WrittenSides{false, false} : plan_.explained_sides);
    if (!told.ok()) return told;
    if (is_withheld) {
      ++(a.is_live ? outcome_.repair.withheld_from_b : outcome_.repair.withheld_from_a);
      continue;
    }
    // A broken string is named as a failure, unless the other side can replace it.
    if (plan_.push && (!a.is_blank || (a.is_broken && !b.is_live))) to_b.push_back(query);
    if (plan_.pull && (!b.is_blank || (b.is_broken && !a.is_live))) to_a.push_back(query);
  }
  const Status pushed = copy(a_, b_, std::move(to_b));
  return pushed.ok() ? copy(b_, a_, std::move(to_a)) : pushed;
}

bool ValueRepair::withholds(const ValueDigest& a, const ValueDigest& b) const {
  const Difference::Kind kind = kind_between(a, b);
  return (kind == Difference::Kind::kMissingHere && b.is_live && !plan_.takes_absent_keys.a) ||
         (kind == Difference::Kind::kMissingThere && a.is_live && !plan_.takes_absent_keys.b);
}

Status ValueRepair::report(const ValueQuery& key, Difference::Kind kind, std::string_view why,
                           WrittenSides written) {
  ++outcome_.counts[static_cast<size_t>(kind)];
  Difference difference{kind, key.key, in_database(key.db, why)};
  if (key.db == kLibraryDb && key.key.starts_with(kLibraryPrefix))
    difference = {kind, key.key.substr(kLibraryPrefix.size()), std::string(kLibraryNote)};
  size_t& to_explain = plan_.explained_keys[static_cast<size_t>(kind)];
  if (to_explain != 0 && why.empty()) {
    --to_explain;
    Result<KeyExplanation> explanation =
        explain_rows(a_.values, b_.values, key, written, plan_.explained_elements);
    if (!explanation.ok()) return explanation.status();
    difference.explanation = *std::move(explanation);
  }
  found_(difference);
  return {};
}

Status ValueRepair::copy(End& from, End& to, std::vector<ValueQuery> queries) {
  for (size_t done = 0; done < queries.size();) {
    Result<std::vector<ValueImage>> images = from.values.read(std::span(queries).subspan(done));
    if (!images.ok()) return images.status();
    const Result<std::vector<ValueChange>> changes = to.values.merge(*images);
    if (!changes.ok()) return changes.status();
    for (size_t i = 0; i < images->size(); ++i, ++done) {
      ValueImage& image = (*images)[i];
      image.elements = std::vector<ValueImage::Element>();
      queries[done].cursor = image.next;
      const Result<ValueChange> change =
          copy_later_pages(from, to, std::move(queries[done]), (*changes)[i]);
      if (!change.ok()) return change.status();
      count(image, *change, from, to);
    }
    tell_progress();
  }
  return {};
}

Result<ValueChange> ValueRepair::copy_later_pages(End& from, End& to, ValueQuery query,
                                                  ValueChange so_far) {
  while (query.cursor != 0 && so_far != ValueChange::kNoDatabase) {
    Result<std::vector<ValueImage>> page = from.values.read({&query, 1});
    if (!page.ok()) return page.status();
    // It would delete what the earlier pages have, because this page lacks that.
    page->front().deletion = {};
    const Result<std::vector<ValueChange>> change = to.values.merge(*page);
    if (!change.ok()) return change.status();
    if (change->front() != ValueChange::kNone) so_far = change->front();
    query.cursor = page->front().next;
    tell_progress();
  }
  return so_far;
}

void ValueRepair::count(const ValueImage& image, ValueChange change, const End& from,
                        const End& to) {
  RepairCounts& counts = outcome_.repair;
  const bool is_at_a = &to == &a_;
  if (image.is_broken) {
    counts.note_failure(image.key, fmt::format("the string at {} lacks pieces", from.name));
  }
  switch (change) {
    case ValueChange::kNone:
      break;
    case ValueChange::kTaken:
      ++(is_at_a ? counts.copied_to_a : counts.copied_to_b);
      break;
    case ValueChange::kDeleted:
      ++(is_at_a ? counts.erased_at_a : counts.erased_at_b);
      break;
    case ValueChange::kNoDatabase:
      counts.note_failure(image.key, fmt::format("{} has no database {}: raise its 'databases'",
                                                 to.name, image.db));
      break;
  }
}

void ValueRepair::tell_progress() {
  ReconcileSummary so_far;
  so_far.different = outcome_.total();
  host_.after_round_trip(so_far);
}

}  // namespace syntropy
