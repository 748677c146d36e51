// Any text as a script and as a library.
//
// Properties: there is a reply exactly if the script ends well; the next script works.

#include "tests/fuzz/check.h"
#include "tests/fuzz/counting_host.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace syntropy;
  static auto interpreter = std::make_unique<Interpreter>();
  static const auto next = script_of("return cjson.encode({string.rep('a', 2), 1 / 4})");
  const std::string code(reinterpret_cast<const char*>(data), size);
  std::string out;
  ReplyWriter reply(&out, 3);
  const auto succeeds = [&](const auto& use) {
    CountingHost host;
    out.clear();
    const ScriptEnd::Kind end = use(ScriptTerms{host, CountingHost::kMemoryBytes}).kind;
    if (end == ScriptEnd::Kind::kOutOfMemory) interpreter = std::make_unique<Interpreter>();
    return end == ScriptEnd::Kind::kDone;
  };

  const auto script = script_of(code);
  const bool done = succeeds([&](auto terms) { return interpreter->run(script, terms, reply); });
  SYNTROPY_CHECK(done != out.empty());
  const auto library = std::make_shared<Library>(Library{"a", code, {}});
  succeeds([&](auto terms) { return interpreter->load(library, terms); });
  succeeds([&](auto terms) { return interpreter->run(next, terms, reply); });
  SYNTROPY_CHECK(out == "$11\r\n[\"aa\",0.25]\r\n");
  return 0;
}
