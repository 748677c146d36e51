// SiteModel: the rules for conflicts (docs/conflicts.md), on the whole history of one key. It forgets nothing, and
// shares no code with the product.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace syntropy::testing {

class SiteModel {
 public:
  /// The writes that have reached one site. A write's number is its place in time.
  using Known = std::set<size_t>;
  /// By cell: a field, a member, or "" for a key's string.
  using Values = std::map<std::string, double>;

  struct Write {
    enum What : uint8_t { kAssign, kRaise, kLower, kAdd, kRemove, kRemoveAll, kExpire };

    What what = kAssign;
    std::string cell = {};
    double number = 0;  // of kExpire: the time, or 0 for never
    Known seen = {};
    bool begins_life = false;  // its site had no such key
  };

  explicit SiteModel(bool is_string) : is_string_(is_string) {}

  void write(Known* site, Write write) {
    write.seen = *site;
    write.begins_life = values(*site).empty() && write.what <= Write::kAdd;
    site->insert(writes_.size());
    writes_.push_back(std::move(write));
  }

  Values values(const Known& site) const {
    Values assigned;
    Values added;
    for (const size_t number : site) {
      const Write& write = writes_[number];
      if (write.what > Write::kAdd || is_taken(site, number)) continue;
      if (write.what == Write::kAdd) {
        added[write.cell] += write.number;
        continue;
      }
      double& value = assigned.try_emplace(write.cell, write.number).first->second;
      value = write.what == Write::kRaise   ? std::max(value, write.number)
              : write.what == Write::kLower ? std::min(value, write.number)
                                            : write.number;
    }
    for (const auto& [cell, sum] : added) assigned[cell] += sum;
    return assigned;
  }

  /// The latest expiry holds, also after a deletion. A new life cancels it only if its site had seen it.
  double expiry(const Known& site) const {
    std::optional<size_t> latest;
    for (const size_t number : site) {
      const Write& write = writes_[number];
      if (write.what == Write::kExpire || (is_string_ && write.what == Write::kAssign))
        latest = number;
    }
    if (!latest || writes_[*latest].what != Write::kExpire) return 0;
    const auto cancels = [&](size_t number) {
      return writes_[number].begins_life && writes_[number].seen.contains(*latest);
    };
    return std::ranges::any_of(site, cancels) ? 0 : writes_[*latest].number;
  }

 private:
  // A removal or a reset takes only what its site had seen. A string's assignments go by time.
  bool is_taken(const Known& site, size_t number) const {
    const Write& write = writes_[number];
    return std::any_of(site.upper_bound(number), site.end(), [&](size_t later) {
      const Write& reset = writes_[later];
      if (reset.what == Write::kAdd || reset.what == Write::kExpire) return false;
      if (reset.what != Write::kRemoveAll && reset.cell != write.cell) return false;
      return reset.seen.contains(number) || (is_string_ && write.what == Write::kAssign);
    });
  }

  const bool is_string_;
  std::vector<Write> writes_;
};

}  // namespace syntropy::testing
