// The embedded node's commands, its calls for other members' keys, and its listener.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <filesystem>
#include <future>

#include "storage/base/random.h"
#include "syntropy/node.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

using namespace std::chrono_literals;

class EmbeddedCommands : public ::testing::Test {
 protected:
  using Keys = std::vector<std::string>;

  Node open(const std::string& name, NodeOptions options = {}) {
    options.dir = dir_ / name;
    options.config.insert(options.config.end(), {{"io-threads", "1"}, {"requirepass", "word"}});
    Result<Node> node = Node::open(options);
    EXPECT_TRUE(node.ok()) << node.status().message();
    return std::move(*node);
  }
  static std::vector<std::string> free_ports(size_t count) {
    using boost::asio::ip::tcp;
    boost::asio::io_context loop;
    std::vector<tcp::acceptor> taken;
    std::vector<std::string> ports;
    while (ports.size() < count) {
      taken.emplace_back(loop, tcp::endpoint(boost::asio::ip::address_v4::loopback(), 0));
      ports.push_back(std::to_string(taken.back().local_endpoint().port()));
    }
    return ports;
  }
  bool eventually(const std::function<bool()>& holds) {
    for (int i = 0; i < 3000; ++i) {
      if (holds()) return true;
      (void)alone_.execute({"BLPOP", "nothing", "0.01"});
    }
    return false;
  }
  static bool reports(Node& node, std::string_view text) {
    return node.execute({"INFO"})->text.find(text) != std::string::npos;
  }

  template <class T>
  static std::string show(const T& value) {
    return fmt::format("{}", value);
  }
  template <class T>
  static std::string show(const std::optional<T>& value) {
    return value ? show(*value) : "absent";
  }
  static std::string show(const std::vector<StreamEntry>& entries) {
    std::string text;
    for (const StreamEntry& entry : entries) text += show(entry.fields);
    return text;
  }
  static std::string show(const Status& status) { return show(static_cast<int>(status.code())); }
  template <class T>
  static std::string show(const Result<T>& result) {
    return result.ok() ? show(*result) : "error " + show(result.status());
  }

  static WriteBatch random_batch(Random& random) {
    WriteBatch batch;
    for (const char* const key : {"{t}0", "{t}1", "{t}2"}) {
      const std::string word = std::to_string(random.below(3));
      const std::vector<std::function<void()>> changes = {
          [&] { batch.put(key, word, 1h); },        [&] { batch.erase(key); },
          [&] { batch.put_field(key, word, "v"); }, [&] { batch.erase_field(key, word); },
          [&] { batch.add_member(key, word); },     [&] { batch.erase_member(key, word); },
          [&] { batch.put_score(key, word, 0.1); }, [&] { batch.erase_score(key, word); },
          [&] { batch.push_front(key, word); },     [&] { batch.push_back(key, word); }};
      if (random.one_in(3)) batch.erase(key);
      if (random.one_in(2)) changes[random.below(changes.size())]();
    }
    return batch;
  }
  // A random batch, and then every other typed call.
  static Keys use(Node& node, uint64_t seed) {
    SeededRandom random(seed);
    const std::string key = "{t}" + std::to_string(random.below(3));
    const uint64_t count = random.one_in(3) ? UINT64_MAX : random.below(3);
    Keys results = {show(node.write(random_batch(random))),
                    show(node.get(key)),
                    show(node.get_field(key, "1")),
                    show(node.fields(key)),
                    show(node.has_member(key, "1")),
                    show(node.members(key)),
                    show(node.get_score(key, "1")),
                    show(node.scores(key)),
                    show(node.elements(key, -2)),
                    show(random.one_in(2) ? node.pop_front(key) : node.pop_back(key)),
                    show(node.observe("seen", std::to_string(seed / 2))),
                    show(node.count_observed("seen"))};
    const Result<std::string> added = node.add_entry(key, {{"n", std::to_string(seed)}}, 4);
    const std::string id = added.ok() && random.one_in(3) ? *added : "1-1";
    results.insert(
        results.end(),
        {show(added.status()), show(node.entries(key, "0", count)),
         show(node.read_group(key, "g", "c", count)), show(node.claim(key, "g", "d", 0ms, count)),
         show(node.acknowledge(key, "g", id)), show(node.create_group(key, "g")),
         show(node.erase_entry(key, id)), show(node.erase(random.one_in(5) ? key : "other"))});
    return results;
  }
  void expect_as_alone(Node& member) {
    for (uint64_t seed = 1; seed <= 100; ++seed) ASSERT_EQ(use(member, seed), use(alone_, seed));
  }

  testing::TempDir dir_;
  Node alone_ = open("alone");
};

TEST_F(EmbeddedCommands, ScriptsTransactionsAndConditionsRun) {
  EXPECT_EQ(*alone_.increment("n", 5), 5);
  EXPECT_EQ(*alone_.increment_field("h", "f", -2), -2);
  EXPECT_EQ(alone_.execute({"EVAL", "return redis.call('GET', KEYS[1])", "1", "n"})->text, "5");
  const Result<CommandReply> both = alone_.transact({{"INCR", "n"}, {"INCR", "h"}});
  EXPECT_EQ(both->elements.at(0).integer, 6);
  EXPECT_EQ(both->elements.at(1).type, CommandReply::Type::kError);
  EXPECT_FALSE(*alone_.put_if("n", std::nullopt, "x") || *alone_.put_if("n", "5", "x"));
  EXPECT_TRUE(*alone_.put_if("n", "6", "x", 1h));
  EXPECT_FALSE(*alone_.erase_if("n", "6"));
  EXPECT_TRUE(*alone_.erase_if("n", "x") && *alone_.put_if("n", std::nullopt, "y"));
}

TEST_F(EmbeddedCommands, ADocumentChangesByPath) {
  EXPECT_EQ(alone_.execute({"JSON.SET", "doc", "$", R"({"n":1,"items":[]})"})->text, "OK");
  ASSERT_TRUE(alone_.execute({"JSON.NUMINCRBY", "doc", "$.n", "2"}).ok());
  ASSERT_TRUE(alone_.execute({"JSON.ARRAPPEND", "doc", "$.items", "true"}).ok());
  EXPECT_EQ(alone_.execute({"JSON.GET", "doc"})->text, R"({"n":3,"items":[true]})");
}

TEST_F(EmbeddedCommands, ARefusedCommandLeavesNoTrace) {
  for (const CommandWords& command : {CommandWords(),
                                      {"GET"},
                                      {"EXEC"},
                                      {"select", "1"},
                                      {"SUBSCRIBE", "a", "b"},
                                      {"SHUTDOWN"}}) {
    EXPECT_EQ(alone_.execute(command).status().code(), StatusCode::kInvalidArgument);
    EXPECT_FALSE(alone_.transact({{"INCR", "n"}, command}).ok());
  }
  EXPECT_EQ(*alone_.increment("n"), 1);
  EXPECT_EQ(*alone_.get("n"), "1");
}

TEST_F(EmbeddedCommands, ASessionWatchesAndEndsWithItsNode) {
  NodeSession session = std::move(*alone_.session());
  ASSERT_TRUE(session.execute({"WATCH", "k"}).ok() && alone_.put("k", "1").ok());
  EXPECT_EQ(session.transact({{"INCR", "k"}})->type, CommandReply::Type::kNil);
  auto popped = std::async([&] { return session.execute({"BLPOP", "none", "0"}).status(); });
  ASSERT_TRUE(alone_.close().ok());
  EXPECT_EQ(popped.get().code(), StatusCode::kUnavailable);
}

TEST_F(EmbeddedCommands, ASlowListenerDelaysNoWriteAndKeepsFewKeys) {
  std::promise<Keys> first;
  std::promise<void> written;
  std::promise<ChangedKeys> second;
  const auto listen = [&](const ChangedKeys& changed) {
    if (changed.keys.size() > 1) return second.set_value(changed);
    first.set_value({changed.keys.at(0), **alone_.get("k")});
    written.get_future().wait();
  };
  ASSERT_TRUE(alone_.on_change(listen).ok() && alone_.put("k", "v").ok());
  EXPECT_EQ(first.get_future().get(), (Keys{"k", "v"}));
  for (size_t i = 0; i < 400; ++i) EXPECT_TRUE(alone_.put(std::string(60'000 + i, 'k'), "").ok());
  written.set_value();
  const ChangedKeys changed = second.get_future().get();
  EXPECT_TRUE(changed.any && changed.keys.size() < 300);
  EXPECT_TRUE(alone_.close().ok());
}

TEST_F(EmbeddedCommands, AnEdgeWithoutAPortHearsOfChangesAndRejoins) {
  Node hub = open("hub", {"", {{"site-port", free_ports(1)[0]}}});
  const auto invite = [&hub] {
    return hub.execute({"SITE", "INVITE", "till", "EDGE", "WRITE", "{t}"})->text;
  };
  ASSERT_TRUE(hub.execute({"SITE", "CREATE", "hub"}).ok());
  std::atomic<bool> has_heard = false;
  Node edge = open("edge");
  EXPECT_TRUE(edge.sync(1s).is(StatusCode::kUnavailable));
  ASSERT_TRUE(edge.join_site(invite()).ok() && edge.sync(30s).ok());
  const auto listen = [&](const ChangedKeys& changed) {
    if (std::ranges::count(changed.keys, "{t}k") != 0) has_heard = true;
  };
  ASSERT_TRUE(edge.on_change(listen).ok() && hub.put("{t}k", "v").ok());
  EXPECT_TRUE(eventually([&] { return has_heard.load(); }));

  ASSERT_TRUE(hub.execute({"SITE", "RETIRE", "till"}).ok());
  EXPECT_TRUE(eventually([&] { return edge.site_status()->is_retired; }));
  ASSERT_TRUE(edge.put("{t}unsent", "v").ok());
  EXPECT_FALSE(edge.sync(1s).ok());
  const Result<std::string> saved = edge.rejoin(invite());
  ASSERT_TRUE(saved.ok() && edge.sync(30s).ok());
  EXPECT_EQ(show(edge.get("{t}k")) + " " + show(edge.get("{t}unsent")), "v v");
  EXPECT_EQ(show(hub.get("{t}unsent")), "v");
  EXPECT_EQ(edge.unsent()->count, 0U);
  EXPECT_EQ(
      show(open("edge/" + std::filesystem::path(*saved).filename().string()).get("{t}unsent")),
      "v");
}

TEST_F(EmbeddedCommands, ASnapshotDiffersInWhatWasWrittenSince) {
  ASSERT_TRUE(alone_.put("same", "v").ok() && alone_.put("changed", "v").ok());
  std::filesystem::copy(*alone_.snapshot(), dir_ / "copy",
                        std::filesystem::copy_options::recursive);
  Node copy = open("copy");
  ASSERT_TRUE(eventually([&] { return alone_.compare(copy).ok(); }));  // its trees are built
  EXPECT_EQ(alone_.compare(copy)->rows, 0U);
  ASSERT_TRUE(alone_.put("changed", "w").ok() && copy.put("new", "v").ok());
  EXPECT_EQ(alone_.compare(copy)->keys, (Keys{"changed", "new"}));
}

TEST_F(EmbeddedCommands, AMemberJoinsWithTheSecretForwardsAndReadsItsCopy) {
  const std::vector<std::string> ports = free_ports(2);
  Node owner = open(
      "owner", {"", {{"cluster-enabled", "yes"}, {"port", ports[0]}, {"cluster-port", ports[1]}}});
  Node member = open("member", {"", {{"cluster-enabled", "yes"}}, true, true});
  ASSERT_TRUE(owner.execute({"CLUSTER", "SECRET", "generated"}).ok());
  ASSERT_TRUE(owner.execute({"CLUSTER", "ADDSLOTSRANGE", "0", "16383"}).ok());
  EXPECT_EQ(member.join({.port = owner.port()}).code(), StatusCode::kInvalidArgument);
  const ServerAddress address{.port = owner.port(), .password = "word"};
  ASSERT_TRUE(member.join(address, 30s).ok());
  ASSERT_TRUE(eventually([&] { return member.put("k", "v").ok(); }));
  expect_as_alone(member);

  std::atomic<bool> has_heard_of_copy = false;
  std::atomic<bool> has_heard_of_write = false;
  ASSERT_TRUE(member
                  .on_change([&](const ChangedKeys& changed) {
                    if (changed.any) has_heard_of_copy = true;
                    if (std::ranges::count(changed.keys, "later") != 0) has_heard_of_write = true;
                  })
                  .ok());
  EXPECT_TRUE(
      member.execute({"CLUSTER", "REPLICATE", owner.execute({"CLUSTER", "MYID"})->text}).ok());
  EXPECT_TRUE(
      eventually([&] { return has_heard_of_copy && reports(member, "master_link_status:up"); }));
  EXPECT_TRUE(eventually([&] { return owner.put("later", "v").ok(); }));
  EXPECT_TRUE(eventually([&] { return has_heard_of_write.load(); }));
  EXPECT_TRUE(eventually([&] {
    const Result<KeyDifferences> differences = member.compare(address);
    return differences.ok() && differences->rows == 0;
  }));
  EXPECT_TRUE(eventually([&] {
    return owner.execute({"CONFIG", "RESETSTAT"}).ok() && show(member.get("k")) == "v" &&
           reports(owner, "keyspace_hits:0");
  }));
  EXPECT_TRUE(member.close().ok());
}

TEST_F(EmbeddedCommands, ASetWithoutClientPortsServesEachProgram) {
  const std::vector<std::string> ports = free_ports(3);
  const std::string seeds = fmt::format("127.0.0.1@{}", fmt::join(ports, ",127.0.0.1@"));
  std::vector<Node> members;
  for (const std::string& port : ports) {
    members.push_back(open(port, {"",
                                  {{"replica-set", "tills"},
                                   {"seeds", seeds},
                                   {"cluster-port", port},
                                   {"replica-priority", members.empty() ? "1" : "100"}},
                                  true}));
  }
  ASSERT_TRUE(eventually([&] { return members[1].put("n", "1").ok(); }));
  ASSERT_TRUE(reports(members[1], "role:slave"));
  expect_as_alone(members[1]);
  ASSERT_TRUE(members[0].close().ok());
  ASSERT_TRUE(eventually([&] { return members[1].get("n").ok() && members[2].get("n").ok(); }));
  EXPECT_EQ(show(members[2].increment("n")), "2");
}

}  // namespace
}  // namespace syntropy
