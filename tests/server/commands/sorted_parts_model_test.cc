// A restore makes the same large values of a node's rows as the node itself exports.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/protocol/rdb/rdb_value.h"
#include "storage/row/life.h"
#include "tests/server/dispatch/random_writes.h"
#include "tests/server/dispatch/spooling_node.h"
#include "tests/support/soak.h"
#include "tools/cli/backup/sorted_parts.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

// By physical database and key: the expiry and the dump.
using LargeValues = std::map<std::pair<uint16_t, std::string>, std::pair<uint64_t, std::string>>;

void add_large_value(const RestoredValue& value, LargeValues* values) {
  std::vector<ValueElement> elements;
  const auto take = [&](const ValueContent& piece) {
    EXPECT_LE(piece.elements.size(), 4U);
    elements.insert(elements.end(), piece.elements.begin(), piece.elements.end());
  };
  Result<ValueContent> content = value.export_pieces(500, take);
  ASSERT_TRUE(content.ok()) << content.status().message();
  take(*content);
  if (content->type == ValueShape::kHash || content->type == ValueShape::kSet)
    std::ranges::sort(elements, {}, &ValueElement::name);
  content->elements = std::move(elements);
  if (content->is_empty()) return;
  const LargeValues::mapped_type dumped = {value.expires_at_ms, encode_dump_value(*content)};
  EXPECT_TRUE(values->emplace(std::pair(value.physical_db, value.key), dumped).second);
}

// It sweeps nothing, so dead parts of all types stay beside the living ones.
class NodeWithParts : public SpoolingNode {
 public:
  explicit NodeWithParts(uint32_t seed) : SpoolingNode(false), random_(seed) {}

  void write_randomly() {
    const auto number = [&](uint32_t below) { return std::to_string(random_() % below); };
    const std::string key = "hslzx"[random_() % 5] + number(3);
    const Words others[] = {{"DEL", key},
                            {"SETRANGE", key, number(400'000), number(1000)},
                            {"HINCRBY", key, number(40), "1"},
                            {"ZINCRBY", key, "-7", number(40)},
                            {"RENAME", key, "hslzx"[random_() % 5] + number(3)}};
    const uint32_t choice = random_() % 4;
    if (choice == 0) ask(others[random_() % std::size(others)]);
    if (choice == 1) ask(random_long_write(random_, key, last_id_));
    if (choice >= 2) ask(random_filler(random_, key, last_id_));
    clock.advance_ms(random_() % 4);
  }

  LargeValues exported() {
    LargeValues values;
    for (const auto& [row_key, row] : scan(engine, {}, kRowKeysEnd)) {
      if (has_subkey(row_key) || !has_parts(*decode_row(row))) continue;
      Tick tick(*keyspace);
      tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
      const RowKeyView key = *decode_row_key(row_key);
      const uint16_t db = tick.store().databases().physical(0) == key.db ? 0 : 1;
      if (const std::optional<StoredValue> value = find_value(tick, db, key.key))
        add_large_value(RestoredValue::of(tick, *value), &values);
    }
    return values;
  }

  /// The visitor reads no value whose key ends with `unread`.
  LargeValues restored(char unread) {
    TestNode empty;
    SortedParts parts(std::make_unique<MemoryEngine>(), *empty.keyspace,
                      [&] { return clock.wall_ms(); });
    for (const auto& [row_key, row] : scan(engine, {}, kRowKeysEnd)) {
      const RowView decoded = *decode_row(row);
      if (!is_there(decoded, 0) || (!has_subkey(row_key) && !has_parts(decoded))) continue;
      EXPECT_TRUE(parts.add(row_key, row).ok());
    }
    LargeValues values;
    const auto visit = [&](const RestoredValue& value) {
      if (!value.key.ends_with(unread)) add_large_value(value, &values);
      return Status();
    };
    const Status done = parts.for_each([](auto...) { return Status(); }, visit);
    EXPECT_TRUE(done.ok()) << done.message();
    return values;
  }

 private:
  std::mt19937 random_;
  uint64_t last_id_ = 0;
};

TEST(SortedPartsModel, GivesTheValuesThatTheNodeExports) {
  std::set<char> dumped_types;
  for (uint32_t seed = 1; seed <= quick_share(soak_rounds(12)) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    NodeWithParts node(seed);
    if (seed % 2 == 0) {  // elements leave tombstones
      ASSERT_TRUE(node.keyspace->become_site().ok());
    }
    for (const char unread : std::string_view("-0-1-2")) {
      for (int i = 0; i < 60; ++i) node.write_randomly();
      LargeValues expected = node.exported();
      std::erase_if(expected,
                    [&](const auto& value) { return value.first.second.ends_with(unread); });
      ASSERT_EQ(node.restored(unread), expected);
      for (const auto& [key, value] : expected) dumped_types.insert(value.second.front());
    }
  }
  EXPECT_GE(dumped_types.size(), 6U);
}

}  // namespace
}  // namespace syntropy
