// The check vectors are those of the formats' documentation, and payloads of redis-server 7.0.15.
#include "server/protocol/rdb/packed_lists.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace syntropy {
namespace {

template <PackedForm kForm>
Result<std::vector<std::string>> read_all(std::string_view bytes) {
  PackedReader reader(kForm, bytes);
  std::vector<std::string> texts;
  while (std::optional<std::string> text = reader.next()) texts.push_back(*std::move(text));
  if (!reader.status().ok()) return reader.status();
  return texts;
}
constexpr auto read_listpack = read_all<PackedForm::kListpack>;
constexpr auto read_ziplist = read_all<PackedForm::kZiplist>;
constexpr auto read_intset = read_all<PackedForm::kIntset>;
constexpr auto read_zipmap = read_all<PackedForm::kZipmap>;

using ::testing::ElementsAre;

std::string from_hex(std::string_view hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  }
  return bytes;
}

using Read = Result<std::vector<std::string>> (*)(std::string_view);

struct Vector {
  const char* name;
  Read read;
  std::string bytes;
  std::vector<std::string> texts;
};

std::vector<Vector> vectors() {
  return {
      {"listpack",
       read_listpack,
       from_hex("130000000400816602817602816e02c3e802ff"),
       {"f", "v", "n", "1000"}},
      {"numbers in a listpack",
       read_listpack,
       from_hex("2900000007007f01dfff02f1e8fd03f2ffff7f04f30000008005f4ffffff"
                "ffffffff7f09f1008003ff"),
       {"127", "-1", "-536", "8388607", "-2147483648", "9223372036854775807", "-32768"}},
      {"ziplist",
       read_ziplist,
       from_hex("23000000"
                "1e000000"
                "0400"
                "00e0ffffffffffffff7f"
                "0ad0ffff0000"
                "06c0fc3f"
                "04c03f00"
                "ff"),
       {"9223372036854775807", "65535", "16380", "63"}},
      {"texts in a ziplist",
       read_ziplist,
       from_hex("1f000000"
                "17000000"
                "0200"
                "000b6f6e652d656c656d656e74"
                "0d05656c656d32"
                "ff"),
       {"one-element", "elem2"}},
      {"small numbers in a ziplist",
       read_ziplist,
       from_hex("1700000011000000040000f102fd02feff03f0000080ff"),
       {"0", "12", "-1", "-8388608"}},
      {"intset",
       read_intset,
       from_hex("0400000003000000fcff0000fdff0000feff0000"),
       {"65532", "65533", "65534"}},
      {"zipmap",
       read_zipmap,
       from_hex("02064d4b4431473601003205594e4e584b040046375449ff"),
       {"MKD1G6", "2", "YNNXK", "F7TI"}},
      {"zipmap with free bytes", read_zipmap, from_hex("010161020362632e2e2eff"), {"a", "bc"}},
  };
}

TEST(PackedLists, AreReadAsDocumented) {
  for (const Vector& vector : vectors()) {
    const auto texts = vector.read(vector.bytes);
    ASSERT_TRUE(texts.ok()) << vector.name;
    EXPECT_EQ(*texts, vector.texts) << vector.name;
  }
}

TEST(PackedLists, WhatIsCutShortOrHasMoreBehindItIsRefused) {
  for (const Vector& vector : vectors()) {
    for (size_t size = 0; size < vector.bytes.size(); ++size) {
      EXPECT_FALSE(vector.read(vector.bytes.substr(0, size)).ok()) << vector.name << " " << size;
    }
    EXPECT_FALSE(vector.read(vector.bytes + "x").ok()) << vector.name;
  }
}

TEST(PackedLists, LyingLengthsAreRefused) {
  EXPECT_FALSE(read_intset(from_hex("02000000ffffffff0100")).ok());
  EXPECT_FALSE(read_intset(from_hex("03000000010000000100ff")).ok());
  EXPECT_FALSE(read_listpack(from_hex("0c0000000100f0ffffffff61ff")).ok());
  EXPECT_FALSE(read_listpack(from_hex("0a0000000200816102ff")).ok());
  EXPECT_FALSE(read_zipmap(from_hex("01fe"
                                    "ffffff7f"
                                    "61ff"))
                   .ok());
}

}  // namespace
}  // namespace syntropy
