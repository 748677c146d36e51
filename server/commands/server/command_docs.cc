// COMMAND DOCS: a command's documentation, with its arguments read from the syntax text.
#include <algorithm>
#include <string>
#include <vector>

#include "server/commands/server/command_report.h"
#include "server/commands/server/syntax.h"
#include "server/commands/table.h"
#include "server/execution/key_positions.h"

namespace syntropy {
namespace {

void reply_arguments(ReplyWriter& reply, const std::vector<SyntaxArgument>& arguments,
                     int key_specs);

void reply_argument(ReplyWriter& reply, const SyntaxArgument& argument, int key_specs) {
  const bool is_key = argument.key_spec >= 0 && key_specs > 0;
  const bool has_flags = argument.optional || argument.multiple || argument.multiple_token;
  const bool has_arguments = !argument.arguments.empty();
  reply.map(size_t{2} + is_key + !argument.token.empty() + has_flags + has_arguments);
  reply.field("name", argument.name);
  reply.field("type", argument_type_name(argument.type));
  if (is_key) {
    reply.field("key_spec_index", std::min(argument.key_spec, key_specs - 1));
  }
  if (!argument.token.empty()) reply.field("token", argument.token);
  if (has_flags) {
    reply.bulk("flags");
    reply.set(size_t{argument.optional} + argument.multiple + argument.multiple_token);
    if (argument.optional) reply.simple_string("optional");
    if (argument.multiple) reply.simple_string("multiple");
    if (argument.multiple_token) reply.simple_string("multiple_token");
  }
  if (has_arguments) {
    reply.bulk("arguments");
    reply_arguments(reply, argument.arguments, key_specs);
  }
}

void reply_arguments(ReplyWriter& reply, const std::vector<SyntaxArgument>& arguments,
                     int key_specs) {
  reply.array(arguments.size());
  for (const SyntaxArgument& argument : arguments) reply_argument(reply, argument, key_specs);
}

void reply_deprecation(ReplyWriter& reply, const CommandSpec& spec) {
  reply.bulk("doc_flags");
  reply.set(1);
  reply.simple_string("deprecated");
  reply.field("deprecated_since", spec.deprecated_since);
  reply.field("replaced_by", spec.replaced_by);
}

// The name of an argument gives its type. Only "increment" has two: see INCRBY and INCRBYFLOAT.
Result<std::vector<SyntaxArgument>> arguments_of(const CommandSpec& spec) {
  Result<std::vector<SyntaxArgument>> arguments = parse_syntax(spec.syntax);
  if (!arguments.ok() || !spec.name.ends_with("float")) return arguments;
  for (SyntaxArgument& argument : *arguments) {
    if (argument.name == "increment") argument.type = ArgumentType::kDouble;
  }
  return arguments;
}

}  // namespace

void reply_command_docs(ReplyWriter& reply, const CommandSpec& spec) {
  const bool deprecated = !spec.deprecated_since.empty();
  const Result<std::vector<SyntaxArgument>> arguments = arguments_of(spec);
  const bool has_arguments = arguments.ok() && !arguments->empty();
  const bool has_subcommands = !spec.subcommands.empty();

  reply.bulk(full_name(spec));
  reply.map(size_t{4} + (deprecated ? 3 : 0) + has_arguments + has_subcommands);
  reply.field("summary", spec.summary);
  reply.field("since", spec.since);
  reply.field("group", spec.group);
  reply.field("complexity", spec.complexity);
  if (deprecated) reply_deprecation(reply, spec);
  if (has_arguments) {
    reply.bulk("arguments");
    reply_arguments(reply, arguments.value(), static_cast<int>(key_spec_parts(spec.keys).size()));
  }
  if (has_subcommands) {
    reply.bulk("subcommands");
    reply.map(spec.subcommands.size());
    for (const CommandSpec& subcommand : spec.subcommands) reply_command_docs(reply, subcommand);
  }
}

}  // namespace syntropy
