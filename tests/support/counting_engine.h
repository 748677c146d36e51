// CountingEngine: a MemoryEngine that counts what it is asked, for tests of what a command costs.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "tests/support/memory_engine.h"

namespace syntropy::testing {

struct Work {
  uint64_t reads = 0;  // lookups, seeks and steps
  uint64_t seeks = 0;  // a lookup in a snapshot is one too
  uint64_t lookups = 0;
  uint64_t lookups_backwards = 0;  // of a key below the one before
  uint64_t bytes_written = 0;
};

class CountingIterator final : public EngineIterator {
 public:
  CountingIterator(std::unique_ptr<EngineIterator> inner, Work& work)
      : inner_(std::move(inner)), work_(work) {}

  void seek(std::string_view key) override {
    ++work_.reads;
    ++work_.seeks;
    inner_->seek(key);
  }
  void next() override {
    ++work_.reads;
    inner_->next();
  }
  bool valid() const override { return inner_->valid(); }
  std::string_view key() const override { return inner_->key(); }
  std::string_view value() const override { return inner_->value(); }
  Status status() const override { return inner_->status(); }

 private:
  const std::unique_ptr<EngineIterator> inner_;
  Work& work_;
};

class CountingEngine final : public MemoryEngine {
 public:
  Work work;

  Status get(std::string_view key, ReadTier tier, std::string* value) override {
    ++work.reads;
    ++work.lookups;
    work.lookups_backwards += key < last_key_;
    last_key_ = key;
    return MemoryEngine::get(key, tier, value);
  }
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override {
    return std::make_unique<CountingIterator>(
        MemoryEngine::iterate(std::move(lower), std::move(upper), snapshot), work);
  }
  Status write(EngineBatch& batch) override {
    work.bytes_written += batch.bytes();
    return MemoryEngine::write(batch);
  }

 private:
  std::string last_key_;
};

}  // namespace syntropy::testing
