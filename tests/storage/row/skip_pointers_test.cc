// Skip pointers change no result, and keep the walks short.
#include "storage/row/skip_pointers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/kept_skip_pointers.h"
#include "storage/row/collection_edit.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

// A hash in a block, which is edited as a tick does it.
class PointedHash {
 public:
  explicit PointedHash(bool has_copies) { terms_.has_copies = has_copies; }

  CollectionView view() const { return *parse_collection(*decode_row(block_->value())); }
  SkipPointers pointers() const {
    return kept_skip_pointers(block_.get(), view().elements, view().count);
  }
  EditTerms& terms() { return terms_; }

  void edit(std::vector<ElementChange> changes) {
    terms_.version = {terms_.version.stamp + 1, 1};
    const auto present = block_ ? std::optional(*decode_row(block_->value())) : std::nullopt;
    const EditedCollection plain = edit_collection(RowKind::kHash, present, changes, terms_);
    if (plain.changed == 0) return;
    if (!present) {
      block_ = RowBlock::make(1, "key", plain.row);
      return;
    }
    const SkipPointers before = pointers();
    RowRef partial;
    const RowTaker take = [&](size_t, const EditedCollection&, Splices splices) {
      partial = block_->make_partial(splices);
      partial->set_memo(before.after(splices).number());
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
    carried_ += block_->memo().has_value();
  }

  /// Searches every element. Returns the most elements that one search has passed.
  size_t longest_walk() const {
    const std::string_view elements = view().elements;
    std::vector<size_t> offsets;
    size_t longest = 0;
    ElementReader reader(elements);
    offsets.push_back(0);
    for (ElementView element; reader.next(&element);) {
      const auto start = std::ranges::find(offsets, pointers().start_for(elements, element.name));
      EXPECT_NE(start, offsets.end()) << "the search begins within an element, or behind its own";
      longest = std::max(longest, static_cast<size_t>(offsets.end() - start));
      offsets.push_back(elements.size() - reader.rest().size());
    }
    return longest;
  }
  size_t carried() const { return carried_; }

 private:
  EditTerms terms_;
  RowRef block_;
  size_t carried_ = 0;
};

TEST(SkipPointers, FollowRandomEditsAndChangeNoRow) {
  SeededRandom random(1);
  const std::string text(3000, 'v');
  size_t carried = 0;
  for (uint64_t history = 0; history < testing::soak_rounds(30) && !HasFailure(); ++history) {
    PointedHash hash(history % 2 == 0);
    // Some rows are too short for pointers, and some too long.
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
      hash.longest_walk();
    }
    carried += hash.carried();
  }
  EXPECT_GT(carried, 2000U);
}

TEST(SkipPointers, WalksStayShortWhileNamesRollThrough) {
  constexpr int kElements = 100;
  const std::string value(100, 'v');
  PointedHash hash(/*has_copies=*/false);
  for (int i = 0; i < 10 * kElements; ++i) {
    const std::string added = std::to_string(10'000 + i);
    const std::string removed = std::to_string(10'000 + i - kElements);
    hash.edit(
        {{removed, ElementChange::What::kRemove, {}}, {added, ElementChange::What::kPut, value}});
    if (i < kElements) continue;
    ASSERT_LT(hash.longest_walk(), kElements / 2U) << i;
  }
}

}  // namespace
}  // namespace syntropy
