// TableWriter: an engine whose writes go straight to the tables of a store that is installing a snapshot. Such a store
// takes no commits. What is written here becomes durable when the install ends, so a crash leaves the store installing.
//
// Thread safety: the lane of changes.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/keyspace/follow/member_keyspace.h"

namespace syntropy::shipping {

class TableWriter final : public Engine {
 public:
  /// `member` runs the keyspace of `store`, and both outlive this.
  TableWriter(Engine& store, MemberKeyspace& member) : store_(store), member_(member) {}

  std::unique_ptr<EngineBatch> new_batch() override { return std::make_unique<Batch>(); }
  Status write(EngineBatch& batch) override {
    const Batch& given = static_cast<Batch&>(batch);
    std::vector<TableRecord> records;
    records.reserve(given.records.size());
    for (const auto& [key, value] : given.records) records.push_back({key, value});
    return records.empty() ? Status() : member_.write_to_tables(records);
  }

  // All else is the store's.

  Status get(std::string_view key, ReadTier tier, std::string* value) override {
    return store_.get(key, tier, value);
  }
  Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) override {
    return store_.get_at(snapshot, key, value);
  }
  Result<std::optional<std::string>> get_own(std::string_view name) override {
    return store_.get_own(name);
  }
  Status write_own(std::span<const OwnChange> changes) override {
    return store_.write_own(changes);
  }
  Status sync() override { return store_.flush(); }
  Status health() const override { return store_.health(); }
  Status recover() override { return store_.recover(); }
  std::unique_ptr<EngineSnapshot> snapshot() override { return store_.snapshot(); }
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override {
    return store_.iterate(std::move(lower), std::move(upper), snapshot);
  }
  Status checkpoint(const std::string& dir) override { return store_.checkpoint(dir); }
  Status flush() override { return store_.flush(); }
  Status compact(std::string_view lower, std::string_view upper,
                 std::atomic<bool>* cancelled) override {
    return store_.compact(lower, upper, cancelled);
  }
  EngineStats stats() const override { return store_.stats(); }
  std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const override {
    return store_.sizes(bounds);
  }

 private:
  struct Batch final : EngineBatch {
    void put(std::string_view key, std::string_view value) override {
      records.emplace_back(std::string(key), std::string(value));
      size += key.size() + value.size();
    }
    void erase(std::string_view key) override {
      records.emplace_back(std::string(key), std::nullopt);
      size += key.size();
    }
    void clear() override {
      records.clear();
      size = 0;
    }
    bool empty() const override { return records.empty(); }
    size_t bytes() const override { return size; }

    std::vector<std::pair<std::string, std::optional<std::string>>> records;
    size_t size = 0;
  };

  Engine& store_;
  MemberKeyspace& member_;
};

}  // namespace syntropy::shipping
