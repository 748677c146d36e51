// The option `log-format`: lines as JSON or logfmt, with Valkey's names for the fields and the levels.
//
// Thread safety: once, after open_log() and before other threads start.
#pragma once

#include "server/config/config.h"

namespace syntropy {

void use_log_format(LogFormat format);

}  // namespace syntropy
