#include "storage/base/shell_quote.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

TEST(ShellQuote, PlainWordsStayBare) {
  EXPECT_EQ(shell_quote("redis://db-1.example:7379/0"), "redis://db-1.example:7379/0");
  EXPECT_EQ(shell_quote_path("/var/lib/syntropy"), "/var/lib/syntropy");
}

TEST(ShellQuote, WhatAShellWouldSplitOrExpandIsQuoted) {
  EXPECT_EQ(shell_quote(""), "''");
  EXPECT_EQ(shell_quote("[::1]:7379"), "'[::1]:7379'");
  EXPECT_EQ(shell_quote("~"), "'~'");
  EXPECT_EQ(shell_quote("=ls"), "'=ls'");
  EXPECT_EQ(shell_quote("it's $x"), R"('it'\''s $x')");
  EXPECT_EQ(shell_quote("B\xc3\xbcro"), "'B\xc3\xbcro'");
}

TEST(ShellQuote, ControlCharactersAreEscaped) {
  EXPECT_EQ(shell_quote("a\nb"), R"($'a\012b')");
  EXPECT_EQ(shell_quote("\x1b'\\\x7f"), R"($'\033\047\134\177')");
}

TEST(ShellQuote, APathIsNeverAnOption) { EXPECT_EQ(shell_quote_path("-r f"), "'./-r f'"); }

}  // namespace
}  // namespace syntropy
