#include "storage/migrate/unit.h"

#include "storage/base/text_coding.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

constexpr uint16_t kFirstOriginMark = UINT16_MAX;  // no database has this number

}  // namespace

std::string UnitKey::row_key() const {
  std::string encoded;
  encode_row_key(db, key, {}, &encoded);
  return encoded;
}

bool decode_unit(ByteReader* reader, Unit* unit) {
  *unit = {};
  uint64_t count = 0;
  if (!reader->read_varint64(&unit->time_ms) || !reader->read_fixed16_le(&unit->db)) return false;
  if (unit->db == kFirstOriginMark &&
      (!read_log_point(reader, &unit->first_origin.emplace()) ||
       !reader->read_fixed16_le(&unit->db) || unit->db == kFirstOriginMark))
    return false;
  if (!reader->read_varint64(&count)) return false;
  for (UnitKey key; count != 0; --count) {
    uint8_t is_written = 0;
    if (!reader->read_u8(&is_written) || is_written > 1 || !reader->read_fixed16_le(&key.db) ||
        key.db >= kPartsArea || !read_text(reader, &key.key))
      return false;
    unit->note_key(key, is_written != 0);
  }
  if (!reader->read_varint64(&count)) return false;
  for (uint64_t words = 0; count != 0; --count) {
    if (!reader->read_varint64(&words) || words == 0) return false;
    for (auto& request = unit->requests.emplace_back(); words != 0; --words) {
      if (!read_text(reader, &request.emplace_back())) return false;
    }
  }
  return read_text(reader, &unit->reply);
}

}  // namespace syntropy
