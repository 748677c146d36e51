#include "server/commands/common/help.h"

#include <cassert>
#include <string>

#include "server/commands/table.h"
#include "storage/base/text.h"

namespace syntropy {

void help_command(Call& call) {
  const CommandSpec* const container = container_of(call.spec);
  assert(container != nullptr);
  call.reply.array(1 + 2 * container->subcommands.size());
  call.reply.simple_string(to_upper(container->name) +
                           " <subcommand> [<argument> ...]. Subcommands are:");
  for (const CommandSpec& subcommand : container->subcommands) {
    std::string usage = to_upper(subcommand.name);
    if (!subcommand.syntax.empty()) usage.append(" ").append(subcommand.syntax);
    call.reply.simple_string(usage);
    call.reply.simple_string("    " + std::string(subcommand.summary));
  }
}

}  // namespace syntropy
