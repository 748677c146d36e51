// A host that lets a script run for a number of steps, and answers each command with its arguments.
#pragma once

#include "server/services/lua/interpreter.h"

namespace syntropy {

class CountingHost final : public ScriptHost {
 public:
  static constexpr size_t kMemoryBytes = size_t{8} << 20;

  bool call(std::span<const std::string_view> args, int protocol, std::string* reply) override {
    ReplyWriter writer(reply, protocol);
    writer.set(args.size());
    for (const std::string_view arg : args) writer.bulk(arg);
    return true;
  }
  std::optional<bool> may_call(std::span<const std::string_view>) override { return true; }
  void log(ScriptLogLevel, std::string_view) override {}
  bool goes_on() override { return ++polls_ < 20; }

 private:
  int polls_ = 0;
};

inline std::shared_ptr<const Script> script_of(std::string_view code) {
  return std::make_shared<Script>(Script{{}, std::string(code), 0});
}

}  // namespace syntropy
