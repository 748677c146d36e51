// Hashes and sets in every encoding that redis-server 2.4 to 8.4 and Valkey 9 write. Payloads of
// redis-server 7.0.15 are its own; the others are built from the documented formats.
#include "server/protocol/rdb/rdb_value.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include "server/protocol/rdb/packed_lists.h"
#include "server/protocol/rdb/rdb_stream.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

using ::testing::HasSubstr;

constexpr size_t kNoLimit = 512 << 20;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr bool kIsSanitized = true;
#else
constexpr bool kIsSanitized = false;
#endif

std::string from_hex(std::string_view hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  }
  return bytes;
}

/// "hash a=1 b=2@1000", "set a b"
std::string shown(const Result<ValueContent>& value) {
  if (!value.ok()) return std::string(value.status().message());
  std::string text = value->type == ValueShape::kHash ? "hash" : "set";
  for (const ValueElement& element : value->elements) {
    text += " " + element.name;
    if (value->type == ValueShape::kHash) text += "=" + element.value;
    if (element.expires_at_ms != 0) text += "@" + std::to_string(element.expires_at_ms);
  }
  return text;
}

std::string blob(std::string_view bytes) {
  std::string out;
  append_rdb_length(&out, bytes.size());
  return out.append(bytes);
}

TEST(RdbValue, ReadsPayloadsOfRedis) {
  const auto decoded = [](std::string_view hex) {
    const std::string payload = from_hex(hex);
    EXPECT_TRUE(verify_dump_payload(payload).ok());
    return shown(decode_dump_value(payload, kNoLimit));
  };
  EXPECT_EQ(decoded("100d0d0000000200816602817602ff0a0020f13d442354089d"), "hash f=v");
  EXPECT_EQ(decoded("020101610a006296e97e44d21a6d"), "set a");
  EXPECT_EQ(decoded("0b0a020000000100000001000a00056f61290c490534"), "set 1");
}

TEST(RdbValue, ReadsEveryEncoding) {
  const std::string f = "\1f";
  const std::string v = "\1v";
  const std::string time = from_hex("0068e5cf8b010000");  // 1700000000000
  const std::string never(8, '\xFF');
  const std::string listpack = from_hex("0d0000000200816602817602ff");
  const std::string ziplist = from_hex(
      "110000000d00000002000001660301"
      "76ff");
  const std::string triplet = from_hex("170000000300816602817602f40068e5cf8b01000009ff");
  struct Case {
    uint8_t type;
    std::string body;
    std::string expected;
    bool valkey = false;
  };
  const std::vector<Case> cases = {
      {2, "\2" + f + v, "set f v"},
      {4, "\1" + f + v, "hash f=v"},
      {9,
       blob(from_hex("0101660100"
                     "76ff")),
       "hash f=v"},
      {11, blob(from_hex("0200000002000000ffff0300")), "set -1 3"},
      {13, blob(ziplist), "hash f=v"},
      {16, blob(listpack), "hash f=v"},
      {20, blob(listpack), "set f v"},
      {22, "\1" + from_hex("810000018bcfe56800") + f + v, "hash f=v@1700000000000"},
      {23, blob(triplet), "hash f=v@1700000000000"},
      {24, time + "\2" + "\1" + f + v + std::string(1, '\0') + "\1g" + v,
       "hash f=v@1700000000000 g=v"},
      {25, time + blob(triplet), "hash f=v@1700000000000"},
      {22, "\2" + f + v + time + "\1g" + v + never, "hash f=v@1700000000000 g=v", true},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(shown(read_rdb_value(one.type, one.body, kNoLimit, one.valkey)), one.expected)
        << int{one.type};
    for (size_t size = 0; size < one.body.size(); ++size) {
      EXPECT_FALSE(read_rdb_value(one.type, one.body.substr(0, size), kNoLimit, one.valkey).ok())
          << int{one.type} << " " << size;
    }
  }
}

TEST(RdbValue, WhatIsWrittenIsRead) {
  ValueContent hash{ValueShape::kHash, {}, {{"a", "1", 0}, {"b", std::string(100, 'x'), 0}}};
  EXPECT_EQ(encode_dump_value(hash).front(), 4);
  EXPECT_EQ(shown(decode_dump_value(encode_dump_value(hash), kNoLimit)), shown(hash));
  hash.elements[0].expires_at_ms = 1'700'000'000'000;
  hash.elements.push_back({"c", "", 1'700'000'000'500});
  EXPECT_EQ(encode_dump_value(hash).front(), 24);
  EXPECT_EQ(shown(decode_dump_value(encode_dump_value(hash), kNoLimit)), shown(hash));
  const ValueContent set{ValueShape::kSet, {}, {{"a", {}, 0}, {"-5", {}, 0}}};
  EXPECT_EQ(shown(decode_dump_value(encode_dump_value(set), kNoLimit)), "set a -5");
}

TEST(RdbValue, ATypeThatRedisLacksTravelsWithItsName) {
  for (const ValueContent& value : {ValueContent{ValueShape::kHash, {}, {{"a", "1"}}, {}, "mine"},
                                    ValueContent{ValueShape::kString, "state", {}, {}, "mine"}}) {
    const Result<ValueContent> read = decode_dump_value(encode_dump_value(value), kNoLimit);
    ASSERT_TRUE(read.ok());
    EXPECT_EQ(shown(read), shown(value));
    EXPECT_EQ(read->own_type, "mine");
  }
  for (const char* const content : {"\xc8", "\xc8\4mi", "\xc8\4mine", "\xc8\1x\xc8\1x\2\1\1x"}) {
    const Status refusal = decode_dump_value(seal_dump_payload(content), kNoLimit).status();
    EXPECT_THAT(std::string(refusal.message()), HasSubstr("unknown type 200"));
  }
}

TEST(RdbValue, RefusesWhatNoServerWrites) {
  const auto refusal = [](uint8_t type, const std::string& body, size_t most = kNoLimit) {
    return std::string(read_rdb_value(type, body, most).status().message());
  };
  EXPECT_THAT(refusal(2, "\2\1a\1a"), HasSubstr("twice"));
  EXPECT_THAT(refusal(2, "\1\1ab"), HasSubstr("left over"));
  EXPECT_THAT(refusal(2, from_hex("80ffffffff0161")), HasSubstr("elements is invalid"));
  EXPECT_THAT(refusal(4, "\1\1a\3abc", 3), HasSubstr("longer than"));
  EXPECT_THAT(refusal(16, blob(from_hex("0a0000000100816602ff"))), HasSubstr("truncated"));
  EXPECT_THAT(refusal(7, "x"), HasSubstr("which is not supported"));
  EXPECT_THAT(std::string(decode_dump_value(seal_dump_payload(std::string("\2\0", 2)), kNoLimit)
                              .status()
                              .message()),
              HasSubstr("no elements"));
}

TEST(RdbValue, APayloadSaysTheVersionThatItsTypeNeeds) {
  ValueContent hash{ValueShape::kHash, {}, {{"a", "1", 0}}};
  const auto version = [&] { return *(encode_dump_value(hash).rbegin() + 9); };
  EXPECT_EQ(version(), 10);
  hash.elements[0].expires_at_ms = 1;
  EXPECT_EQ(version(), 12);
}

TEST(RdbValue, AStreamWhoseStoredLengthIsOffHasItsEntries) {
  for (const uint64_t stored : {0, 5}) {
    std::string body = "\1";
    RdbStreamNodes nodes(&body);
    nodes.add({{1, 1}, {"f", "v"}});
    nodes.finish();
    for (const uint64_t number : std::vector<uint64_t>{stored, 1, 1, 0})
      append_rdb_length(&body, number);
    const Result<ValueContent> value = read_rdb_value(15, body, kNoLimit);
    ASSERT_TRUE(value.ok()) << value.status().message();
    EXPECT_EQ(value->stream.entries.size(), 1u);
    EXPECT_GE(value->stream.entries_added, 1u);
  }
}

// Unpacked, each of these would take more than 200 MiB before its fault shows.
TEST(RdbValue, ManyCompressedElementsAreRefusedBeforeTheyAreUnpacked) {
  const auto peak_mib = [] {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    return usage.ru_maxrss >> 10;
  };
  const auto packed = [](std::initializer_list<uint64_t> head, int zeros) {
    ListpackWriter listpack;
    for (const uint64_t number : head) listpack.number(number);
    for (int i = 0; i < zeros; ++i) listpack.number(0);
    std::string compressed;
    append_rdb_string(&compressed, listpack.finish());
    return compressed;
  };
  const std::string many = packed({}, 3'000'000);
  const std::string node = packed({1, 0, 0, 0, 0, 1, 1, 2'500'000}, 5'000'001);
  const int64_t before = peak_mib();
  EXPECT_THAT(shown(read_rdb_value(20, many, kNoLimit)), HasSubstr("twice"));
  EXPECT_THAT(shown(read_rdb_value(18, "\1\2" + many + "x", kNoLimit)), HasSubstr("left over"));
  EXPECT_THAT(shown(read_rdb_value(19, "\1" + blob(std::string(16, '\0')) + node, kNoLimit)),
              HasSubstr("truncated"));
  // A sanitizer keeps what is freed.
  if (!kIsSanitized) {
    EXPECT_LT(peak_mib() - before, 120);
  }
}

}  // namespace
}  // namespace syntropy
