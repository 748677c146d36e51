#include "storage/engine/rocks/memtable/memtable_list.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <limits>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

/// Keys in the order that a memtable has.
struct Order {
  using Key = std::pair<std::string, uint64_t>;  // user key, tag
  bool operator()(const Key& a, const Key& b) const {
    return a.first != b.first ? a.first < b.first : a.second > b.second;
  }
};
using Model = std::map<Order::Key, uint32_t, Order>;  // and the value

std::string internal_key(const Order::Key& key) {
  std::string bytes = key.first;
  put_le<uint64_t>(&bytes, key.second);
  return bytes;
}

std::string entry_of(const Order::Key& key, uint32_t value) {
  const std::string internal = internal_key(key);
  std::string bytes;
  put_varint64(&bytes, internal.size());
  bytes += internal;
  put_le<uint32_t>(&bytes, value);
  return bytes;
}

bool insert(MemtableList& list, const Order::Key& key, uint32_t value) {
  const std::string entry = entry_of(key, value);
  MemtableNode* node = list.allocate(entry.size());
  std::copy(entry.begin(), entry.end(), node->entry());
  return list.insert(node);
}

uint32_t value_of(const MemtableNode& node) {
  const std::string_view key = MemtableKey::field_at(node.entry());
  return load_le<uint32_t>(key.data() + key.size());
}

void expect_at(const MemtableNode* node, Model::const_iterator at, const Model& model) {
  ASSERT_EQ(node == nullptr, at == model.end());
  if (node == nullptr) return;
  const MemtableKey key = MemtableKey::of_entry(node->entry());
  EXPECT_EQ(key.user_key, at->first.first);
  EXPECT_EQ(key.tag, at->first.second);
  EXPECT_EQ(value_of(*node), at->second);
}

MemtableList::Neighbours neighbours(const MemtableList& list, const Order::Key& key) {
  const std::string internal = internal_key(key);
  return list.neighbours(MemtableKey::of_internal(internal));
}

/// Short ones, long ones, zeros, ones that agree in more than eight bytes.
std::string random_key(SeededRandom& random) {
  static const std::vector<std::string> kStarts = {
      "", "a", std::string(8, '\0'), "samehead", "sameheadandmore", std::string(9, '\xff')};
  std::string key = kStarts[random.below(kStarts.size())];
  for (uint64_t n = random.below(4); n > 0; --n)
    key.push_back("\0\1az\x7f\x80\xff"[random.below(7)]);
  if (random.below(2) == 0) key += std::to_string(random.below(3000));
  if (random.below(50) == 0) key += std::string(random.below(20000), 'x');
  return key;
}

TEST(MemtableKey, ReadsAnEntry) {
  const std::string entry("\x09\x61\x01\x03\x00\x00\x00\x00\x00\x00", 10);
  EXPECT_EQ(entry_of({"a", 3 << 8 | 1}, 0).substr(0, 10), entry);
  const MemtableKey key = MemtableKey::of_entry(entry.data());
  EXPECT_EQ(key.user_key, "a");
  EXPECT_EQ(key.tag, 3U << 8 | 1U);
  EXPECT_EQ(key.head, uint64_t{'a'} << 56);
}

TEST(MemtableList, HasNothingAtFirst) {
  const MemtableList list(std::make_shared<MemtablePool>(0));
  EXPECT_EQ(list.first(), nullptr);
  EXPECT_EQ(list.last(), nullptr);
  const auto found = neighbours(list, {"", std::numeric_limits<uint64_t>::max() - 1});
  EXPECT_EQ(found.previous, nullptr);
  EXPECT_EQ(found.next, nullptr);
}

TEST(MemtableList, TakesAKeyOnce) {
  MemtableList list(std::make_shared<MemtablePool>(0));
  EXPECT_TRUE(insert(list, {"a", 1}, 1));
  EXPECT_TRUE(insert(list, {"a", 2}, 2));
  EXPECT_FALSE(insert(list, {"a", 1}, 3));
  EXPECT_FALSE(insert(list, {"a", 2}, 3));
  EXPECT_EQ(value_of(*list.first()), 2U);
  EXPECT_EQ(value_of(*list.last()), 1U);
}

TEST(MemtableList, IsAMap) {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    MemtableList list(std::make_shared<MemtablePool>(1 << 20));
    Model model;
    const bool ascending = seed % 3 == 0;
    for (uint32_t i = 0; i < 20000; ++i) {
      std::string user_key = ascending ? std::to_string(1000000 + i) : random_key(random);
      if (random.below(5) == 0) user_key = "hot";
      // Now and then one that was there before, tag and all.
      const Order::Key key{user_key, random.below(10) == 0 ? random.below(100) : 1000 + i};
      ASSERT_EQ(insert(list, key, i), model.emplace(key, i).second);
    }

    const MemtableNode* node = list.first();
    for (auto at = model.cbegin(); at != model.cend(); ++at) {
      ASSERT_NO_FATAL_FAILURE(expect_at(node, at, model));
      node = node->next.load();
    }
    EXPECT_EQ(node, nullptr);
    expect_at(list.last(), std::prev(model.cend()), model);
    for (int i = 0; i < 5000; ++i) {
      const Order::Key key{random_key(random), random.below(22000)};
      const auto at = model.lower_bound(key);
      const auto found = neighbours(list, key);
      ASSERT_NO_FATAL_FAILURE(expect_at(found.next, at, model));
      expect_at(found.previous, at == model.begin() ? model.end() : std::prev(at), model);
      const std::string internal = internal_key(key);
      EXPECT_EQ(list.contains(MemtableKey::of_internal(internal)), model.contains(key));
    }
  }
}

TEST(MemtableList, EstimatesHowManyLieBefore) {
  SeededRandom random(1);
  MemtableList list(std::make_shared<MemtablePool>(0));
  constexpr uint64_t kEntries = 50000;
  for (uint64_t i = 0; i < kEntries; ++i) {
    std::string key;
    put_be<uint64_t>(&key, random.next());
    insert(list, {key, i}, 0);
  }
  for (const uint64_t tenth : {1, 5, 9}) {
    std::string key;
    put_be<uint64_t>(&key, std::numeric_limits<uint64_t>::max() / 10 * tenth);
    const std::string internal = internal_key({key, 0});
    const uint64_t before = list.estimate_before(MemtableKey::of_internal(internal));
    EXPECT_NEAR(static_cast<double>(before), kEntries / 10.0 * static_cast<double>(tenth),
                kEntries / 20.0);
  }
}

TEST(MemtableList, CountsItsMemory) {
  MemtableList list(std::make_shared<MemtablePool>(0));
  const size_t empty = list.memory_used();
  for (uint64_t i = 0; i < 100; ++i) insert(list, {std::string(10000, 'k'), i}, 0);
  EXPECT_GE(list.memory_used(), empty + 1000000);
  EXPECT_LE(list.memory_used(), empty + 1200000);
  insert(list, {std::string(10000000, 'k'), 0}, 0);
  EXPECT_GE(list.memory_used(), empty + 11000000);
}

TEST(MemtablePool, KeepsWhatAMemtableLeaves) {
  const auto pool = std::make_shared<MemtablePool>(MemtablePool::kBlockBytes);
  const char* first = nullptr;
  {
    MemtableMemory memory(pool);
    first = memory.allocate(8);
    EXPECT_EQ(memory.allocate(5), first + 8);
    EXPECT_EQ(memory.allocate(1), first + 16);
  }
  MemtableMemory next(pool);
  EXPECT_EQ(next.allocate(1), first);
}

// A reader sees every entry that was there when it began, in their order.
TEST(MemtableList, IsReadWhileItGrows) {
  constexpr uint32_t kEntries = 60000;
  MemtableList list(std::make_shared<MemtablePool>(0));
  std::atomic<uint32_t> there{0};
  std::vector<std::string> keys;
  SeededRandom keys_random(7);
  for (uint32_t i = 0; i < kEntries; ++i) {
    // Half of them have their heads in common.
    keys.push_back((i % 2 == 0 ? "samehead" : "") + std::to_string(keys_random.next()));
  }
  const auto read = [&](uint64_t seed) {
    SeededRandom random(seed);
    while (there.load() < kEntries) {
      const uint32_t known = there.load();
      if (known == 0) continue;
      const uint32_t i = static_cast<uint32_t>(random.below(known));
      const std::string internal = internal_key({keys[i], i});
      const MemtableKey key = MemtableKey::of_internal(internal);
      const auto found = list.neighbours(key);
      ASSERT_NE(found.next, nullptr);
      ASSERT_EQ(value_of(*found.next), i);
      ASSERT_TRUE(found.previous == nullptr || compare(found.previous->entry(), key) < 0);
      const MemtableNode* node = found.next;
      for (int steps = 0; steps < 10 && node != nullptr; ++steps) {
        const MemtableNode* next = node->next.load();
        if (next == nullptr) break;
        ASSERT_LT(compare(node->entry(), MemtableKey::of_entry(next->entry())), 0);
        node = next;
      }
    }
  };
  std::vector<std::thread> readers;
  for (uint64_t seed = 1; seed <= 3; ++seed) readers.emplace_back(read, seed);
  for (uint32_t i = 0; i < kEntries; ++i) {
    insert(list, {keys[i], i}, i);
    there.store(i + 1);
  }
  for (std::thread& reader : readers) reader.join();
}

}  // namespace
}  // namespace syntropy
