// OBJECT: how a key's value is stored, as far as that means anything here.
//
// Thread safety: free functions.
#pragma once

#include <span>

#include "server/execution/command.h"

namespace syntropy {

/// The subcommands of OBJECT.
std::span<const CommandSpec> object_subcommands();

}  // namespace syntropy
