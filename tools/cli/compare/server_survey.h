// What `syntropy compare` and `repair` ask a server, or all primaries of a cluster, beside its keys.
//
// Thread safety: as the router. Every function has the router's errors.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "tools/cli/compare/staged_copy.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

struct DatabaseSurvey {
  /// Those that hold keys. Nullopt: the server doesn't tell.
  std::optional<std::set<uint32_t>> used;
  /// It answers SELECT with OK, and stays in database 0. Kvrocks does.
  bool ignores_select = false;
};

Result<DatabaseSurvey> survey_databases(RespRouter& router);
Result<bool> is_cluster(RespRouter& router);
/// The usual ones, where the server doesn't tell.
Result<ServerLimits> request_limits(RespRouter& router);

/// The code of each library of functions, by name; none if the server has no functions.
/// kInvalidArgument: the user may not ask.
Result<std::map<std::string, std::string>> libraries_of_node(RespRouter& router, size_t node);
/// The same of all primaries. The code is empty if they don't all have the same.
Result<std::map<std::string, std::string>> load_libraries(RespRouter& router);
/// Loads the code at all primaries, or deletes the library if there is no code. Returns a primary's
/// refusal; empty: there was none.
Result<std::string> store_library(RespRouter& router, const std::string& name,
                                  const std::optional<std::string>& code);

}  // namespace syntropy
