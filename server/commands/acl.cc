// ACL, for the one user there is: `default`, who may do everything, with the password of `requirepass`.
#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <string>

#include "rpc/crypto.h"
#include "server/commands/arguments.h"
#include "server/commands/diagnosis.h"
#include "server/commands/help.h"
#include "server/commands/key_spec_parts.h"
#include "server/commands/script_rules.h"
#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/services/context.h"

namespace syntropy {
namespace {

constexpr std::string_view kDefaultUser = "default";
constexpr std::string_view kAclCategories =
    "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin "
    "fast slow blocking dangerous connection transaction scripting";

// In hex digits; empty: there is no password.
std::string password_hash(const Call& call) {
  const std::string password = call.server.config.current()->security.require_pass;
  if (password.empty()) return {};
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  ::SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(), digest.data());
  std::string hex;
  for (const unsigned char byte : digest) hex += fmt::format("{:02x}", byte);
  return hex;
}

// The words of `categories` may begin with '@'.
bool has_category(std::string_view categories, std::string_view wanted) {
  bool found = false;
  for_each_word(categories, [&](std::string_view word) {
    found = found || equals_ignoring_case(wanted, word.substr(word.starts_with('@') ? 1 : 0));
  });
  return found;
}

void acl_cat_command(Call& call) {
  if (call.argc() > 3) return reply_bad_subcommand(call);
  if (call.argc() == 2) {
    call.reply.array(count_words(kAclCategories));
    return for_each_word(kAclCategories, [&](std::string_view word) { call.reply.bulk(word); });
  }
  if (!has_category(kAclCategories, call.args[2]))
    return call.reply.error(fmt::format("ERR Unknown category '{}'", call.args[2].substr(0, 128)));
  const size_t mark = call.reply.size();
  size_t count = 0;
  const auto offer = [&](const CommandSpec& spec) {
    if (!has_category(spec.categories, call.args[2])) return;
    call.reply.bulk(full_name(spec));
    ++count;
  };
  for (const CommandSpec* spec : all_commands()) {
    offer(*spec);
    std::ranges::for_each(spec->subcommands, offer);
  }
  call.reply.insert_array_header(mark, count);
}

void acl_deluser_command(Call& call) {
  if (std::ranges::count(call.args.subspan(2), kDefaultUser) == 0) return call.reply.integer(0);
  call.reply.error("ERR The 'default' user cannot be removed");
}

void acl_dryrun_command(Call& call) {
  if (call.args[2] != kDefaultUser)
    return call.reply.error(fmt::format("ERR User '{}' not found", call.args[2]));
  const CommandSpec* const spec = find_called(call.args.subspan(3));
  if (spec == nullptr)
    return call.reply.error(fmt::format("ERR Command '{}' not found", call.args[3]));
  if (arity_allows(*spec, call.argc() - 3)) return call.reply.ok();
  call.reply.error(fmt::format("ERR wrong number of arguments for '{}' command", full_name(*spec)));
}

void acl_genpass_command(Call& call) {
  if (call.argc() > 3) return reply_bad_subcommand(call);
  const std::optional<int64_t> bits = call.argc() == 3 ? int64_argument(call, 2) : 256;
  if (!bits) return;
  if (*bits <= 0 || *bits > 4096) {
    return call.reply.error(
        "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
        "number up to 4096");
  }
  std::string password(static_cast<size_t>(*bits + 3) / 4, '\0');
  secure_random(password.data(), password.size());
  for (char& digit : password) digit = "0123456789abcdef"[digit & 15];
  call.reply.bulk(password);
}

void acl_getuser_command(Call& call) {
  if (call.args[2] != kDefaultUser) return call.reply.null();
  const std::string hash = password_hash(call);
  call.reply.map(6);
  call.reply.bulk("flags");
  call.reply.set(hash.empty() ? 2 : 1);
  call.reply.bulk("on");
  if (hash.empty()) call.reply.bulk("nopass");
  call.reply.bulk("passwords");
  call.reply.array(hash.empty() ? 0 : 1);
  if (!hash.empty()) call.reply.bulk(hash);
  for (const char* word : {"commands", "+@all", "keys", "~*", "channels", "&*", "selectors"})
    call.reply.bulk(word);
  call.reply.array(0);
}

void acl_list_command(Call& call) {
  const std::string hash = password_hash(call);
  call.reply.array(1);
  call.reply.bulk("user default on " + (hash.empty() ? "nopass" : "#" + hash) + " ~* &* +@all");
}

void acl_users_command(Call& call) {
  call.reply.array(1);
  call.reply.bulk(kDefaultUser);
}

void acl_whoami_command(Call& call) { call.reply.bulk(kDefaultUser); }

constexpr CommandSpec acl_spec(std::string_view name, int arity, uint32_t flags,
                               CommandHandler handler, std::string_view syntax,
                               std::string_view summary) {
  return {.name = name,
          .arity = arity,
          .flags = flags | kLoading | kStale | kNoRows,
          .keys = {},
          .handler = handler,
          .group = "server",
          .since = name == "dryrun" ? "7.0.0" : "6.0.0",
          .summary = summary,
          .complexity = "O(1)",
          .syntax = syntax,
          .categories = (flags & kAdmin) != 0 ? "@admin @slow @dangerous" : "@slow"};
}

constexpr CommandSpec kAclSubcommands[] = {
    acl_spec("cat", -2, kNoScript, acl_cat_command, "[categoryname]",
             "Lists the categories of commands, or the commands in one."),
    acl_spec("deluser", -3, kAdmin | kNoScript, acl_deluser_command, "username [username ...]",
             "Answers that no user was deleted: the only one has to stay."),
    acl_spec("dryrun", -4, kAdmin | kNoScript, acl_dryrun_command,
             "username command [arg [arg ...]]", "Tells whether a user may run a command."),
    acl_spec("genpass", -2, kNoScript, acl_genpass_command, "[bits]",
             "Makes a random password, of 256 bits by default."),
    acl_spec("getuser", 3, kAdmin | kNoScript, acl_getuser_command, "username",
             "Tells what a user may do."),
    acl_spec("help", 2, 0, help_command, "", "Lists the subcommands."),
    acl_spec("list", 2, kAdmin | kNoScript, acl_list_command, "",
             "Lists the users with their rules."),
    acl_spec("users", 2, kAdmin | kNoScript, acl_users_command, "",
             "Lists the names of the users."),
    acl_spec("whoami", 2, kNoScript, acl_whoami_command, "", "Names the user of this connection."),
};

constexpr CommandSpec kAclCommands[] = {
    {.name = "acl",
     .arity = -2,
     .flags = 0,
     .keys = {},
     .handler = nullptr,
     .group = "server",
     .since = "6.0.0",
     .summary = "Commands on users and what they may do.",
     .complexity = "Depends on subcommand.",
     .syntax = "",
     .categories = "@slow",
     .subcommands = kAclSubcommands},
};

}  // namespace

std::span<const CommandSpec> acl_commands() { return kAclCommands; }

}  // namespace syntropy
