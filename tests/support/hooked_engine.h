// HookedEngine: a MemoryEngine that lets a test act at the very moment of a sync or a recovery, to
// see that what happens then is taken neither for durable nor for done.
//
// Thread safety: as MemoryEngine. The hooks are set while nobody syncs; they are called by who does.
#pragma once

#include <functional>

#include "tests/support/memory_engine.h"

namespace syntropy::testing {

class HookedEngine final : public MemoryEngine {
 public:
  using MemoryEngine::MemoryEngine;

  /// Before the disk is asked to sync, ...
  std::function<void()> syncing;
  /// ... after it has, and before who asked for it hears so. The same of a recovery.
  std::function<void()> synced;
  std::function<void()> recovered;

  Status sync() override {
    if (syncing) syncing();
    Status status = MemoryEngine::sync();
    if (synced) synced();
    return status;
  }
  Status recover() override {
    const bool degraded = !health().ok();
    Status status = MemoryEngine::recover();
    if (degraded && recovered) recovered();
    return status;
  }
};

}  // namespace syntropy::testing
