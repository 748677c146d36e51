#include "tests/simulation/ledger.h"

#include <algorithm>
#include <ranges>
#include <set>

namespace syntropy::testing {
namespace {

std::string describe_write(const Write& write) {
  return "[" + write.found.value_or("?") + "] to [" + write.left.value_or("?") + "] on node " +
         std::to_string(write.node) + " at " + std::to_string(write.at) + " ms" +
         (write.acknowledged_at ? "" : ", unanswered");
}

}  // namespace

Ledger::Number Ledger::add(Write write) {
  by_key_[write.key].push_back(writes_.size());
  writes_.push_back(std::move(write));
  return writes_.size() - 1;
}

void Ledger::acknowledge(Number number, TimeMs now, NodeBits keepers) {
  writes_[number].acknowledged_at = now;
  writes_[number].keepers = keepers;
}

std::vector<std::string> Ledger::keys() const {
  return by_key_ | std::views::keys | std::ranges::to<std::vector>();
}

std::vector<Ledger::Gap> Ledger::find_gaps(
    const std::function<std::string(const std::string&)>& value_of, TimeMs now) const {
  std::vector<Gap> gaps;
  for (const auto& [key, numbers] : by_key_) {
    const Write* last = nullptr;
    std::set<std::optional<std::string>> possible = {""};
    const auto observe = [&](const std::string& value, TimeMs seen_at) {
      if (possible.contains(value) || possible.contains(std::nullopt)) return;
      Gap& gap = gaps.emplace_back(Gap{key, last, seen_at, possible.contains("")});
      // After a TAKEOVER, two primaries may have gone on side by side.
      gap.may_be_absent |= last != nullptr && std::ranges::any_of(numbers, [&](Number number) {
        const Write& later = writes_[number];
        return later.at >= last->at && later.lineage == last->lineage && later.left == "";
      });
      gap.what = describe_gap(gap, value);
    };
    for (const Number number : numbers) {
      const Write& write = writes_[number];
      if (write.acknowledged_at) {
        if (write.found) observe(*write.found, write.at);
        last = &write;
        possible.clear();
      }
      possible.insert(write.left);
    }
    observe(value_of(key), now);
  }
  return gaps;
}

std::string Ledger::describe_gap(const Gap& gap, const std::string& value) const {
  std::string text = gap.lost == nullptr      ? "a key has a value that nobody wrote: "
                     : gap.lost->left->empty() ? "a deleted key is back: "
                                               : "an acknowledged write is lost: ";
  text += gap.key + " is [" + value + "] at " + std::to_string(gap.seen_at) + " ms";
  for (const Number number : by_key_.at(gap.key)) {
    if (writes_[number].at <= gap.seen_at) text += "\n    " + describe_write(writes_[number]);
  }
  return text;
}

TimeMs Ledger::last_kept_at(size_t node, const LineageId& lineage) const {
  const auto kept = std::ranges::find_last_if(writes_, [&](const Write& write) {
    return write.lineage == lineage && has_node(write.keepers, node);
  });
  return kept.empty() ? 0 : kept.front().at;
}

}  // namespace syntropy::testing
