// ROLE, WAIT, REPLICAOF and INFO replication. Formats and texts are those of redis-server 7.0.15.
#include "server/cluster/cluster.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/services/follower.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/keyspace.h"
#include "tests/server/commands/command_fixture.h"
#include "tests/support/fake_cluster.h"

namespace syntropy {
namespace {

using testing::FakeCluster;
using ::testing::HasSubstr;
using testing::node_id;
using ::testing::Not;
using ::testing::StartsWith;

using Replica = ReplicationStatus::Replica;
using Link = ReplicationStatus::Link;

class ReplicationCommandTest : public CommandFixture {
 protected:
  void join_as_primary() {
    cluster_ = std::make_unique<FakeCluster>(
        std::vector<testing::FakeMember>{{.id = node_id('1'), .slots = SlotRanges::all()}});
    server().cluster = cluster_.get();
  }
  void join_as_replica() {
    cluster_ = std::make_unique<FakeCluster>(std::vector<testing::FakeMember>{
        {.id = node_id('3'), .primary = node_id('1')},
        {.id = node_id('1'), .slots = SlotRanges::all(), .epoch = 1}});
    server().cluster = cluster_.get();
    cluster_->status.primary = {"10.0.0.1", 7001, Link::State::kConnected, 2500, 0, 0};
  }
  FakeCluster& cluster() { return *cluster_; }
  CommitLog& log() { return *server().keyspace.engine().log(); }
  /// Returns the log's offset after a write.
  uint64_t write_log() {
    run("SET key value");
    return log().state().end;
  }

 private:
  std::unique_ptr<FakeCluster> cluster_;
};

Replica online(uint16_t port, uint64_t offset) {
  return {node_id('3'), "10.0.0.3", port, Replica::State::kOnline, offset, 1500};
}

// --- ROLE ----------------------------------------------------------------------------------------

TEST_F(ReplicationCommandTest, ANodeAloneIsAMasterWithoutReplicas) {
  EXPECT_EQ(run("ROLE"), array({bulk("master"), integer(0), array({})}));
}

TEST_F(ReplicationCommandTest, RoleOfAPrimaryNamesItsReplicas) {
  join_as_primary();
  const uint64_t offset = write_log();
  ASSERT_GT(offset, 0u);
  Replica syncing = online(7004, 0);
  syncing.state = Replica::State::kSyncing;
  cluster().status.replicas = {online(7003, 12), syncing};
  EXPECT_EQ(run("ROLE"), array({bulk("master"), integer(static_cast<int64_t>(offset)),
                                array({array({bulk("10.0.0.3"), bulk("7003"), bulk("12")})})}));
}

TEST_F(ReplicationCommandTest, RoleOfAReplicaNamesItsPrimary) {
  join_as_replica();
  const uint64_t offset = write_log();
  EXPECT_EQ(run("ROLE"), array({bulk("slave"), bulk("10.0.0.1"), integer(7001), bulk("connected"),
                                integer(static_cast<int64_t>(offset))}));
  const std::pair<Link::State, std::string> states[] = {{Link::State::kConnect, "connect"},
                                                        {Link::State::kConnecting, "connecting"},
                                                        {Link::State::kSyncing, "sync"}};
  for (const auto& [state, name] : states) {
    cluster().status.primary.state = state;
    EXPECT_THAT(run("ROLE"), HasSubstr(bulk(name) + integer(-1)));
  }
}

// --- WAIT ----------------------------------------------------------------------------------------

TEST_F(ReplicationCommandTest, WaitChecksItsArguments) {
  EXPECT_EQ(run("WAIT x 0"), error(kNotInteger));
  EXPECT_EQ(run("WAIT 0 x"), error("ERR timeout is not an integer or out of range"));
  EXPECT_EQ(run("WAIT 0 -1"), error("ERR timeout is negative"));
  EXPECT_FALSE(client_.replica_wait.has_value());
}

TEST_F(ReplicationCommandTest, WaitForNobodyAnswersWithThoseWhoHaveAll) {
  EXPECT_EQ(run("WAIT 0 0"), integer(0));
  EXPECT_EQ(run("WAIT -1 100"), integer(0));
  join_as_primary();
  const uint64_t offset = write_log();
  Replica syncing = online(7005, offset);
  syncing.state = Replica::State::kSyncing;
  cluster().status.replicas = {online(7003, offset), online(7004, offset - 1), syncing};
  EXPECT_EQ(run("WAIT 0 0"), integer(1));
}

TEST_F(ReplicationCommandTest, WaitLeavesTheAnswerToTheConnection) {
  join_as_primary();
  EXPECT_EQ(run("WAIT 2 100"), "");
  ASSERT_TRUE(client_.replica_wait.has_value());
  EXPECT_EQ(client_.replica_wait->replicas, 2u);
  EXPECT_EQ(client_.replica_wait->timeout_ms, 100u);
}

TEST_F(ReplicationCommandTest, WaitDoesNotWaitInATransaction) {
  join_as_primary();
  client_.in_transaction = true;
  EXPECT_EQ(run("WAIT 2 100"), integer(0));
  EXPECT_FALSE(client_.replica_wait.has_value());
}

TEST_F(ReplicationCommandTest, AReplicaHasNobodyToWaitFor) {
  join_as_replica();
  EXPECT_THAT(run("WAIT 0 0"), StartsWith("-ERR WAIT cannot be used with replica instances."));
}

// --- REPLICAOF -----------------------------------------------------------------------------------

class FakeFollower final : public Follower {
 public:
  Status follow(const std::string& host, uint16_t port) override {
    if (refusal.ok()) {
      now.host = host;
      now.port = port;
      set_mode(Mode::kFollowing);
    }
    return refusal;
  }
  Result<bool> stop() override {
    set_mode(Mode::kNone);
    return whole;
  }
  View view() const override { return now; }

  Status refusal;
  View now;
  bool whole = true;
};

TEST_F(ReplicationCommandTest, ReplicaofFollowsARedisServer) {
  FakeFollower follower;
  server().follower = &follower;
  EXPECT_EQ(run("REPLICAOF NO ONE"), kOkReply);
  EXPECT_EQ(run("REPLICAOF 127.0.0.1 x"), error(kNotInteger));
  EXPECT_EQ(run("REPLICAOF 127.0.0.1 65536"), error("ERR Invalid master port"));
  EXPECT_EQ(run("REPLICAOF 10.0.0.9 6379"), kOkReply);
  follower.now.link = Follower::Link::kFollowing;
  follower.now.offset = 77;
  follower.now.left_out["hash"] = 3;
  follower.now.error = "it closed the connection";
  EXPECT_EQ(run("ROLE"), array({bulk("slave"), bulk("10.0.0.9"), integer(6379), bulk("connected"),
                                integer(77)}));
  EXPECT_THAT(run("INFO replication"),
              ::testing::AllOf(HasSubstr("role:slave\r\n"), HasSubstr("master_host:10.0.0.9\r\n"),
                               HasSubstr("master_link_status:up\r\n"),
                               HasSubstr("slave_repl_offset:77\r\n"),
                               HasSubstr("redis_left_out_hash:3\r\n"),
                               HasSubstr("redis_error:it closed the connection\r\n")));
  EXPECT_THAT(run("WAIT 0 0"), StartsWith("-ERR WAIT cannot be used with replica instances."));
  follower.refusal = Status::already_exists("Already connected to specified master");
  EXPECT_EQ(run("REPLICAOF 10.0.0.9 6379"), "+OK Already connected to specified master\r\n");
  follower.refusal = Status::invalid_argument("this node holds 1 keys of its own");
  EXPECT_EQ(run("REPLICAOF 10.0.0.9 6379"), error("ERR this node holds 1 keys of its own"));
  follower.refusal = Status();
  EXPECT_EQ(run_args({"REPLICAOF", "10.0.0.9\nrole:master", "6379"}),
            error("ERR Invalid master host"));
  EXPECT_EQ(run("SLAVEOF no one"), kOkReply);
  EXPECT_THAT(run("INFO replication"), HasSubstr("role:master\r\n"));
  server().follower = nullptr;
}

TEST_F(ReplicationCommandTest, InfoSaysWhatAFollowerIsDoing) {
  FakeFollower follower;
  server().follower = &follower;
  run("REPLICAOF 10.0.0.9 6379");
  const std::pair<Follower::Link, std::string> links[] = {
      {Follower::Link::kConnecting, "connecting"},    {Follower::Link::kHandshake, "handshake"},
      {Follower::Link::kWaiting, "waiting_for_dump"}, {Follower::Link::kCopying, "copying"},
      {Follower::Link::kFollowing, "following"},      {Follower::Link::kFailed, "stopped"}};
  for (const auto& [link, name] : links) {
    follower.now.link = link;
    EXPECT_THAT(run("INFO replication"), HasSubstr("redis_link:" + name + "\r\n"));
  }
  server().follower = nullptr;
}

TEST_F(ReplicationCommandTest, EndingItBeforeTheCopyIsWholeSaysSo) {
  FakeFollower follower;
  server().follower = &follower;
  run("SET key value");
  run("REPLICAOF 10.0.0.9 6379");
  follower.whole = false;
  // Redis answers "+OK" and more behind it as well, where there is more to say.
  EXPECT_EQ(run("REPLICAOF NO ONE"),
            "+OK The copy wasn't complete: this node has 1 keys of it\r\n");
  server().follower = nullptr;
}

TEST_F(ReplicationCommandTest, ConfigTellsWhomANodeFollows) {
  const auto following = [](std::string_view host_and_port) {
    return array({bulk("replicaof"), bulk(host_and_port)});
  };
  EXPECT_EQ(run("CONFIG GET replicaof"), following(""));
  FakeFollower follower;
  server().follower = &follower;
  run("REPLICAOF 10.0.0.9 6379");
  EXPECT_EQ(run("CONFIG GET replicaof"), following("10.0.0.9 6379"));
  EXPECT_EQ(run("CONFIG GET timeout slave*f"),
            array({bulk("timeout"), bulk("0"), bulk("slaveof"), bulk("10.0.0.9 6379")}));
  server().follower = nullptr;
  join_as_replica();
  EXPECT_EQ(run("CONFIG GET replicaof"), following("10.0.0.1 7001"));
  join_as_primary();
  EXPECT_EQ(run("CONFIG GET replicaof"), following(""));
}

TEST_F(ReplicationCommandTest, ReplicaofIsNotForNodesOfACluster) {
  join_as_primary();
  EXPECT_EQ(run("REPLICAOF NO ONE"), error("ERR REPLICAOF not allowed in cluster mode."));
  EXPECT_EQ(run("SLAVEOF 127.0.0.1 7379"), error("ERR REPLICAOF not allowed in cluster mode."));
}

TEST_F(ReplicationCommandTest, DatabasesOfASiteOfOneNodeAreNotExchanged) {
  EXPECT_EQ(run("SWAPDB 0 1"), kOkReply);
  ASSERT_TRUE(server().keyspace.become_site().ok());
  EXPECT_EQ(run("SWAPDB 0 1"),
            error("ERR SWAPDB is not possible once a node has been part of a cluster"));
}

// --- INFO ----------------------------------------------------------------------------------------

TEST_F(ReplicationCommandTest, InfoOfANodeAlone) {
  EXPECT_EQ(run("INFO replication"),
            bulk("# Replication\r\nrole:master\r\nconnected_slaves:0\r\n"
                 "master_failover_state:no-failover\r\nmaster_replid:" +
                 server().run_id + "\r\nmaster_replid2:" + std::string(40, '0') +
                 "\r\nmaster_repl_offset:0\r\nsecond_repl_offset:-1\r\nrepl_backlog_active:0\r\n"
                 "repl_backlog_size:0\r\nrepl_backlog_first_byte_offset:0\r\n"
                 "repl_backlog_histlen:0\r\n"));
  EXPECT_THAT(run("INFO cluster"), HasSubstr("cluster_enabled:0\r\n"));
  EXPECT_THAT(run("INFO server"), HasSubstr("redis_mode:standalone\r\n"));
}

TEST_F(ReplicationCommandTest, InfoNamesTheMembersAndTheHostOfTheWitness) {
  join_as_primary();
  EXPECT_THAT(run("INFO replication"), ::testing::Not(HasSubstr("shard_witness")));
  Routing routing = cluster().current_routing();
  routing.members = {2, "10.0.0.9:7009"};
  cluster().gate().publish(std::make_shared<const Routing>(routing));
  EXPECT_THAT(run("INFO replication"), HasSubstr("shard_members:2\r\n"));
  EXPECT_THAT(run("INFO replication"), HasSubstr("shard_witness:10.0.0.9:7009\r\n"));
}

TEST_F(ReplicationCommandTest, InfoOfAPrimary) {
  join_as_primary();
  set_config("repl-backlog-size", "1mb");
  const std::string offset = std::to_string(write_log());
  cluster().status.replicas = {online(7003, 12)};
  cluster().status.failing_over = true;
  EXPECT_EQ(run("INFO replication"),
            bulk("# Replication\r\nrole:master\r\nconnected_slaves:1\r\n"
                 "slave0:ip=10.0.0.3,port=7003,state=online,offset=12,lag=1\r\n"
                 "master_failover_state:failover-in-progress\r\nshard_consistency:strict\r\n"
                 "set_aside_entries:0\r\nset_aside_transactions:0\r\nset_aside_bytes:0\r\n"
                 "master_replid:" +
                 log().position().lineage().hex() + "\r\nmaster_replid2:" + std::string(40, '0') +
                 "\r\nmaster_repl_offset:" + offset +
                 "\r\nsecond_repl_offset:-1\r\nrepl_backlog_active:1\r\n"
                 "repl_backlog_size:1048576\r\nrepl_backlog_first_byte_offset:1\r\n"
                 "repl_backlog_histlen:" +
                 offset + "\r\n"));
  EXPECT_THAT(run("INFO cluster"), HasSubstr("cluster_enabled:1\r\n"));
  EXPECT_THAT(run("INFO server"), HasSubstr("redis_mode:cluster\r\n"));
}

TEST_F(ReplicationCommandTest, InfoCountsReplicasThatAreGoodEnough) {
  join_as_primary();
  cluster().good = 3;
  EXPECT_THAT(run("INFO replication"), Not(HasSubstr("min_slaves_good_slaves")));
  set_config("min-replicas-to-write", "2");
  EXPECT_THAT(run("INFO replication"), HasSubstr("min_slaves_good_slaves:3\r\n"));
}

TEST_F(ReplicationCommandTest, InfoOfAReplica) {
  join_as_replica();
  const std::string offset = std::to_string(write_log());
  EXPECT_THAT(run("INFO replication"),
              HasSubstr("role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:7001\r\n"
                        "master_link_status:up\r\nmaster_last_io_seconds_ago:2\r\n"
                        "master_sync_in_progress:0\r\nslave_read_repl_offset:" +
                        offset + "\r\nslave_repl_offset:" + offset +
                        "\r\nslave_priority:100\r\nslave_read_only:1\r\nreplica_announced:1\r\n"
                        "connected_slaves:0\r\n"));
  cluster().status.primary.state = Link::State::kSyncing;
  cluster().status.primary.synced_rows = 44;
  cluster().status.primary.down_ms = 9000;
  const std::string syncing = run("INFO replication");
  EXPECT_THAT(syncing, HasSubstr("master_link_status:down\r\nmaster_last_io_seconds_ago:-1\r\n"
                                 "master_sync_in_progress:1\r\n"));
  EXPECT_THAT(syncing, HasSubstr("master_sync_rows:44\r\nmaster_link_down_since_seconds:9\r\n"));
  EXPECT_THAT(syncing, Not(HasSubstr("master_link_error")));
  cluster().status.primary.refusal = "you are no member";
  EXPECT_THAT(run("INFO replication"), HasSubstr("\r\nmaster_link_error:you are no member\r\n"));
}

TEST_F(ReplicationCommandTest, InfoStatsCountsSyncs) {
  join_as_primary();
  cluster().status.full_syncs = 1;
  cluster().status.partial_syncs = 2;
  cluster().status.input_bytes = 4;
  cluster().status.output_bytes = 5;
  const std::string info = run("INFO stats");
  EXPECT_THAT(info, HasSubstr("sync_full:1\r\nsync_partial_ok:2\r\nsync_partial_err:0\r\n"));
  EXPECT_THAT(info, HasSubstr("total_net_repl_input_bytes:4\r\ntotal_net_repl_output_bytes:5\r\n"));
}

}  // namespace
}  // namespace syntropy
