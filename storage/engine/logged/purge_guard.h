// PurgeGuard: the PurgeFilter of the tables below a LoggedEngine. It drops what the owner's filter
// drops, but no base of a patch chain (patch_chain.h). A base may look dead while its row lives, as when a
// patch has put off its expiry.
//
// So a long value stays while the dirty set names its key, also in a table that only a snapshot uses.
// All long values stay while no engine is running, because its log may have chains.
//
// Thread safety: any thread.
#pragma once

#include <mutex>
#include <string_view>

#include "storage/engine/engine.h"

namespace syntropy {

class DirtySet;
class DirtyTable;

class PurgeGuard final : public PurgeFilter {
 public:
  /// `filter` must outlive all calls of may_drop().
  explicit PurgeGuard(const PurgeFilter& filter) : filter_(filter) {}

  bool may_drop(std::string_view key, std::string_view value) const override {
    return may_drop(key, value, nullptr);
  }
  /// For the write-back of `source`, whose own entry of the key doesn't count.
  bool may_drop(std::string_view key, std::string_view value, const DirtyTable* source) const;

  /// For the engine: `dirty` is its set, or null once that is to go.
  void watch(const DirtySet* dirty);

 private:
  const PurgeFilter& filter_;
  mutable std::mutex mutex_;  // guards dirty_; taken before the set's lock
  const DirtySet* dirty_ = nullptr;
};

}  // namespace syntropy
