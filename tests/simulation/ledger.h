// Ledger: what the clients of the simulation have found in their keys, what they have left there, and
// which of these requests got a reply that promises a commit.
//
// A shard commits its writes in the order of their execution. So each acknowledged request must have
// found its key as the last acknowledged one has left it, or as a later one without a reply has. The same
// holds for the value at rest. Anything else is a *gap*: a write is lost, or a deleted key is back.
//
// The ledger knows only values, and nothing of versions, tombstones or shards' logs.
//
// Thread safety: none. No I/O.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "membership/base/node_id.h"
#include "storage/base/lineage_id.h"
#include "tests/simulation/node_bits.h"

namespace syntropy::testing {

/// One request. A value is a short text that stands for all that the key holds; empty: the key is absent.
struct Write {
  std::string key;
  std::optional<std::string> found = {};  // unset: the client has not looked
  std::optional<std::string> left = {};   // unset: the commit has failed, and may have been stored
  size_t node = 0;                        // that executed it
  NodeId shard = {};
  LineageId lineage = {};
  TimeMs at = 0;
  std::optional<TimeMs> acknowledged_at = {};
  NodeBits keepers = 0;  // the data nodes that had it when it was acknowledged
};

class Ledger {
 public:
  using Number = size_t;

  struct Gap {
    std::string key;
    const Write* lost = nullptr;  // the last acknowledged write; null: there was none
    TimeMs seen_at = 0;
    bool may_be_absent = false;  // that write or a later one has removed the key
    std::string what = {};       // in words, with the key's writes
  };

  /// In the order of execution.
  Number add(Write write);
  void acknowledge(Number number, TimeMs now, NodeBits keepers);
  /// All that have been written, ascending.
  std::vector<std::string> keys() const;

  /// At rest. `value_of` reads a key at its owner. The gaps are valid until the next add().
  std::vector<Gap> find_gaps(const std::function<std::string(const std::string& key)>& value_of,
                             TimeMs now) const;
  /// When the last acknowledged write of that lineage was executed that the node had. 0: it had none.
  TimeMs last_kept_at(size_t node, const LineageId& lineage) const;

 private:
  std::string describe_gap(const Gap& gap, const std::string& value) const;

  std::vector<Write> writes_;
  std::map<std::string, std::vector<Number>> by_key_;
};

}  // namespace syntropy::testing
