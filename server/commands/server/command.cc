// COMMAND: what commands there are, and where the keys of a request stand.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/command_report.h"
#include "server/commands/table.h"
#include "server/config/glob.h"
#include "server/execution/key_positions.h"
#include "server/execution/key_positions.h"
#include "server/commands/json/json_module.h"

namespace syntropy {
namespace {

// --- INFO, DOCS, COUNT
// -----------------------------------------------------------------------------

void reply_all_commands(Call& call) {
  call.reply.array(all_commands().size());
  for (const CommandSpec* spec : all_commands()) reply_command_info(call.reply, *spec);
}

/// COMMAND alone, and COMMAND with a subcommand that there isn't.
void container_command(Call& call) {
  if (call.argc() == 1) return reply_all_commands(call);
  constexpr size_t kMaxShown = 128;
  const std::string_view name = call.args[1].substr(0, kMaxShown);
  call.reply.error("ERR unknown subcommand '" + std::string(name.substr(0, name.find('\0'))) +
                   "'. Try COMMAND HELP.");
}

void info_command(Call& call) {
  if (call.argc() == 2) return reply_all_commands(call);
  call.reply.array(call.argc() - 2);
  for (const std::string_view name : call.args.subspan(2)) {
    const CommandSpec* const spec = find_full_name(name);
    if (spec != nullptr) {
      reply_command_info(call.reply, *spec);
    } else {
      call.reply.null();
    }
    if (call.reply.is_over_budget()) return;
  }
}

/// Names that are unknown are left out.
void docs_command(Call& call) {
  if (call.argc() == 2) {
    call.reply.map(all_commands().size());
    for (const CommandSpec* spec : all_commands()) reply_command_docs(call.reply, *spec);
    return;
  }
  const std::span<const std::string_view> names = call.args.subspan(2);
  const auto is_known = [](std::string_view name) { return find_full_name(name) != nullptr; };
  call.reply.map(static_cast<size_t>(std::ranges::count_if(names, is_known)));
  for (const std::string_view name : names) {
    if (const CommandSpec* spec = find_full_name(name)) reply_command_docs(call.reply, *spec);
    if (call.reply.is_over_budget()) return;
  }
}

void count_command(Call& call) { call.reply.integer(static_cast<int64_t>(all_commands().size())); }

// --- LIST
// ------------------------------------------------------------------------------------------

struct ListFilter {
  enum class Kind { kNone, kModule, kCategory, kPattern } kind = Kind::kNone;
  std::string_view argument;

  bool accepts(const CommandSpec& spec) const {
    switch (kind) {
      case Kind::kNone:
        return true;
      case Kind::kModule:
        return spec.group == "json" && argument == kJsonModuleName;
      case Kind::kPattern:
        return glob_match(argument, full_name(spec), true);
      case Kind::kCategory:
        break;
    }
    bool listed = false;
    for_each_word(spec.categories, [&](std::string_view category) {
      listed = listed || equals_ignoring_case(argument, category.substr(1));
    });
    return listed;
  }
};

std::optional<ListFilter> parse_list_filter(std::span<const std::string_view> args) {
  if (args.size() == 2) return ListFilter();
  if (args.size() != 5 || !equals_ignoring_case(args[2], "filterby")) return std::nullopt;
  ListFilter filter;
  filter.argument = args[4];
  if (equals_ignoring_case(args[3], "module")) {
    filter.kind = ListFilter::Kind::kModule;
  } else if (equals_ignoring_case(args[3], "aclcat")) {
    filter.kind = ListFilter::Kind::kCategory;
  } else if (equals_ignoring_case(args[3], "pattern")) {
    filter.kind = ListFilter::Kind::kPattern;
  } else {
    return std::nullopt;
  }
  return filter;
}

void list_command(Call& call) {
  const std::optional<ListFilter> filter = parse_list_filter(call.args);
  if (!filter) return reply_syntax_error(call);
  std::vector<std::string_view> names;
  for (const CommandSpec* spec : all_commands_and_subcommands()) {
    if (filter->accepts(*spec)) names.push_back(full_name(*spec));
  }
  call.reply.bulk_array(names);
}

// --- GETKEYS
// ---------------------------------------------------------------------------------------

/// The command of the request in the arguments; null after replying with an error.
const CommandSpec* requested_command(Call& call, std::span<const std::string_view> args) {
  const CommandSpec* spec = find_command(args[0]);
  if (spec != nullptr && !spec->subcommands.empty() && args.size() > 1) {
    spec = find_subcommand(*spec, args[1]);
  }
  if (spec == nullptr) {
    call.reply.error("ERR Invalid command specified");
  } else if (!takes_keys(*spec) || (spec->find_keys != nullptr && spec->keys.flags == "not_key")) {
    call.reply.error("ERR The command has no key arguments");
  } else if (!arity_allows(*spec, args.size())) {
    call.reply.error("ERR Invalid number of arguments specified for command");
  } else {
    return spec;
  }
  return nullptr;
}

void get_keys(Call& call, bool with_flags) {
  const auto args = call.args.subspan(2);
  const CommandSpec* const spec = requested_command(call, args);
  if (spec == nullptr) return;
  const std::vector<RequestedKey> keys = requested_keys(*spec, args);
  if (keys.empty() && (spec->flags & kNoMandatoryKeys) == 0) {
    return call.reply.error("ERR Invalid arguments specified for command");
  }
  call.reply.array(keys.size());
  for (const RequestedKey& key : keys) {
    if (with_flags) call.reply.array(2);
    call.reply.bulk(key.name);
    if (with_flags) reply_word_set(call.reply, key.flags);
  }
}

void getkeys_command(Call& call) { get_keys(call, false); }
void getkeysandflags_command(Call& call) { get_keys(call, true); }

// --- the table
// -------------------------------------------------------------------------------------

constexpr uint32_t kFlags = kLoading | kStale | kNoRows;
constexpr std::string_view kPerCommand = "O(N) where N is the number of commands";
constexpr std::string_view kPerArgument = "O(N) where N is the number of arguments";
constexpr std::string_view kAnyOrder = "nondeterministic_output_order";

constexpr CommandSpec command_subcommand(std::string_view name, int arity, CommandHandler handler,
                                         std::string_view since, std::string_view summary,
                                         std::string_view complexity,
                                         std::string_view syntax = {}) {
  CommandSpec spec = keyless_spec(name, arity, kFlags, handler, since, summary, complexity, syntax);
  spec.categories = "@slow @connection";
  return spec;
}

const CommandSpec kCommandSubcommands[] = {
    command_subcommand("count", 2, count_command, "2.8.13",
                       "Counts the commands, without subcommands.", "O(1)"),
    tipped(command_subcommand("docs", -2, docs_command, "7.0.0", "Documents some or all commands.",
                              kPerCommand, "[command-name [command-name ...]]"),
           kAnyOrder),
    command_subcommand("getkeys", -3, getkeys_command, "2.8.13", "Returns the keys of a request.",
                       kPerArgument, "command [arg [arg ...]]"),
    command_subcommand("getkeysandflags", -3, getkeysandflags_command, "7.0.0",
                       "Returns the keys of a request with their access flags.", kPerArgument,
                       "command [arg [arg ...]]"),
    command_subcommand("help", 2, help_command, "5.0.0", "Lists the subcommands.", "O(1)"),
    tipped(command_subcommand("info", -2, info_command, "2.8.13",
                              "Describes some or all commands for clients: arity, flags, keys.",
                              kPerCommand, "[command-name [command-name ...]]"),
           kAnyOrder),
    tipped(command_subcommand("list", -2, list_command, "7.0.0",
                              "Lists all commands, or those that pass a filter.", kPerCommand,
                              "[FILTERBY <MODULE module-name|ACLCAT category|PATTERN pattern>]"),
           kAnyOrder),
};

const CommandSpec kCommandSpecs[] = {
    {.name = "command",
     .arity = -1,
     .flags = kFlags,
     .handler = container_command,
     .placement = kRunsAtEither,
     .since = "2.8.13",
     .summary = "Describes all commands for clients.",
     .complexity = kPerCommand,
     .categories = "@slow @connection",
     .tips = kAnyOrder,
     .subcommands = kCommandSubcommands},
};

}  // namespace

std::span<const CommandSpec> command_commands() { return kCommandSpecs; }

}  // namespace syntropy
