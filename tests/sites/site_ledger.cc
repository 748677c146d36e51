#include "tests/sites/site_ledger.h"

#include <fmt/format.h>

#include <algorithm>

namespace syntropy::testing {
namespace {

using CellWrites = std::vector<const CellWrite*>;

// A write's stamp is the last one of its commit, which may have used a few.
constexpr HlcStamp kStampsOfCommit = 4;

bool is_later(const CellWrite& write, const CellWrite& other) {
  if (write.node == other.node && write.life == other.life) return write.number > other.number;
  return write.stamp > other.stamp + kStampsOfCommit;
}

bool goes_by_time(const CellWrite& removal, const CellWrite& put) {
  return removal.goes_by_time || &removal.node->site() == &put.node->site();
}

// A put that another one hides can't be told from one that has not arrived. Nor can two equal values.
bool may_have_seen(const CellWrite& removal, const CellWrite& put, const CellWrites& writes) {
  const auto shown = removal.seen.find(*put.cell);
  if (removal.number < put.number || shown == removal.seen.end()) return false;
  return std::ranges::any_of(writes, [&](const CellWrite* other) {
    return other->value == shown->second && other->number < removal.number &&
           !is_later(put, *other);
  });
}

bool has_seen(const CellWrite& write, const CellWrite& put, const CellWrites& writes) {
  if (write.number < put.number) return false;
  if (put.is_durable && put.node->site().is_member() && put.stamp <= write.has) return true;
  const auto shown = write.seen.find(*put.cell);
  const auto is_alike = [&](const CellWrite* other) {
    return other->value == put.value && other->number < write.number;
  };
  return shown != write.seen.end() && shown->second == put.value &&
         std::ranges::count_if(writes, is_alike) == 1;
}

bool may_remove(const CellWrite& removal, const CellWrite& put, const CellWrites& writes) {
  if (removal.value && !removal.expires) return false;
  if (may_have_seen(removal, put, writes)) return true;
  return goes_by_time(removal, put) && !is_later(put, removal);
}

// A later put that has not seen `put` hides it only until it is removed itself.
bool must_replace(const CellWrite& write, const CellWrite& put, const CellWrites& writes) {
  if (has_seen(write, put, writes)) return true;
  if (!is_later(write, put)) return false;
  if (put.cell == "" || (write.node == put.node && write.life == put.life && put.is_durable))
    return true;
  return write.value && write.value != put.value &&
         std::ranges::none_of(
             writes, [&](const CellWrite* other) { return may_remove(*other, write, writes); });
}

std::string check_present(const CellWrites& writes, const std::string& value,
                          const SiteLedger::IsDue& is_due, bool is_final) {
  std::string wrong = "nobody has written '" + value + "'";
  for (const CellWrite* const put : writes) {
    if (put->value != value) continue;
    const auto replaces = [&](const CellWrite* other) {
      return other != put && is_due(*other, *put->cell) && must_replace(*other, *put, writes);
    };
    const auto later = std::ranges::find_if(writes, replaces);
    if (later != writes.end()) {
      wrong = fmt::format("{} is {}, after {}", describe(*put), (*later)->value ? "there" : "back",
                          describe(**later));
    } else if (is_final && put->expires) {
      wrong = describe(*put) + " has not expired";
    } else {
      return {};
    }
  }
  return wrong;
}

std::string check_absent(const CellWrites& writes, const SiteLedger::IsDue& is_due) {
  for (const CellWrite* const put : writes) {
    if (!put->value || !is_due(*put, *put->cell)) continue;
    if (std::ranges::none_of(
            writes, [&](const CellWrite* other) { return may_remove(*other, *put, writes); }))
      return describe(*put) + " is lost";
  }
  return {};
}

}  // namespace

std::string describe(const CellWrite& write) {
  return fmt::format("{} {}{}{} of {} at {}.{}", write.value ? "put" : "removal", write.key,
                     write.cell ? "/" + *write.cell : "", write.value ? "=" + *write.value : "",
                     write.node->name(), hlc_ms(write.stamp) - SimClock::kWallStartMs,
                     write.stamp - hlc_stamp(hlc_ms(write.stamp), 0));
}

CellWrite& SiteLedger::add(CellWrite write) {
  write.number = writes_.size();
  CellWrite& added = writes_.emplace_back(std::move(write));
  Key& key = keys_[added.key];
  (added.cell ? key.cells[*added.cell] : key.deletions).push_back(&added);
  return added;
}

std::string SiteLedger::check(const std::string& key, const Cells& found, const IsDue& is_due,
                              bool is_final) {
  Key& known = keys_[key];
  for (const auto& [cell, value] : found) {
    if (!known.cells.contains(cell)) return fmt::format("nobody has written {}/{}", key, cell);
  }
  for (const auto& [cell, own] : known.cells) {
    CellWrites writes = own;
    writes.insert(writes.end(), known.deletions.begin(), known.deletions.end());
    const auto present = found.find(cell);
    std::string wrong = present != found.end()
                            ? check_present(writes, present->second, is_due, is_final)
                            : check_absent(writes, is_due);
    if (!wrong.empty()) return wrong;
  }
  return {};
}

}  // namespace syntropy::testing
