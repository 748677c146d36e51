#include "storage/keyspace/spool/element_sorter.h"

#include <algorithm>
#include <array>
#include <deque>
#include <queue>
#include <tuple>

#include "storage/base/coding.h"
#include "storage/base/request_budget.h"
#include "storage/keyspace/spool/spool_writer.h"

namespace syntropy {
namespace {

// The merge holds one piece of each run.
constexpr size_t kRunPieceBytes = size_t{16} << 10;

// One run during the merge. Its pieces are encoded as chunks.
struct RunCursor {
  /// Moves to the next element. False at the end of the run, and after an error.
  bool advance(SpoolWriter& spool) {
    if (++at < elements.size()) return true;
    if (next_piece == end_piece) return false;
    piece = spool.take_run(next_piece++);
    elements.clear();
    at = 0;
    return decode_spool_chunk(piece, &elements).ok() && !elements.empty();
  }

  uint32_t next_piece = 0;
  uint32_t end_piece = 0;
  std::string piece = {};
  std::vector<ElementChange> elements = {};  // point into `piece`
  size_t at = 0;
};

}  // namespace

ElementSorter::ElementSorter(Tick& tick, Order order)
    : spool_(tick.long_command().spool()),
      max_bytes_(tick.store().shared().part_limits.sort_bytes),
      order_(order) {}

// The element that was added first has the lower number.
bool ElementSorter::comes_before(std::string_view key, size_t number, std::string_view other_key,
                                 size_t other_number) const {
  const int sign = key.compare(other_key);
  return sign == 0 ? number < other_number : (sign < 0) == (order_ == Order::kAscending);
}

void ElementSorter::add(std::string_view key, std::string_view value) {
  constexpr uint64_t kSortingSteps = 4;
  RequestBudget& budget = RequestBudget::current();
  const size_t bytes = key.size() + value.size();
  if (!budget.take_steps(kSortingSteps) || !budget.take_pass(bytes)) return;
  constexpr uint64_t kStoredBytesPerStep = 8;  // of a run, which is written and read again
  if (spool_ == nullptr ? !budget.take_bytes(sizeof(Entry) + bytes)
                        : !budget.take_steps(bytes / kStoredBytesPerStep)) {
    return;
  }
  std::array<char, sizeof(uint64_t)> prefix{};
  key.copy(prefix.data(), prefix.size());
  const uint64_t flip = order_ == Order::kAscending ? 0 : UINT64_MAX;
  entries_.push_back({load_be<uint64_t>(prefix.data()) ^ flip, bytes_.size(),
                      static_cast<uint32_t>(key.size()), static_cast<uint32_t>(value.size())});
  bytes_.append(key).append(value);
  if (key.empty() && value.empty()) bytes_.push_back(0);  // no two entries have the same `begin`
  if (spool_ != nullptr && bytes_.size() + entries_.size() * sizeof(Entry) >= max_bytes_)
    write_run();
}

void ElementSorter::drain(const Visitor& visit) {
  if (runs_.empty()) return drain_memory(visit);
  if (!entries_.empty()) write_run();
  std::string().swap(bytes_);
  std::vector<Entry>().swap(entries_);
  merge_runs(visit);
}

void ElementSorter::drain_memory(const Visitor& visit) {
  const std::string_view bytes = bytes_;
  const auto key_of = [bytes](const Entry& entry) {
    return bytes.substr(entry.begin, entry.key_bytes);
  };
  std::ranges::sort(entries_, [&](const Entry& a, const Entry& b) {
    if (a.key_prefix != b.key_prefix) return a.key_prefix < b.key_prefix;
    return comes_before(key_of(a), a.begin, key_of(b), b.begin);
  });
  for (const Entry& entry : entries_)
    visit(key_of(entry), bytes.substr(entry.begin + entry.key_bytes, entry.value_bytes));
  entries_.clear();
  bytes_.clear();
}

void ElementSorter::write_run() {
  Run run;
  std::string piece;
  const auto write_piece = [&] {
    const uint32_t number = spool_->write_run(piece);
    if (run.end_piece == 0) run.next_piece = number;
    run.end_piece = number + 1;
    piece.clear();
  };
  drain_memory([&](std::string_view key, std::string_view value) {
    append_spooled_change(&piece, {.name = key, .value = value});
    if (piece.size() >= kRunPieceBytes) write_piece();
  });
  if (!piece.empty()) write_piece();
  runs_.push_back(run);
}

void ElementSorter::merge_runs(const Visitor& visit) {
  using Head = std::pair<std::string_view, size_t>;  // a run's next key, and the run's number
  std::deque<RunCursor> cursors;
  const auto comes_later = [this](const Head& a, const Head& b) {
    return comes_before(b.first, b.second, a.first, a.second);
  };
  std::priority_queue<Head, std::vector<Head>, decltype(comes_later)> heads(comes_later);
  const auto advance = [&](size_t number) {
    RunCursor& cursor = cursors[number];
    if (cursor.advance(*spool_)) heads.emplace(cursor.elements[cursor.at].name, number);
  };
  for (const Run& run : runs_) {
    cursors.push_back({run.next_piece, run.end_piece});
    advance(cursors.size() - 1);
  }
  while (!heads.empty() && spool_->status().ok()) {
    const auto [key, number] = heads.top();
    heads.pop();
    visit(key, cursors[number].elements[cursors[number].at].value);
    advance(number);
  }
}

}  // namespace syntropy
