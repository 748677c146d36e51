// Texts with their length, as many messages and records have them.
//
//   text := bytes:varint bytes
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/coding.h"

namespace syntropy {

inline void put_text(std::string* out, std::string_view text) {
  put_varint64(out, text.size());
  out->append(text);
}

/// False if the next bytes are no whole text. `text` is unchanged then.
inline bool read_text(ByteReader* reader, std::string* text) {
  uint64_t size = 0;
  std::string_view bytes;
  if (!reader->read_varint64(&size) || !reader->read_bytes(size, &bytes)) return false;
  text->assign(bytes);
  return true;
}

}  // namespace syntropy
