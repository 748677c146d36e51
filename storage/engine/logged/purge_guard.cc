#include "storage/engine/logged/purge_guard.h"

#include "storage/engine/logged/chain_writer.h"
#include "storage/engine/logged/dirty_set.h"

namespace syntropy {

// The filter is asked first. Once it lets a value go, no chain begins on that value any more
// (BlockChange::is_base_kept). So a chain that needs the value is in the set by then.
bool PurgeGuard::may_drop(std::string_view key, std::string_view value,
                          const DirtyTable* source) const {
  if (!filter_.may_drop(key, value)) return false;
  if (value.size() < ChainWriter::kMinBaseBytes) return true;
  const std::lock_guard lock(mutex_);
  return dirty_ != nullptr && !dirty_->names(key, source);
}

void PurgeGuard::watch(const DirtySet* dirty) {
  const std::lock_guard lock(mutex_);
  dirty_ = dirty;
}

}  // namespace syntropy
