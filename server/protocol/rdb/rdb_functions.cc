#include "server/protocol/rdb/rdb_functions.h"

#include <algorithm>

#include "server/protocol/rdb/rdb_string.h"

namespace syntropy {
namespace {

constexpr char kLibraryOpcode = '\xF5';
constexpr size_t kFooterBytes = 10;
constexpr size_t kMaxLibraries = 100'000;

}  // namespace

void append_rdb_library(std::string* out, std::string_view code) {
  out->push_back(kLibraryOpcode);
  append_rdb_string(out, code);
}

Result<std::vector<std::string>> decode_function_payload(std::string_view payload,
                                                         size_t max_bytes) {
  if (!verify_dump_payload(payload).ok()) {
    return Status::corruption("DUMP payload version or checksum are wrong");
  }
  payload.remove_suffix(kFooterBytes);
  std::vector<std::string> codes;
  while (!payload.empty()) {
    if (payload.front() != kLibraryOpcode)
      return Status::corruption("given type is not a function");
    if (codes.size() == kMaxLibraries)
      return Status::corruption("the payload has more than 100000 libraries");
    payload.remove_prefix(1);
    Result<std::string> code = take_rdb_string(&payload, max_bytes);
    if (!code.ok() || max_bytes == 0) return Status::corruption("Failed loading library payload");
    max_bytes -= std::min(max_bytes, code->size() + sizeof(std::string));
    codes.push_back(*std::move(code));
  }
  return codes;
}

}  // namespace syntropy
