// HookedEngine: a MemoryEngine that lets a test act at the very moment of a sync or a recovery, to
// see that what happens then is taken neither for durable nor for done.
//
// Thread safety: as MemoryEngine. The hooks are set while nobody syncs; they are called by who does.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/support/memory_engine.h"

namespace syntropy::testing {

class HookedEngine final : public Engine {
 public:
  explicit HookedEngine(const PurgeFilter* purge = nullptr) : memory_(purge) {}

  /// Before the disk is asked to sync, ...
  std::function<void()> syncing;
  /// ... after it has, and before who asked for it hears so. The same of a recovery.
  std::function<void()> synced;
  std::function<void()> recovered;

  MemoryEngine& memory() { return memory_; }

  Status sync() override {
    if (syncing) syncing();
    Status status = memory_.sync();
    if (synced) synced();
    return status;
  }
  Status recover() override {
    const bool degraded = !memory_.health().ok();
    Status status = memory_.recover();
    if (degraded && recovered) recovered();
    return status;
  }

  Status get(std::string_view key, ReadTier tier, std::string* value) override {
    return memory_.get(key, tier, value);
  }
  std::unique_ptr<EngineBatch> new_batch() override { return memory_.new_batch(); }
  Status write(EngineBatch& batch) override { return memory_.write(batch); }
  Status health() const override { return memory_.health(); }
  std::unique_ptr<EngineSnapshot> snapshot() override { return memory_.snapshot(); }
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override {
    return memory_.iterate(std::move(lower), std::move(upper), snapshot);
  }
  Status checkpoint(const std::string& dir) override { return memory_.checkpoint(dir); }
  Status flush() override { return memory_.flush(); }
  Status compact(std::string_view lower, std::string_view upper,
                 std::atomic<bool>* cancelled) override {
    return memory_.compact(lower, upper, cancelled);
  }
  EngineStats stats() const override { return memory_.stats(); }
  std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const override {
    return memory_.sizes(bounds);
  }

 private:
  MemoryEngine memory_;
};

}  // namespace syntropy::testing
