// From source text to scripts and libraries that can run, and libraries to and from the store.
// The message of an error is its whole reply.
//
// Thread safety: any thread, each with its own tick.
#pragma once

#include <memory>
#include <string_view>

#include "server/execution/command.h"
#include "server/services/scripts/scripting.h"

namespace syntropy {

inline constexpr std::string_view kScriptOutOfMemory =
    "OOM Script used more memory than 'script-memory-limit' allows.";

/// Finds the script in the cache, or compiles and adds it. If the cache has no room, that is an
/// error only for a `pinned` one.
Result<std::shared_ptr<const Script>> load_script(const ServerContext& server,
                                                  std::string_view code, bool pinned);

/// Runs the library's code for at most half a second, to learn its functions. Stores nothing.
Result<std::shared_ptr<const Library>> load_library(const Call& call, std::string_view code);

/// The libraries that the tick sees. Reads the disk only if they have changed, and needs no lock.
/// If that read fails, the tick's error() says so.
std::shared_ptr<const LibrarySet> current_libraries(const ServerContext& server, Tick& tick);
/// The same without reading. Null if they have changed.
std::shared_ptr<const LibrarySet> cached_libraries(const ServerContext& server);

/// Writes what differs between the two.
Status store_libraries(Call& call, const LibrarySet& before, LibrarySet after);

/// redis.log
void write_script_log(ScriptLogLevel level, std::string_view message);

}  // namespace syntropy
