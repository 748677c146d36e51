// The payload of FUNCTION RESTORE, and the first lines of libraries and scripts.
//
// Properties: what is decoded is the same after encoding it again; an accepted name is a valid one.

#include "server/protocol/rdb/rdb_functions.h"
#include "server/protocol/rdb/rdb_string.h"
#include "server/services/lua/script.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

constexpr size_t kMostBytes = size_t{1} << 20;

void check_first_line(std::string_view code) {
  const Result<std::string> name = parse_library_name(code);
  SYNTROPY_CHECK(!name.ok() || is_function_name(*name));
  SYNTROPY_CHECK(parse_script_flags(code).ok() || code.starts_with("#!"));
  SYNTROPY_CHECK(code.ends_with(without_shebang(code)));
}

void check_payload(const std::string& payload) {
  const auto codes = decode_function_payload(payload, kMostBytes);
  if (!codes.ok()) return;
  std::string content;
  for (const std::string& code : *codes) {
    check_first_line(code);
    append_rdb_library(&content, code);
  }
  const auto again = decode_function_payload(seal_dump_payload(content), kMostBytes);
  SYNTROPY_CHECK(again.ok() && *again == *codes);
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  syntropy::check_first_line(bytes);
  syntropy::check_payload(bytes);
  syntropy::check_payload(syntropy::seal_dump_payload(bytes));
  return 0;
}
