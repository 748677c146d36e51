#include "server/protocol/rdb/rdb_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;
using Event = RdbReader::Event;

std::string bytes_of(std::initializer_list<int> bytes) {
  std::string text;
  for (const int byte : bytes) text.push_back(static_cast<char>(byte));
  return text;
}

std::string short_string(std::string_view text) {
  return bytes_of({static_cast<int>(text.size())}) + std::string(text);
}

std::string with_checksum(std::string file) {
  put_fixed64_le(&file, rdb_crc64(file));
  return file;
}

std::string file_of(const std::string& body, const std::string& magic = "REDIS0010") {
  return with_checksum(magic + body + "\xFF");
}

// What a file yields, fed in pieces; the last line is "end", "more" or an error.
std::vector<std::string> read(std::string_view file, size_t piece = 3, uint64_t most = 1000) {
  RdbReader reader(most);
  std::vector<std::string> lines;
  while (true) {
    const Result<Event> event = reader.next();
    if (!event.ok()) {
      lines.emplace_back(event.status().message());
      return lines;
    }
    if (*event == Event::kMore) {
      if (file.empty()) {
        lines.emplace_back("more");
        return lines;
      }
      reader.feed(file.substr(0, piece));
      file.remove_prefix(std::min(piece, file.size()));
      continue;
    }
    if (*event == Event::kEnd) {
      lines.emplace_back("end");
      return lines;
    }
    const RdbReader::Entry& entry = reader.entry();
    std::string line = std::to_string(entry.database) + " " + entry.type + " " + entry.key;
    if (*event == Event::kValue) line += "=" + entry.value.text;
    for (const ValueElement& element : entry.value.elements) {
      line += " " + element.name + ":" + element.value;
      if (element.expires_at_ms != 0) line += "@" + std::to_string(element.expires_at_ms);
    }
    if (entry.expires_at_ms) line += " until " + std::to_string(*entry.expires_at_ms);
    lines.push_back(line);
  }
}

TEST(RdbReader, YieldsStringsWithTheirDatabasesAndExpiries) {
  std::string body = "\xFA" + short_string("redis-ver") + short_string("7.0.15");
  body += "\xFE" + bytes_of({0}) + "\xFB" + bytes_of({2, 1});
  body += bytes_of({0}) + short_string("plain") + short_string("value");
  body += "\xFC";
  put_fixed64_le(&body, 1'700'000'000'123);
  body += "\xF8" + bytes_of({5});
  body += bytes_of({0}) + short_string("number") + bytes_of({0xC1, 0x39, 0x30});
  body += "\xFE" + bytes_of({9}) + "\xFD" + bytes_of({1, 0, 0, 0}) + "\xF9" + bytes_of({200});
  body += bytes_of({0}) + short_string("") + short_string("of no name");
  for (const size_t piece : {1, 2, 1000}) {
    EXPECT_THAT(read(file_of(body), piece),
                ElementsAre("0 string plain=value", "0 string number=12345 until 1700000000123",
                            "9 string =of no name until 1000", "end"));
  }
}

TEST(RdbReader, PassesOverOtherTypesAndNamesThem) {
  const std::string a = short_string("a");

  const std::string raw8(8, '8');

  const std::vector<std::pair<int, std::string>> values = {
      {7, bytes_of({0x81, 0, 0, 0, 0, 0, 0, 0, 1, 2, 5, 4}) + raw8 + bytes_of({3, 1, 2, 3, 4, 5}) +
              a + bytes_of({0})},

  };
  for (const auto& [type, value] : values) {
    const std::string body = bytes_of({type}) + short_string("other") + value + bytes_of({0}) +
                             short_string("next") + short_string("here");
    for (const size_t piece : {1, 5, 1000}) {
      EXPECT_THAT(read(file_of(body), piece),
                  ElementsAre("0 " + rdb_type_name(static_cast<uint8_t>(type)) + " other",
                              "0 string next=here", "end"))
          << type;
    }
  }
  const std::string functions = "\xF5" + short_string("#!lua") + "\xF7" + bytes_of({1, 2, 2, 0});
  EXPECT_THAT(read(file_of(functions)), ElementsAre("0 functions ", "0 module data ", "end"));
}

TEST(RdbReader, YieldsHashesAndSets) {
  const std::string a = short_string("a");
  const std::string body = bytes_of({4}) + short_string("h") + bytes_of({1}) + a + a +
                           bytes_of({2}) + short_string("s") + bytes_of({2}) + a +
                           short_string("b") + bytes_of({2}) + short_string("empty") +
                           bytes_of({0}) + bytes_of({0}) + short_string("next") +
                           short_string("here");
  for (const size_t piece : {1, 5, 1000}) {
    EXPECT_THAT(read(file_of(body), piece),
                ElementsAre("0 hash h= a:a", "0 set s= a: b:", "0 string next=here", "end"));
  }
  // One that is too large is passed over.
  const std::string large = bytes_of({4}) + short_string("h") + bytes_of({1}) + a +
                            bytes_of({0x44, 0}) + std::string(1024, 'x');
  EXPECT_THAT(read(file_of(large), 100, 1000),
              ElementsAre("0 hash with more than 1000 bytes in one piece h", "end"));
}

// What Redis 7.4 and Valkey 9 have beside older ones: fields that expire, and hints for clusters.
TEST(RdbReader, TakesWhatNewerServersAdd) {
  const std::string a = short_string("a");
  const std::string b = short_string("b");
  const std::string time = bytes_of({0, 1, 0, 0, 0, 0, 0, 0});
  const std::string far = bytes_of({0x81, 0, 0, 1, 0, 0, 0, 0, 0});
  const std::string triplet =
      short_string(bytes_of({16, 0, 0, 0, 3, 0, 0x81, 'a', 2, 0x81, 'a', 2, 0xC1, 0, 2, 0xFF}));
  const std::string redis = "REDIS0012";
  const std::string valkey = "VALKEY080";
  struct Case {
    std::string magic;
    int type;
    std::string value;
  };
  const std::vector<Case> cases = {
      {redis, 22, bytes_of({2}) + far + a + a + bytes_of({0}) + b + a},
      {redis, 23, triplet},
      {redis, 24, time + bytes_of({2, 1}) + a + a + bytes_of({0}) + b + a},
      {redis, 25, time + triplet},
      {valkey, 22, bytes_of({1}) + a + a + time},
  };
  for (const Case& one : cases) {
    const std::string body = "\xFE" + bytes_of({0}) + "\xF4" + bytes_of({5, 2, 0x40, 1}) +
                             bytes_of({one.type}) + short_string("h") + one.value + bytes_of({0}) +
                             short_string("next") + short_string("here");
    for (const size_t piece : {1, 5, 1000}) {
      EXPECT_THAT(read(file_of(body, one.magic), piece),
                  ElementsAre(StartsWith("0 hash h= a:a@"), "0 string next=here", "end"))
          << one.magic << " " << one.type;
    }
  }
}

TEST(RdbReader, PassesOverArraysLongStringsAndWhatModulesKeepWithAKey) {
  const std::string array = bytes_of({28}) + short_string("a") + bytes_of({2, 1, 7, 0, 3}) +
                            short_string("x") + bytes_of({9, 1}) + std::string(8, '8');
  const std::string text =
      bytes_of({0}) + short_string("t") + bytes_of({0x44, 0}) + std::string(1024, 'x');
  const std::string with_metadata = "\xFD" +
                                    bytes_of({1, 0, 0, 0, 0xF3, 1, 9, 9, 9, 9, 2, 5, 0, 0}) +
                                    short_string("k") + short_string("v");
  for (const size_t piece : {1, 5, 2000}) {
    EXPECT_THAT(read(file_of(array + text + with_metadata, "REDIS0014"), piece),
                ElementsAre("0 array a", "0 string of more than 1000 bytes t", "0 module data ",
                            "0 string k=v until 1000", "end"));
  }
}

TEST(RdbReader, YieldsACollectionAboveItsLimitInPieces) {
  std::string list = bytes_of({1}) + short_string("l") + bytes_of({0x43, 0xE8});
  for (int i = 0; i < 1000; ++i) list += short_string("element " + std::to_string(i));
  RdbReader reader(/*most_bytes=*/100, /*piece_bytes=*/2000);
  reader.feed(file_of(list));
  int count = 0;
  while (count < 1000) {
    ASSERT_EQ(*reader.next(), Event::kValue);
    EXPECT_EQ(reader.entry().is_first, count == 0);
    EXPECT_LT(reader.entry().value.elements.size(), 20u);
    for (const ValueElement& element : reader.entry().value.elements)
      ASSERT_EQ(element.name, "element " + std::to_string(count++));
    EXPECT_EQ(reader.entry().is_last, count == 1000);
  }
  EXPECT_EQ(*reader.next(), Event::kEnd);
}

TEST(RdbReader, ReadsVersionsWithoutAChecksumAndFilesThatTellNone) {
  const std::string body = bytes_of({0}) + short_string("k") + short_string("v");
  EXPECT_THAT(read("REDIS0004" + body + "\xFF"), ElementsAre("0 string k=v", "end"));
  EXPECT_THAT(read("REDIS0011" + body + "\xFF" + std::string(8, '\0')),
              ElementsAre("0 string k=v", "end"));
}

TEST(RdbReader, LeavesWhatComesBehindTheEnd) {
  RdbReader reader(1000);
  reader.feed(file_of({}) + "*1\r\n");
  EXPECT_EQ(*reader.next(), Event::kEnd);
  EXPECT_EQ(reader.rest(), "*1\r\n");
  EXPECT_EQ(*reader.next(), Event::kEnd);
}

TEST(RdbReader, AnExpiryBeyondTheEndOfTimeIsLongAgoAsInRedis) {
  const std::string body =
      "\xFC" + std::string(8, '\xFF') + bytes_of({0}) + short_string("k") + short_string("v");
  EXPECT_THAT(read(file_of(body)), ElementsAre("0 string k=v until -1", "end"));
}

TEST(RdbReader, EveryPrefixOfAFileWantsMore) {
  const std::string file =
      file_of(bytes_of({4}) + short_string("h") + bytes_of({1}) + short_string("f") +
              short_string("v") + bytes_of({0}) + short_string("k") + short_string("v"));
  for (size_t size = 0; size < file.size(); ++size) {
    EXPECT_EQ(read(file.substr(0, size)).back(), "more") << size;
  }
}

TEST(RdbReader, SaysWhereAFileIsDamaged) {
  EXPECT_THAT(read("RODIS0010").back(), HasSubstr("not an RDB file"));
  EXPECT_THAT(read("REDIS00x0").back(), HasSubstr("no version"));
  EXPECT_THAT(read("REDIS0015").back(), HasSubstr("version is 15; up to 14"));
  EXPECT_THAT(read("REDIS0080").back(), HasSubstr("version is 80"));
  EXPECT_THAT(read("VALKEY081").back(),
              HasSubstr("version is 81; up to 14 are read, and Valkey's 80"));
  EXPECT_THAT(read("VALKEY011").back(), HasSubstr("version is 11"));
  EXPECT_THAT(read("VALUES080").back(), HasSubstr("not an RDB file"));
  // Another meaning there, or none yet.
  EXPECT_THAT(read(file_of(bytes_of({24}), "VALKEY080")).back(), HasSubstr("of unknown size"));
  EXPECT_THAT(read(file_of("\xF3", "VALKEY080")).back(), HasSubstr("slots were moving"));
  EXPECT_THAT(read(file_of(bytes_of({99}))).back(), HasSubstr("at byte 9: unknown type 99"));
  EXPECT_THAT(read(file_of(bytes_of({6}))).back(), HasSubstr("of unknown size"));
  EXPECT_THAT(read(file_of(bytes_of({0, 0xC4}))).back(), HasSubstr("a length is ill-formed"));
  EXPECT_THAT(read(file_of(bytes_of({0, 0xC3, 1, 5, 9}))).back(), HasSubstr("decompress"));
  EXPECT_THAT(read(file_of(bytes_of({0, 0x80, 0, 0, 4, 0}))).back(),
              HasSubstr("1024 bytes, above the 1000"));
  EXPECT_THAT(read(file_of(bytes_of({7, 1, 'm', 1, 9}))).back(), HasSubstr("module"));
  EXPECT_THAT(read(file_of("\xFE" + bytes_of({0x81, 0, 0, 0, 1, 0, 0, 0, 0}))).back(),
              HasSubstr("invalid database number 4294967296"));
  std::string damaged = file_of(bytes_of({0}) + short_string("k") + short_string("v"));
  damaged[11] ^= 1;
  EXPECT_THAT(read(damaged).back(), HasSubstr("checksum"));
}

}  // namespace
}  // namespace syntropy
