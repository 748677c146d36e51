// The events that are derived from rows don't depend on how a value is stored.
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/types/list.h"
#include "storage/types/streams/stream.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy::testing {
namespace {

using EventNames = std::set<std::string>;

class EventListener : public CommitListener {
 public:
  explicit EventListener(Keyspace& keyspace) : keyspace_(keyspace) {
    keyspace_.listeners().add(this);
    ++keyspace_.interest().in_events;
  }
  ~EventListener() override { keyspace_.listeners().remove(this); }

  void committed(const CommitView& commit, bool) override {
    for (const KeyEvent& event : commit.key_changes().events) names.emplace(event.name);
  }

  EventNames names;

 private:
  Keyspace& keyspace_;
};

// `make` runs in a standalone store, which keeps the value in one row. `change` runs when the store has
// a copy, and spreads the value. The store and its copy must both derive `expected`.
void expect_events(const std::function<void(Tick&)>& make, const std::function<void(Tick&)>& change,
                   const EventNames& expected) {
  MergingNode node(100, {}, /*is_site=*/false);
  MergingNode copy(200);
  node.run(make);
  node.join_cluster();
  ASSERT_EQ(node.rows().size(), 1U);
  copy.run([&](Tick& tick) {
    for (const auto& [key, row] : node.rows()) ASSERT_TRUE(*RowMerger(tick).merge_copied(key, row));
  });
  node.clock().advance_ms(1);
  EventListener of_node(node.keyspace());
  EventListener of_copy(copy.keyspace());
  copy.merge(node.run(change));
  ASSERT_GT(node.rows().size(), 1U);
  EXPECT_EQ(of_node.names, expected);
  EXPECT_EQ(of_copy.names, expected);
}

TEST(SpreadingEvents, OfAList) {
  const auto make = [](Tick& tick) {
    List(tick, 0, "k").push(ListEnd::kLeft, std::vector<std::string_view>(100, "left"));
    List(tick, 0, "k").push(ListEnd::kRight, std::vector<std::string_view>(100, "right"));
  };
  const auto push = [](Tick& tick) { List(tick, 0, "k").push(ListEnd::kRight, {{"new"}}); };
  expect_events(make, push, {"rpush"});
  expect_events(make, [](Tick& tick) { List(tick, 0, "k").set(7, "new"); }, {"lset"});
  expect_events(make, [](Tick& tick) { List(tick, 0, "k").trim({1, 200}); }, {"lrem"});
}

TEST(SpreadingEvents, OfAHash) {
  const auto change = [](Tick& tick, const std::string& name, ElementChange::What what) {
    ElementChange element{.name = name, .what = what, .value = "value"};
    tick.change_elements(0, "k", RowKind::kHash, {&element, 1});
  };
  const auto make = [&](Tick& tick) {
    for (int i = 0; i < 600; ++i) change(tick, std::to_string(i), ElementChange::What::kPut);
  };
  expect_events(make, [&](Tick& tick) { change(tick, "7", ElementChange::What::kPut); }, {"hset"});
  expect_events(make, [&](Tick& tick) { change(tick, "7", ElementChange::What::kRemove); },
                {"hdel"});
}

TEST(PartEvents, PartThatLeavesNoTombstoneIsRemovedToo) {
  MergingNode node(100, {.elements = 4, .wide_elements = 0}, /*is_site=*/false);
  const auto change = [&](const std::string& name, ElementChange::What what) {
    node.run([&](Tick& tick) {
      ElementChange element{.name = name, .what = what, .value = "value"};
      tick.change_elements(0, "k", RowKind::kHash, {&element, 1});
    });
  };
  for (int i = 0; i < 10; ++i) change(std::to_string(i), ElementChange::What::kPut);
  EventListener listener(node.keyspace());
  change("7", ElementChange::What::kRemove);
  EXPECT_EQ(node.rows().size(), 10U);
  EXPECT_EQ(listener.names, EventNames{"hdel"});
}

TEST(SpreadingEvents, OfAStream) {
  const auto make = [](Tick& tick) {
    Stream stream(tick, 0, "k");
    stream.set_group("g", {}, 0);
    stream.add({1, 0}, {{"field", "value"}});
    stream.touch_consumer({"g", "c"}, /*is_active=*/true);
  };
  const auto add = [](Tick& tick) { Stream(tick, 0, "k").add({2, 0}, {{"field", "value"}}); };
  const auto deliver = [](Tick& tick) {
    Stream(tick, 0, "k").deliver({"g", "c"}, 1, /*needs_ack=*/true, [](TaggedId, std::string_view) {
    });
  };
  expect_events(make, add, {"xadd"});
  expect_events(make, deliver, {});
}

}  // namespace
}  // namespace syntropy::testing
