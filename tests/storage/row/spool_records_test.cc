#include "storage/row/spool_records.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace syntropy {
namespace {

using namespace std::string_literals;
using What = ElementChange::What;

TEST(SpoolRecords, ChunkHasTheBytesOfItsCheck) {
  std::string chunk;
  append_spooled_change(&chunk, {"a", What::kRemove, {}});
  append_spooled_change(&chunk, {"b", What::kPut, "v"});
  EXPECT_EQ(chunk, "\x00\x01"s + "a\x01\x01" + "b\x01v");
}

TEST(SpoolRecords, ChunkIsReadBackWholeOrRefused) {
  std::string chunk;
  append_spooled_change(&chunk, {"field", What::kPut, "value", 77});
  std::vector<ElementChange> changes;
  ASSERT_TRUE(decode_spool_chunk(chunk, &changes).ok());
  ASSERT_EQ(changes.size(), 1U);
  EXPECT_EQ(changes[0].name, "field");
  EXPECT_EQ(changes[0].value, "value");
  EXPECT_EQ(changes[0].expires_at_ms, 77U);
  for (size_t bytes = 1; bytes < chunk.size(); ++bytes)
    EXPECT_FALSE(decode_spool_chunk(std::string_view(chunk).substr(0, bytes), &changes).ok());
  chunk[0] = 3;
  EXPECT_FALSE(decode_spool_chunk(chunk, &changes).ok());
}

TEST(SpoolRecords, HeaderNamesTheFirstRowOfACollection) {
  const PartOwner owner{3, "key", RowKind::kSortedSet};
  SpoolHeader header{{5, 6}, 7, owner.kind, owner.head_key()};
  const std::string bytes = encode_spool_header(header);
  const Result<SpoolHeader> read = decode_spool_header(bytes);
  ASSERT_TRUE(read.ok());
  EXPECT_EQ(read->owner(), owner);
  EXPECT_EQ(read->version, header.version);
  EXPECT_EQ(read->chunks, 7U);
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_spool_header(std::string_view(bytes).substr(0, size)).ok());
  header.kind = RowKind::kString;
  EXPECT_FALSE(decode_spool_header(encode_spool_header(header)).ok());
  header = {{5, 6}, 7, owner.kind, owner.part_key("member")};
  EXPECT_FALSE(decode_spool_header(encode_spool_header(header)).ok());
}

TEST(SpoolRecords, HeaderComesBeforeItsChunks) {
  const std::string header = encode_spool_key({kSpoolPrefix, 258, 0});
  EXPECT_EQ(header, "\x87\0\0\0\0\0\0\x01\x02\0\0\0\0"s);
  EXPECT_TRUE(decode_spool_key(header)->is_header());
  EXPECT_LT(header, encode_spool_key({kSpoolPrefix, 258, 1}));
  EXPECT_FALSE(decode_spool_key(encode_spool_key({kSortRunPrefix, 258, 0}))->is_header());
  EXPECT_FALSE(decode_spool_key(header + "x"));
}

}  // namespace
}  // namespace syntropy
