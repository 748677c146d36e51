// RESTORE's payload. The input is taken as a payload, as the inside of one whose footer is right
// (which random bytes would never have), and as a value.
//
// Properties: decoding stays below its limit; a value that was decoded is encoded to a payload that
// decodes to it; its pieces add up to it; any value comes back from its dump.

#include <cstdint>
#include <string>

#include "server/protocol/rdb/rdb_string.h"
#include "server/protocol/rdb/rdb_value.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

constexpr size_t kMaxBytes = 1 << 20;

void check_value(std::string_view value) {
  const std::string payload = encode_dump_string(value);
  SYNTROPY_CHECK(payload.size() <= value.size() + 1 + 9 + 10);
  SYNTROPY_CHECK(verify_dump_payload(payload).ok());
  const Result<ValueContent> decoded = decode_dump_value(payload, value.size());
  SYNTROPY_CHECK(decoded.ok() && decoded->text == value);
}

size_t count_elements(const ValueContent& value) {
  return value.elements.size() + value.stream.entries.size();
}

void check_pieces(std::string_view payload, const Result<ValueContent>& whole) {
  size_t elements = 0;
  const Result<ValueContent> last = decode_dump_pieces(
      payload, kMaxBytes, [&](const ValueContent& piece) { elements += count_elements(piece); });
  if (last.status().is(StatusCode::kIncomplete)) return;
  SYNTROPY_CHECK(last.ok() == whole.ok());
  SYNTROPY_CHECK(!last.ok() || elements + count_elements(*last) == count_elements(*whole));
}

void check_payload(std::string_view payload) {
  const Result<ValueContent> decoded = decode_dump_value(payload, kMaxBytes);
  check_pieces(payload, decoded);
  if (!decoded.ok()) {
    SYNTROPY_CHECK(!decoded.status().message().empty());
    return;
  }
  SYNTROPY_CHECK(decoded->text.size() <= kMaxBytes);
  if (decoded->type == ValueShape::kString) return check_value(decoded->text);
  const std::string again = encode_dump_value(*decoded);
  const Result<ValueContent> same = decode_dump_value(again, SIZE_MAX);
  SYNTROPY_CHECK(same.ok() && encode_dump_value(*same) == again);
}

std::string with_footer(std::string_view body, uint16_t version) {
  std::string payload(body);
  payload.push_back(static_cast<char>(version));
  payload.push_back('\0');
  const uint64_t crc = rdb_crc64(payload);
  for (int i = 0; i < 8; ++i) payload.push_back(static_cast<char>(crc >> (8 * i) & 0xFF));
  return payload;
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (syntropy::verify_dump_payload(input).ok()) syntropy::check_payload(input);
  syntropy::check_payload(syntropy::with_footer(input, syntropy::kRdbVersion));
  syntropy::check_payload(syntropy::with_footer(input, syntropy::kValkeyRdbVersion));
  syntropy::check_value(input);
  return 0;
}
