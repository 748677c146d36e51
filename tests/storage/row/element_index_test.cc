// An index changes no result, and stays right through every edit.
#include "storage/row/element_index.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/row/collection_edit.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

// A hash in a block, which is edited as a tick does it.
class IndexedHash {
 public:
  explicit IndexedHash(bool is_merged) { terms_.is_merged = terms_.keeps_dead = is_merged; }

  EditTerms& terms() { return terms_; }
  size_t carried() const { return carried_; }

  void edit(std::vector<ElementChange> changes) {
    terms_.version = {terms_.version.stamp + 1, 1};
    const auto present = block_ ? std::optional(*decode_row(block_->value())) : std::nullopt;
    const EditedCollection plain = edit_collection(RowKind::kHash, present, changes, terms_);
    if (plain.changed == 0) return;
    const size_t room = memo_room_of(*decode_row(plain.row));
    if (!present) {
      block_ = RowBlock::make(1, "key", plain.row, room);
      return;
    }
    const ElementIndex before = index();
    RowRef partial;
    const RowTaker take = [&](size_t, const EditedCollection& edited, Splices splices) {
      ElementIndex::Buffer buffer;
      partial = block_->make_partial(
          splices, {before ? before.after(splices, edited.count, &buffer) : "", room});
      return true;
    };
    edit_collection(RowKind::kHash, present, changes, terms_, take, before);
    ASSERT_TRUE(partial);
    if (block_->fits(*partial.get())) {
      block_->take_value_of(*partial.get());
    } else {
      block_ = partial->make_whole();
    }
    ASSERT_TRUE(block_->value() == plain.row);
    if (block_->memo().empty()) return;
    ++carried_;
    ElementIndex::Buffer buffer;
    ASSERT_TRUE(block_->memo() == ElementIndex::build(view().elements, view().count, &buffer));
  }

  /// Compares a search by the index with a walk.
  void check_search(std::string_view name) const {
    const ElementIndex kept = index();
    ASSERT_EQ(static_cast<bool>(kept), ElementIndex::suits(view().elements.size(), view().count));
    if (!kept) return;
    ElementReader reader(view().elements);
    reader.skip_below(name);
    EXPECT_EQ(view().elements.substr(kept.offset(kept.lower_bound(name))).data(),
              reader.rest().data());
    const std::optional<uint32_t> number = kept.find(name);
    EXPECT_EQ(number ? std::optional(kept.at(*number).value) : std::nullopt, reader.find(name));
  }

 private:
  CollectionView view() const { return *parse_collection(*decode_row(block_->value())); }
  ElementIndex index() const { return kept_index(block_.get(), view().elements, view().count); }

  EditTerms terms_;
  RowRef block_;
  size_t carried_ = 0;
};

TEST(ElementIndex, FollowsRandomEditsAndChangesNoRow) {
  SeededRandom random(1);
  const std::string text(3000, 'v');
  size_t carried = 0;
  for (uint64_t history = 0; history < testing::soak_rounds(30) && !HasFailure(); ++history) {
    IndexedHash hash(history % 2 == 0);
    // Some rows are too short for an index.
    const uint64_t name_count = 20 + random.below(200);
    for (int step = 0; step < 200 && !HasFailure(); ++step) {
      hash.terms().now_ms += random.below(3);
      if (random.one_in(8)) hash.terms().settled = hash.terms().version.stamp;
      std::vector<std::string> names(step == 0 || random.one_in(9) ? 40 : 1 + random.below(2));
      std::vector<ElementChange> changes;
      for (std::string& name : names) {
        name = std::to_string(random.below(name_count));
        const bool removes = step != 0 && random.one_in(3);
        const size_t bytes = random.one_in(2) ? 50 : random.below(random.one_in(99) ? 3000 : 150);
        const bool expires = history % 3 == 0 && random.one_in(9);
        changes.push_back({name, removes ? ElementChange::What::kRemove : ElementChange::What::kPut,
                           std::string_view(text).substr(0, bytes),
                           expires ? hash.terms().now_ms + 1 + random.below(9) : 0});
      }
      hash.edit(changes);
      for (int i = 0; i < 8; ++i) hash.check_search(std::to_string(random.below(name_count + 9)));
    }
    carried += hash.carried();
  }
  EXPECT_GT(carried, 2000U);
}

// Elements come and go at any place, and a few of them are longer than an offset's 16 bits can say.
TEST(ElementIndex, FollowsElementsAcrossTheMiddleOfALongRow) {
  SeededRandom random(2);
  const std::string text(ElementIndex::kNearBytes + 1000, 'v');
  IndexedHash hash(/*is_merged=*/false);
  constexpr uint64_t kNames = 50;
  for (uint64_t step = 0; step < testing::soak_rounds(1000) && !HasFailure(); ++step) {
    std::vector<std::string> names(step == 0 ? kNames : 1 + random.below(3));
    std::vector<ElementChange> changes;
    for (std::string& name : names) {
      name = std::to_string(random.below(kNames));
      const size_t bytes = random.one_in(100) ? text.size() : random.below(3500);
      const bool removes = step != 0 && random.one_in(4);
      changes.push_back({name, removes ? ElementChange::What::kRemove : ElementChange::What::kPut,
                         std::string_view(text).substr(0, bytes)});
    }
    hash.edit(changes);
    for (int i = 0; i < 8; ++i) hash.check_search(std::to_string(random.below(kNames)));
  }
  EXPECT_GT(hash.carried(), 300U);
}

TEST(ElementIndex, EndsWhereTheRowOutgrowsIt) {
  // The first row comes to have too many elements, and the second one too many bytes.
  for (const size_t value_bytes : {0, 150}) {
    const std::string value(value_bytes, 'v');
    IndexedHash hash(/*is_merged=*/false);
    for (uint32_t i = 0; i < ElementIndex::kMaxElements + 9 && !HasFailure(); ++i) {
      const std::string name = std::to_string(i);
      hash.edit({{name, ElementChange::What::kPut, value}});
      for (const std::string& sought : {name, name + "!", std::string(), std::string("z")})
        hash.check_search(sought);
    }
  }
}

}  // namespace
}  // namespace syntropy
