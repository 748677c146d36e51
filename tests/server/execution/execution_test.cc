// The one way to run a command, through each of its callers.
#include "server/execution/execution.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>

#include <array>
#include <string>
#include <thread>

#include "server/commands/table.h"
#include "server/migration/upstream_store.h"
#include "syntropy/node.h"
#include "tests/server/network/pool_peer.h"
#include "tests/server/test_node.h"

namespace syntropy::testing {
namespace {

using ::testing::HasSubstr;

/// What a worker answers, whether or not the command is declared kWorker.
std::string on_worker(TestNode& node, const std::vector<std::string>& args) {
  Tick tick(*node.keyspace);
  const auto config = node.config.current();
  Turn turn{tick, node.stats.slot(2), *config, node.clock.wall_ms(), Turn::Clock::now()};
  Session& session = node.connect();
  session.worker_request() = HeldRequest(std::vector<std::string_view>(args.begin(), args.end()));
  const auto reply = Dispatcher(node.context).run_on_worker(session, turn);
  EXPECT_FALSE(tick.holds_lock());
  return reply.value_or("no reply");
}

/// Takes one key from MIGRATE, on a port of loopback.
class MigrateTarget {
 public:
  MigrateTarget() {
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address_);
    EXPECT_EQ(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address_), size), 0);
    EXPECT_EQ(::getsockname(listener_.get(), reinterpret_cast<sockaddr*>(&address_), &size), 0);
    EXPECT_EQ(::listen(listener_.get(), 1), 0);
    thread_ = std::jthread([this] {
      RespPeer source(::accept(listener_.get(), nullptr, nullptr));
      source.send("+OK\r\n+OK");  // to SELECT and RESTORE
      while (!source.read_line().empty()) {
      }
    });
  }
  ~MigrateTarget() { ::shutdown(listener_.get(), SHUT_RDWR); }

  std::string port() const { return std::to_string(ntohs(address_.sin_port)); }

 private:
  Descriptor listener_{::socket(AF_INET, SOCK_STREAM, 0)};
  sockaddr_in address_{};
  std::jthread thread_;
};

// A node under "appendfsync always". The parameter says whether its next sync fails: a caller that
// answered before the sync could not know.
class WaitsForTheSync : public ::testing::TestWithParam<bool> {
 protected:
  WaitsForTheSync() {
    node_.exchange(node_.connect(), "SET old 1\r\n");
    node_.durability.set_policy(SyncPolicy::kAlways);
    if (GetParam()) node_.idle_engine.fail_next_sync(Status::io_error("no sync"));
  }

  void check(std::string_view reply) {
    if (GetParam()) {
      EXPECT_THAT(reply, HasSubstr("no sync"));
    } else {
      EXPECT_EQ(reply, kOk);
      EXPECT_EQ(node_.idle_engine.syncs(), 1u);
    }
  }
  void check(const Status& status) { check(status.ok() ? kOk : status.message()); }

  TestNode node_;
};

INSTANTIATE_TEST_SUITE_P(Execution, WaitsForTheSync, ::testing::Bool(),
                         [](const auto& sync) { return sync.param ? "Fails" : "Succeeds"; });

TEST_P(WaitsForTheSync, AnIoThread) {
  std::atomic<uint64_t> stall_until_us{0};
  Workers workers(node_.stats, 1, 1);
  IoPool pool(1, /*fixed=*/true, node_.context, node_.durability, workers, stall_until_us);
  pool.start();
  check(connect(pool).peer->call("SET k v"));
  pool.stop(std::chrono::steady_clock::now());
}

TEST_P(WaitsForTheSync, AWorker) { check(on_worker(node_, {"SET", "k", "v"})); }

TEST_P(WaitsForTheSync, Migrate) {
  const MigrateTarget target;
  check(on_worker(node_, {"MIGRATE", "127.0.0.1", target.port(), "old", "0", "30000"}));
}

TEST_P(WaitsForTheSync, ReplicaOf) {
  UpstreamStore store(node_.context, /*leave_out=*/false);
  ASSERT_TRUE(store.apply(std::array<std::string_view, 3>{"SET", "k", "v"}).ok());
  check(store.commit());
}

TEST_P(WaitsForTheSync, AReadAndGoesOnIfItFails) {
  node_.durability.note_write();
  EXPECT_EQ(on_worker(node_, {"GET", "old"}), bulk("1"));
  EXPECT_EQ(node_.durability.has_unsynced(), GetParam());
}

TEST(Execution, TheEmbeddedNodeWaitsForTheSync) {
  const TempDir dir;
  Result<Node> node = Node::open(
      {.dir = dir / "data", .config = {{"appendfsync", "no"}, {"unixsocket", dir / "socket"}}});
  ASSERT_TRUE(node.ok()) << node.status().message();
  // INFO looks before its own reply waits.
  const auto has_unsynced = [&] {
    RespPeer peer(dir / "socket");
    std::string line = peer.call("INFO persistence");
    while (!line.empty() && !line.starts_with("aof_unsynced_writes:")) line = peer.read_line();
    return line != "aof_unsynced_writes:0\r\n";
  };
  ASSERT_TRUE(node->put("k", "v").ok());
  EXPECT_TRUE(has_unsynced());
  ASSERT_EQ(RespPeer(dir / "socket").call("CONFIG SET appendfsync always"), kOk);
  ASSERT_TRUE(node->put("k", "w").ok());
  EXPECT_FALSE(has_unsynced());
}

TEST(Execution, DbsizeWaitsForTheExpiriesThatItCommits) {
  TestNode node;
  node.exchange(node.connect(), "SET k v PX 1\r\n");
  node.clock.advance_ms(10);
  node.durability.set_policy(SyncPolicy::kAlways);
  EXPECT_EQ(on_worker(node, {"DBSIZE"}), integer(0));
  EXPECT_EQ(node.idle_engine.syncs(), 1u);
}

TEST(Execution, ASharedLockEndsWithTheCommandWhoeverTookIt) {
  TestNode node;
  Tick tick(*node.keyspace);
  EXPECT_EQ(run_command(tick, {}, [&] { tick.begin_shared(); }), RunOutcome::kDone);
  EXPECT_FALSE(tick.holds_lock());
  const RunTerms many_rows{.lock = lock_for(*find_command("mget"))};
  EXPECT_EQ(run_command(tick, many_rows, [&] { EXPECT_TRUE(tick.holds_lock()); }),
            RunOutcome::kDone);
  EXPECT_FALSE(tick.holds_lock());
}

TEST(Execution, AWorkerReadsSeveralRowsAsOfOneMoment) {
  TestNode node;
  Session& session = node.connect();
  const std::jthread writer([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      node.exchange(session, "SET k v\r\n");
      node.exchange(session, "DEL k\r\n");
    }
  });
  std::vector<std::string> exists(1001, "k");
  exists.front() = "EXISTS";
  for (int i = 0; i < 200; ++i) {
    ASSERT_THAT(on_worker(node, exists), ::testing::AnyOf(integer(0), integer(1000)));
  }
}

}  // namespace
}  // namespace syntropy::testing
