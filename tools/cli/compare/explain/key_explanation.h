// Explains a key that differs between two servers, by its value as ordinary commands read it.
//
// Thread safety: as the servers.
#pragma once

#include <cstddef>

#include "tools/cli/compare/explain/explanation.h"
#include "tools/cli/compare/key_repair.h"

namespace syntropy {

/// A repair replaces the whole value, so each element has the key's step. The errors of the servers.
Result<KeyExplanation> explain_key(KeyServer& a, KeyServer& b, const std::string& key,
                                   Mending mending, size_t max_elements);

}  // namespace syntropy
