// Where the files are that options name by a relative path.
//
// As in Redis, such a path starts at `dir`. Earlier versions of Syntropy started it at the working
// directory, so it still does if the file is there, or if only there its folder exists.
//
// Thread safety: no shared state; looks at the file system.
#pragma once

#include <string>

#include "server/config/config.h"

namespace syntropy {

/// The path by which to open the file. An empty or absolute `path` stays as it is.
std::string locate_file(const Config& config, const std::string& path);

/// Puts into `config` where the unix socket is, and where those files of TLS are that exist.
void locate_socket_and_certificates(Config& config);

}  // namespace syntropy
