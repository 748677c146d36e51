// The views of an overlay that spare a command the loop over all entries.
#include "storage/keyspace/overlay.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

using Contents = std::map<std::string, std::string>;

void set_entry(Overlay& overlay, const std::string& key, const std::string& value, bool has_base) {
  const uint64_t hash = std::hash<std::string>()(key) % 61;  // so that some are equal
  Overlay::Entry fresh;
  if (has_base) fresh.base = RowBlock::make(hash, key, "base");
  overlay.set(fresh, RowBlock::make(hash, key, value));
}

Contents contents_by_key(Overlay& overlay) {
  Contents contents;
  for (const auto& [key, number] : overlay.by_key()) {
    if (const RowRef& row = overlay.entry(number).current) contents[key] = row->value();
  }
  return contents;
}

TEST(OverlayTest, KeyOrderFollowsWritesAndUndos) {
  SeededRandom random(1);
  Overlay overlay;
  Contents model;
  for (int command = 0; command < 1000; ++command) {
    const size_t mark = overlay.mark();
    const Contents before = model;
    for (int i = 0; i < 3; ++i) {
      const uint64_t number = random.below(200);
      set_entry(overlay, std::to_string(number), std::to_string(command), number % 2 == 0);
      model[std::to_string(number)] = std::to_string(command);
    }
    if (random.one_in(4)) {
      ASSERT_EQ(contents_by_key(overlay), model);
    }
    if (random.one_in(3)) {
      overlay.undo_to(mark);
      model = before;
    }
    ASSERT_EQ(overlay.size(), model.size());
    if (!random.one_in(100)) continue;
    overlay.clear();
    model.clear();
  }
}

TEST(OverlayTest, OnlyChangedEntriesAreVisitedUntilAnUndo) {
  Overlay overlay;
  for (int i = 0; i < 100; ++i) set_entry(overlay, std::to_string(i), "old", false);
  overlay.track_changes();
  const size_t mark = overlay.mark();
  set_entry(overlay, "7", "new", false);
  set_entry(overlay, "more", "new", false);
  ASSERT_TRUE(overlay.tracks_changes());
  std::vector<std::string> keys;
  overlay.for_each_changed(
      [&](const Overlay::Entry& entry) { keys.emplace_back(entry.current->key()); });
  EXPECT_EQ(keys, (std::vector<std::string>{"7", "more"}));
  overlay.undo_to(mark);
  EXPECT_FALSE(overlay.tracks_changes());
}

}  // namespace
}  // namespace syntropy
