// Rows of a stream come in any order: an acknowledgement may come before the group's position.
#include <gtest/gtest.h>

#include <vector>

#include "storage/types/streams/stream.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy::testing {
namespace {

/// Delivers all new entries to a consumer of the group "g", and returns their ids.
std::vector<EntryId> deliver_all(Stream& stream) {
  std::vector<EntryId> ids;
  stream.deliver({"g", "c"}, UINT64_MAX, /*needs_ack=*/true,
                 [&](TaggedId entry, std::string_view) { ids.push_back(entry.id); });
  return ids;
}

TEST(EarlyAcknowledgement, StaysWhenItsEntryIsDeliveredAgain) {
  MergingNode here(100);
  MergingNode elsewhere(200);
  here.merge(elsewhere.run([](Tick& tick) {
    Stream stream(tick, 0, "s");
    stream.set_group("g", {}, 0);
    stream.add({1, 0}, {{"field", "value"}});
  }));
  elsewhere.run([](Tick& tick) {
    Stream stream(tick, 0, "s");
    EXPECT_EQ(deliver_all(stream).size(), 1u);
  });
  const Change acknowledgement = elsewhere.run([](Tick& tick) {
    const std::vector<EntryId> ids{{1, 0}};
    Stream(tick, 0, "s").acknowledge("g", ids);
  });
  ASSERT_FALSE(acknowledgement.rows.empty());
  here.merge(acknowledgement);

  here.run([](Tick& tick) {
    Stream stream(tick, 0, "s");
    EXPECT_EQ(deliver_all(stream).size(), 1u) << "the group's position has not come yet";
  });
  here.run([](Tick& tick) {
    Stream(tick, 0, "s").walk_pending("g", {}, [](TaggedId, const StreamDelivery&) {
      ADD_FAILURE() << "the acknowledged entry is pending again";
      return true;
    });
  });
}

}  // namespace
}  // namespace syntropy::testing
