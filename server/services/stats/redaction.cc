#include "server/services/stats/redaction.h"

#include "server/config/options.h"
#include "server/config/values.h"

namespace syntropy {

namespace {

constexpr std::string_view kRedacted = "(redacted)";

// Each calls `hide` with the index of what must not be shown. Where the arguments aren't as the
// command wants them, nobody knows which of them is the password: all that may be one is hidden.

template <class Hide>
void hide_all_from(size_t first, size_t end, const Hide& hide) {
  for (size_t i = first; i < end; ++i) hide(i);
}

// HELLO [version [AUTH user password] [SETNAME name]]
template <class Hide>
void find_in_hello(std::span<const std::string_view> args, const Hide& hide) {
  for (size_t i = 2; i < args.size(); ++i) {
    const size_t rest = args.size() - 1 - i;
    if (equals_ignoring_case(args[i], "setname") && rest >= 1) {
      ++i;
    } else if (equals_ignoring_case(args[i], "auth") && rest >= 2) {
      hide(++i);
      hide(++i);
    } else {
      return hide_all_from(i + 1, args.size(), hide);
    }
  }
}

// MIGRATE host port key db timeout [COPY] [REPLACE] [AUTH password] [AUTH2 user password] [KEYS ...]
template <class Hide>
void find_in_migrate(std::span<const std::string_view> args, const Hide& hide) {
  for (size_t i = 6; i < args.size(); ++i) {
    const size_t rest = args.size() - 1 - i;
    if (equals_ignoring_case(args[i], "keys")) return;
    if (equals_ignoring_case(args[i], "copy") || equals_ignoring_case(args[i], "replace")) continue;
    if (equals_ignoring_case(args[i], "auth") && rest >= 1) {
      hide(++i);
    } else if (equals_ignoring_case(args[i], "auth2") && rest >= 2) {
      hide(++i);
      hide(++i);
    } else {
      return hide_all_from(i + 1, args.size(), hide);
    }
  }
}

// CONFIG SET name value [name value ...]
template <class Hide>
void find_in_config_set(std::span<const std::string_view> args, const Hide& hide) {
  if (args.size() % 2 != 0) return hide_all_from(3, args.size(), hide);
  for (size_t i = 2; i < args.size(); i += 2) {
    const Option* option = find_option(args[i]);
    if (option == nullptr || option->sensitive) hide(i + 1);
  }
}

template <class Hide>
void find_secrets(std::string_view command, std::span<const std::string_view> args,
                  const Hide& hide) {
  if (command == "auth") return hide_all_from(1, args.size(), hide);
  if (command == "acl|setuser" || command == "acl|getuser" || command == "acl|deluser" ||
      command == "acl|dryrun" || command == "cluster|secret" || command == "site|join" ||
      command == "site|rejoin" || command == "site|rotate")
    return hide_all_from(2, args.size(), hide);
  if (command == "hello") return find_in_hello(args, hide);
  if (command == "migrate") return find_in_migrate(args, hide);
  if (command == "config|set") return find_in_config_set(args, hide);
}

}  // namespace

std::span<const std::string_view> redact_arguments(std::string_view command,
                                                   std::span<const std::string_view> args,
                                                   std::vector<std::string_view>* storage) {
  bool hidden = false;
  find_secrets(command, args, [&](size_t index) {
    if (!hidden) storage->assign(args.begin(), args.end());
    hidden = true;
    (*storage)[index] = kRedacted;
  });
  return hidden ? std::span<const std::string_view>(*storage) : args;
}

}  // namespace syntropy
