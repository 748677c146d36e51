// What `syntropy follow` doesn't move: users and options.
//
// Thread safety: one thread.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/follow/move_end.h"

namespace syntropy {

/// Lines for people that name the source's users and options which the target lacks or has otherwise. They
/// hold no secret. If an end doesn't tell, a line says that. Only options that clients notice are compared.
std::vector<std::string> left_behind(MoveEnd& source, MoveEnd& target);

}  // namespace syntropy
