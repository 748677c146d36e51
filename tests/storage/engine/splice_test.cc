// Splices, and the blocks and patches that are made of them, against std::string::replace().
#include "storage/base/splices/splice.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <vector>

#include "storage/base/random.h"
#include "storage/base/row_block.h"
#include "storage/base/splices/changed_ranges.h"
#include "storage/engine/wal/value_patch.h"
#include "tests/support/apply_patch.h"
#include "tests/support/soak.h"
#include "tests/support/splice_case.h"

namespace syntropy {
namespace {

using testing::SpliceCase;

template <class Check>
void for_each_splice_case(const Check& check) {
  SeededRandom random(1);
  for (uint64_t i = 0; i < testing::soak_rounds(10'000) && !::testing::Test::HasFailure(); ++i)
    check(SpliceCase(random));
}

TEST(Splice, InPlaceNeedsNoMoreRoomThanTheLongerValue) {
  for_each_splice_case([](const SpliceCase& one) {
    ASSERT_EQ(spliced_bytes(one.before.size(), one.splices), one.after.size());
    std::string value = one.before;
    value.resize(std::max(one.before.size(), one.after.size()));
    value += "behind";
    splice_in_place(value.data(), one.before.size(), one.splices);
    EXPECT_EQ(value.substr(0, one.after.size()), one.after);
    EXPECT_TRUE(value.ends_with("behind"));
  });
}

TEST(Splice, InPlaceSlidesTheValueAndTouchesNothingAroundIt) {
  constexpr size_t kMargin = 1000;
  SeededRandom random(2);
  for_each_splice_case([&](const SpliceCase& one) {
    std::string memory = std::string(kMargin, '<') + one.before + std::string(2 * kMargin, '>');
    const size_t begin = kMargin + random.below(81) - 40;
    splice_in_place(&memory[kMargin], one.before.size(), one.splices,
                    static_cast<ptrdiff_t>(begin - kMargin));
    EXPECT_EQ(memory.substr(begin, one.after.size()), one.after);
    EXPECT_GE(memory.find_first_not_of('<'), std::min(begin, kMargin));
    EXPECT_LT(memory.find_last_not_of('>'),
              std::max(begin + one.after.size(), kMargin + one.before.size()));
  });
}

TEST(Splice, LongBlockTakesChangesAtAnyPlace) {
  SeededRandom random(1);
  std::string value = SpliceCase::text(random, RowBlock::kMinSlidingFootprint + 1000);
  RowRef block = RowBlock::make(1, "key", value);
  int slid = 0;
  for (uint64_t i = 0; i < 3000 && !HasFailure(); ++i) {
    const SpliceCase one(random, value, random.one_in(2) ? 0 : random.below(value.size()));
    const RowRef other =
        random.one_in(20) ? block->make_spliced(one.splices) : block->make_partial(one.splices);
    if (block->fits(*other.get())) {
      block->take_value_of(*other.get());
    } else {
      block = block->make_spliced(one.splices);
    }
    value = one.after;
    EXPECT_TRUE(block->value() == value && block->key() == "key");
    const auto used = static_cast<size_t>(block->value().end() - block->key().begin());
    EXPECT_LE(block->front_bytes() + sizeof(RowBlock) + used, block->footprint());
    slid += block->value().begin() != block->key().end() ? 1 : 0;
  }
  EXPECT_GT(slid, 300);
}

TEST(Splice, QueueInALongBlockSeldomMovesItsMiddle) {
  const std::string element(100, 'e');
  for (const bool adds_at_front : {false, true}) {
    const RowRef block = RowBlock::make(1, "key", std::string(25'000, 'v'));
    int moves = 0;
    for (int i = 0; i < 1000; ++i) {
      const size_t last = block->value_bytes() - element.size();
      const Splice splices[] = {
          adds_at_front ? Splice{10, 0, element} : Splice{10, element.size()},
          adds_at_front ? Splice{last, element.size()} : Splice{block->value_bytes(), 0, element}};
      const char* const unmoved = block->value().data() + (adds_at_front ? -100 : 100);
      block->take_value_of(*block->make_partial(splices).get());
      moves += block->value().data() != unmoved ? 1 : 0;
    }
    EXPECT_LT(moves, 100);
  }
}

struct QueueCost {
  size_t moved = 0;      // bytes of the changes that have moved the middle of the value
  size_t estimated = 0;  // by RowBlock::moved_bytes()
};

// A push and a pop take turns, 200 times.
QueueCost cost_of_queue(size_t value_bytes, bool pushes_at_front, bool pops_at_front) {
  constexpr size_t kHeadBytes = 10;
  const std::string element(100, 'e');
  RowRef block = RowBlock::make(1, "key", std::string(value_bytes, 'v'));
  QueueCost cost;
  for (int i = 0; i < 400; ++i) {
    const size_t bytes = block->value_bytes();
    const bool pushes = i % 2 == 0;
    const bool is_at_front = pushes ? pushes_at_front : pops_at_front;
    const size_t dropped = pushes ? 0 : element.size();
    const Splice splice{is_at_front ? kHeadBytes : bytes - dropped, dropped,
                        pushes ? std::string_view(element) : ""};
    const auto far_end = [&] {
      return is_at_front ? block->value().end() : block->value().begin();
    };
    const char* const unmoved = far_end();
    const RowRef partial = block->make_partial({&splice, 1});
    if (block->fits(*partial.get())) {
      block->take_value_of(*partial.get());
    } else {
      block = partial->make_whole();
    }
    cost.moved += far_end() != unmoved ? bytes : 0;
    cost.estimated += RowBlock::moved_bytes(bytes, {&splice, 1});
  }
  return cost;
}

// The sizes include those at which a block has no spare bytes of its own accord.
TEST(Splice, QueueOrStackOfAnySizeMovesNoMoreThanIsEstimated) {
  for (size_t bytes = 20'000; bytes < 25'000 && !HasFailure(); bytes += 37) {
    for (const int ends : {0, 1, 2, 3}) {
      const QueueCost cost = cost_of_queue(bytes, ends % 2 == 0, ends / 2 == 0);
      EXPECT_LE(cost.moved, cost.estimated + 2 * bytes) << bytes << " bytes, ends " << ends;
      EXPECT_LT(cost.estimated, 400 * bytes / 10);
    }
  }
}

TEST(Splice, BlockOfAValueThatOnlyGrowsOrHasShrunkTakesNoMoreThanItMust) {
  RowRef block = RowBlock::make(1, "key", std::string(9000, 'v'));
  const auto apply = [&](const Splice& splice) {
    const RowRef partial = block->make_partial({&splice, 1});
    block->fits(*partial.get()) ? block->take_value_of(*partial.get())
                                : void(block = partial->make_whole());
  };
  const auto least = [&] { return RowBlock::make(1, "key", block->value())->footprint(); };
  for (int i = 0; i < 300; ++i) {
    apply({block->value_bytes(), 0, "one hundred bytes would be a more usual element"});
    ASSERT_EQ(block->footprint(), least());
  }
  while (block->value_bytes() > 100) {
    apply({0, 100});
    ASSERT_LE(block->footprint(), least() * 3 / 2);
  }
}

TEST(Splice, PatchGivesTheNewValue) {
  for_each_splice_case([](const SpliceCase& one) {
    std::vector<char> room(max_patch_bytes(one.splices));
    ByteReader patch({room.data(), write_patch(one.before, one.splices, room.data()).bytes});
    std::string value = one.before;
    EXPECT_TRUE(testing::apply_patch(&patch, &value) && patch.at_end());
    EXPECT_EQ(value, one.after);
  });
}

TEST(Splice, PartialBlockStandsForTheNewValue) {
  for_each_splice_case([](const SpliceCase& one) {
    const RowRef base = RowBlock::make(1, "key", one.before);
    const RowRef partial = base->make_partial(one.splices);
    EXPECT_EQ(partial->key(), "key");
    EXPECT_EQ(partial->value_bytes(), one.after.size());
    EXPECT_EQ(partial->leading_bytes(), one.after.substr(0, RowBlock::kLeadingBytes));
    EXPECT_EQ(partial->make_whole()->value(), one.after);
    EXPECT_EQ(partial->digest().low, digest_row(1, one.after).low);
  });
}

TEST(Splice, ChangedRangesJoinManyListsIntoOne) {
  SeededRandom random(1);
  for (uint64_t i = 0; i < testing::soak_rounds(2000) && !HasFailure(); ++i) {
    const std::string original = SpliceCase::text(random, random.below(1000));
    std::string value = original;
    size_t added_bytes = 0;
    ChangedRanges ranges;
    for (int change = 0; change < 6; ++change) {
      const SpliceCase one(random, value);
      if (!ranges.add(one.splices)) break;
      value = one.after;
      for (const Splice& splice : one.splices) added_bytes += splice.added.size();
      ChangedRanges::Buffer buffer;
      const Splices joined = ranges.splices_to(value, &buffer);
      ASSERT_EQ(RowBlock::make(1, "key", original)->make_spliced(joined)->value(), value);
      size_t joined_bytes = 0;
      for (const Splice& splice : joined) joined_bytes += splice.added.size();
      EXPECT_LE(joined_bytes, added_bytes);
    }
  }
}

TEST(Splice, OnlyRangesThatLieApartCountTowardsTheLimit) {
  ChangedRanges ranges;
  const auto add_at = [&](size_t offset) {
    const Splice splice{offset, 1, "x"};
    return ranges.add({&splice, 1});
  };
  for (size_t i = 0; i < ChangedRanges::kMaxRanges; ++i) EXPECT_TRUE(add_at(10 * i));
  for (const size_t touching : {size_t{0}, size_t{9}, size_t{11}}) EXPECT_TRUE(add_at(touching));
  EXPECT_FALSE(add_at(5));
}

constexpr size_t kRoom = 8;  // for a memo

TEST(Splice, BlockThatTakesAValueKeepsNothingOfItsOldOne) {
  int taken = 0;
  for_each_splice_case([&](const SpliceCase& one) {
    for (const bool is_partial : {false, true}) {
      const RowRef base = RowBlock::make(1, "key", one.before, kRoom);
      const RowRef other = is_partial ? base->make_partial(one.splices, {{}, kRoom})
                                      : base->make_spliced(one.splices, {{}, kRoom});
      if (!base->fits(*other.get())) continue;
      (void)base->digest();
      base->extend_memo(0, "old");
      base->count_scan();
      if (!is_partial && one.splices.size() % 2 == 0) (void)other->digest();
      base->take_value_of(*other.get());
      ++taken;
      EXPECT_EQ(base->value(), one.after);
      EXPECT_EQ(base->digest().high, digest_row(1, one.after).high);
      EXPECT_EQ(base->memo(), "");
      EXPECT_LE(base->count_scan(), 1);
      if (is_partial) continue;
      EXPECT_EQ(other->value(), one.before);
      EXPECT_EQ(other->digest().high, digest_row(1, one.before).high);
    }
  });
  EXPECT_GT(taken, 1000);
}

TEST(Splice, MemoGoesWithTheValue) {
  const Splice splice{10, 1, "new"};
  for (const bool is_partial : {false, true}) {
    const RowRef base = RowBlock::make(1, "key", std::string(3000, 'v'), kRoom);
    base->extend_memo(0, "old");
    RowRef other = base->make_partial({&splice, 1}, {"new", kRoom});
    if (!is_partial) other = other->make_whole();
    base->take_value_of(*other.get());
    EXPECT_EQ(base->memo(), "new");
    EXPECT_EQ(other->memo(), is_partial ? "new" : "");  // a whole one has the old value now
  }
}

TEST(Splice, PartialBlockKeepsTheBeginningOfAMemoWithoutACopy) {
  const Splice splice{10, 1, "n"};
  const RowRef base = RowBlock::make(1, "key", std::string(3000, 'v'), kRoom);
  base->extend_memo(0, "one, two");
  const RowRef other = base->make_partial({&splice, 1}, {base->memo().substr(0, 3), kRoom});
  EXPECT_EQ(other->footprint(), base->make_partial({&splice, 1})->footprint());
  EXPECT_EQ(other->make_whole()->memo(), "one");
  base->take_value_of(*other.get());
  EXPECT_EQ(base->memo(), "one");
}

TEST(Splice, BlockTakesNoValueThatNeedsOtherRoom) {
  const Splice splice{10, 1, "n"};
  const RowRef base = RowBlock::make(1, "key", std::string(4500, 'v'), 64);
  EXPECT_TRUE(base->fits(*base->make_partial({&splice, 1}, {{}, 64}).get()));
  EXPECT_FALSE(base->fits(*base->make_partial({&splice, 1}, {{}, 128}).get()));
  // Both values need as much memory, but only the longer one has an annex.
  const std::string key(2100, 'k');
  const RowRef bare = RowBlock::make(1, key, std::string(RowBlock::kMinAnnexedBytes - 1, 'v'));
  const RowRef annexed = RowBlock::make(1, key, std::string(RowBlock::kMinAnnexedBytes, 'v'));
  ASSERT_EQ(bare->footprint(), annexed->footprint());
  EXPECT_FALSE(bare->fits(*annexed.get()));
  EXPECT_FALSE(annexed->fits(*bare.get()));
}

TEST(RowBlock, MemoGrowsOnlyAtItsEndAndWithinItsRoom) {
  const RowRef block = RowBlock::make(1, "key", std::string(300, 'v'), kRoom);
  block->extend_memo(0, "one");
  block->extend_memo(0, "two");
  block->extend_memo(3, std::string(block->memo_room() - 2, 'x'));
  EXPECT_EQ(block->memo(), "one");
  block->extend_memo(3, "two");
  EXPECT_EQ(block->memo(), "onetwo");
  const RowRef short_row = RowBlock::make(1, "key", "value", kRoom);
  short_row->extend_memo(0, "one");
  EXPECT_EQ(short_row->memo(), "");
}

TEST(RowBlock, ReadersThatExtendAMemoAtOnceSeeWholePieces) {
  constexpr size_t kPieceBytes = 64;
  constexpr size_t kMemoBytes = 64 * kPieceBytes;
  for (int round = 0; round < 50; ++round) {
    const RowRef block = RowBlock::make(1, "key", std::string(300, 'v'), kMemoBytes);
    const auto extend = [&](char letter) {
      for (std::string_view memo; memo.size() < kMemoBytes; std::this_thread::yield()) {
        block->extend_memo(memo.size(), std::string(kPieceBytes, letter));
        memo = block->memo();
        for (size_t at = 0; at < memo.size(); at += kPieceBytes)
          ASSERT_EQ(memo.substr(at, kPieceBytes), std::string(kPieceBytes, memo[at]));
      }
    };
    const std::jthread other(extend, 'a');
    extend('b');
  }
}

}  // namespace
}  // namespace syntropy
