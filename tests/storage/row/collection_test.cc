#include "storage/row/collection.h"

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "storage/base/text.h"
#include "storage/row/collection_edit.h"
#include "storage/row/counter.h"
#include "storage/row/merge.h"

namespace syntropy {
namespace {

using What = ElementChange::What;

constexpr uint64_t kNowMs = 1'000;

ElementChange put(std::string_view name, std::string_view value, uint64_t expires_at_ms = 0) {
  ElementChange change;
  change.name = name;
  change.value = value;
  change.expires_at_ms = expires_at_ms;
  return change;
}

ElementChange removal(std::string_view name) {
  ElementChange change;
  change.name = name;
  change.what = What::kRemove;
  return change;
}

EditTerms terms(HlcStamp stamp, WriterId writer = 1, bool is_merged = true) {
  EditTerms terms;
  terms.version = {stamp, writer};
  terms.now_ms = kNowMs;
  terms.is_merged = terms.keeps_dead = is_merged;
  return terms;
}

std::string edit(const std::string& row, std::vector<ElementChange> changes,
                 const EditTerms& terms) {
  const std::optional<RowView> present =
      row.empty() ? std::nullopt : std::optional(*decode_row(row));
  const EditedCollection edited = edit_collection(RowKind::kHash, present, changes, terms);
  const std::string result = edited.changed == 0 ? row : edited.row;
  if (!result.empty()) {
    const Status checked = check_collection(*decode_row(result));
    EXPECT_TRUE(checked.ok()) << checked.message();
  }
  return result;
}

std::string merged(const std::string& a, const std::string& b) {
  std::string out;
  merge(*decode_row(a), *decode_row(b), &out);
  return out;
}

/// "a=1 b=2"
std::string shown(const std::string& row) {
  std::string text;
  ElementReader reader(parse_collection(*decode_row(row))->elements);
  for (ElementView element; reader.next(&element);) {
    const RowView value = element.row();
    if (value.kind == RowKind::kTombstone || value.expired(kNowMs)) continue;
    if (!text.empty()) text += ' ';
    text += std::string(element.name) + "=" + std::string(value.payload);
  }
  return text;
}

TEST(Collection, HasTheBytesOfTheManual) {
  // docs/internals/row-format.md
  const std::string row = edit({}, {put("f", "v")}, terms(3, 2, /*is_merged=*/false));
  EXPECT_EQ(to_hex(row),
            "0103"
            "0300000000000000"
            "0200000000000000"  //
            "01000000"
            "01000000"
            "00"  //
            "01"
            "13"
            "66"
            "0101"
            "0300000000000000"
            "0200000000000000"
            "76");
}

TEST(Collection, ElementsThatTwoWroteBothStay) {
  const std::string base = edit({}, {put("a", "1"), put("b", "1")}, terms(10));
  const std::string left = edit(base, {put("a", "2"), put("c", "2")}, terms(20, 1));
  const std::string right = edit(base, {put("b", "3"), removal("a")}, terms(15, 2));
  EXPECT_EQ(shown(merged(left, right)), "a=2 b=3 c=2");
  EXPECT_EQ(merged(left, right), merged(right, left));
  EXPECT_EQ(merged(merged(left, right), base), merged(left, right));
}

TEST(Collection, TheLaterOfDeletionAndWriteWins) {
  const std::string base = edit({}, {put("a", "1"), put("b", "1")}, terms(10));
  const std::string written = edit(base, {put("a", "2")}, terms(20, 1));
  const std::string deleted = edit(base, {removal("a")}, terms(30, 2));
  EXPECT_EQ(shown(merged(written, deleted)), "b=1");
  const std::string later = edit(base, {put("a", "3")}, terms(40, 1));
  EXPECT_EQ(shown(merged(later, deleted)), "a=3 b=1");
}

TEST(Collection, AForgottenDeletionStaysOne) {
  const std::string base = edit({}, {put("a", "1"), put("b", "1")}, terms(10));
  const std::string deleted = edit(base, {removal("a")}, terms(20));
  EditTerms settled = terms(30);
  settled.settled = 25;
  const std::string forgot = edit(deleted, {put("c", "1")}, settled);
  EXPECT_EQ(parse_collection(*decode_row(forgot))->count, 2u);  // the tombstone has gone
  EXPECT_EQ(shown(merged(forgot, base)), "b=1 c=1");
  // What it has never seen is news, unless it is as old as the deletion.
  const std::string elsewhere = edit(base, {put("d", "1")}, terms(22, 9));
  EXPECT_EQ(shown(merged(forgot, elsewhere)), "b=1 c=1 d=1");
}

TEST(Collection, WhatWasWrittenBeforeThereWereCopiesStaysDeletedToo) {
  const std::string alone = edit({}, {put("a", "1"), put("b", "1")}, terms(10, 1, false));
  const std::string deleted = edit(alone, {removal("a")}, terms(20, 2));
  EXPECT_TRUE(parse_collection(*decode_row(deleted))->head.has_seen({10, 1}));
  EditTerms settled = terms(30, 2);
  settled.settled = 25;
  const std::string forgot = edit(deleted, {put("c", "1")}, settled);
  EXPECT_EQ(parse_collection(*decode_row(forgot))->count, 2u);
  EXPECT_EQ(shown(merged(forgot, alone)), "b=1 c=1");
}

// By a node that was forgotten, or has an older disk: no other has it.
TEST(Collection, WhatNobodyHasHeardOfAndIsOlderThanASettledDeletionStaysAway) {
  const std::string base = edit({}, {put("a", "1"), put("b", "1")}, terms(10));
  const std::string unheard = edit(base, {put("a", "2")}, terms(15, 9));
  const std::string deleted = edit(base, {removal("a")}, terms(20));
  EditTerms settled = terms(30);
  settled.settled = 25;
  const std::string forgot = edit(deleted, {put("c", "1")}, settled);
  EXPECT_EQ(shown(merged(forgot, unheard)), "b=1 c=1");
}

TEST(Collection, ACounterThatBeginsAnewForgetsOldIncrements) {
  ElementChange add = put("n", {});
  add.what = What::kCount;
  add.delta = 5;
  const std::string counted = edit({}, {add}, terms(10));
  const std::string deleted = edit(counted, {removal("n")}, terms(20));
  EditTerms settled = terms(30);
  settled.settled = 25;
  const std::string forgot = edit(deleted, {put("other", "1")}, settled);
  add.delta = 1;
  const std::string again = edit(forgot, {add}, terms(40, 2));
  const std::string both = merged(again, counted);
  const CollectionView view = *parse_collection(*decode_row(both));
  ElementReader reader(view.elements);
  ElementView element;
  ASSERT_TRUE(reader.next(&element));
  EXPECT_EQ(*counter_value(element.row()), 1);
}

TEST(Collection, DiesWithItsLastElement) {
  const std::string row =
      edit({}, {put("a", "1", kNowMs + 10), put("b", "1", kNowMs + 20)}, terms(10));
  EXPECT_EQ(decode_row(row)->expires_at_ms, kNowMs + 20);
  EXPECT_EQ(key_expiry(*decode_row(row)), 0u);
  const std::string expiring =
      expire_collection(*decode_row(row), {20, 1}, kNowMs + 15, /*is_merged=*/true);
  EXPECT_EQ(decode_row(expiring)->expires_at_ms, kNowMs + 15);
  EXPECT_EQ(key_expiry(*decode_row(expiring)), kNowMs + 15);
  EXPECT_EQ(decode_row(edit(row, {put("c", "1")}, terms(30)))->expires_at_ms, 0u);
}

TEST(Collection, AnotherTypeClearsWhatIsOlder) {
  const std::string hash = edit({}, {put("a", "1")}, terms(10));
  const std::string newer = edit(hash, {put("b", "1")}, terms(30));
  std::string string;
  encode_row({RowKind::kString, {20, 2}, 0, "text"}, &string);
  EXPECT_EQ(shown(merged(newer, string)), "b=1");
  EXPECT_EQ(merged(hash, string), string);
  EXPECT_EQ(merged(merged(hash, string), newer), merged(merged(newer, string), hash));
}

TEST(Collection, ItsElementsAreFoundBehindEveryKindOfHead) {
  for (unsigned parts = 0; parts < 16; ++parts) {
    CollectionHead head;
    if ((parts & 1) != 0) head.cleared = {1, 1};
    if ((parts & 2) != 0) head.expiry_version = {5, 1};
    if ((parts & 4) != 0) head.purged = 2;
    for (WriterId writer = 2; (parts & 8) != 0 && writer < 200; ++writer) head.see({7, writer});
    std::string element;
    encode_row({RowKind::kString, {8, 1}, 0, "value"}, &element);
    CollectionBuilder builder;
    builder.add("name", element, *decode_row(element));
    std::string row;
    builder.finish(RowKind::kHash, {9, 1}, head, &row);
    EXPECT_EQ(encoded_elements(*decode_row(row)), parse_collection(*decode_row(row))->elements);
  }
}

TEST(Collection, ADamagedOneIsFound) {
  const std::string row =
      edit({}, {put("a", "1"), put("b", "2", kNowMs + 5), removal("c")}, terms(10));
  const RowView good = *decode_row(row);
  ASSERT_TRUE(check_collection(good).ok());
  for (size_t size = 0; size < good.payload.size(); ++size) {
    RowView cut = good;
    cut.payload = good.payload.substr(0, size);
    EXPECT_FALSE(check_collection(cut).ok()) << size;
  }
  // A flipped bit is found, or it is in a text or a time.
  for (size_t at = 0; at < good.payload.size(); ++at) {
    std::string payload(good.payload);
    payload[at] = static_cast<char>(payload[at] ^ 0x40);
    RowView flipped = good;
    flipped.payload = payload;
    if (check_collection(flipped).ok()) {
      std::string out;
      merge(flipped, good, &out);  // and does no harm
      EXPECT_TRUE(decode_row(out).ok());
    }
  }
}

// What edit_collection() does, the plain way: every element is decoded, and the row is built anew.
std::string edit_plainly(const std::string& row, std::vector<ElementChange> changes,
                         const EditTerms& terms) {
  const RowView present = *decode_row(row);
  const CollectionView view = *parse_collection(present);
  EXPECT_EQ(encoded_elements(present), view.elements);
  CollectionHead head = view.head;
  head.cleared = std::max(head.cleared, terms.cleared);
  const auto is_alive = [&](const RowView& element) {
    return element.kind != RowKind::kTombstone && !element.expired(terms.now_ms);
  };
  std::map<std::string, std::string> elements;
  bool was_empty = true;
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);) {
    if (element.row().version <= head.cleared) continue;
    elements.emplace(element.name, element.value);
    was_empty = was_empty && !is_alive(element.row());
  }
  bool changed = false;
  std::set<std::string> removed;
  std::set<std::string> named;
  for (ElementChange& change : changes) {
    const std::string name(*named.emplace(change.name).first);
    std::optional<std::string_view> before;
    if (elements.contains(name)) before = elements[name];
    const std::optional<std::string> after =
        edit_element(RowKind::kHash, before, &change, head, terms);
    if (!after) continue;
    changed = true;
    after->empty() ? void(elements.erase(name)) : void(elements[name] = *after);
    after->empty() ? void(removed.insert(name)) : void(removed.erase(name));
  }
  if (!changed) return row;
  if (terms.is_merged && !removed.empty()) head.purged = terms.version.stamp;
  CollectionBuilder builder;
  for (const auto& [name, value] : elements) {
    const RowView element = *decode_row(value);
    const HlcStamp newest = *newest_stamp_of(element);
    if (named.contains(name) || is_alive(element) || (terms.keeps_dead && newest > terms.settled)) {
      builder.add(name, value, element);
    } else if (terms.is_merged) {
      head.purged = std::max(head.purged, newest);
    }
  }
  const std::string new_head = edit_head(present, head, was_empty, terms);
  std::string edited;
  builder.finish(present.kind, terms.version, parse_collection(*decode_row(new_head))->head,
                 &edited);
  return edited;
}

TEST(Collection, AnEditGivesTheBytesOfThePlainWay) {
  SeededRandom random(1);
  // Their lengths take one, two or three bytes.
  const std::string values[] = {"", "7", "12", std::string(200, '1'), std::string(17'000, '2')};
  std::vector<std::string> names;
  for (const size_t bytes : {0, 1, 9, 130})
    for (const char letter : {'a', 'b', 'c'}) names.emplace_back(bytes, letter);
  for (int history = 0; history < 300; ++history) {
    EditTerms now = terms(100, 1, random.one_in(2));
    std::string row = edit({}, {put("a", "1")}, now);
    for (int step = 0; step < 40; ++step) {
      ++now.version.stamp;
      now.now_ms += random.below(3);
      if (random.one_in(history % 2 == 0 ? 10 : 1)) now.version.writer = 1 + random.below(30);
      if (random.one_in(10)) {
        now.is_merged = !random.one_in(3);
        now.keeps_dead = now.is_merged && random.one_in(2);
      }
      if (random.one_in(8)) now.settled = now.version.stamp - 1 - random.below(4);
      if (random.one_in(30)) now.cleared = all_up_to(now.version.stamp - 1 - random.below(3));
      now.is_linked = random.one_in(20) && now.keeps_dead;
      std::vector<ElementChange> changes(random.one_in(2) ? 1 : 1 + random.below(6));
      for (ElementChange& change : changes) {
        change =
            put(names[random.below(names.size())], values[random.below(random.one_in(9) ? 5 : 4)],
                history % 3 == 0 && random.one_in(4) ? now.now_ms + random.below(9) : 0);
        change.what = static_cast<What>(random.below(4));
        // These names are counters. An edit has one increment at most, as HINCRBY has.
        const bool counts = &change == changes.data() && change.what != What::kRemove;
        if (change.name.ends_with('c')) change.what = counts ? What::kCount : What::kRemove;
        change.delta = 3;
      }
      const std::string expected = edit_plainly(row, changes, now);
      row = edit(row, changes, now);
      ASSERT_TRUE(row == expected) << history << ' ' << step;
      if (!random.one_in(20)) continue;
      ++now.version.stamp;
      row = expire_collection(*decode_row(row), now.version, 3 * kNowMs, now.is_merged);
    }
  }
}

TEST(Collection, DifferingElementsAreThoseThatAComparisonOfAllFinds) {
  using Differences = std::vector<std::array<std::string_view, 3>>;
  SeededRandom random(1);
  std::string before = edit({}, {put("", "first")}, terms(1));
  for (HlcStamp stamp = 2; stamp < 2000; ++stamp) {
    std::string after = before;
    for (uint64_t edits = random.below(4); edits > 0; --edits) {
      const std::string name = std::to_string(random.below(60));
      const std::string value(random.below(300), 'v');
      after = edit(after, {random.below(3) == 0 ? removal(name) : put(name, value)},
                   terms(4 * stamp - edits, 1, /*is_merged=*/stamp % 2 == 0));
    }
    const std::string_view olds = parse_collection(*decode_row(before))->elements;
    const std::string_view news = parse_collection(*decode_row(after))->elements;
    std::map<std::string_view, std::array<std::string_view, 2>> all;
    ElementView element;
    for (ElementReader reader(olds); reader.next(&element);) all[element.name][0] = element.value;
    for (ElementReader reader(news); reader.next(&element);) all[element.name][1] = element.value;
    Differences expected, found;
    for (const auto& [name, rows] : all) {
      if (rows[0] != rows[1]) expected.push_back({name, rows[0], rows[1]});
    }
    std::vector<ElementPair> pairs;
    append_differing_elements(olds, news, &pairs);
    for (const ElementPair& one : pairs) found.push_back({one.name, one.before, one.after});
    ASSERT_EQ(found, expected) << stamp;
    before = after;
  }
}

TEST(Collection, AnEditIsHandedOverAsSplices) {
  const std::string row = edit({}, {put("a", std::string(500, '1')), put("c", "3")}, terms(10));
  ElementChange change = put("b", "2");
  std::string room;
  size_t added = 0;
  const RowTaker take = [&](size_t bytes, const EditedCollection& edited, Splices splices) {
    EXPECT_EQ(edited.count, 3U);
    room.resize(bytes);
    write_spliced(row, splices, room);
    for (const Splice& splice : splices) added += splice.added.size();
    return true;
  };
  EXPECT_EQ(edit_collection(RowKind::kHash, *decode_row(row), {&change, 1}, terms(20), take).row,
            "");
  EXPECT_EQ(room, edit(row, {change}, terms(20)));
  EXPECT_LT(added, 100U);
}

}  // namespace
}  // namespace syntropy
