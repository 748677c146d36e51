#include "storage/keyspace/spool/key_lock_check.h"

#include <algorithm>
#include <cassert>

#include "storage/keyspace/spool/spool_table.h"

namespace syntropy {

void KeyLockCheck::begin_snapshot() {
  assert(lock_.is_held());
  partial_keys_ = store_.shared().spools->pending_keys();
}

// Most commands have checked their keys before the snapshot, but SORT finds further ones.
bool KeyLockCheck::allows_in_snapshot(std::string_view key) {
  if (!is_enabled_ || std::ranges::count(partial_keys_, key) == 0) return true;
  lock_out(client_name_of(key));
  return false;
}

bool KeyLockCheck::check_table(std::string_view key) {
  // A spool that began after the snapshot has changed nothing in it.
  if (!is_enabled_ || store_.rows().is_frozen()) return true;
  if (!store_.shared().spools->is_locked(key, /*for_writing=*/lock_.is_exclusive())) return true;
  lock_out(key);
  return false;
}

void KeyLockCheck::lock_out(std::string_view key) {
  const SpoolTable& spools = *store_.shared().spools;
  const Status failure = spools.is_locked(key, /*for_writing=*/false) ? spools.failure() : Status();
  locked_key_.reset();
  if (failure.ok()) locked_key_ = {std::string(key), lock_.is_exclusive()};
  const std::string why = failure.ok() ? "try again" : std::string(failure.message());
  store_.rows().fail_at(key,
                        Status::invalid_argument("a long write to the key has not ended: " + why));
}

}  // namespace syntropy
