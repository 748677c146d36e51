// Logins: what the dispatcher has to know of AUTH and HELLO.
//
// Thread safety: any thread.
#pragma once

#include <cstddef>

#include "server/execution/command.h"

namespace syntropy {

/// Whether such a request has a password looked at. `argc`: its arguments, the name counted.
bool tries_password(const CommandSpec& spec, size_t argc);

}  // namespace syntropy
