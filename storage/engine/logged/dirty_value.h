// DirtyValue: what the dirty set knows of a key's value. That is the value itself, or patch chains
// (patch_chain.h) over a value of an older segment or of the tables.
//
// Thread safety: a value. Its blocks never change.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/engine/logged/dirty_entry.h"

namespace syntropy {

struct DirtyValue {
  /// What lies below the chains. nullopt: the tables have it. An empty reference: the key is erased.
  std::optional<RowRef> row = {};
  std::vector<RowRef> chains = {};  // the newest first

  /// Takes in the key's version of the next older segment. `row` must not be set yet.
  void add_below(const DirtyVersion& version) {
    if (version.is_chain != 0) return chains.push_back(version.row);
    row = version.row;
  }
  /// Turns the value below the chains into the key's value. False: a chain has found no base.
  bool apply_chains(std::string* value) const;
  /// One version, without a sequence number, that stands for all those taken in. It is a chain unless
  /// `row` is set. There must be a chain.
  DirtyVersion joined() const;
};

}  // namespace syntropy
