// What a client writes: a command as an array of bulks.
//
// Thread safety: values and pure functions.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/resp/reply.h"

namespace syntropy {

/// A command and its arguments.
using RespCommand = std::vector<std::string>;

/// `words` is a sized range of texts.
template <class Words = std::initializer_list<std::string_view>>
void append_request(std::string* out, const Words& words) {
  ReplyWriter(out, 2).bulk_array(words);
}

}  // namespace syntropy
