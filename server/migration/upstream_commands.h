// What newer servers send to their replicas and write to their AOFs, for types that we have, in forms
// that clients can't use here.
//
//   SET ... IFEQ|IFNE|IFDEQ|IFDNE   is sent only if it has set the key, so the condition is dropped
//   HSETEX, HPEXPIREAT              may have their options behind the fields
//
// Any other unknown option makes the command's handler reply with an error.
//
// Thread safety: as handlers.
// Source: Redis 8.8's and Valkey 9.1's documentation, and what these servers send.
#pragma once

#include <span>
#include <string_view>

#include "server/execution/command.h"

namespace syntropy {

/// The command or subcommand. Null: there is none.
const CommandSpec* find_upstream_command(std::span<const std::string_view> command);

/// As call_handler(), with the table above. The arity is right.
void call_upstream_handler(Call& call);

}  // namespace syntropy
