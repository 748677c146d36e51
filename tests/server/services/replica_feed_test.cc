// The stream for a redis-server is made of this node's ticks, so it can't go on over writes that the node has replayed.
#include "server/services/replica_feed.h"

#include <gtest/gtest.h>

#include <memory>

#include "storage/keyspace/follow/member_keyspace.h"
#include "tests/support/test_services.h"

namespace syntropy {
namespace {

class ReplicaFeedOfMember : public ::testing::Test {
 protected:
  ReplicaFeedOfMember() {
    client_->request_close = [this] { is_closed_ = true; };
    EXPECT_TRUE(member_->lead(LineageId::random(random_)).ok());
    position_ = feed_.attach(client_, /*acknowledges=*/true);
  }

  bool is_closed_ = false;
  SeededRandom random_{1};
  testing::TestServices node_;
  const std::unique_ptr<MemberKeyspace> member_ = *MemberKeyspace::open(*node_.keyspace);
  ReplicaFeed feed_{*node_.keyspace, node_.config, node_.clock, {}};
  const std::shared_ptr<Client> client_ = std::make_shared<Client>();
  ReplicaFeed::Position position_;
};

TEST_F(ReplicaFeedOfMember, StreamEndsWhenTheNodeFollows) {
  feed_.tend();
  EXPECT_FALSE(is_closed_);
  ASSERT_TRUE(member_->follow().ok());
  feed_.tend();
  EXPECT_TRUE(is_closed_);
}

TEST_F(ReplicaFeedOfMember, StreamOfAFormerTermIsNotResumed) {
  ASSERT_TRUE(member_->follow().ok() && member_->lead(LineageId::random(random_)).ok());
  EXPECT_FALSE(feed_.resume(client_, position_));
  EXPECT_TRUE(is_closed_);
}

}  // namespace
}  // namespace syntropy
