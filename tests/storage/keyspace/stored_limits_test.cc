// A store that doesn't fit these options is refused before anything is misread.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/purge.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

class StoredLimits : public ::testing::Test {
 protected:
  Result<std::unique_ptr<Keyspace>> open(uint32_t databases) {
    KeyspaceOptions options;
    options.databases = databases;
    options.new_writer_id = 7;
    return Keyspace::open(engine_, clock_, purge_, options);
  }

  MemoryEngine engine_;
  testing::ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
};

// Database 0 would show other keys, or none.
TEST_F(StoredLimits, FewerDatabasesThanSwapdbHasExchangedAreRefused) {
  {
    const std::unique_ptr<Keyspace> keyspace = *open(16);
    Tick tick(*keyspace);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.swap_dbs(0, 9);
    ASSERT_TRUE(tick.commit().ok());
  }
  EXPECT_THAT(std::string(open(9).status().message()), ::testing::HasSubstr("SWAPDB"));
  EXPECT_TRUE(open(10).ok());
}

TEST_F(StoredLimits, ARowThatIsIllFormedIsAnErrorAndNotAnAbsentKey) {
  std::string row_key;
  encode_row_key(0, "k", {}, &row_key);
  ASSERT_TRUE(testing::put(engine_, row_key, "\xff").ok());
  const std::unique_ptr<Keyspace> keyspace = *open(16);
  Tick tick(*keyspace);
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  EXPECT_FALSE(tick.get(0, "k"));
  EXPECT_TRUE(tick.error().is(StatusCode::kCorruption)) << tick.error().message();
}

}  // namespace
}  // namespace syntropy
