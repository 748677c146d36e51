#include "storage/log/log_record.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

std::string two_items() {
  LogRecordBuilder builder;
  builder.add_row("key", "value");
  builder.add_patch("other", "patch", 5);
  return *builder.take();
}

Status read_all_items(std::string_view records) {
  LogRecordReader reader(records);
  LogItem item;
  Result<bool> more = reader.next(&item);
  while (more.ok() && *more) more = reader.next(&item);
  return more.status();
}

TEST(LogRecord, CheckVector) {
  LogRecordBuilder builder;
  builder.add_row("\xff", "X");
  EXPECT_EQ(*builder.take(), std::string("\x05\0\0\0\x01\x01\xff\x01X", 9));
  EXPECT_TRUE(builder.empty());
}

TEST(LogRecord, ReadsWhatWasBuilt) {
  const std::string records = two_items() + two_items();
  LogRecordReader reader(records);
  LogItem item;
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(*reader.next(&item));
    EXPECT_FALSE(item.is_patch());
    EXPECT_EQ(item.row_key, "key");
    EXPECT_EQ(item.row_value, "value");
    ASSERT_TRUE(*reader.next(&item));
    EXPECT_EQ(item.row_key, "other");
    EXPECT_EQ(item.row_value, "patch");
    EXPECT_EQ(item.whole_hash, 5U);
  }
  EXPECT_FALSE(*reader.next(&item));
}

TEST(LogRecord, OnlyWholeRecordsCount) {
  const std::string record = two_items();
  const std::string records = record + record;
  for (size_t cut = 0; cut <= records.size(); ++cut) {
    const size_t whole = cut / record.size() * record.size();
    EXPECT_EQ(*whole_log_records(std::string_view(records).substr(0, cut)), whole) << cut;
  }
}

// Within a record of the right size.
TEST(LogRecord, RefusesItemsThatAreCutShort) {
  constexpr size_t kFirstItemBytes = 11;
  const std::string record = two_items();
  for (size_t body = 1; kLogRecordHeaderBytes + body < record.size(); ++body) {
    std::string shorter = record.substr(0, kLogRecordHeaderBytes + body);
    store_le<uint32_t>(shorter.data(), static_cast<uint32_t>(body));
    EXPECT_EQ(read_all_items(shorter).ok(), body == kFirstItemBytes) << body;
  }
}

TEST(LogRecord, RefusesAnItemThatItDoesNotKnow) {
  std::string record = two_items();
  record[kLogRecordHeaderBytes] = 9;
  EXPECT_TRUE(read_all_items(record).is(StatusCode::kCorruption));
}

TEST(LogRecord, RefusesAPatchWithoutAHash) {
  std::string record = two_items();
  record[record.size() - sizeof(uint64_t)] = 0;
  EXPECT_TRUE(read_all_items(record).is(StatusCode::kCorruption));
}

TEST(LogRecord, RefusesWhatIsNone) {
  EXPECT_FALSE(log_record_size(std::string(4, '\0')).ok());
  EXPECT_FALSE(log_record_size("\xff\xff\xff\xff").ok());
  EXPECT_FALSE(read_all_items("abc").ok());
}

}  // namespace
}  // namespace syntropy
