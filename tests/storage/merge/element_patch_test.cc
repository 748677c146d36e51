// find_succession() against check_collection() and merge(), and what it spares a replica.
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "storage/merge/successor.h"
#include "storage/row/collection_edit.h"
#include "storage/row/merge.h"
#include "storage/types/hash.h"
#include "tests/storage/merge/merging_node.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

std::string merged_rows(std::string_view a, std::string_view b) {
  std::string out;
  merge(*decode_row(a), *decode_row(b), &out);
  return out;
}

ElementChange any_change(Random& random) {
  using What = ElementChange::What;
  constexpr std::array<std::string_view, 6> kFields = {"", "a", "ab", "b", "c", "d"};
  constexpr std::array<std::string_view, 3> kValues = {"1", "22", "text"};
  ElementChange change;
  change.name = kFields[random.below(kFields.size())];
  if (random.one_in(4)) {
    change.what = What::kRemove;
  } else if (change.name == "c") {
    change.what = What::kCount;
    change.delta = 1;
  } else {
    change.value = kValues[random.below(kValues.size())];
    change.expires_at_ms = random.one_in(60) ? 5000 : 0;
  }
  return change;
}

// Every state of a hash that three nodes edit, clear, purge and exchange.
std::vector<std::string> states_of_a_hash(Random& random) {
  std::vector<std::string> states;
  std::array<std::string, 3> rows;
  for (HlcStamp stamp = 10; stamp < 50; ++stamp) {
    const WriterId writer = random.one_in(2) ? 0 : random.below(rows.size());
    std::string& row = rows[writer];
    const std::string& other = rows[random.below(rows.size())];
    EditTerms terms{.version = {stamp, writer + 1},
                    .cleared = {},
                    .now_ms = 1000,
                    .has_log = true,
                    .keeps_dead = true};
    terms.settled = random.one_in(5) ? stamp - 4 : 0;
    if (random.one_in(40)) terms.cleared = all_up_to(stamp - 3);
    if (!other.empty() && random.one_in(4)) {
      row = row.empty() ? other : merged_rows(row, other);
    } else if (!row.empty() && random.one_in(20)) {
      // Its head then says no more what it has seen.
      const std::string whole = std::exchange(row, {});
      drop_purged(*decode_row(whole), stamp - 10, &row);
    } else if (!row.empty() && random.one_in(15)) {
      row = expire_collection(*decode_row(row), terms.version, random.below(2) * 9000, true);
    } else {
      std::array changes = {any_change(random), any_change(random)};
      const auto present = row.empty() ? std::nullopt : std::optional(*decode_row(row));
      const size_t count = changes[0].name == changes[1].name ? 1 : 1 + random.below(2);
      const EditedCollection edited =
          edit_collection(RowKind::kHash, present, std::span(changes).first(count), terms);
      if (edited.changed != 0) row = edited.row;
    }
    if (row.empty()) continue;
    EXPECT_TRUE(check_collection(*decode_row(row)).ok());
    states.push_back(row);
  }
  return states;
}

bool is_successor(std::string_view present, std::string_view next) {
  const Result<RowView> row = decode_row(next);
  return row.ok() && row->kind == RowKind::kHash && check_collection(*row).ok() &&
         merged_rows(present, next) == next;
}

// Returns whether it was found.
bool check_if_found(std::string_view present, std::string_view next) {
  const std::optional<Succession> found = find_succession(present, next);
  if (!found) return false;
  EXPECT_TRUE(is_successor(present, next));
  const Splices splices(found->splices.data(), found->splices.size());
  EXPECT_EQ(RowBlock::make(1, "key", present)->make_spliced(splices)->value(), next);
  EXPECT_EQ(found->count, parse_collection(*decode_row(next))->count);
  return true;
}

template <class Check>
void for_each_history(uint64_t rounds, const Check& check) {
  for (uint64_t seed = 1; seed <= testing::soak_rounds(rounds); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeededRandom random(seed);
    check(states_of_a_hash(random), random);
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(Successor, IsFoundExactlyIfTheMergeGivesIt) {
  int found = 0;
  for_each_history(100, [&](const std::vector<std::string>& states, Random&) {
    for (const std::string& present : states) {
      for (const std::string& next : states) {
        const RowView before = *decode_row(present);
        const RowView after = *decode_row(next);
        const bool can_tell = !has_expiring_elements(before) && !has_expiring_elements(after) &&
                              cleared_of(before) == cleared_of(after);
        const bool is_found = check_if_found(present, next);
        ASSERT_EQ(is_found, can_tell && is_successor(present, next));
        found += is_found && present != next;
      }
    }
  });
  EXPECT_GT(found, 10'000);
}

TEST(Successor, DamagedRowIsNone) {
  for_each_history(20, [](const std::vector<std::string>& states, Random& random) {
    for (size_t i = 1; i < states.size(); ++i) {
      for (size_t at = 0; at < states[i].size(); ++at) {
        std::string next = states[i];
        next[at] = static_cast<char>(next[at] ^ 1 << random.below(8));
        check_if_found(states[i - 1], next);
        check_if_found(states[i - 1], std::string_view(states[i]).substr(0, at));
      }
      check_if_found(states[i - 1], states[i] + '\0');
    }
  });
}

// The merge of two rows leaves an element alone that is equal in both. Older versions join it.
TEST(Successor, JoinOfEqualElementsChangesNothing) {
  for_each_history(20, [](const std::vector<std::string>& states, Random& random) {
    for (const std::string& state : states) {
      const CollectionView view = *parse_collection(*decode_row(state));
      const CollectionView other =
          *parse_collection(*decode_row(states[random.below(states.size())]));
      ElementReader reader(view.elements);
      for (ElementView element; reader.next(&element);) {
        std::string joined;
        join_elements(element.row(), view.head, element.row(), other.head, &joined);
        ASSERT_EQ(joined, element.value);
      }
    }
  });
}

class ReplicatedHash : public ::testing::Test {
 protected:
  // Gives so many fields a new value.
  testing::Change write(int fields, size_t value_bytes = 100) {
    const std::string value(value_bytes, ++letter_);
    std::vector<std::string> words;
    for (int i = 0; i < fields; ++i) words.insert(words.end(), {std::to_string(i), value});
    return primary_.run([&](Tick& tick) {
      set_fields(tick, 0, "hash", std::vector<std::string_view>(words.begin(), words.end()));
    });
  }

  testing::MergingNode primary_{1};
  testing::MergingNode replica_{2};
  char letter_ = 'a';
};

TEST_F(ReplicatedHash, ReplicaSplicesItsRow) {
  replica_.merge(write(25));
  const testing::Change change = write(1);
  ASSERT_EQ(change.rows.size(), 1U);
  const WholeRows whole(*replica_.keyspace().replication_log());
  replica_.run([&](Tick& tick) {
    const auto& [key, row] = *change.rows.begin();
    EXPECT_TRUE(*RowMerger(tick).merge_row(key, row));
    EXPECT_LT(tick.store().rows().overlay().bytes(), 500U) << "the tick has a copy of the row";
    EXPECT_GT(tick.pending_bytes(), row.size()) << "the log will have the row";
    EXPECT_FALSE(*RowMerger(tick).merge_row(key, row));
  });
  EXPECT_EQ(replica_.rows(), primary_.rows());
}

TEST_F(ReplicatedHash, ChangeThatIsRolledBackLeavesNoPendingBytes) {
  write(25);
  const WholeRows whole(*primary_.keyspace().replication_log());
  primary_.run([](Tick& tick) {
    const std::string_view pair[] = {"0", "value"};
    set_fields(tick, 0, "hash", pair);
    tick.rollback_command();
    EXPECT_EQ(tick.pending_bytes(), 0U);
  });
}

TEST_F(ReplicatedHash, IsSpreadSoonerWhileTheLogHasWholeRows) {
  const int fields = static_cast<int>(PartLimits().replicated_elements) + 1;
  EXPECT_EQ(write(fields, 1).rows.size(), 1U);
  primary_.keyspace().formats().set_limit(FormatLevel::kSites, "an older node");
  EXPECT_GT(write(1).rows.size(), 1U);
}

}  // namespace
}  // namespace syntropy
