// The decoders that scripts call: cmsgpack, cjson, and struct with the format before the first NUL.
//
// Properties: bad input raises an error that a script can catch; what cmsgpack and cjson encode
// from a decoded value can be decoded.

#include "tests/fuzz/check.h"
#include "tests/fuzz/counting_host.h"

namespace {

constexpr std::string_view kCode = R"(
  local bytes = ARGV[1]
  local ok, value = pcall(cmsgpack.unpack, bytes)
  if ok then
    local again, why = pcall(cmsgpack.unpack, cmsgpack.pack(value))
    assert(again or why:find('index is nil'))  -- a key that was nested too deeply
  end
  pcall(cmsgpack.unpack_limit, bytes, 2, 1)

  ok, value = pcall(cjson.decode, bytes)
  if ok then ok, value = pcall(cjson.encode, value) end
  if ok then cjson.decode(value) end

  local data = bytes:sub((bytes:find('\0', 1, true) or 0) + 1)
  pcall(struct.size, bytes)
  pcall(function() return struct.pack(bytes, struct.unpack(bytes, data)) end)
)";

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace syntropy;
  static Interpreter interpreter;
  static const auto script = script_of(kCode);
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  CountingHost host;
  std::string out;
  ReplyWriter reply(&out, 2);
  const ScriptTerms terms{host, CountingHost::kMemoryBytes, 0, {}, {&bytes, 1}};
  SYNTROPY_CHECK(interpreter.run(script, terms, reply).kind != ScriptEnd::Kind::kError);
  return 0;
}
