#include "storage/row/collection.h"

#include <gtest/gtest.h>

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

EditTerms terms(HlcStamp stamp, WriterId writer = 1, bool has_copies = true) {
  EditTerms terms;
  terms.version = {stamp, writer};
  terms.now_ms = kNowMs;
  terms.has_copies = has_copies;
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
  // docs/row-format.md
  const std::string row = edit({}, {put("f", "v")}, terms(3, 2, /*has_copies=*/false));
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
      expire_collection(*decode_row(row), {20, 1}, kNowMs + 15, /*has_copies=*/true);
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

// A single change may take a shorter way than several.
TEST(Collection, OneChangeGivesTheBytesThatTheSameChangeGivesTwice) {
  SeededRandom random(1);
  for (int history = 0; history < 500; ++history) {
    std::string row;
    EditTerms now = terms(100, 1, random.one_in(2));
    for (int step = 0; step < 40; ++step) {
      ++now.version.stamp;
      if (random.one_in(history % 2 == 0 ? 10 : 1)) now.version.writer = 1 + random.below(30);
      if (random.one_in(20)) now.has_copies = !now.has_copies;
      if (random.one_in(5)) now.settled = now.version.stamp - 1;
      if (random.one_in(30)) now.cleared = all_up_to(now.version.stamp - 1 - random.below(3));
      now.unheard = random.one_in(20) ? now.version.stamp - 1 : 0;
      const std::string name(random.below(4) * 60, static_cast<char>('a' + random.below(3)));
      const std::string value(random.below(3) * 100, 'v');
      ElementChange change = put(name, value, random.one_in(40) ? 2 * kNowMs : 0);
      if (random.one_in(3)) change.what = random.one_in(5) ? What::kRemove : What::kAdd;
      const std::string twice = edit(row, {change, change}, now);
      row = edit(row, {change}, now);
      ASSERT_EQ(to_hex(row), to_hex(twice)) << history << ' ' << step;
      if (row.empty() || !random.one_in(20)) continue;
      ++now.version.stamp;
      row = expire_collection(*decode_row(row), now.version, 3 * kNowMs, now.has_copies);
    }
  }
}

}  // namespace
}  // namespace syntropy
