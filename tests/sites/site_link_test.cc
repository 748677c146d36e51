// What a link that was let in makes of its peer's heartbeat.
#include "server/sites/site_link.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include "server/sites/log_spill.h"
#include "tests/simulation/document_changes.h"
#include "tests/sites/site_operator.h"

namespace syntropy::testing {
namespace {

// A link of that node with the site "us". Nothing reads its channel.
struct UnreadLink {
  explicit UnreadLink(LinkedNode& node)
      : context{node.store(),
                node.sim().trees(),
                node.sim().work(),
                node.transport(),
                marks,
                spill,
                options,
                [] {}},
        spill(context, std::make_shared<MemorySegments>()),
        link(context,
             make_link_terms(node.sim().keyspace().site().list()->own(),
                             {.id = 2, .name = "us", .databases = 1}, {}, SlotRanges::all(),
                             node.store().reign().lineage),
             peer, channel) {}

  MarkBook marks;
  SiteOptions options;
  PeerState peer;
  LinkChannel channel{false};
  LinkContext context;
  LogSpill spill;
  SiteLink link;
};

TEST(SiteLinkTest, APeerBelowLevel9IsRefusedWithAdvice) {
  spdlog::set_level(spdlog::level::off);
  SiteWorld world({.seed = 1});
  SiteOperator site_operator(world);
  SimSite& founder = *world.sites().front();
  site_operator.start_sites();
  site_operator.found(founder);
  LinkedNode& node = *founder.leader_of(0);
  ASSERT_TRUE(world.run_until([&node] { return node.links() != nullptr; }, 2000));

  for (const uint32_t level : {0U, 8U, 9U, 10U, 99U}) {
    UnreadLink own(node);
    own.link.receive(LinkPing{.level = FormatLevel{level}});
    const std::optional<LinkRefusal> refusal = own.link.refusal();
    ASSERT_EQ(refusal.has_value(), level < 9) << level;
    if (!refusal) continue;
    EXPECT_TRUE(refusal->text.contains("'us' runs a version before 1.1.0: upgrade"));
  }
  for (const auto& each : world.nodes()) each->sim().kill();
}

TEST(SiteLinkTest, APeerOfLevel9GetsNoDocumentThatItWouldMisread) {
  spdlog::set_level(spdlog::level::off);
  SiteWorld world({.seed = 1});
  SiteOperator site_operator(world);
  SimSite& founder = *world.sites().front();
  site_operator.start_sites();
  site_operator.found(founder);
  LinkedNode& node = *founder.leader_of(slot_of("key"));
  ASSERT_TRUE(world.run_until([&node] { return node.links() != nullptr; }, 2000));
  const auto write = [&](const std::function<void(Tick&)>& change) {
    Tick tick(node.sim().keyspace());
    tick.begin_command(node.sim().keyspace().clock().wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    change(tick);
    ASSERT_TRUE(tick.commit().ok());
  };
  const LogPoint start{node.store().reign().lineage, node.sim().keyspace().site_log().offset()};
  const auto refusal_of = [&](uint32_t level) {
    UnreadLink own(node);
    own.link.receive(LinkFollow{.round = 1, .from = start});
    own.link.pump(1);
    own.link.receive(LinkPing{.level = FormatLevel{level}});
    own.link.pump(2);
    return own.link.refusal().value_or(LinkRefusal()).text;
  };
  write([](Tick& tick) { append_item(tick, "key", "log", {int64_t{1}}); });
  write([](Tick& tick) { add_to_member(tick, "key", "n", 1); });
  EXPECT_EQ(refusal_of(9), "");
  write([](Tick& tick) { grow_at_path(tick, "key", "$.log[0]", 1); });
  EXPECT_TRUE(refusal_of(9).contains("'us' runs version 1.1.0"));
  EXPECT_EQ(refusal_of(10), "");
  for (const auto& each : world.nodes()) each->sim().kill();
}

}  // namespace
}  // namespace syntropy::testing
