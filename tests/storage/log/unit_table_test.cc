#include "storage/log/unit_table.h"

#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

class UnitTableTest : public ::testing::Test {
 protected:
  void store(uint64_t offset, uint64_t now_ms) {
    std::string units;
    encode_unit(unit_, &units);
    EXPECT_EQ(units, std::string("\1\0\0\1\1\0\0\1k\0\0", 11));
    const auto batch = engine_.new_batch();
    table_.store(table_.make_record(offset, units), now_ms, *batch);
    ASSERT_TRUE(engine_.write(*batch).ok());
  }
  std::vector<uint64_t> offsets() {
    std::vector<uint64_t> all;
    const auto units = UnitTable::read(engine_, 0);
    for (const auto& [offset, unit] : *units) {
      EXPECT_EQ(unit, unit_);
      all.push_back(offset);
    }
    return all;
  }

  const Unit unit_{.time_ms = 1, .keys = {{{0, "k"}, true}}};
  MemoryEngine engine_;
  UnitTable table_;
};

TEST_F(UnitTableTest, UnitGoesOnlyWhenAllMembersHaveHadItForAWhile) {
  table_.set_floor(20);
  store(10, 0);
  store(20, 0);
  store(30, UnitTable::kMinAgeMs - 1);
  EXPECT_THAT(offsets(), ::testing::ElementsAre(10, 20, 30));
  store(40, 10 * UnitTable::kMinAgeMs);
  EXPECT_THAT(offsets(), ::testing::ElementsAre(20, 30, 40));
}

TEST_F(UnitTableTest, UnitsEndWithTheLogAndSurviveARestart) {
  for (const uint64_t offset : {10u, 20u, 30u, 15u}) store(offset, 0);
  EXPECT_THAT(offsets(), ::testing::ElementsAre(10, 15));
  UnitTable loaded;
  ASSERT_TRUE(loaded.load(engine_, 0).ok());
  EXPECT_EQ(loaded.end(), 16u);
}

TEST(Unit, KeepsItsFirstOrigin) {
  Unit unit;
  unit.db = 3;
  unit.first_origin = LogPoint{*LineageId::from_bytes(std::string(LineageId::kBytes, 'l')), 5};
  std::string bytes;
  encode_unit(unit, &bytes);
  EXPECT_EQ(bytes, std::string("\0\xFF\xFF", 3) + std::string(LineageId::kBytes, 'l') +
                       std::string("\5\3\0\0\0\0", 6));
  for (size_t size = 0; size <= bytes.size(); ++size) {
    ByteReader reader(std::string_view(bytes).substr(0, size));
    Unit decoded;
    EXPECT_EQ(decode_unit(&reader, &decoded) && decoded == unit, size == bytes.size());
  }
}

}  // namespace
}  // namespace syntropy
