// The entries of kinds and types, and the one export and import.
#include "storage/types/types.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "storage/row/hyperloglog.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy::testing {
namespace {

ValueContent numbered_content(ValueShape shape, size_t count) {
  ValueContent content;
  content.type = shape;
  for (size_t i = 0; i < count; ++i) {
    const double score = shape == ValueShape::kSortedSet ? 0.5 - static_cast<double>(i) : 0;
    content.elements.push_back(
        {"name" + std::to_string(i), shape == ValueShape::kHash ? "value" : "", 0, score});
  }
  return content;
}

std::vector<std::string> element_texts(const ValueContent& content) {
  std::vector<std::string> texts;
  for (const ValueElement& element : content.elements)
    texts.push_back(element.name + "=" + element.value + "@" + std::to_string(element.score));
  if (content.type != ValueShape::kList) std::ranges::sort(texts);
  return texts;
}

TEST(Types, OnlyTheNumbersOfKindsAreKnown) {
  std::set<int> known;
  for (int number = 0; number <= UINT8_MAX; ++number) {
    const auto kind = static_cast<RowKind>(number);
    if (kind_entry(kind).is_known) {
      known.insert(number);
    } else {
      EXPECT_FALSE(may_have_parts(kind) || kind_entry(kind).is_string) << number;
      EXPECT_EQ(type_name(kind), "none");
    }
    EXPECT_EQ(kind_entry(kind).join != nullptr, layout_of(kind) == Layout::kJoinable) << number;
  }
  EXPECT_TRUE(known.contains(0) && known.contains(9) && known.contains(32));
  EXPECT_LT(*known.rbegin(), 128) << "the highest bit of a row's kind says that it expires";
}

TEST(Types, BoundedPiecesAddUpToTheValue) {
  constexpr size_t kPieceLimitBytes = 2000;
  for (const ValueShape shape :
       {ValueShape::kHash, ValueShape::kSet, ValueShape::kList, ValueShape::kSortedSet}) {
    for (const size_t count : {40, 700}) {  // in one row, and in parts
      MergingNode node(1);
      const ValueContent original = numbered_content(shape, count);
      node.run([&](Tick& tick) { ASSERT_TRUE(import_value(tick, 0, "a", original, 0).ok()); });
      node.run([&](Tick& tick) {
        std::vector<ValueContent> pieces;
        const auto take = [&](const ValueContent& piece) { pieces.push_back(piece); };
        take(export_value(tick, *find_value(tick, 0, "a"), kPieceLimitBytes, take));
        for (const ValueContent& piece : pieces) {
          EXPECT_LE(piece.elements.size(), 16u);
          ASSERT_TRUE(append_value(tick, 0, "b", piece).ok());
        }
        const ValueContent copy = export_value(tick, *find_value(tick, 0, "b"));
        EXPECT_EQ(copy.type, shape);
        EXPECT_EQ(element_texts(copy), element_texts(original));
      });
    }
  }
}

TEST(Types, AnUnknownTypeIsNotTakenForItsShape) {
  ValueContent content = numbered_content(ValueShape::kHash, 1);
  content.own_type = "unheard-of";
  MergingNode node(1);
  const Change change = node.run([&](Tick& tick) {
    EXPECT_TRUE(import_value(tick, 0, "a", content, 0).is(StatusCode::kInvalidArgument));
    EXPECT_TRUE(append_value(tick, 0, "a", content).is(StatusCode::kInvalidArgument));
  });
  EXPECT_TRUE(change.rows.empty());
}

TEST(Types, AnImportedStateReplacesTheOldOneOnOtherNodes) {
  const auto import_of = [](std::string_view element) {
    return [element](Tick& tick) {
      HyperLogLog registers;
      registers.add(element);
      const ValueContent content{ValueShape::kString, registers.encode(), {}};
      const ImportTarget target{0, "a", RowKind::kSketch};
      ASSERT_TRUE(type_of(RowKind::kSketch).import_content(tick, target, content).ok());
    };
  };
  MergingNode writer(1);
  MergingNode other(100);
  other.merge(writer.run(import_of("old")));
  other.merge(writer.run(import_of("new")));
  EXPECT_EQ(other.rows(), writer.rows());
}

}  // namespace
}  // namespace syntropy::testing
