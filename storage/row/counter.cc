#include "storage/row/counter.h"

#include <algorithm>
#include <charconv>
#include <limits>

#include "storage/base/coding.h"
#include "storage/row/score.h"

namespace syntropy {
namespace {

// __int128 holds any sum of 64-bit totals; the extension keyword keeps -Wpedantic quiet.
__extension__ using Wide = __int128;

constexpr size_t kHeadBytes = 3 * sizeof(uint64_t);  // base and expiry version
constexpr size_t kEntryBytes = 3 * sizeof(uint64_t);
constexpr Wide kMax = std::numeric_limits<int64_t>::max();
constexpr Wide kMin = std::numeric_limits<int64_t>::min();

bool fits(Wide sum) { return sum >= kMin && sum <= kMax; }

Status out_of_range() { return Status::unavailable("the counter does not fit into 64 bits"); }

Status total_is_full() {
  return Status::incomplete("the writer's running total does not fit into 64 bits");
}

Status ill_formed() { return Status::corruption("counter payload: ill-formed"); }

bool has_sinces(const RowView& row) {
  ByteReader reader(row.payload.substr(std::min(kHeadBytes, row.payload.size())));
  uint32_t count = 0;
  return reader.read_varint32(&count) && reader.rest().size() != count * kEntryBytes;
}

// Reads base and expiry version into `head` and hands each entry to `visit`, without allocating.
template <class Visit>
Status walk_payload(const RowView& row, Counter* head, Visit visit) {
  ByteReader reader(row.payload);
  std::string_view score;
  if (row.kind == RowKind::kScoreCounter) reader.read_bytes(kScoreBytes, &score);
  uint64_t base = 0;
  reader.read_fixed64_le(&base);
  reader.read_fixed64_le(&head->expiry_version.stamp);
  reader.read_fixed64_le(&head->expiry_version.writer);
  head->base = static_cast<int64_t>(base);
  uint32_t count = 0;
  if (!reader.read_varint32(&count) || reader.rest().size() < count * kEntryBytes) return ill_formed();
  const std::string_view sinces = reader.rest().substr(count * kEntryBytes);
  if (!sinces.empty() && (sinces.size() != count * sizeof(HlcStamp) ||
                          sinces.find_first_not_of('\0') == std::string_view::npos)) {
    return ill_formed();
  }
  CounterEntry entry;
  for (uint32_t i = 0; i < count; ++i) {
    const WriterId previous = entry.writer;
    uint64_t total = 0;
    reader.read_fixed64_le(&entry.writer);
    reader.read_fixed64_le(&entry.stamp);
    reader.read_fixed64_le(&total);
    entry.total = static_cast<int64_t>(total);
    if (i > 0 && previous >= entry.writer) return ill_formed();
    if (!sinces.empty()) {
      entry.since = load_le<uint64_t>(sinces.data() + i * sizeof(HlcStamp));
      if (entry.since != 0 && (entry.since <= row.version.stamp || entry.since > entry.stamp))
        return ill_formed();
    }
    visit(entry);
  }
  // One form only per meaning, so that rows that say the same are equal byte for byte.
  if (head->expiry_version != Version{} && head->expiry_version <= row.version) {
    return Status::corruption("counter payload: expiry older than the base");
  }
  return {};
}

Result<Counter> parse_payload(const RowView& row) {
  Counter counter;
  counter.entries.reserve(row.payload.size() / kEntryBytes);
  const Status walked = walk_payload(
      row, &counter, [&](const CounterEntry& entry) { counter.entries.push_back(entry); });
  if (!walked.ok()) return walked;
  return counter;
}

Version own_expiry_version(const RowView& string) {
  return string.has_expiry_version() ? string.expiry_version : Version{};
}

Status no_integer() { return Status::invalid_argument("the row is not an integer"); }

// Of a counter or integer string row; errors as parse_counter().
Result<Wide> sum_of_row(const RowView& row) {
  if (is_counter(row.kind)) {
    Counter head;
    Wide sum = 0;
    const Status walked =
        walk_payload(row, &head, [&](const CounterEntry& entry) { sum += entry.total; });
    if (!walked.ok()) return walked;
    return sum + head.base;
  }
  const std::optional<int64_t> base =
      row.kind == RowKind::kString ? parse_integer(row.payload) : std::nullopt;
  if (!base) return no_integer();
  return Wide{*base};
}

// Replaces `payload` by that of `row`, with `own` among its entries. `place`: how many writers come
// before that one; `is_there`: its entry is replaced.
void put_entry(const RowView& row, uint32_t place, bool is_there, uint32_t count,
               const CounterEntry& own, std::string* payload) {
  const uint32_t new_count = is_there ? count : count + 1;
  const std::string_view entries = row.payload.substr(row.payload.size() - count * kEntryBytes);
  payload->resize(kHeadBytes + varint_size(new_count) + new_count * kEntryBytes);
  ByteWriter writer(payload->data());
  writer.write_bytes({row.payload.data(), kHeadBytes});
  writer.write_varint(new_count);
  writer.write_bytes(entries.substr(0, place * kEntryBytes));
  writer.write_le<uint64_t>(own.writer);
  writer.write_le<uint64_t>(own.stamp);
  writer.write_le<uint64_t>(static_cast<uint64_t>(own.total));
  writer.write_bytes(entries.substr((place + (is_there ? 1 : 0)) * kEntryBytes));
}

Wide sum_of(const Counter& counter) {
  Wide sum = counter.base;
  for (const CounterEntry& entry : counter.entries) sum += entry.total;
  return sum;
}

// The plain way to do counter_add(), for all forms of a counter. `first` is the entry of a new writer.
Result<int64_t> add_to_parsed(const RowView& row, CounterEntry first,
                              std::string* payload) {
  Result<Counter> counter = parse_payload(row);
  if (!counter.ok()) return counter.status();
  const Wide sum = sum_of(*counter) + first.total;
  if (!fits(sum)) return out_of_range();
  const auto own = std::ranges::lower_bound(counter->entries, first.writer, {}, &CounterEntry::writer);
  if (own == counter->entries.end() || own->writer != first.writer) {
    counter->entries.insert(own, first);
  } else if (fits(Wide{own->total} + first.total)) {
    own->total += first.total;
    own->stamp = std::max(first.stamp, own->stamp == UINT64_MAX ? UINT64_MAX : own->stamp + 1);
  } else {
    return total_is_full();
  }
  payload->clear();
  encode_counter(*counter, payload);
  return static_cast<int64_t>(sum);
}

}  // namespace

bool counter_detail::read_integer(std::string_view text, int64_t* value) {
  if (text.empty()) return false;
  const std::string_view digits = text.front() == '-' ? text.substr(1) : text;
  if (digits.empty() || digits.front() < '0' || digits.front() > '9') return false;
  if (digits.front() == '0' && text.size() > 1) return false;  // "00", "01" and "-0"
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *value);
  return error == std::errc() && end == text.data() + text.size();
}

Result<Counter> parse_counter(const RowView& row) {
  if (is_counter(row.kind)) return parse_payload(row);
  if (row.kind == RowKind::kString) {
    const std::optional<int64_t> base = parse_integer(row.payload);
    if (base) return Counter{*base, own_expiry_version(row), {}};
  }
  return no_integer();
}

Result<Counter> parse_counter(const RowView& row, RowKind kind) {
  if (is_counter(row.kind)) return row.kind == kind ? parse_payload(row) : no_integer();
  if (kind == RowKind::kCounter) return parse_counter(row);
  const bool holds_score = row.kind == RowKind::kString && is_score(row.payload);
  const auto base = holds_score ? whole_score(decode_score(row.payload)) : std::nullopt;
  return base ? Result<Counter>(Counter{*base, {}, {}}) : no_integer();
}

void encode_counter(const Counter& counter, std::string* out, RowKind kind) {
  if (kind == RowKind::kScoreCounter) out->append(encode_score(static_cast<double>(sum_of(counter))));
  put_fixed64_le(out, static_cast<uint64_t>(counter.base));
  put_fixed64_le(out, counter.expiry_version.stamp);
  put_fixed64_le(out, counter.expiry_version.writer);
  put_varint32(out, static_cast<uint32_t>(counter.entries.size()));
  for (const CounterEntry& entry : counter.entries) {
    put_fixed64_le(out, entry.writer);
    put_fixed64_le(out, entry.stamp);
    put_fixed64_le(out, static_cast<uint64_t>(entry.total));
  }
  if (std::ranges::none_of(counter.entries, &CounterEntry::since)) return;
  for (const CounterEntry& entry : counter.entries) put_fixed64_le(out, entry.since);
}

Result<int64_t> counter_value(const RowView& row) {
  const Result<Wide> sum = sum_of_row(row);
  if (!sum.ok()) return sum.status();
  if (!fits(*sum)) return out_of_range();
  return static_cast<int64_t>(*sum);
}

Result<int64_t> counter_value_saturated(const RowView& row) {
  const Result<Wide> sum = sum_of_row(row);
  if (!sum.ok()) return sum.status();
  return static_cast<int64_t>(std::clamp(*sum, kMin, kMax));
}

// Copies what stays instead of decoding it: an increment costs little more than a SET.
Result<int64_t> counter_add(const RowView& row, WriterId writer, HlcStamp stamp, int64_t delta,
                            std::string* payload) {
  CounterEntry own{writer, stamp, 0};
  if (row.kind != RowKind::kCounter) {
    const Result<Wide> base = sum_of_row(row);
    if (!base.ok()) return base.status();
    if (!fits(*base + delta)) return out_of_range();
    own.total = delta;
    payload->clear();
    encode_counter({static_cast<int64_t>(*base), own_expiry_version(row), {own}}, payload);
    return static_cast<int64_t>(*base + delta);
  }

  if (has_sinces(row)) return add_to_parsed(row, {writer, stamp, delta}, payload);
  Counter head;
  Wide sum = delta;
  uint32_t count = 0;
  uint32_t place = 0;
  bool is_there = false;
  const Status walked = walk_payload(row, &head, [&](const CounterEntry& entry) {
    sum += entry.total;
    ++count;
    if (entry.writer < writer) ++place;
    if (entry.writer != writer) return;
    is_there = true;
    own = entry;
  });
  if (!walked.ok()) return walked;
  sum += head.base;
  if (!fits(sum)) return out_of_range();
  if (!fits(Wide{own.total} + delta)) return total_is_full();
  own.total += delta;
  if (is_there) own.stamp = std::max(stamp, own.stamp == UINT64_MAX ? UINT64_MAX : own.stamp + 1);
  put_entry(row, place, is_there, count, own, payload);
  return static_cast<int64_t>(sum);
}

HlcStamp counter_last_since(const RowView& row) {
  if (!is_counter(row.kind)) return 0;
  HlcStamp last = 0;
  Counter head;
  const Status walked =
      walk_payload(row, &head, [&](const CounterEntry& entry) { last = std::max(last, entry.since); });
  return walked.ok() ? last : 0;
}

std::optional<std::string> rebase_counter(const RowView& row, Version version, int64_t base) {
  if (counter_last_since(row) <= version.stamp) return std::nullopt;
  Counter counter = *parse_payload(row);
  counter.base = base;
  std::erase_if(counter.entries,
                [&](const CounterEntry& entry) { return entry.since <= version.stamp; });
  const bool keeps_expiry = counter.expiry_version > version;
  if (!keeps_expiry) counter.expiry_version = {};
  std::string payload;
  encode_counter(counter, &payload, row.kind);
  std::string rebased;
  encode_row({row.kind, version, keeps_expiry ? row.expires_at_ms : 0, payload}, &rebased);
  return rebased;
}

Status counter_set_expiry(const RowView& row, Version version, std::string* payload) {
  // Above the last stamp that there is, which another node may have sent, there is none.
  if (version <= row.version) return Status::invalid_argument("the row's stamp is at its maximum");
  Result<Counter> counter = parse_counter(row);
  if (!counter.ok()) return counter.status();
  counter->expiry_version = version;
  payload->clear();
  encode_counter(*counter, payload);
  return {};
}

Version counter_expiry_version(const RowView& row) {
  Counter head;
  const Status walked = walk_payload(row, &head, [](const CounterEntry&) {});
  if (!walked.ok() || head.expiry_version == Version{}) return row.version;
  return head.expiry_version;
}

Result<HlcStamp> counter_newest_stamp(const RowView& row) {
  HlcStamp newest = row.version.stamp;
  Counter head;
  const Status walked = walk_payload(
      row, &head, [&](const CounterEntry& entry) { newest = std::max(newest, entry.stamp); });
  if (!walked.ok()) return walked;
  return std::max(newest, head.expiry_version.stamp);
}

}  // namespace syntropy
