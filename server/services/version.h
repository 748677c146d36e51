// The version of this build. CMakeLists.txt has its number.
//
// Thread safety: set_build_commit() before other threads start; the rest from any thread.
#pragma once

#include <string>
#include <string_view>

namespace syntropy {

/// Of the project, such as "1.0.0".
std::string_view server_version();

/// The commit that the sources had, or "unknown". Only the two programs link it (syntropy_build_commit), so
/// that a new commit doesn't link everything again.
extern const char* const kBuildCommit;
/// `commit` must live until the process ends.
void set_build_commit(std::string_view commit);
std::string_view build_commit();

/// "1.0.0 (commit 436f6c64; store format 3, format level 8, backup format 7)", with the newest formats that
/// this build reads.
std::string version_text();

}  // namespace syntropy
