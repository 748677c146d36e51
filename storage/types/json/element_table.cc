#include "storage/types/json/element_table.h"

#include <algorithm>
#include <span>
#include <utility>

#include "storage/base/slot.h"
#include "storage/json/json_parser.h"
#include "storage/row/counter.h"

namespace syntropy {

ElementTable::ElementTable(Tick& tick, const StoredValue& value)
    : tick_(tick),
      value_(value),
      elements_(tick, value),
      run_finder_([this](std::string_view name) { return find(name); }) {}

bool ElementTable::has_read_all() const {
  return !budget_.is_exceeded() && tick_.store().rows().ok() && !tick_.long_command().is_too_long();
}

bool ElementTable::ok() const { return has_read_all() && !lacks_runs_; }

uint64_t ElementTable::rank(std::string_view name, RankRange within) const {
  if (within.size() == 0) return within.from;
  if (!is_loaded(within)) {
    constexpr uint64_t kStepsPerDescent = 8;
    budget_.take_steps(kStepsPerDescent);
    return std::clamp(elements_.rank(name), within.from, within.to);
  }
  const std::span<const NamedValue> loaded(&loaded_at(within.from), within.size());
  const auto found = std::ranges::lower_bound(loaded, name, {}, &NamedValue::name);
  return within.from + static_cast<uint64_t>(found - loaded.begin());
}

RankRange ElementTable::ranks(std::string_view from, std::string_view to, RankRange within) const {
  const uint64_t first = rank(from, within);
  return {first, rank(to, {first, within.to})};
}

std::string_view ElementTable::name_at(uint64_t rank) {
  if (is_loaded({rank, rank + 1})) return loaded_at(rank).name;
  name_.clear();
  elements_.walk_names({rank, rank + 1}, [this](std::string_view name, std::string_view) {
    name_ = name;
    return true;
  });
  return name_;
}

std::string_view ElementTable::value_at(uint64_t rank, std::string_view name) const {
  return is_loaded({rank, rank + 1}) ? loaded_at(rank).value : elements_.find(name).value_or("");
}

std::optional<std::string_view> ElementTable::find(std::string_view name) const {
  const uint64_t at = rank(name, loaded_);
  if (at < loaded_.to && loaded_at(at).name == name) return loaded_at(at).value;
  return elements_.find(name);
}

void ElementTable::walk_names(RankRange ranks, const OrderedReader::Visitor& visit) const {
  if (ranks.size() == 0) return;
  if (!is_loaded(ranks)) return elements_.walk_names(ranks, visit);
  for (uint64_t rank = ranks.from; rank < ranks.to && visit(loaded_at(rank).name, {});) ++rank;
}

void ElementTable::load(RankRange ranks) {
  constexpr uint64_t kStepsPerElement = 16;
  if (ranks.size() <= 1 || is_loaded(ranks)) return;
  std::vector<NamedValue> copies;
  elements_.walk(ranks, /*backwards=*/false, [&](std::string_view name, std::string_view value) {
    const size_t bytes = name.size() + value.size();
    if (!budget_.take_steps(kStepsPerElement) || !budget_.take_pass(bytes) ||
        !budget_.take_bytes((2 * sizeof(NamedValue)) + bytes)) {
      return false;
    }
    copies.push_back({std::string(name), std::string(value)});
    return true;
  });
  if (copies.size() != ranks.size()) return fail_as_damaged();
  loads_.push_front(std::move(copies));
  loaded_ = ranks;
}

HlcStamp ElementTable::stamp_of(std::string_view name) const {
  const std::optional<RowView> row = CollectionReader(tick_, value_).find(name);
  return row ? *newest_stamp_of(*row) : 0;
}

int64_t ElementTable::total_of(std::string_view name) {
  const std::optional<RowView> row = CollectionReader(tick_, value_).find(name);
  if (!row) {
    fail_as_damaged();
    return 0;
  }
  const Result<int64_t> exact = counter_value_saturated(*row);
  // The increments of several sites may add up to more than 64 bits.
  const int64_t extreme = row->payload.starts_with('-') ? INT64_MIN : INT64_MAX;
  return exact.ok() ? *exact : extreme;
}

bool ElementTable::has_all_writes_up_to(HlcStamp stamp) const {
  return tick_.is_linked() && stamp <= tick_.store().shared().site.watermark(slot_of(value_.key));
}

bool ElementTable::allow_pass(std::string_view text) {
  constexpr size_t kBytesPerPart = 128;  // so a read of more than 1 MiB is a long one
  return tick_.long_command().allow_read(text.size() / kBytesPerPart);
}

JsonValue ElementTable::parse(std::string_view json) {
  if (!ok() || !allow_pass(json)) return {nullptr};
  Result<JsonValue> value = parse_json(json);
  if (value.ok()) return *std::move(value);
  fail_as_damaged();
  return {nullptr};
}

void ElementTable::fail_as_damaged() {
  if (!ok()) return;
  tick_.store().rows().fail_at(value_.key,
                               Status::corruption("an element of the JSON document is ill-formed"));
}

void ElementTable::fail_if_runs_are_missing() {
  if (!lacks_runs_ || !has_read_all()) return;
  tick_.store().rows().fail_at(
      value_.key, Status::unavailable("parts of the JSON document have not reached this node yet"));
}

}  // namespace syntropy
