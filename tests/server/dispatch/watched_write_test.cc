// A commit of commands takes no events from its rows. For those it would need a copy of each long row.
#include <gtest/gtest.h>

#include "server/services/clients/key_watch.h"
#include "storage/keyspace/commit/commit_view.h"
#include "tests/server/test_node.h"

namespace syntropy {
namespace {

class WatchedWriteTest : public ::testing::Test, private CommitListener {
 protected:
  WatchedWriteTest() { node_.keyspace->listeners().add(this); }
  ~WatchedWriteTest() override { node_.keyspace->listeners().remove(this); }

  testing::TestNode node_;
  KeyChanges changes_;  // of the last commit

 private:
  void committed(const CommitView& commit, bool) override { changes_ = commit.key_changes(); }
};

TEST_F(WatchedWriteTest, CommandWithoutAnEventLeavesNoneToBeDerived) {
  node_.context.watch->set_notifications(kUsualEvents | kKeyeventChannels);
  Session& session = node_.connect();
  node_.exchange(session,
                 "XADD k 1 f v\r\nXGROUP CREATE k g 0\r\nXREADGROUP GROUP g c STREAMS k >\r\n");
  EXPECT_EQ(node_.exchange(session, "XACK k g 1\r\n"), testing::integer(1));
  EXPECT_TRUE(changes_.events.empty());
  EXPECT_TRUE(changes_.are_named);
}

}  // namespace
}  // namespace syntropy
