// Users and their rights, held against real requests; and the files that define users.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/services/access/user_files.h"
#include "tests/support/test_services.h"

namespace syntropy {
namespace {

User user_with(std::string_view rules) {
  const Result<User> user = User("ann").with(split_words(rules), command_catalog());
  EXPECT_TRUE(user.ok()) << user.status().message();
  return user.ok() ? *user : User("ann");
}

bool may(std::string_view rules, std::string_view request) {
  const std::vector<std::string_view> args = split_words(request);
  const CommandSpec* spec = find_command(args[0]);
  if (!spec->subcommands.empty()) spec = find_subcommand(*spec, args[1]);
  const User user = user_with(rules);
  const bool is_allowed = !check_access(user, *spec, args);
  EXPECT_TRUE(is_allowed || !user.allows_everything()) << rules;
  EXPECT_EQ(!check_access(user_with(user.text()), *spec, args), is_allowed) << user.text();
  return is_allowed;
}

TEST(AclRights, EveryKeyOfARequestMustMatch) {
  EXPECT_TRUE(may("+@all ~a:*", "MGET a:1 a:"));
  EXPECT_FALSE(may("+@all ~a:*", "MGET a:1 b:1"));
  EXPECT_FALSE(may("+@all ~a:*", "GET a"));
  EXPECT_FALSE(may("+@all ~a:*", "GET ab"));
  EXPECT_TRUE(may("+@all ~a?c*", "GET abcd"));
  EXPECT_FALSE(may("+@all ~a:* resetkeys ~b:*", "GET a:1"));
}

TEST(AclRights, ReadingAndWritingAreApart) {
  EXPECT_TRUE(may("+@all %R~*", "GET k"));
  EXPECT_FALSE(may("+@all %R~* &*", "SET k 1"));
  EXPECT_TRUE(may("+@all %W~k", "SET k 1"));
  EXPECT_FALSE(may("+@all %W~k", "GETSET k 1"));
  EXPECT_TRUE(may("+@all %W~k %R~k", "GETSET k 1"));
}

TEST(AclRights, ALaterRuleForCommandsWins) {
  EXPECT_FALSE(may("~* &* +@all -flushall", "FLUSHALL"));
  EXPECT_FALSE(may("~* +get -@all", "GET k"));
  EXPECT_FALSE(may("+@all -config", "CONFIG SET hz 1"));
  EXPECT_TRUE(may("+config|get", "CONFIG GET hz"));
  EXPECT_FALSE(may("+config|get", "CONFIG SET hz 1"));
  EXPECT_TRUE(may("+select|1", "SELECT 1"));
  EXPECT_FALSE(may("+select|1", "SELECT 2"));
  EXPECT_FALSE(may("+select|1 -select", "SELECT 1"));
}

TEST(AclRights, OneSelectorMustAllowTheWholeRequest) {
  EXPECT_TRUE(may("+get ~a (+set ~b)", "SET b 1"));
  EXPECT_FALSE(may("+get ~a (+set ~b)", "SET a 1"));
  EXPECT_FALSE(may("+get ~a (+set ~b) clearselectors", "SET b 1"));
}

TEST(AclRights, APatternOfChannelsMustBeGivenLiterally) {
  EXPECT_TRUE(may("+@all &news:?", "SUBSCRIBE news:1"));
  EXPECT_FALSE(may("+@all ~* &news:?", "SUBSCRIBE news:1 other"));
  EXPECT_TRUE(may("+@all &news:?", "PSUBSCRIBE news:?"));
  EXPECT_FALSE(may("+@all &news:?", "PSUBSCRIBE news:*"));
}

TEST(AclRights, ARequestInAnyDatabaseNeedsAllDatabases) {
  EXPECT_TRUE(may("+@all ~* &* db=0 alldbs", "GET k"));
  EXPECT_FALSE(may("+@all ~* &* db=0", "GET k"));
  EXPECT_TRUE(may("+@all ~* &* resetdbs", "INFO"));
}

TEST(AclUser, RepeatedRulesAreShownOnce) {
  EXPECT_EQ(user_with("%R~a ~b %W~a &x &y &x +get +set -get +select|1 +select|1").rights_text(),
            "~a ~b resetchannels &x &y -@all +set -get +select|1");
}

TEST(AclUser, OnlyACurrentPasswordOfAUserThatIsOnIsAccepted) {
  EXPECT_TRUE(user_with("on >one >two").accepts("one"));
  EXPECT_FALSE(user_with("on >one >two <one").accepts("one"));
  EXPECT_FALSE(user_with("on >one off").accepts("one"));
  EXPECT_FALSE(user_with("on >one resetpass").accepts("one"));
  EXPECT_FALSE(user_with("on nopass >one").accepts("other"));
}

class AclFile : public ::testing::Test {
 protected:
  AclFile() {
    config_.storage.dir = dir_.path();
    config_.security.acl_file = "acl-test-users";
  }

  void write(const std::string& text) const {
    std::ofstream(dir_.path() + "/acl-test-users", std::ios::binary) << text;
  }
  Result<Users> read(const std::string& text) const {
    write(text);
    return read_users(config_, command_catalog());
  }

  testing::TempDir dir_;
  Config config_;
};

TEST_F(AclFile, ACommentNeverHidesAUser) {
  for (const std::string end : {"\n", "\r\n", "\r", "\u2028", "\u0085", "\f"}) {
    const std::string text = "# ours" + end + "user default on >pw +@all" + end + "user ann" + end;
    std::string wide = "\xff\xfe";
    for (const char c : text) wide += {c, '\0'};
    for (const std::string& file : {text, end.front() == '\r' ? wide : text}) {
      const Result<Users> users = read(file);
      ASSERT_TRUE(users.ok()) << users.status().message();
      EXPECT_FALSE(users->at("default")->is_open());
      EXPECT_EQ(users->size(), 2U);
    }
  }
  EXPECT_FALSE(read(std::string("# ours\0user default off", 23)).ok());
}

TEST_F(AclFile, ABadLineRefusesTheFile) {
  EXPECT_THAT(std::string(read("# ours\ruser default >pw +nosuch\r").status().message()),
              ::testing::HasSubstr("acl-test-users:2: "));
  EXPECT_FALSE(read("user ann on\nuser ann off\n").ok());
}

TEST_F(AclFile, RequirepassClosesADefaultUserThatTheFileLeavesOpen) {
  config_.security.require_pass = "pw";
  EXPECT_FALSE(read("user ann on\n")->at("default")->is_open());
}

TEST_F(AclFile, ADefaultLineThatNamesNoChannelsGivesNone) {
  config_.security.acl_file.clear();
  config_.security.users = {{"default", "on", "nopass", "~*", "+@all"}};
  EXPECT_FALSE(read_users(config_, command_catalog())->at("default")->allows_channel("a", false));
}

TEST_F(AclFile, LoadDropsWhoIsNotInItAndSaveWritesWhereLoadReads) {
  write("user ann on >pw\nuser bob on >pw\n");
  ConfigStore store(config_);
  AccessControl access(store);
  ASSERT_TRUE(access.open(command_catalog()).ok());
  write("user ann on >pw\n");
  const uint64_t generation = access.generation();
  access.install(access.plan_replace_users(*access.read_file()));
  EXPECT_EQ(access.find("bob"), nullptr);
  EXPECT_GT(access.generation(), generation);
  access.install(*access.plan_set_user("ann", split_words("off")));
  ASSERT_TRUE(access.save_file().ok());
  std::ifstream file(dir_.path() + "/acl-test-users");
  std::string line;
  std::getline(file, line);
  EXPECT_THAT(line, ::testing::StartsWith("user ann off "));
}

}  // namespace
}  // namespace syntropy
