// The views of an overlay that spare a command the loop over all entries, and its working copies.
#include "storage/keyspace/overlay.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "tests/support/soak.h"
#include "tests/support/splice_case.h"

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

// One tick that changes a few long rows again and again, beside plain strings.
class WorkingCopyModel {
 public:
  explicit WorkingCopyModel(uint64_t seed) : random_(seed) {
    for (const char* const key : {"a", "b"}) {
      values_[key] = testing::SpliceCase::text(random_, RowBlock::kMinPartialBytes + 300);
      bases_[key] = RowBlock::make(1, key, values_[key]);
      hold(bases_[key]);
    }
  }

  void step() {
    const std::string key = random_.one_in(2) ? "a" : "b";
    const uint64_t draw = random_.below(100);
    if (draw < 60) return splice(key);
    if (draw < 62) return patch(key);
    if (draw < 67) return hold(read(key));
    if (draw < 70) return overlay_.make_whole();
    if (draw < 82) return marks_.push_back({overlay_.mark(), values_});
    if (draw < 88) return undo();
    overlay_.forget_marks();
    marks_.clear();
  }

  // Returns how many rows reach the commit as splices.
  int commit() {
    overlay_.forget_marks();
    overlay_.join_splices();
    int partial = 0;
    overlay_.for_each_as_written([&](const Overlay::Entry& entry) {
      if (!entry.current->is_partial()) return;
      EXPECT_EQ(entry.current->spliced_block(), entry.base.get());
      ++partial;
    });
    overlay_.make_whole();
    overlay_.for_each_as_written(
        [](const Overlay::Entry& entry) { EXPECT_FALSE(entry.current->is_partial()); });
    for (const auto& [key, value] : values_) read(key);
    for (const auto& [row, value] : held_) EXPECT_TRUE(row->value() == value) << "a held row";
    return partial;
  }

 private:
  RowRef read(const std::string& key) {
    const Overlay::Entry* const entry = overlay_.find(1, key);
    RowRef row = entry != nullptr ? entry->current : bases_[key];
    EXPECT_TRUE(row->value() == values_[key]);
    return row;
  }
  void hold(const RowRef& row) { held_.emplace_back(row, row->value()); }

  void splice(const std::string& key) {
    const RowRef row = read(key);
    const testing::SpliceCase one(random_, values_[key], random_.below(row->value_bytes()));
    const bool is_whole = row->value_bytes() < RowBlock::kMinPartialBytes || random_.one_in(30);
    Overlay::Entry fresh;
    fresh.base = bases_[key];
    overlay_.set(fresh, is_whole ? row->make_spliced(one.splices) : row->make_partial(one.splices));
    values_[key] = one.after;
  }

  void patch(const std::string& key) {
    Overlay::Entry* const entry = overlay_.find(1, key);
    if (entry == nullptr) return;
    const size_t offset = random_.below(values_[key].size() - 5);
    overlay_.patch(*entry, offset, "patch");
    values_[key].replace(offset, 5, "patch");
    // Who holds a row sees a patch, and also its undo.
    held_.resize(bases_.size());
    is_patched_ = true;
  }

  void undo() {
    if (marks_.empty()) return;
    marks_.resize(1 + random_.below(marks_.size()));
    if (is_patched_) held_.resize(bases_.size());
    overlay_.undo_to(marks_.back().first);
    values_ = marks_.back().second;
  }

  SeededRandom random_;
  std::map<std::string, RowRef> bases_;
  Overlay overlay_;
  Contents values_;
  std::vector<std::pair<size_t, Contents>> marks_;
  std::vector<std::pair<RowRef, std::string>> held_;  // the bases come first
  bool is_patched_ = false;
};

TEST(OverlayTest, WorkingCopiesFollowSplicesAndUndos) {
  int partial = 0;
  for (uint64_t seed = 1; seed <= testing::soak_rounds(3000) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    WorkingCopyModel model(seed);
    for (uint64_t i = 0; i < seed % 50; ++i) model.step();
    partial += model.commit();
  }
  EXPECT_GT(partial, 1000);
}

}  // namespace
}  // namespace syntropy
