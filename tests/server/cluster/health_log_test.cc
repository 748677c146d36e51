#include "server/cluster/health_log.h"

#include <gtest/gtest.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/support/fake_cluster.h"

namespace syntropy {
namespace {

constexpr TimeMs kPatienceMs = 1000;
constexpr std::string_view kNoOwner =
    "warning cluster: the state is fail, clients are refused: slot 0 has no owner\n";

class HealthLogTest : public ::testing::Test {
 protected:
  HealthLogTest() : former_(spdlog::default_logger()) {
    auto logger = std::make_shared<spdlog::logger>(
        "health", std::make_shared<spdlog::sinks::ostream_sink_mt>(text_));
    logger->set_pattern("%l %v", spdlog::pattern_time_type::local);
    spdlog::set_default_logger(std::move(logger));
  }
  ~HealthLogTest() override { spdlog::set_default_logger(former_); }

  /// What is written when that holds at that time.
  std::string note(ClusterHealth health, TimeMs now) {
    text_.str({});
    Routing routing = cluster_.current_routing();
    routing.covered = health == ClusterHealth::kOk;
    log_.note(cluster_.membership(), health, &routing, now, kPatienceMs);
    return text_.str();
  }

 private:
  std::ostringstream text_;
  std::shared_ptr<spdlog::logger> former_;
  testing::FakeCluster cluster_{std::vector<testing::FakeMember>{{.id = testing::node_id('1')}}};
  HealthLog log_;
};

TEST_F(HealthLogTest, AStartIsNoNewsUntilItLastsTooLong) {
  EXPECT_EQ(note(ClusterHealth::kCutOff, 50), "");
  EXPECT_EQ(note(ClusterHealth::kUncovered, 60), "");
  EXPECT_EQ(note(ClusterHealth::kUncovered, 50 + kPatienceMs - 1), "");
  EXPECT_EQ(note(ClusterHealth::kUncovered, 50 + kPatienceMs), kNoOwner);
  EXPECT_EQ(note(ClusterHealth::kUncovered, 5000), "") << "once";
  EXPECT_EQ(note(ClusterHealth::kOk, 5001), "info cluster: the state is ok\n");
}

TEST_F(HealthLogTest, AClusterThatLosesASlotIsNewsAtOnce) {
  EXPECT_EQ(note(ClusterHealth::kUncovered, 50), "");
  EXPECT_EQ(note(ClusterHealth::kOk, 60), "info cluster: the state is ok\n");
  EXPECT_EQ(note(ClusterHealth::kUncovered, 61), kNoOwner);
}

}  // namespace
}  // namespace syntropy
