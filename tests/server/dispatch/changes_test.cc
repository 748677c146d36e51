// What counts as a change of the data (INFO, rdb_changes_since_last_save). The numbers are those of
// redis-server 7.0.15.
#include <gtest/gtest.h>

#include "tests/server/test_node.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

struct ChangeCase {
  std::string before;  // what was done, one command a line
  std::string command;
  uint64_t changes;
};

class ChangesTest : public ::testing::Test {
 protected:
  uint64_t count(const ChangeCase& c) {
    node_.exchange(session_, "FLUSHALL\r\n" + c.before);
    const uint64_t before = node_.stat(kChanges);
    node_.exchange(session_, c.command + "\r\n");
    return node_.stat(kChanges) - before;
  }

  TestNode node_;
  Session& session_ = node_.connect();
};

TEST_F(ChangesTest, WhatStaysAsItWasIsNone) {
  const std::string bit = "SETBIT a 5 1\r\n";
  const std::string one = "SET a 1\r\n";
  for (const ChangeCase& c :
       std::vector<ChangeCase>{{bit, "SETBIT a 5 1", 0},
                               {bit, "SETBIT a 5 0", 1},
                               {bit, "SETBIT a 300 0", 1},
                               {"", "SETBIT a 5 0", 1},
                               {one, "BITFIELD a SET u8 0 49", 0},
                               {one, "BITFIELD a SET u8 0 50 SET u8 0 49", 2},
                               {one, "BITFIELD a INCRBY u8 80 0", 1},
                               {one, "BITFIELD a OVERFLOW FAIL INCRBY u8 80 300", 0},
                               {one, "BITFIELD a GET u8 0", 0},
                               {one, "SETRANGE a 1 \"\"", 0},
                               {one, "SETNX a 2", 0},
                               {one, "SET a 2 NX", 0},
                               {one, "MSETNX a 1 b 2", 0},
                               {one, "GETEX a", 0},
                               {one, "GETEX a PERSIST", 0},
                               {one, "PERSIST a", 0},
                               {one, "EXPIRE a 100 XX", 0},
                               {one, "COPY a a2 DB 0", 1},
                               {one, "RENAME a a", 0},
                               {"", "DEL a", 0},
                               {"", "GETDEL a", 0},
                               {"", "EXPIRE a 100", 0},
                               {"", "MOVE a 1", 0},
                               {"", "BITOP AND d a b", 0},
                               {"", "FLUSHALL", 0}}) {
    EXPECT_EQ(count(c), c.changes) << c.before << c.command;
  }
}

TEST_F(ChangesTest, EachKeyIsOne) {
  const std::string three = "MSET a 1 b 2 c 3\r\n";
  for (const ChangeCase& c :
       std::vector<ChangeCase>{{"", "MSET a 1 b 2 c 3", 3},
                               {three, "DEL a b nosuch", 2},
                               {three, "UNLINK a b c", 3},
                               {three, "FLUSHDB", 3},
                               {three, "FLUSHALL", 3},
                               {three, "RENAME a b", 1},
                               {three, "RENAMENX a d", 1},
                               {three, "MOVE a 1", 1},
                               {three, "SET a 1", 1},
                               {three, "INCRBY a 0", 1},
                               {three, "APPEND a \"\"", 1},
                               {three, "EXPIRE a 100", 1},
                               {three, "EXPIRE a -1", 1},
                               {three, "SWAPDB 0 1", 1},
                               {three, "MULTI\r\nSET a 2\r\nDEL nosuch\r\nDEL b c\r\nEXEC", 3}}) {
    EXPECT_EQ(count(c), c.changes) << c.before << c.command;
  }
}

}  // namespace
}  // namespace syntropy
