#include "storage/engine/logged/dirty_value.h"

#include <cassert>

#include "storage/engine/wal/patch_chain.h"

namespace syntropy {

bool DirtyValue::apply_chains(std::string* value) const {
  bool are_applied = true;
  for (size_t i = chains.size(); i-- > 0;)
    are_applied = apply_chain(chains[i]->value(), value) && are_applied;
  return are_applied;
}

DirtyVersion DirtyValue::joined() const {
  assert(!chains.empty());
  if (row && !*row) return {};  // a damaged log has lost the base
  std::string bytes;
  if (row) {
    bytes = (*row)->value();
    apply_chains(&bytes);
  } else {
    for (size_t i = chains.size(); i-- > 0;) bytes += chains[i]->value();
  }
  return {.row = RowBlock::make(chains.front()->hash(), chains.front()->key(), bytes),
          .is_chain = row ? 0U : 1U};
}

}  // namespace syntropy
