// LOLWUT and MODULE: what tools ask to learn which server this is.
#include <fmt/format.h>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/json/json_module.h"
#include "server/protocol/resp/redis_version.h"
#include "server/services/version.h"

namespace syntropy {
namespace {

// There is no picture. Clients look for "Redis ver.".
void lolwut_command(Call& call) {
  const bool has_version = call.argc() >= 3 && equals_ignoring_case(call.args[1], "version");
  if (has_version && !int64_argument(call, 2)) return;
  call.reply.verbatim("txt", fmt::format("Syntropy {}, compatible with Redis ver. {}\n",
                                         server_version(), kRedisVersion));
}

void module_list_command(Call& call) {
  call.reply.array(1);
  call.reply.map(4);
  call.reply.field("name", kJsonModuleName);
  call.reply.field("ver", kJsonModuleVersion);
  call.reply.field("path", "");
  call.reply.bulk("args");
  call.reply.array(0);
}

constexpr CommandSpec kModuleSubcommands[] = {
    help_spec("5.0.0"),
    {.name = "list",
     .arity = 2,
     .flags = kAdmin | kNoScript | kNoRows,
     .handler = module_list_command,
     .since = "4.0.0",
     .summary = "Lists the modules whose commands are built in.",
     .complexity = "O(1)",
     .tips = "nondeterministic_output_order"},
};

constexpr CommandSpec kAboutCommands[] = {
    {.name = "lolwut",
     .arity = -1,
     .flags = kReadOnly | kFast,
     .handler = lolwut_command,
     .since = "5.0.0",
     .summary = "Returns the version of the server.",
     .complexity = "O(1)",
     .syntax = "[VERSION version]"},
    container_spec("module", "4.0.0", "Module commands.", kModuleSubcommands),
};

}  // namespace

std::span<const CommandSpec> about_commands() { return kAboutCommands; }

}  // namespace syntropy
