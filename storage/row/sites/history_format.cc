#include "storage/row/sites/history_format.h"

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"
#include "storage/base/text_coding.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/score.h"
#include "storage/row/sites/decimal.h"

namespace syntropy {
namespace {

// The lowest two bits of a history's flags are its HistoryUse. Two bits for each version follow.
enum HistoryFlag : uint16_t {
  kClearedShift = 2,
  kReplacedShift = 4,
  kHeldShift = 6,
  kExpiryShift = 8,
  kHasSettled = 1 << 10,
  kHasTime = 1 << 11,
  kHasSince = 1 << 12,
  kHasLapse = 1 << 13,
  kUnknownFlags = 1 << 14,
};
enum class VersionForm : uint8_t { kZero, kLastAssignment, kWritten };

enum WriterFlag : uint8_t {
  kIsRowWriter = 1,
  kAssigns = 2,
  kHasStamp = 4,
  kHasValue = 8,
  kCounts = 16,
  kHasTotalStamps = 32,
  kHasTaken = 64,
  kHasLapsed = 128,
};

constexpr uint16_t kTwoBits = 3;
// A sum of the longest whole number and the longest fraction, with room for many of them.
constexpr size_t kMaxTotalBytes = 4 * kMaxDecimalBytes;

constexpr unsigned flag_if(bool is_set, unsigned flag) { return is_set ? flag : 0; }

// The row's version, if there is no assignment.
Version last_assignment(const ValueHistory& history) {
  Version last;
  for (const WriterHistory& writes : history.writers) {
    if (writes.assignment.stamp != 0)
      last = std::max(last, {writes.assignment.stamp, writes.writer});
  }
  return last == Version() ? history.version : last;
}

class HistoryEncoder {
 public:
  /// `payload` is that of the row.
  HistoryEncoder(const ValueHistory& history, std::string_view payload)
      : history_(history), payload_(payload), last_(last_assignment(history)) {}

  std::string encode() && {
    const ExpiryState& expiry = history_.expiry;
    bytes_.resize(sizeof(flags_));
    put_varint64(&bytes_, history_.writers.size());
    for (const WriterHistory& writes : history_.writers) put_writer(writes);
    put_number(history_.settled, kHasSettled);
    put_version_at(kClearedShift, history_.cleared);
    put_version_at(kReplacedShift, history_.replaced);
    put_version_at(kHeldShift, history_.held);
    put_version_at(kExpiryShift, expiry.version);
    put_number(expiry.at_ms, kHasTime);
    put_number(expiry.since == expiry.version.stamp ? 0 : expiry.since, kHasSince);
    put_number(expiry.lapse.at, kHasLapse);
    if (expiry.lapse.at != 0) put_version(&bytes_, expiry.lapse.expiry);
    store_le<uint16_t>(bytes_.data(), flags_);
    return std::move(bytes_);
  }

 private:
  void put_number(uint64_t number, HistoryFlag flag) {
    if (number == 0) return;
    flags_ |= flag;
    put_fixed64_le(&bytes_, number);
  }

  void put_version_at(HistoryFlag shift, Version version) {
    if (version == Version()) return;
    const VersionForm form =
        version == last_ ? VersionForm::kLastAssignment : VersionForm::kWritten;
    flags_ |= static_cast<uint16_t>(static_cast<unsigned>(form) << shift);
    if (form == VersionForm::kWritten) put_version(&bytes_, version);
  }

  void put_total(const RunningTotal& total) {
    put_fixed64_le(&bytes_, total.stamp);
    put_text(&bytes_, total.total);
  }

  void put_writer(const WriterHistory& writes) {
    const AssignedValue& assignment = writes.assignment;
    const Increments& increments = writes.increments;
    const bool assigns = assignment.stamp != 0;
    const bool counts = increments.since != 0;
    const bool is_usual =
        assignment.stamp == writes.seen && assignment.precedence == Precedence::kLater;
    const unsigned flags =
        flag_if(Version{writes.seen, writes.writer} == history_.version, kIsRowWriter) |
        flag_if(assigns, kAssigns) | flag_if(assigns && !is_usual, kHasStamp) |
        flag_if(assigns && assignment.value != payload_, kHasValue) | flag_if(counts, kCounts) |
        flag_if(counts && (increments.since != writes.seen), kHasTotalStamps) |
        flag_if(increments.taken.stamp != 0, kHasTaken) |
        flag_if(increments.lapsed.stamp != 0, kHasLapsed);
    bytes_.push_back(static_cast<char>(flags));
    if ((flags & kIsRowWriter) == 0) put_version(&bytes_, {writes.seen, writes.writer});
    if ((flags & kHasStamp) != 0) {
      put_varint64(&bytes_, writes.seen - assignment.stamp);
      bytes_.push_back(static_cast<char>(assignment.precedence));
    }
    if ((flags & kHasValue) != 0) put_text(&bytes_, assignment.value);
    if ((flags & kHasTotalStamps) != 0) {
      put_fixed64_le(&bytes_, increments.since);
      put_varint64(&bytes_, writes.seen - increments.all.stamp);
    }
    if (counts) put_text(&bytes_, increments.all.total);
    if ((flags & kHasTaken) != 0) {
      put_total(increments.taken);
      put_fixed64_le(&bytes_, increments.taken_at);
    }
    if ((flags & kHasLapsed) != 0) put_total(increments.lapsed);
  }

  const ValueHistory& history_;
  const std::string_view payload_;
  const Version last_;
  uint16_t flags_ = static_cast<uint16_t>(history_.use);
  std::string bytes_;
};

class HistoryDecoder {
 public:
  explicit HistoryDecoder(const RowView& row) : row_(row), reader_(row.history) {}

  Result<ValueHistory> decode() && {
    uint64_t count = 0;
    reader_.read_fixed16_le(&flags_);
    reader_.read_varint64(&count);
    history_.use = static_cast<HistoryUse>(flags_ & kTwoBits);
    history_.version = row_.version;
    while (is_sound_ && reader_.ok() && history_.writers.size() < count) read_writer();
    ExpiryState& expiry = history_.expiry;
    if ((flags_ & kHasSettled) != 0) history_.settled = read_stamp();
    history_.cleared = version_at(kClearedShift);
    history_.replaced = version_at(kReplacedShift);
    history_.held = version_at(kHeldShift);
    expiry.version = version_at(kExpiryShift);
    if ((flags_ & kHasTime) != 0) reader_.read_fixed64_le(&expiry.at_ms);
    expiry.since = (flags_ & kHasSince) != 0 ? read_stamp() : expiry.version.stamp;
    if ((flags_ & kHasLapse) != 0) expiry.lapse = {read_stamp(), read_written_version()};
    const bool is_whole = is_sound_ && reader_.ok() && reader_.at_end() && flags_ < kUnknownFlags;
    if (is_whole && history_.settled < row_.version.stamp) return std::move(history_);
    return Status::corruption("the history of a row is ill-formed");
  }

 private:
  HlcStamp read_stamp() {
    HlcStamp stamp = 0;
    reader_.read_fixed64_le(&stamp);
    is_sound_ = is_sound_ && stamp <= row_.version.stamp;
    return stamp;
  }

  HlcStamp read_stamp_before(HlcStamp seen) {
    uint64_t distance = 0;
    reader_.read_varint64(&distance);
    is_sound_ = is_sound_ && distance < seen;
    return seen - distance;
  }

  Version read_written_version() {
    Version version{read_stamp()};
    reader_.read_fixed64_le(&version.writer);
    return version;
  }

  Version version_at(HistoryFlag shift) {
    const auto form = static_cast<VersionForm>(flags_ >> shift & kTwoBits);
    is_sound_ = is_sound_ && form <= VersionForm::kWritten;
    if (form == VersionForm::kZero) return {};
    return form == VersionForm::kWritten ? read_written_version() : last_assignment(history_);
  }

  std::string_view read_view() {
    uint64_t bytes = 0;
    std::string_view text;
    if (reader_.read_varint64(&bytes)) reader_.read_bytes(bytes, &text);
    return text;
  }

  RunningTotal read_total(HlcStamp stamp) {
    const std::string_view total = read_view();
    is_sound_ = is_sound_ && is_decimal(total, kMaxTotalBytes);
    return {stamp, std::string(total)};
  }

  AssignedValue read_assignment(uint8_t flags, HlcStamp seen) {
    AssignedValue assignment{seen};
    if ((flags & kHasStamp) != 0) {
      assignment.stamp = read_stamp_before(seen);
      uint8_t precedence = 0;
      reader_.read_u8(&precedence);
      assignment.precedence = static_cast<Precedence>(precedence);
    }
    assignment.value = (flags & kHasValue) != 0 ? read_view() : row_.payload;
    is_sound_ = is_sound_ && assignment.precedence <= Precedence::kLess &&
                (history_.use != HistoryUse::kScore || is_score(assignment.value));
    return assignment;
  }

  Increments read_increments(uint8_t flags, HlcStamp seen) {
    const bool has_stamps = (flags & kHasTotalStamps) != 0;
    Increments increments{has_stamps ? read_stamp() : seen};
    increments.all = read_total(has_stamps ? read_stamp_before(seen) : seen);
    if ((flags & kHasTaken) != 0) {
      increments.taken = read_total(read_stamp());
      increments.taken_at = read_stamp();
    }
    if ((flags & kHasLapsed) != 0) increments.lapsed = read_total(read_stamp());
    is_sound_ = is_sound_ && increments.since != 0 &&
                std::max({increments.since, increments.taken.stamp, increments.lapsed.stamp}) <=
                    increments.all.stamp;
    return increments;
  }

  void read_writer() {
    uint8_t flags = 0;
    reader_.read_u8(&flags);
    const Version seen = (flags & kIsRowWriter) != 0 ? row_.version : read_written_version();
    is_sound_ =
        is_sound_ && (history_.writers.empty() || history_.writers.back().writer < seen.writer);
    WriterHistory& writes = history_.writers.emplace_back(WriterHistory{seen.writer, seen.stamp});
    if ((flags & kAssigns) != 0) writes.assignment = read_assignment(flags, seen.stamp);
    if ((flags & kCounts) != 0) writes.increments = read_increments(flags, seen.stamp);
  }

  const RowView& row_;
  ByteReader reader_;
  uint16_t flags_ = 0;
  bool is_sound_ = true;
  ValueHistory history_;
};

// The entry of that writer, which has seen at least the write.
WriterHistory& entry_for(Version write, ValueHistory* history) {
  auto at = std::ranges::lower_bound(history->writers, write.writer, {}, &WriterHistory::writer);
  if (at == history->writers.end() || at->writer != write.writer)
    at = history->writers.insert(at, {write.writer});
  at->seen = std::max(at->seen, write.stamp);
  history->version = std::max(history->version, write);
  return *at;
}

void add_counter(const RowView& row, ValueHistory* history) {
  const Result<Counter> counter = parse_counter(row);
  if (!counter.ok()) return;
  // A counter that has begun from nothing has the base 0, which nobody has assigned.
  if (counter->base != 0 || counter->entries.empty()) {
    const auto base = std::make_shared<const std::string>(
        row.kind == RowKind::kScoreCounter ? encode_score(static_cast<double>(counter->base))
                                           : std::to_string(counter->base));
    entry_for(row.version, history).assignment = {row.version.stamp, Precedence::kLater, *base,
                                                  base};
  }
  for (const CounterEntry& entry : counter->entries) {
    // An entry without `since` lives and dies with its base.
    const HlcStamp since = std::max(entry.since, row.version.stamp + 1);
    const HlcStamp stamp = std::max(entry.stamp, since);
    entry_for({stamp, entry.writer}, history).increments = {since,
                                                            {stamp, std::to_string(entry.total)}};
  }
}

ValueHistory implied_history(const RowView& row, HistoryUse use) {
  ValueHistory history{use, row.version, row.version};
  if (row.kind == RowKind::kString) {
    entry_for(row.version, &history).assignment = {row.version.stamp, Precedence::kLater,
                                                   row.payload};
  } else if (is_counter(row.kind)) {
    add_counter(row, &history);
  }
  const Version expiry = expiry_version_of(row);
  if (row.expires_at_ms != 0 || expiry != row.version) {
    history.expiry = {expiry, row.expires_at_ms, row.version.stamp};
    history.version = std::max(history.version, expiry);
    // A key's string forgets who has set its earlier expiries, so its history must not depend on that.
    if (use != HistoryUse::kKey) entry_for(expiry, &history);
  }
  history.normalize();
  return history;
}

// Whether the row that shows the value says all by itself.
bool is_implied(const ValueHistory& history) {
  if (history.cleared != history.version || history.settled != 0) return false;
  return history.writers.empty() ||
         (history.writers.size() == 1 &&
          history.writers[0].assignment.stamp == history.version.stamp &&
          history.writers[0].assignment.precedence == Precedence::kLater);
}

std::string without_history(RowView row, bool marks_sums) {
  std::string counter;
  const bool may_be_sum = marks_sums && row.kind == RowKind::kString && !row.history.empty();
  if (const std::optional<int64_t> sum = may_be_sum ? parse_integer(row.payload) : std::nullopt) {
    const ValueHistory history = history_of(row, HistoryUse::kKey);
    if (history.use != HistoryUse::kScore && history.base().assignment == nullptr) {
      encode_counter({0, {}, {{/*writer=*/0, row.version.stamp, *sum}}}, &counter);
      row.kind = RowKind::kCounter;
      row.payload = counter;
    }
  }
  row.history = {};
  std::string plain;
  encode_row(row, &plain);
  return plain;
}

}  // namespace

Result<ValueHistory> decode_history(const RowView& row) { return HistoryDecoder(row).decode(); }

ValueHistory history_of(const RowView& row, HistoryUse use) {
  assert(is_scalar(row.kind));
  if (row.history.empty()) return implied_history(row, use);
  Result<ValueHistory> history = decode_history(row);
  // A damaged history says no more than the row that it is in.
  return history.ok() ? std::move(*history) : implied_history(row, use);
}

void encode_history_row(const ValueHistory& history, std::string* out, bool is_hidden) {
  std::string buffer;
  RowView row{RowKind::kTombstone, history.version, 0, {}};
  if (!is_hidden && history.has_value())
    row = {RowKind::kString, history.version, history.expiry.at_ms, history.value(&buffer)};
  const bool is_plain = !is_hidden && is_implied(history);
  const std::string bytes =
      is_plain ? std::string() : HistoryEncoder(history, row.payload).encode();
  row.history = bytes;
  encode_row(row, out);
}

void merge_histories(const RowView& a, const RowView& b, std::string* out) {
  if (a.history.empty()) return merge_histories(b, a, out);
  if (b.history.empty() && b.version >= a.version) return encode_row(b, out);
  const ValueHistory left = history_of(a, HistoryUse::kKey);
  const ValueHistory right = history_of(b, left.use);
  // The same holds for such a row while it is hidden.
  const ValueHistory& newer = left.version < right.version ? right : left;
  encode_history_row(is_implied(newer) && left.version != right.version ? newer : join(left, right),
                     out);
}

std::optional<std::string> hide_element(RowKind collection, const RowView& element) {
  if (element.kind == RowKind::kTombstone) return std::nullopt;
  std::string hidden;
  encode_history_row(history_of(element, history_use_in(collection)), &hidden, /*is_hidden=*/true);
  return hidden;
}

std::optional<std::string> reveal_element(const RowView& element) {
  if (element.kind != RowKind::kTombstone || element.history.empty()) return std::nullopt;
  const ValueHistory history = history_of(element, HistoryUse::kMember);
  if (!history.has_value()) return std::nullopt;
  std::string revealed;
  encode_history_row(history, &revealed);
  return revealed;
}

std::optional<std::string> without_content_under(const RowView& element, Version floor) {
  if (element.history.empty() || floor == Version() || element.version <= floor)
    return std::nullopt;
  ValueHistory history = history_of(element, HistoryUse::kMember);
  if (!history.take_older(floor.stamp)) return std::nullopt;
  std::string rest;
  encode_history_row(history, &rest);
  return rest;
}

std::optional<std::string> without_histories(const RowView& row, bool marks_sums) {
  if (!has_histories(row)) return std::nullopt;
  if (!is_collection(row.kind)) return without_history(row, marks_sums);
  CollectionView view = *parse_collection(row);
  CollectionHead& head = view.head;
  head.cleared = head.floor();
  head.expiry_since = 0;
  head.lapse = {};
  // The expiry must not go with what the lapse has hidden.
  if (head.expires_at_ms != 0 && head.expiry_version <= head.cleared)
    head.expiry_version = row.version;
  CollectionBuilder builder(view.elements.size());
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);) {
    const std::string plain = without_history(element.row(), marks_sums);
    if (element.row().version > head.cleared) builder.add(element.name, plain, *decode_row(plain));
  }
  std::string older;
  builder.finish(row.kind, row.version, std::move(head), &older);
  return older;
}

// No store has the writer id 0.
bool is_marked_sum(const RowView& row) {
  if (row.kind != RowKind::kCounter) return false;
  const Result<Counter> counter = parse_counter(row);
  return counter.ok() && counter->entries.size() == 1 && counter->entries.front().writer == 0;
}

}  // namespace syntropy
