// ACL: users and what they may do (server/services/access).
#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "rpc/crypto.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/scripting/script_rules.h"
#include "server/commands/server/diagnosis.h"
#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/execution/access_checks.h"
#include "server/execution/context.h"
#include "server/execution/key_positions.h"
#include "server/services/access/user_files.h"
#include "server/services/settings/settings_keeper.h"

namespace syntropy {
namespace {

void reply_acl_change(Call& call, const Status& changed) {
  close_revoked_clients(call.server, &call.client);
  reply_ok_or_error(call, error_text(changed));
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
  if (call.argc() == 2) return call.reply.bulk_array(split_words(kAclCategories));
  if (!has_category(kAclCategories, call.args[2]))
    return call.reply.error(fmt::format("ERR Unknown category '{}'", call.args[2].substr(0, 128)));
  std::vector<std::string_view> names;
  for (const CommandSpec* spec : all_commands_and_subcommands()) {
    if (has_category(spec->categories, call.args[2])) names.push_back(full_name(*spec));
  }
  call.reply.bulk_array(names);
}

void acl_deluser_command(Call& call) {
  size_t deleted = 0;
  const Status changed = call.server.settings->change_users([&] {
    Result<Users> planned = call.server.access->plan_delete_users(call.args.subspan(2));
    if (planned.ok()) deleted = planned->size();
    return planned;
  });
  if (!changed.ok()) return reply_acl_change(call, changed);
  close_revoked_clients(call.server, &call.client);
  call.reply.integer(static_cast<int64_t>(deleted));
}

std::string_view reason_name(Denial::Reason reason) {
  constexpr std::string_view kReasons[] = {"", "database", "command", "key", "channel", "auth"};
  return kReasons[static_cast<size_t>(reason)];
}

void acl_dryrun_command(Call& call) {
  const UserPtr user = call.server.access->find(call.args[2]);
  if (!user) return call.reply.error(fmt::format("ERR User '{}' not found", call.args[2]));
  const CommandSpec* const spec = find_called(call.args.subspan(3));
  if (spec == nullptr)
    return call.reply.error(fmt::format("ERR Command '{}' not found", call.args[3]));
  if (!arity_allows(*spec, call.argc() - 3))
    return call.reply.error(
        fmt::format("ERR wrong number of arguments for '{}' command", full_name(*spec)));
  const Denial denial =
      check_access(*user, *spec, call.args.subspan(3), database_scope(call.server, call.client));
  if (!denial) return call.reply.ok();
  if (denial.reason == Denial::Reason::kDatabase) {
    return call.reply.bulk(
        fmt::format("User {} has no permissions to access database {}", user->name(),
                    denial.object == full_name(*spec) ? call.args[3] : denial.object));
  }
  call.reply.bulk(fmt::format("User {} has no permissions to {} the '{}' {}", user->name(),
                              denial.reason == Denial::Reason::kCommand ? "run" : "access",
                              denial.object, reason_name(denial.reason)));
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
  call.reply.bulk(secure_random_hex(static_cast<size_t>(*bits + 3) / 4));
}

// Redis has no field "databases", so only a user with such rules gets it.
void reply_selector(ReplyWriter& reply, const User& user, const Selector& selector) {
  reply.field("commands", selector.commands_text());
  reply.field("keys", selector.keys_text());
  reply.field("channels", selector.channels_text());
  if (user.limits_databases()) reply.field("databases", selector.databases_text());
}

// Every payload is checked. Redis 7.2 and later say so of each user.
UserPtr as_shown(const UserPtr& user) {
  constexpr std::string_view kRule[] = {"sanitize-payload"};
  if (user->flags().back().ends_with(kRule[0])) return user;
  const Result<User> shown = user->with(kRule, {});
  return shown.ok() ? std::make_shared<const User>(*shown) : user;
}

void acl_getuser_command(Call& call) {
  const UserPtr found = call.server.access->find(call.args[2]);
  if (!found) return call.reply.null();
  const UserPtr user = as_shown(found);
  const size_t selector_fields = user->limits_databases() ? 4 : 3;
  call.reply.map(3 + selector_fields);
  call.reply.bulk("flags");
  call.reply.set(user->flags().size());
  for (const std::string_view flag : user->flags()) call.reply.bulk(flag);
  call.reply.bulk("passwords");
  call.reply.bulk_array(user->password_hashes());
  reply_selector(call.reply, *user, user->selectors().front());
  call.reply.bulk("selectors");
  call.reply.array(user->selectors().size() - 1);
  for (const Selector& selector : std::span(user->selectors()).subspan(1)) {
    call.reply.map(selector_fields);
    reply_selector(call.reply, *user, selector);
  }
}

void acl_list_command(Call& call) {
  const Users users = call.server.access->users();
  call.reply.array(users.size());
  for (const auto& [name, user] : users) call.reply.bulk(user_line(*as_shown(user)));
}

void acl_users_command(Call& call) {
  const Users users = call.server.access->users();
  call.reply.array(users.size());
  for (const auto& [name, user] : users) call.reply.bulk(name);
}

void acl_log_command(Call& call) {
  if (call.argc() > 3) return reply_bad_subcommand(call);
  DenialLog& log = call.server.access->denials();
  if (call.argc() == 3 && equals_ignoring_case(call.args[2], "reset")) {
    log.clear();
    return call.reply.ok();
  }
  const std::optional<int64_t> count = call.argc() == 3 ? int64_argument(call, 2) : 10;
  if (!count) return;
  const std::vector<DenialLog::Entry> entries =
      log.newest(static_cast<size_t>(std::max<int64_t>(*count, 0)));
  call.reply.array(entries.size());
  for (const DenialLog::Entry& entry : entries) {
    call.reply.map(10);
    call.reply.field("count", entry.count);
    call.reply.field("reason", reason_name(entry.reason));
    call.reply.field("context", entry.context);
    call.reply.field("object", entry.object);
    call.reply.field("username", entry.user);
    call.reply.bulk("age-seconds");
    call.reply.double_value(static_cast<double>(std::max(call.now_ms, entry.at_ms) - entry.at_ms) /
                            1000);
    call.reply.field("client-info", entry.client);
    call.reply.field("entry-id", entry.id);
    call.reply.field("timestamp-created", entry.created_ms);
    call.reply.field("timestamp-last-updated", entry.at_ms);
  }
}

void acl_setuser_command(Call& call) {
  const auto plan = [&] {
    return call.server.access->plan_set_user(call.args[2], call.args.subspan(3));
  };
  reply_acl_change(call, call.server.settings->change_users(plan));
}
void acl_load_command(Call& call) { reply_acl_change(call, call.server.settings->load_users()); }
void acl_save_command(Call& call) { reply_acl_change(call, call.server.settings->save_users()); }
void acl_whoami_command(Call& call) { call.reply.bulk(call.client.shared.copy_user()); }

constexpr CommandSpec acl_spec(std::string_view name, int arity, uint32_t flags,
                               CommandHandler handler, std::string_view syntax,
                               std::string_view summary) {
  const bool changes = name == "deluser" || name == "save" || name == "setuser";
  return tipped(keyless_spec(name, arity, flags | kLoading | kStale | kNoRows, handler,
                             name == "dryrun" ? "7.0.0" : "6.0.0", summary, "O(1)", syntax),
                changes ? kToAllNodes : "");
}

// A change waits for the disk, and in a replica set for other members.
constexpr CommandSpec changing_users(CommandSpec spec) {
  spec.flags |= kWorker;
  return spec;
}

constexpr CommandSpec kAclSubcommands[] = {
    acl_spec("cat", -2, kNoScript, acl_cat_command, "[categoryname]",
             "Lists the categories of commands, or the commands in one."),
    changing_users(acl_spec("deluser", -3, kAdmin | kNoScript, acl_deluser_command,
                            "username [username ...]",
                            "Deletes users and closes their connections.")),
    acl_spec("dryrun", -4, kAdmin | kNoScript, acl_dryrun_command,
             "username command [arg [arg ...]]", "Tells whether a user may run a command."),
    acl_spec("genpass", -2, kNoScript, acl_genpass_command, "[bits]",
             "Makes a random password, of 256 bits by default."),
    acl_spec("getuser", 3, kAdmin | kNoScript, acl_getuser_command, "username",
             "Tells what a user may do."),
    acl_spec("help", 2, 0, help_command, "", "Lists the subcommands."),
    acl_spec("list", 2, kAdmin | kNoScript, acl_list_command, "",
             "Lists the users with their rules."),
    changing_users(acl_spec("load", 2, kAdmin | kNoScript, acl_load_command, "",
                            "Replaces the users with those in aclfile.")),
    acl_spec("log", -2, kAdmin | kNoScript, acl_log_command, "[count|RESET]",
             "Lists the latest denials and wrong passwords."),
    changing_users(acl_spec("save", 2, kAdmin | kNoScript, acl_save_command, "",
                            "Writes the users to aclfile.")),
    changing_users(acl_spec("setuser", -3, kAdmin | kNoScript, acl_setuser_command,
                            "username [rule [rule ...]]", "Creates a user, or adds rules to one.")),
    acl_spec("users", 2, kAdmin | kNoScript, acl_users_command, "",
             "Lists the names of the users."),
    acl_spec("whoami", 2, kNoScript, acl_whoami_command, "", "Names the user of this connection."),
};

constexpr CommandSpec kAclCommands[] = {
    container_spec("acl", "6.0.0", "Commands on users and what they may do.", kAclSubcommands),
};

}  // namespace

std::span<const CommandSpec> acl_commands() { return kAclCommands; }

}  // namespace syntropy
