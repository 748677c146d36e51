// Scripting: what all scripts and functions of a node share.
//
// Thread safety: any thread.
#pragma once

#include <memory>
#include <mutex>

#include "server/services/scripts/interpreter_pool.h"
#include "server/services/scripts/library_set.h"
#include "server/services/scripts/script_cache.h"
#include "server/services/scripts/script_gate.h"

namespace syntropy {

struct Scripting {
  ScriptCache cache;
  InterpreterPool interpreters;
  ScriptGate gate;

  /// As they were last read or written. Never null. Commands ask server/commands/scripting/script_loading.h.
  std::shared_ptr<const LibrarySet> last_libraries() const {
    const std::lock_guard lock(mutex_);
    return libraries_;
  }
  void set_last_libraries(std::shared_ptr<const LibrarySet> libraries) {
    const std::lock_guard lock(mutex_);
    libraries_.swap(libraries);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const LibrarySet> libraries_ = std::make_shared<LibrarySet>();
};

}  // namespace syntropy
