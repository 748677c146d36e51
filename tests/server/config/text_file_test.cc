#include "server/config/text_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/config/load.h"
#include "server/config/rewrite.h"
#include "server/config/secrets.h"
#include "tests/server/config/temp_dir.h"

namespace syntropy {
namespace {

std::string widened(std::u32string_view text, size_t unit_bytes, bool is_big_endian) {
  std::string bytes;
  for (const char32_t unit : text) {
    for (size_t i = 0; i < unit_bytes; ++i) {
      bytes += static_cast<char>(unit >> 8 * (is_big_endian ? unit_bytes - 1 - i : i));
    }
  }
  return bytes;
}

/// The ASCII lines, with each line end and in each encoding.
std::vector<std::string> ways_to_save(const std::vector<std::string>& lines) {
  std::vector<std::string> files;
  for (const char* end : {"\n", "\r\n", "\r", "\v", "\f", "\u0085", "\u2028", "\u2029"}) {
    std::string text;
    for (const std::string& line : lines) text += line + end;
    files.push_back(text);
    files.push_back(std::string(kByteOrderMark) + text);
    if (static_cast<unsigned char>(*end) >= 0x80) continue;
    const std::u32string wide(text.begin(), text.end());
    for (const size_t unit_bytes : {2, 4}) {
      for (const bool is_big_endian : {false, true}) {
        files.push_back(widened(U"\uFEFF" + wide, unit_bytes, is_big_endian));
      }
    }
  }
  return files;
}

std::string password_of(const std::string& text) {
  const Result<Config> config = load_config_text(text, "/x.conf");
  return config.ok() ? config->security.require_pass : std::string(config.status().message());
}

TEST(TextFile, ACommentNeverHidesThePassword) {
  const TempDir dir;
  for (const std::string& text : ways_to_save({"# ours", "", "requirepass pw", "hz 5"})) {
    EXPECT_EQ(password_of(text), "pw") << ::testing::PrintToString(text);
    EXPECT_EQ(password_of("include " + dir.write("part.conf", text)), "pw");
  }
  EXPECT_EQ(password_of("hz 5\n  # ours\u2028requirepass pw\n"), "pw");
  EXPECT_EQ(password_of("hz 5\n# ours\rrequirepass pw"), "pw");
  EXPECT_EQ(password_of("hz 5\n\xef\xbb\xbf# a second file\nrequirepass pw\n"), "pw");
  EXPECT_EQ(password_of(std::string("# ours\0requirepass pw", 21)),
            "/x.conf:1: the line holds a NUL byte");
}

TEST(TextFile, AValueKeepsItsCharacters) {
  EXPECT_EQ(password_of("# ours\nrequirepass a\u2028b\u0085c\n"), "a\u2028b\u0085c");
  const std::u32string text = {U'\uFEFF', U'\u00e9', U'\u20ac', 0xD83D, 0xDE00};
  EXPECT_EQ(*decode_text(widened(text, 2, false)), "\uFEFF\u00e9\u20ac\U0001F600");
}

TEST(TextFile, ErrorsNameTheLineThatAnEditorShows) {
  for (const char* text : {"# a\r\rprot 1\r", "# a\r\n\r\nprot 1\r\n"}) {
    EXPECT_THAT(password_of(text), ::testing::StartsWith("/x.conf:3: "));
  }
}

TEST(TextFile, IllFormedWideTextIsRefused) {
  const std::string comment = widened(U"\uFEFF# ours", 2, false);
  for (const char* rest : {"x", "\nrequirepass pw\n", "\x01\xd8", "\x01\xd8xx", "\x01\xdcxx"}) {
    EXPECT_THAT(password_of(comment + rest), ::testing::HasSubstr("save it as UTF-8")) << rest;
  }
}

TEST(TextFile, WideTextWithoutAMarkIsRefusedByItsName) {
  const TempDir dir;
  const auto names_the_encoding =
      ::testing::HasSubstr("UTF-16 or UTF-32 without a byte order mark");
  for (const size_t unit_bytes : {2, 4}) {
    for (const bool is_big_endian : {false, true}) {
      EXPECT_THAT(password_of(widened(U"# ours\nrequirepass pw\n", unit_bytes, is_big_endian)),
                  names_the_encoding);
      const std::string secret = dir.write("a", widened(U"\u00e4pfel", unit_bytes, is_big_endian));
      EXPECT_THAT(std::string(read_secret_file(secret).status().message()), names_the_encoding);
    }
  }
}

TEST(TextFile, ASecretIsTheSameHoweverItIsSaved) {
  const TempDir dir;
  for (const std::string& text : ways_to_save({"hunter2", ""})) {
    const Result<std::string> secret = read_secret_file(dir.write("a", text));
    EXPECT_EQ(secret.ok() ? *secret : "refused", "hunter2") << ::testing::PrintToString(text);
  }
  for (const std::string& text : ways_to_save({"one", "two"})) {
    EXPECT_FALSE(read_secret_file(dir.write("a", text)).ok()) << ::testing::PrintToString(text);
  }
  const std::string random("\x9f\x01\r\0\xe3", 5);
  EXPECT_EQ(*read_secret_file(dir.write("a", random)), random);
}

TEST(TextFile, ARewriteKeepsAllLines) {
  Config config = *load_config_text("requirepass pw\nhz 7\ntimeout 9", "/x.conf");
  for (const std::string& text : ways_to_save({"# ours", "requirepass pw", "hz 5"})) {
    const Result<std::string> rewritten = rewritten_config_text(text, "/x.conf", config);
    ASSERT_TRUE(rewritten.ok()) << rewritten.status().message();
    EXPECT_EQ(*load_config_text(*rewritten, "/x.conf"), config);
    EXPECT_THAT(*rewritten, ::testing::Not(::testing::HasSubstr("hz 5")));
  }
  EXPECT_EQ(*rewritten_config_text("# ours\rrequirepass pw\rhz 5\r", "/x.conf", config),
            "# ours\rrequirepass pw\rhz 7\r\r# Appended by CONFIG REWRITE\rtimeout 9\r");
}

}  // namespace
}  // namespace syntropy
