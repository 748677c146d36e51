// The moment that a node gives for a mass deletion lies before the deletion's commit.
#include "server/node/health_watch.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/services/health/health_board.h"
#include "tests/server/test_node.h"
#include "tests/support/thread_stop.h"

namespace syntropy {
namespace {

class HealthWatchTest : public ::testing::Test {
 protected:
  HealthWatchTest() {
    std::vector<std::string> fill = {"MSET"};
    for (uint64_t key = 0; key < DeletionWatch::kMinKeys; ++key) {
      fill.insert(fill.end(), 2, std::to_string(key));
      deletion_.push_back(fill.back());
    }
    node_.exchange(session_, testing::request(fill));
    node_.clock.advance_ms(1000);
  }

  void delete_keys() { node_.exchange(session_, testing::request(deletion_)); }
  uint64_t moment_before_deletion() {
    node_.clock.advance_ms(1000);
    watch_.tend();
    return node_.context.health->deletions().last_mass_deletion().before_ms;
  }

  testing::TestNode node_;
  HealthWatch watch_{node_.context};

 private:
  Session& session_ = node_.connect();
  std::vector<std::string> deletion_ = {"DEL"};
};

TEST_F(HealthWatchTest, DeletionInTheMillisecondOfACountComesAfterItsMoment) {
  const uint64_t committed_ms = node_.clock.wall_ms();
  watch_.tend();
  delete_keys();
  EXPECT_EQ(moment_before_deletion(), committed_ms - 1);
}

TEST_F(HealthWatchTest, DeletionThatIsBeingCommittedDuringACountComesAfterItsMoment) {
  const uint64_t committed_ms = node_.clock.wall_ms();
  testing::ThreadStop stop(StopPoint::kBatchWritten);
  stop.start([this] { delete_keys(); });
  node_.clock.advance_ms(50);
  watch_.tend();
  stop.finish();
  EXPECT_EQ(moment_before_deletion(), committed_ms - 1);
}

}  // namespace
}  // namespace syntropy
