// Secrets among the options. Which options are secret stands in the table alone (Option::sensitive,
// server/config/options.h): the log, error messages, CONFIG GET, the redaction of commands
// (server/services/stats/redaction.h) and what is below ask it.
//
// Thread safety: no shared state.
#pragma once

#include <string>

#include "storage/base/status.h"

namespace syntropy {

/// The secret that a file holds as its only line, without the line's end and a byte order mark.
/// kInvalidArgument when there is none, or more than that line.
Result<std::string> read_secret_file(const std::string& path);

/// Overwrites the values of secret options among a program's own arguments, where every user of the
/// machine can read them in the list of processes. Call it once the arguments have been copied.
void hide_secret_arguments(int argc, char** argv);

}  // namespace syntropy
