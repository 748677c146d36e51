// The files of page/, compiled in by embed_page.cmake.
//
// Thread safety: constants.
#pragma once

#include <string_view>

namespace syntropy {

/// The content of a file such as "main.js"; empty if there is none.
std::string_view page_file(std::string_view name);

}  // namespace syntropy
