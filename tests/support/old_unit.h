// Writes a unit as versions 1.x did (storage/migrate/unit.h), for tests that need a set-aside entry of theirs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "storage/base/text_coding.h"
#include "storage/migrate/unit.h"

namespace syntropy {

inline void encode_unit(const Unit& unit, std::string* out) {
  put_varint64(out, unit.time_ms);
  if (unit.first_origin) {
    put_fixed16_le(out, UINT16_MAX);
    put_log_point(*unit.first_origin, out);
  }
  put_fixed16_le(out, unit.db);
  put_varint64(out, unit.keys.size());
  for (const auto& [key, is_written] : unit.keys) {
    out->push_back(static_cast<char>(is_written));
    put_fixed16_le(out, key.db);
    put_text(out, key.key);
  }
  put_varint64(out, unit.requests.size());
  for (const std::vector<std::string>& request : unit.requests) {
    put_varint64(out, request.size());
    for (const std::string& word : request) put_text(out, word);
  }
  put_text(out, unit.reply);
}

}  // namespace syntropy
