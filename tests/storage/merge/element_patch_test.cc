// Element patches against the rows that they stand for.
#include "storage/row/changes/element_patch.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/commit/change_record.h"
#include "storage/row/collection_edit.h"
#include "storage/row/merge.h"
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
                    .is_merged = true,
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

std::string patch_between(std::string_view base, std::string_view row) {
  const RowRef before = RowBlock::make(1, "key", base);
  const RowRef after = RowBlock::make(1, "key", row);
  std::vector<ElementPair> elements;
  list_changed_elements(*before.get(), *after.get(), &elements);
  const ElementPatch patch{row.substr(0, row.size() - encoded_elements(*decode_row(row)).size()),
                           elements};
  std::string bytes(patch.bytes(), '\0');
  patch.write(bytes.data());
  return bytes;
}

struct Patched {
  Status status;
  std::string row;
  bool is_spliced = false;
};

// A row that is handed over as splices must be well-formed, whatever the patch is.
Patched apply_to(std::string_view base, std::string_view patch) {
  Patched patched;
  const auto take = [&](size_t bytes, const EditedCollection& edited, Splices splices) {
    patched.row = RowBlock::make(1, "key", base)->make_spliced(splices)->value();
    patched.is_spliced = true;
    EXPECT_EQ(patched.row.size(), bytes);
    EXPECT_TRUE(check_collection(*decode_row(patched.row)).ok());
    EXPECT_EQ(edited.count, element_count(*decode_row(patched.row)));
    return true;
  };
  const Result<EditedCollection> edited = patch_collection(*decode_row(base), patch, take);
  patched.status = edited.status();
  if (edited.ok() && !patched.is_spliced) patched.row = edited->row;
  return patched;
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

TEST(ElementPatch, CheckVector) {
  EditTerms terms{.version = {3, 2}, .cleared = {}};
  std::array changes = {ElementChange{.name = "f", .value = "v"}, ElementChange{}};
  const std::string base =
      edit_collection(RowKind::kHash, std::nullopt, std::span(changes).first(1), terms).row;
  terms.version.stamp = 4;
  changes = {ElementChange{.name = "f", .what = ElementChange::What::kRemove, .value = {}},
             ElementChange{.name = "g", .value = "w"}};
  const std::string row = edit_collection(RowKind::kHash, *decode_row(base), changes, terms).row;
  using namespace std::string_literals;
  const std::string version = "\4\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0"s;
  const std::string patch =
      "\1\3" + version + "\1\0\0\0\1\0\0\0\0"s + "\1\0f"s + "\1\x13g\1\1" + version + "w";
  EXPECT_EQ(patch_between(base, row), patch);
  EXPECT_EQ(apply_to(base, patch).row, row);
}

TEST(ElementPatch, LeadsFromAnyRowToAnyOther) {
  int spliced = 0;
  for_each_history(100, [&](const std::vector<std::string>& states, Random&) {
    for (const std::string& base : states) {
      for (const std::string& row : states) {
        const Patched patched = apply_to(base, patch_between(base, row));
        ASSERT_TRUE(patched.status.ok()) << patched.status.message();
        ASSERT_EQ(patched.row, row);
        spliced += patched.is_spliced && base != row;
      }
    }
  });
  EXPECT_GT(spliced, 10'000);
}

TEST(ElementPatch, DamagedOneOrOneOfAnotherBaseSplicesNoIllFormedRow) {
  int refused = 0;
  for_each_history(20, [&](const std::vector<std::string>& states, Random& random) {
    for (size_t i = 1; i < states.size(); ++i) {
      const std::string patch = patch_between(states[i - 1], states[i]);
      for (size_t at = 0; at < patch.size(); ++at) {
        std::string damaged = patch;
        damaged[at] = static_cast<char>(damaged[at] ^ 1 << random.below(8));
        apply_to(states[i - 1], damaged);
        apply_to(states[i - 1], std::string_view(patch).substr(0, at));
      }
      EXPECT_TRUE(apply_to(states[i - 1], patch + '\0').status.is(StatusCode::kCorruption));
      for (const std::string& other : states)
        refused += apply_to(other, patch).status.is(StatusCode::kNotFound);
    }
  });
  EXPECT_GT(refused, 1000);
}

// The merge of two rows leaves an element alone that is equal in both. Older versions join it.
TEST(MergeOfElements, JoinOfEqualElementsChangesNothing) {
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

}  // namespace
}  // namespace syntropy
