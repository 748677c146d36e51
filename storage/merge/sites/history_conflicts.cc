#include "storage/merge/sites/history_conflicts.h"

#include <algorithm>

#include "storage/row/collection.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// A side that has seen the other's last write has resolved the two expiries already, or has replaced them.
template <class Context>
bool are_concurrent(const Context& a, Version last_of_a, const Context& b, Version last_of_b) {
  return !a.has_seen(last_of_b) && !b.has_seen(last_of_a);
}

// A merge may record a lapse without a later version. Then a side that has seen the last write can lack it.
bool lacks_lapse_of(const ExpiryState& own, const ExpiryState& other) {
  return own.at_ms != 0 && other.lapse.at != 0 && other.lapse.expiry == own.version;
}

// Unset: the value has only increments, or is a removed element.
std::optional<RowView> assignment_of(const ValueHistory& history) {
  const ValueHistory::Base base = history.base();
  if (base.assignment == nullptr) {
    const Version deleted = std::max(history.replaced, history.cleared);
    if (history.use != HistoryUse::kKey || deleted == Version()) return std::nullopt;
    return RowView{RowKind::kTombstone, deleted, 0, {}};
  }
  if (base.assignment->precedence != Precedence::kLater) return std::nullopt;
  return RowView{RowKind::kString, base.version, history.expiry.at_ms, base.assignment->value};
}

}  // namespace

std::optional<std::string> resolve_value_expiry(const ValueHistory& own, const ValueHistory& late,
                                                uint64_t now_ms) {
  const bool is_newer = own.version > late.version;
  if (!are_concurrent(own, own.version, late, late.version) &&
      !lacks_lapse_of((is_newer ? own : late).expiry, (is_newer ? late : own).expiry))
    return std::nullopt;
  const std::optional<ExpiryState> resolved =
      resolve_expiries({own.expiry, own.version.stamp}, {late.expiry, late.version.stamp}, now_ms);
  if (!resolved) return std::nullopt;
  ValueHistory joined = join(own, late);
  joined.resolve_expiry(*resolved, own, late);
  std::string row;
  encode_history_row(joined, &row);
  return row;
}

std::optional<std::string> resolve_collection_expiry(const RowView& own, const RowView& late,
                                                     uint64_t now_ms) {
  CollectionHead head = parse_collection(own)->head;
  CollectionHead theirs = parse_collection(late)->head;
  if (!are_concurrent(head, own.version, theirs, late.version)) return std::nullopt;
  const ExpiryState older = std::min(head.expiry(), theirs.expiry());
  const ExpiryState newer = std::max(head.expiry(), theirs.expiry());
  // An expiry that is as old as the other side's deleted content is none.
  head.cleared = theirs.cleared = std::max(head.cleared, theirs.cleared);
  std::optional<ExpiryState> resolved = resolve_expiries(
      {head.expiry(), own.version.stamp}, {theirs.expiry(), late.version.stamp}, now_ms);
  if (!resolved) return std::nullopt;
  // But what outlives the newer expiry was written under the older one.
  if (resolved->lapse.at != 0 && resolved->lapse.expiry == newer.version)
    resolved->at_ms = older.at_ms;
  head.set_expiry(*resolved);
  std::string row;
  replace_collection_head(own, std::max({own.version, late.version, resolved->version}), head,
                          &row);
  return row;
}

std::optional<std::pair<RowView, RowView>> conflicting_assignments(const ValueHistory& own,
                                                                   const ValueHistory& late) {
  const std::optional<RowView> ours = assignment_of(own);
  const std::optional<RowView> theirs = assignment_of(late);
  if (!ours || !theirs) return std::nullopt;
  // A row without a history passes for having seen all that is older. That says nothing here.
  const auto has_met = [](ValueHistory side, Version write) {
    side.cleared = {};
    return side.has_seen(write);
  };
  if (has_met(own, theirs->version) || has_met(late, ours->version)) return std::nullopt;
  return std::pair(*ours, *theirs);
}

bool loses_increments(const ValueHistory& counted, const ValueHistory& other) {
  const auto is_news = [&other](const WriterHistory& writes) {
    const WriterHistory* const known = other.find(writes.writer);
    return writes.increments.all.stamp >
           std::max(other.settled, known != nullptr ? known->seen : 0);
  };
  return counted.has_increments() && !other.number() &&
         std::ranges::any_of(counted.writers, is_news) && !join(counted, other).number();
}

}  // namespace syntropy
