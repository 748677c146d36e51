// The version of this build.
//
// Thread safety: constants.
#pragma once

#include <string_view>

namespace syntropy {

/// Of the project, such as "0.1.0".
std::string_view server_version();

}  // namespace syntropy
