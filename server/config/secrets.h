// Secrets among the options. Which options are secret stands in the table alone (Option::sensitive,
// server/config/options.h): the log, error messages, CONFIG GET, the redaction of commands
// (server/services/stats/redaction.h) and what is below ask it.
//
// Thread safety: no shared state.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

struct Config;

/// The secret that a file holds as its only line, without the line's end and a byte order mark.
/// kInvalidArgument when there is none, or more than that line.
Result<std::string> read_secret_file(const std::string& path);

/// A warning if the secret that was read from `path` begins or ends with a blank, or nullopt.
/// The blank stays part of the secret, because running nodes and clients may have it too.
std::optional<std::string> secret_blank_warning(std::string_view path, std::string_view secret);
/// The secret_blank_warning() of each secret that `config` has read from a file.
std::vector<std::string> secret_file_warnings(const Config& config);

/// Overwrites the values of secret options among a program's own arguments, where every user of the
/// machine can read them in the list of processes. Call it once the arguments have been copied.
void hide_secret_arguments(int argc, char** argv);

}  // namespace syntropy
