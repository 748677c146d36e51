// Where the log of embedded nodes goes: to the program's listener, or else to the default logger that the
// program has given spdlog, or else to the standard error stream. The last gets only warnings and errors.
//
// Thread safety: any thread.
#pragma once

#include "server/public/syntropy/node.h"

namespace syntropy {

/// From now on, the rule above holds.
void keep_log_off_stdout();
/// As Node::on_log(). It waits for a call that is under way.
void set_log_listener(Node::LogListener listener);

}  // namespace syntropy
