#include "storage/row/sites/history.h"

#include <algorithm>
#include <cassert>
#include <tuple>

#include "storage/row/score.h"
#include "storage/row/sites/decimal.h"

namespace syntropy {
namespace {

// Unset: the value is no number.
std::optional<std::string> number_in(HistoryUse use, std::string_view value) {
  if (use == HistoryUse::kScore)
    return is_score(value) ? decimal_of(decode_score(value)) : std::nullopt;
  return is_decimal(value) ? std::optional<std::string>(value) : std::nullopt;
}

// `later` is the newer one. Encoded scores sort as their numbers do.
bool prevails(const AssignedValue& later, const AssignedValue& earlier) {
  switch (later.precedence) {
    case Precedence::kGreater:
      return later.value > earlier.value;
    case Precedence::kLess:
      return later.value < earlier.value;
    case Precedence::kLater:
      break;
  }
  return true;
}

// One side of a join, for one writer.
struct Side {
  Side(const ValueHistory& history, WriterId writer)
      : found(history.find(writer)), seen(std::max(history.settled, found ? found->seen : 0)) {}

  const WriterHistory& writes() const {
    static const WriterHistory kNone;
    return found != nullptr ? *found : kNone;
  }

  const WriterHistory* found;
  HlcStamp seen;
};

AssignedValue join_assignments(const Side& a, const Side& b) {
  const AssignedValue& left = a.writes().assignment;
  const AssignedValue& right = b.writes().assignment;
  if (left.stamp == right.stamp) {
    const bool is_left =
        std::tie(left.value, left.precedence) > std::tie(right.value, right.precedence);
    return is_left ? left : right;
  }
  if (left.stamp > b.seen) return left;
  return right.stamp > a.seen ? right : AssignedValue();
}

Increments join_increments(const Side& a, const Side& b) {
  const Increments& left = a.writes().increments;
  const Increments& right = b.writes().increments;
  if (left.since == right.since) {
    return {left.since, std::max(left.all, right.all), std::max(left.taken, right.taken),
            std::max(left.taken_at, right.taken_at), std::max(left.lapsed, right.lapsed)};
  }
  // A writer begins a new total only when the old one is dead.
  if (left.since > right.since) return left.all.stamp > b.seen ? left : Increments();
  return right.all.stamp > a.seen ? right : Increments();
}

// A side without any expiry has purged the value whose settled expiry the other side still has.
ExpiryState expiry_beside(const ExpiryState& own, const ValueHistory& other) {
  const bool is_forgotten = other.expiry.version == Version() && own.version.stamp <= other.settled;
  if (!is_forgotten || own.at_ms == 0) return own;
  return {{other.settled + 1, 0}, 0, own.since, own.lapse};
}

}  // namespace

const WriterHistory* ValueHistory::find(WriterId writer) const {
  const auto at = std::ranges::lower_bound(writers, writer, {}, &WriterHistory::writer);
  return at != writers.end() && at->writer == writer ? &*at : nullptr;
}

bool ValueHistory::has_seen(Version write) const {
  return write <= cleared || write.stamp <= Side(*this, write.writer).seen;
}

// As if they had been made at one site, in the order of their versions.
ValueHistory::Base ValueHistory::base() const {
  boost::container::small_vector<Base, 2> shown;
  for (const WriterHistory& writes : writers) {
    const AssignedValue& assignment = writes.assignment;
    if (assignment.stamp != 0 && assignment.stamp >= expiry.lapse.at)
      shown.push_back({{assignment.stamp, writes.writer}, &assignment});
  }
  std::ranges::sort(shown, {}, &Base::version);
  Base winner;
  for (const Base& next : shown) {
    if (winner.assignment == nullptr || prevails(*next.assignment, *winner.assignment))
      winner = next;
  }
  return winner;
}

// The part of the total that was reset, or is hidden.
const RunningTotal& ValueHistory::uncounted(const Increments& increments) const {
  if (increments.all.stamp < expiry.lapse.at) return increments.all;
  const bool is_hidden = increments.lapsed.stamp < expiry.lapse.at;
  return is_hidden ? std::max(increments.taken, increments.lapsed) : increments.taken;
}

bool ValueHistory::has_increments() const {
  return std::ranges::any_of(writers, [this](const WriterHistory& writes) {
    return writes.increments.all.stamp > uncounted(writes.increments).stamp;
  });
}

std::optional<std::string> ValueHistory::number() const {
  const AssignedValue* const assignment = base().assignment;
  std::optional<std::string> sum = assignment != nullptr ? number_in(use, assignment->value) : "0";
  for (const WriterHistory& writes : writers) {
    const RunningTotal& all = writes.increments.all;
    const RunningTotal& gone = uncounted(writes.increments);
    if (sum && all.stamp > gone.stamp)
      sum = add_decimals(*sum, subtract_decimals(all.total, gone.total));
  }
  return sum;
}

std::string_view ValueHistory::value(std::string* buffer) const {
  assert(has_value());
  // Nothing can be added to a text that is no number.
  std::optional<std::string> sum = has_increments() ? number() : std::nullopt;
  if (!sum) return base().assignment->value;
  *buffer = use == HistoryUse::kScore ? encode_score(nearest_double(*sum)) : std::move(*sum);
  return *buffer;
}

Version ValueHistory::collection_floor() const {
  if (has_value()) return version;
  return std::max({held, cleared, settled == 0 ? Version() : all_up_to(settled)});
}

// The reference is valid until normalize().
WriterHistory& ValueHistory::begin_write(const WriteTerms& terms) {
  assert(terms.settled < terms.version.stamp);
  if (use == HistoryUse::kKey) held = collection_floor();
  version = std::max(version, terms.version);
  settled = std::max(settled, terms.settled);
  // No site can have a later word on these.
  if (expiry.lapse.at != 0 && expiry.lapse.at <= settled) take_hidden(terms.version.stamp);
  for (WriterHistory& writes : writers) {
    const Increments& increments = writes.increments;
    if (increments.taken.stamp == increments.all.stamp && increments.taken_at <= settled)
      writes.increments = {};
  }
  auto own = std::ranges::lower_bound(writers, terms.version.writer, {}, &WriterHistory::writer);
  if (own == writers.end() || own->writer != terms.version.writer)
    own = writers.insert(own, {terms.version.writer});
  own->seen = std::max(own->seen, terms.version.stamp);
  return *own;
}

void ValueHistory::take_up_to(HlcStamp limit, HlcStamp reset) {
  for (WriterHistory& writes : writers) {
    Increments& increments = writes.increments;
    if (writes.assignment.stamp <= limit) writes.assignment = {};
    if (increments.all.stamp > limit || increments.all.stamp == increments.taken.stamp) continue;
    increments.taken = increments.all;
    increments.taken_at = reset;
  }
}

bool ValueHistory::take_older(HlcStamp limit) {
  const auto has_older = [limit](const WriterHistory& writes) {
    const Increments& increments = writes.increments;
    return (writes.assignment.stamp != 0 && writes.assignment.stamp <= limit) ||
           (increments.all.stamp != increments.taken.stamp && increments.all.stamp <= limit);
  };
  if (std::ranges::none_of(writers, has_older)) return false;
  take_up_to(limit, version.stamp);
  normalize();
  return true;
}

void ValueHistory::take_hidden(HlcStamp reset) {
  if (expiry.lapse.at == 0) return;
  take_up_to(expiry.lapse.at - 1, reset);
  for (WriterHistory& writes : writers) {
    Increments& increments = writes.increments;
    if (uncounted(increments).stamp == increments.taken.stamp) continue;
    increments.taken = increments.lapsed;
    increments.taken_at = reset;
  }
}

void ValueHistory::begin_life(const WriteTerms& terms) {
  if (expiry.has_passed(terms.now_ms) && version.stamp < terms.version.stamp) {
    take_hidden(terms.version.stamp);
    if (use == HistoryUse::kKey) held = collection_floor();
    expiry.let_lapse(version.stamp, terms.version.stamp);
    for (WriterHistory& writes : writers) writes.increments.lapsed = writes.increments.all;
  } else if (!has_value()) {
    expiry.cancel(terms.version.stamp);
  }
}

void ValueHistory::remove(const WriteTerms& terms) {
  begin_write(terms);
  take_up_to(terms.version.stamp, terms.version.stamp);
  if (use == HistoryUse::kKey) replaced = std::max(replaced, terms.version);
  normalize();
}

void ValueHistory::assign(const WriteTerms& terms, std::string_view value, uint64_t expires_at_ms,
                          Precedence precedence) {
  WriterHistory& own = begin_write(terms);
  take_up_to(terms.version.stamp, terms.version.stamp);
  if (own.assignment.stamp == 0) own.assignment = {terms.version.stamp, precedence, value};
  if (use == HistoryUse::kKey) replaced = std::max(replaced, terms.version);
  if (use == HistoryUse::kKey || use == HistoryUse::kField) {
    const Lapse lapse = expiry.lapse.at <= settled ? Lapse() : expiry.lapse;
    expiry = std::max(expiry, {terms.version, expires_at_ms, terms.version.stamp, lapse});
  }
  normalize();
}

void ValueHistory::add(const WriteTerms& terms, std::string_view delta) {
  begin_life(terms);
  Increments& own = begin_write(terms).increments;
  if (own.since == 0) own.since = terms.version.stamp;
  // Another site's lapse hides the whole total only while its last increment is older.
  if (own.all.stamp < expiry.lapse.at) own.lapsed = own.all;
  own.all = {terms.version.stamp, add_decimals(own.all.total, delta)};
  normalize();
}

void ValueHistory::set_expiry(const WriteTerms& terms, uint64_t expires_at_ms) {
  begin_write(terms);
  if (expiry.lapse.at <= settled) expiry.lapse = {};
  expiry.set(terms.version, expires_at_ms);
  normalize();
}

void ValueHistory::let_lapse(const WriteTerms& terms) {
  begin_life(terms);
  begin_write(terms);
  normalize();
}

void ValueHistory::resolve_expiry(const ExpiryState& resolved, const ValueHistory& a,
                                  const ValueHistory& b) {
  if (use == HistoryUse::kKey) held = collection_floor();
  expiry = resolved;
  version = std::max(version, resolved.version);
  // The side that has expired tells how much of each total is older.
  for (const ValueHistory* const side : {&a, &b}) {
    if (side->version.stamp >= resolved.lapse.at) continue;
    for (WriterHistory& writes : writers) {
      const Increments& older = Side(*side, writes.writer).writes().increments;
      if (older.since == writes.increments.since)
        writes.increments.lapsed = std::max(writes.increments.lapsed, older.all);
    }
  }
  normalize();
}

void ValueHistory::normalize() {
  for (WriterHistory& writes : writers) {
    Increments& increments = writes.increments;
    if (Version{writes.assignment.stamp, writes.writer} < std::max(cleared, replaced))
      writes.assignment = {};
    if (increments.since <= cleared.stamp) increments = {};
    if (increments.lapsed.stamp <= increments.taken.stamp) increments.lapsed = {};
  }
  const auto says_nothing = [this](const WriterHistory& writes) {
    return writes.assignment.stamp == 0 && writes.increments.since == 0 &&
           (writes.seen <= settled || Version{writes.seen, writes.writer} < cleared);
  };
  writers.erase(std::remove_if(writers.begin(), writers.end(), says_nothing), writers.end());
  const bool is_empty = expiry.at_ms == 0 && expiry.lapse.at == 0;
  if (expiry.version < cleared || (expiry.version == cleared && is_empty)) expiry = {};
  if (has_value() || held <= cleared || held.stamp <= settled) held = {};
  if (replaced <= cleared || replaced.stamp <= settled) replaced = {};
  if (cleared.stamp <= settled) cleared = {};
}

ValueHistory join(const ValueHistory& a, const ValueHistory& b) {
  // Such a side is a row that the other one has seen, and may have purged.
  if (a.version.stamp <= b.settled) return b;
  if (b.version.stamp <= a.settled) return a;
  ValueHistory joined{std::max(a.use, b.use), std::max(a.version, b.version),
                      std::max(a.cleared, b.cleared), std::max(a.replaced, b.replaced)};
  if (joined.use == HistoryUse::kKey)
    joined.held = std::max(a.collection_floor(), b.collection_floor());
  joined.settled = std::max(a.settled, b.settled);
  joined.expiry = std::max(expiry_beside(a.expiry, b), expiry_beside(b.expiry, a));
  const auto add_writer = [&](WriterId writer) {
    const Side left(a, writer);
    const Side right(b, writer);
    joined.writers.push_back({writer, std::max(left.writes().seen, right.writes().seen),
                              join_assignments(left, right), join_increments(left, right)});
  };
  for (const WriterHistory& writes : a.writers) add_writer(writes.writer);
  for (const WriterHistory& writes : b.writers) {
    if (a.find(writes.writer) == nullptr) add_writer(writes.writer);
  }
  std::ranges::sort(joined.writers, {}, &WriterHistory::writer);
  joined.normalize();
  return joined;
}

}  // namespace syntropy
