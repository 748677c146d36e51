#include "server/migration/upstream_commands.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/table.h"

namespace syntropy {
namespace {

using Arguments = std::vector<std::string_view>;

bool is_any(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [&](auto name) { return equals_ignoring_case(word, name); });
}

void call_with(Call& call, const Arguments& args) {
  Call plain = call;
  plain.args = args;
  call_handler(plain);
}

void set_without_condition(Call& call) {
  Arguments args(call.args.begin(), call.args.end());
  const auto condition = std::find_if(args.begin() + 3, args.end(), [](std::string_view word) {
    return is_any(word, {"ifeq", "ifne", "ifdeq", "ifdne"});
  });
  if (args.end() - condition >= 2) args.erase(condition, condition + 2);
  call_with(call, args);
}

// `width`: arguments for each field.
void call_with_fields_last(Call& call, int64_t width) {
  Arguments args(call.args.begin(), call.args.end());
  const auto fields = std::find_if(args.begin() + 2, args.end(),
                                   [](std::string_view word) { return is_any(word, {"fields"}); });
  const int64_t behind = args.end() - fields - 2;
  const int64_t count = behind < 0 ? 0 : parse_int64(fields[1]).value_or(0);
  if (count > 0 && count <= behind / width)
    std::rotate(fields, fields + 2 + count * width, args.end());
  call_with(call, args);
}

}  // namespace

const CommandSpec* find_upstream_command(std::span<const std::string_view> command) {
  const CommandSpec* const spec = find_command(command[0]);
  const bool is_alone = spec == nullptr || spec->subcommands.empty() || command.size() < 2;
  return is_alone ? spec : find_subcommand(*spec, command[1]);
}

void call_upstream_handler(Call& call) {
  const std::string_view name = call.args[0];
  if (is_any(name, {"set"}) && call.argc() > 4) return set_without_condition(call);
  if (is_any(name, {"hsetex"})) return call_with_fields_last(call, 2);
  if (is_any(name, {"hpexpireat"})) return call_with_fields_last(call, 1);
  call_handler(call);
}

}  // namespace syntropy
