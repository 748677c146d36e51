// The last version of each archived row, from rows, patches and spools.
#include "tools/cli/backup/archived_rows.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "storage/engine/wal/value_patch.h"
#include "storage/row/changes/element_patch.h"
#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

class ArchivedRowsTest : public ::testing::Test {
 protected:
  static std::string row_key(std::string_view key) { return PartOwner{0, key}.head_key(); }

  void add(const BackupItem& item, size_t shard = 0) { ASSERT_TRUE(rows_.add(shard, item).ok()); }
  void append(const std::string& key, std::string_view before, std::string_view added) {
    const Splice splice{before.size(), 0, added};
    std::string patch(max_patch_bytes({&splice, 1}), '\0');
    patch.resize(write_patch(before, {&splice, 1}, patch.data()).bytes);
    add({BackupItem::Kind::kRangePatch, backup_row_name(key, before, before.size()), key, patch});
  }
  void add_chunk(size_t shard, uint32_t number, std::string_view name,
                 ElementChange::What what = ElementChange::What::kPut) {
    std::string chunk;
    append_spooled_change(&chunk, {name, what, {}});
    add({BackupItem::Kind::kSpool, 0, encode_spool_key({kSpoolPrefix, 1, number}), chunk}, shard);
  }
  Status finish() {
    std::string last_key;
    const auto saved_row = [&](std::string_view key) -> Result<std::string_view> {
      EXPECT_LT(std::exchange(last_key, key), key);
      return std::string_view(saved_[std::string(key)]);
    };
    const Status finished = rows_.finish(saved_row, [](auto...) { return Status(); });
    for (ArchivedRows::Cursor at = rows_.rows(); at.valid(); at.next())
      found_[std::string(at.row().key)] = at.row().value;
    return finished;
  }

  ArchivedRows rows_{std::make_unique<MemoryEngine>()};
  std::map<std::string, std::string> saved_;
  std::map<std::string, std::string> found_;
};

TEST_F(ArchivedRowsTest, PatchesOfKeysThatBeginAlikeStayApart) {
  using namespace std::string_literals;
  for (const std::string& tail : {"\xFF"s, ""s, "\0"s, "\0\0"s, "\0\xFF"s, "\1"s})
    saved_["\1\1" + tail] = tail;
  for (const std::string added : {"", "a"}) {
    for (const auto& [key, row] : saved_) append(key, row + added, added.empty() ? "a" : "b");
  }
  ASSERT_TRUE(finish().ok());
  for (const auto& [key, row] : saved_) EXPECT_EQ(found_[key], row + "ab");
}

TEST_F(ArchivedRowsTest, RowReplacesTheBackupsRowAndEarlierPatches) {
  const std::string key = row_key("k");
  saved_[key] = "saved";
  append(key, "saved", "1");
  add({.key = key, .value = "new"});
  append(key, "new", "2");
  ASSERT_TRUE(finish().ok());
  EXPECT_EQ(found_[key], "new2");
}

TEST_F(ArchivedRowsTest, PatchOfAnotherRowNamesItsKey) {
  saved_[row_key("cart")] = "other";
  append(row_key("cart"), "saved", "1");
  const Status finished = finish();
  EXPECT_TRUE(finished.is(StatusCode::kCorruption));
  EXPECT_NE(finished.message().find("cart"), std::string_view::npos);
}

// The encoded set of these ascending members. Each has the stamp of its place.
std::string set_of(const std::vector<std::string_view>& members) {
  CollectionBuilder builder;
  Version version{0, 1};
  for (const std::string_view name : members) {
    ++version.stamp;
    const RowView member{RowKind::kString, version, 0, {}};
    std::string encoded;
    encode_row(member, &encoded);
    builder.add(name, encoded, member);
  }
  std::string row;
  builder.finish(RowKind::kSet, version, {}, &row);
  return row;
}

std::string element_patch(std::string_view before, std::string_view after) {
  const std::string_view elements = encoded_elements(*decode_row(after));
  std::vector<ElementPair> changed;
  append_differing_elements(encoded_elements(*decode_row(before)), elements, &changed);
  const ElementPatch patch{after.substr(0, after.size() - elements.size()), changed};
  std::string bytes(patch.bytes(), '\0');
  patch.write(bytes.data());
  return bytes;
}

// So it is when an archive passes from an older node to a newer one, and back.
TEST_F(ArchivedRowsTest, ElementsAndRangesOfOneRowFollowEachOther) {
  const std::string key = row_key("set");
  const std::vector<std::string> rows = {set_of({"a"}), set_of({"a", "b"}), set_of({"a", "c", "d"}),
                                         set_of({"a", "c", "d", "e"})};
  saved_[key] = rows[0];
  const auto name = [&](size_t i) { return backup_row_name(key, rows[i], rows[i].size()); };
  const Splice splice{0, rows[1].size(), rows[2]};
  std::string ranges(max_patch_bytes({&splice, 1}), '\0');
  ranges.resize(write_patch(rows[1], {&splice, 1}, ranges.data()).bytes);
  add({BackupItem::Kind::kElementPatch, name(0), key, element_patch(rows[0], rows[1])});
  add({BackupItem::Kind::kRangePatch, name(1), key, ranges});
  add({BackupItem::Kind::kElementPatch, name(2), key, element_patch(rows[2], rows[3])});
  ASSERT_TRUE(finish().ok());
  EXPECT_EQ(found_[key], rows[3]);
}

TEST_F(ArchivedRowsTest, ElementsOfADamagedRowAreRefused) {
  const std::string key = row_key("set");
  const std::string& damaged = saved_[key] = set_of({"b", "a"});
  add({BackupItem::Kind::kElementPatch, backup_row_name(key, damaged, damaged.size()), key,
       element_patch(set_of({"a", "b"}), set_of({"a", "b", "c"}))});
  EXPECT_TRUE(finish().is(StatusCode::kCorruption));
}

TEST_F(ArchivedRowsTest, PendingSpoolOutlivesOnlyOlderRemovals) {
  const PartOwner owner{0, "set", RowKind::kSet};
  const SpoolHeader header{{7, 1}, 3, owner.kind, owner.head_key()};
  add_chunk(0, 1, "swept");
  add_chunk(0, 2, "deleted");
  add_chunk(0, 3, "popped", ElementChange::What::kRemove);
  add_chunk(1, 1, "of a spool without a header");
  add({BackupItem::Kind::kSpool, 0, encode_spool_key({kSpoolPrefix, 1, 0}),
       encode_spool_header(header)});
  add({.number = 6, .key = owner.part_key("swept")});
  add({.number = 8, .key = owner.part_key("deleted")});
  ASSERT_TRUE(finish().ok());
  std::string member;
  encode_row({RowKind::kString, header.version, 0, {}}, &member);
  EXPECT_EQ(found_, (decltype(found_){{owner.part_key("swept"), member},
                                      {owner.part_key("deleted"), ""},
                                      {owner.part_key("popped"), ""}}));
}

}  // namespace
}  // namespace syntropy
