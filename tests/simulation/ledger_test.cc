// Which acknowledged writes the ledger lets a cluster give up.
#include "tests/simulation/ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/row/collection.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "tests/support/engine_helpers.h"

namespace syntropy::testing {
namespace {

constexpr Version kWriteVersion{1000, 1};

/// The ledger's verdict on one acknowledged write, if the owner of its slot lacks the row in the end
/// and has this purge watermark.
std::string verdict_on_missing_write(Write write, HlcStamp watermark,
                                     const std::set<std::string>& set_aside = {}) {
  write.key = "k";
  std::string row_key;
  std::string row;
  encode_row_key(0, write.key, {}, &row_key);
  encode_row({RowKind::kString, kWriteVersion, 0, "v"}, &row);
  MemoryEngine writer;
  EXPECT_TRUE(put(writer, row_key, row).ok());
  Ledger ledger;
  Ledger::Number number = 0;
  EXPECT_EQ(ledger.add(write, kWriteVersion.writer, writer, &number), "");
  ledger.acknowledge(number, 1);

  MemoryEngine owner;
  EXPECT_TRUE(put(owner, purged_record_key(), encode_u64(watermark)).ok());
  return ledger.check([&owner](const std::string&) { return &owner; }, set_aside);
}

/// The verdict on a write of "v", if the owner has `value` in a later version, and another shard was
/// flushed at that stamp.
std::string verdict_on_later_version(std::string_view value, HlcStamp flushed) {
  std::string row_key;
  encode_row_key(0, "k", {}, &row_key);
  MemoryEngine store;
  const auto put_row = [&](Version version, std::string_view payload) {
    std::string row;
    encode_row({RowKind::kString, version, 0, payload}, &row);
    EXPECT_TRUE(put(store, row_key, row).ok());
  };
  put_row(kWriteVersion, "v");
  Ledger ledger;
  Ledger::Number number = 0;
  Write write;
  write.key = "k";
  EXPECT_EQ(ledger.add(write, kWriteVersion.writer, store, &number), "");
  put_row({2 * kWriteVersion.stamp, 2}, value);
  write.key = "of another shard";
  write.kind = Write::Kind::kErase;
  (void)ledger.add_rowless(write, {flushed, UINT64_MAX});
  return ledger.check([&store](const std::string&) { return &store; }, {});
}

TEST(Ledger, OnlyAMoveToAFlushedShardGivesTheSameValueANewVersion) {
  const auto is_unknown = ::testing::HasSubstr("a row that nobody wrote");
  EXPECT_EQ(verdict_on_later_version("v", kWriteVersion.stamp), "");
  EXPECT_THAT(verdict_on_later_version("v", kWriteVersion.stamp - 1), is_unknown);
  EXPECT_THAT(verdict_on_later_version("other", kWriteVersion.stamp), is_unknown);
}

// The member "m" of the set "k" in a strict shard.
class LedgerOfElements : public ::testing::Test {
 protected:
  /// Stores the set at that stamp. It always has another member.
  void store(HlcStamp stamp, std::optional<HlcStamp> member) {
    CollectionBuilder builder;
    for (const auto& [name, added] : {std::pair("a", std::optional<HlcStamp>(1)), {"m", member}}) {
      std::string element;
      if (added) encode_row({RowKind::kString, {*added, 1}, 0, {}}, &element);
      if (added) builder.add(name, element, *decode_row(element));
    }
    std::string row_key;
    std::string row;
    encode_row_key(0, "k", {}, &row_key);
    builder.finish(RowKind::kSet, {stamp, 1}, {}, &row);
    ASSERT_TRUE(put(disk_.engine(), row_key, row).ok());
  }
  Ledger::Number write(Write::Kind kind, HlcStamp stamp) {
    Write write;
    write.kind = kind;
    write.key = std::string("k") + kElementBorder + "m";
    write.may_be_traceless = kind == Write::Kind::kErase;
    store(stamp, write.may_be_traceless ? std::nullopt : std::optional(stamp));
    Ledger::Number number = 0;
    EXPECT_EQ(ledger_.add(write, 1, disk_.engine(), &number), "");
    ledger_.acknowledge(number, stamp);
    return number;
  }
  std::string verdict() {
    return ledger_.check([this](const std::string&) { return &disk_.engine(); }, {});
  }

  MemoryDisk disk_{1, nullptr};
  Ledger ledger_;
};

TEST_F(LedgerOfElements, ARemovedElementMustStayAwayAndAnAddedOneMustStay) {
  write(Write::Kind::kPut, 10);
  write(Write::Kind::kErase, 20);
  EXPECT_EQ(verdict(), "");
  store(30, 10);
  EXPECT_THAT(verdict(), ::testing::HasSubstr("is lost: DEL"));
  write(Write::Kind::kPut, 40);
  store(50, std::nullopt);
  EXPECT_THAT(verdict(), ::testing::HasSubstr("is lost: SET"));
}

TEST_F(LedgerOfElements, AWriteIsDurableIfItsRemovalIs) {
  const Ledger::Number first = write(Write::Kind::kPut, 10);
  EXPECT_FALSE(ledger_.has(disk_, first, /*durable=*/true));
  write(Write::Kind::kErase, 20);
  ASSERT_TRUE(disk_.engine().sync().ok());
  const Ledger::Number last = write(Write::Kind::kPut, 30);
  EXPECT_TRUE(ledger_.has(disk_, first, /*durable=*/true));
  EXPECT_FALSE(ledger_.has(disk_, last, /*durable=*/true));
}

TEST_F(LedgerOfElements, APowerCutThatTakesTheLastWriteLosesNoRemovedOne) {
  const Ledger::Number first = write(Write::Kind::kPut, 10);
  write(Write::Kind::kErase, 20);
  const Ledger::Number last = write(Write::Kind::kPut, 30);
  const std::vector<Ledger::Number> held = ledger_.held(disk_.engine());
  store(20, std::nullopt);
  EXPECT_EQ(ledger_.lose_since(held, disk_.engine(), {}), 1U);
  EXPECT_FALSE(ledger_.write(first).lost);
  EXPECT_TRUE(ledger_.write(last).lost);
}

TEST_F(LedgerOfElements, ARemovedWriteIsLostWithTheLastDiskThatHasItsRemoval) {
  const Ledger::Number first = write(Write::Kind::kPut, 10);
  write(Write::Kind::kErase, 20);
  const std::vector<Ledger::Number> held = ledger_.held(disk_.engine());
  MemoryEngine empty;
  EXPECT_EQ(ledger_.lose_since(held, empty, {&disk_.engine()}), 0U);
  EXPECT_EQ(ledger_.lose_since(held, empty, {}), 2U);
  EXPECT_TRUE(ledger_.write(first).lost);
}

Write of_outsider() {
  Write write;
  write.as_outsider = true;
  return write;
}

// A shard purges without asking a node that it has forgotten.
TEST(Ledger, WriteOfAForgottenNodeThatTookOverMayBeGivenUpBelowTheWatermark) {
  EXPECT_EQ(verdict_on_missing_write(of_outsider(), kWriteVersion.stamp), "");
}

TEST(Ledger, NoOtherMissingWriteIsGivenUp) {
  const auto is_lost = ::testing::HasSubstr("an acknowledged write is lost");
  EXPECT_THAT(verdict_on_missing_write(of_outsider(), kWriteVersion.stamp - 1), is_lost);
  EXPECT_THAT(verdict_on_missing_write({}, kWriteVersion.stamp), is_lost);
}

TEST(Ledger, WriteThatLooksPurgedAfterALostDiskMustBeSetAside) {
  Write write;
  write.lost_watermark = kWriteVersion.stamp;
  EXPECT_EQ(verdict_on_missing_write(write, kWriteVersion.stamp, {"k"}), "");
  EXPECT_NE(verdict_on_missing_write(write, kWriteVersion.stamp), "");
  EXPECT_NE(verdict_on_missing_write({}, kWriteVersion.stamp, {"k"}), "");
}

TEST(Ledger, APutThatIsBackAfterALaterDeletionIsFound) {
  std::string row_key;
  encode_row_key(0, "k", {}, &row_key);
  MemoryEngine store;
  Ledger ledger;
  const auto store_row = [&](RowKind kind, Version version) {
    std::string row;
    encode_row({kind, version, 0, ""}, &row);
    EXPECT_TRUE(put(store, row_key, row).ok());
  };
  const auto note = [&](Write::Kind kind, TimeMs at) {
    Write write;
    write.kind = kind;
    write.key = "k";
    write.history.emplace_back();
    write.at = at;
    Ledger::Number number = 0;
    EXPECT_EQ(ledger.add(write, kWriteVersion.writer, store, &number), "");
    ledger.acknowledge(number, at);
  };
  store_row(RowKind::kString, kWriteVersion);
  note(Write::Kind::kPut, 1);
  store_row(RowKind::kTombstone, {kWriteVersion.stamp - 1, kWriteVersion.writer});
  note(Write::Kind::kErase, 2);
  EXPECT_EQ(ledger.find_returned(0, 0, store), "");
  store_row(RowKind::kString, kWriteVersion);
  EXPECT_THAT(ledger.find_returned(0, 0, store), ::testing::HasSubstr("a deleted key is back"));
}

}  // namespace
}  // namespace syntropy::testing
