// A KeyExplanation for people and for programs. docs/cli.md has an example and lists the fields. Names and
// values are quoted as keys are, so no byte of them controls a terminal.
//
// Thread safety: pure functions.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "tools/cli/compare/explain/explanation.h"

namespace syntropy {

std::vector<std::string> explanation_lines(const KeyExplanation& explanation);
nlohmann::json explanation_json(const KeyExplanation& explanation);

}  // namespace syntropy
