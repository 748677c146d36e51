#include "storage/keyspace/commit/commit_listener.h"

#include <cassert>

namespace syntropy {

void CommitListeners::replace(CommitListener* from, CommitListener* to) {
  for (std::atomic<CommitListener*>& slot : slots_) {
    CommitListener* expected = from;
    if (slot.compare_exchange_strong(expected, to)) return;
  }
  assert(false && "there are too many listeners, or this one was never added");
}

}  // namespace syntropy
