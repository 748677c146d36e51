// What a command that isn't here is answered: Redis' text first, then what Syntropy lacks.
#include "server/execution/unknown_command.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "server/commands/table.h"

namespace syntropy {
namespace {

std::string answer(const std::vector<std::string_view>& args) { return unknown_command(args); }

TEST(UnknownCommand, OfRedisSaysWhatIsLacking) {
  EXPECT_EQ(answer({"PFDEBUG", "z", "1", "v"}),
            "ERR unknown command 'PFDEBUG', with args beginning with: 'z' '1' 'v' "
            "(Syntropy has no commands that debug HyperLogLogs)");
  EXPECT_EQ(unknown_subcommand("module", "LOAD"),
            "ERR unknown subcommand 'LOAD'. Try MODULE HELP. (Syntropy has no modules)");
}

TEST(UnknownCommand, OfNobodyIsAnsweredAsByRedis) {
  EXPECT_EQ(answer({"NOSUCH", "a", "b"}),
            "ERR unknown command 'NOSUCH', with args beginning with: 'a' 'b' ");
  EXPECT_EQ(answer({"hset hget"}), "ERR unknown command 'hset hget', with args beginning with: ");
  EXPECT_EQ(answer({""}), "ERR unknown command '', with args beginning with: ");
  EXPECT_EQ(unknown_subcommand("client", "x"), "ERR unknown subcommand 'x'. Try CLIENT HELP.");
}

TEST(UnknownCommand, NothingThatIsHereIsSaidToBeLacking) {
  for (const CommandSpec* spec : all_commands()) {
    EXPECT_EQ(lacking(spec->name), "") << spec->name;
    for (const CommandSpec& subcommand : spec->subcommands) {
      const std::string name = std::string(spec->name) + "|" + std::string(subcommand.name);
      EXPECT_EQ(lacking(name), "") << name;
    }
  }
}

}  // namespace
}  // namespace syntropy
