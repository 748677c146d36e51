// Interpreter: one Lua state with Redis' sandbox, and the scripts and libraries that it has
// compiled. Any interpreter can run any of them: it compiles what it meets for the first time.
//
// Invariants:
//   1. A script leaves nothing behind that another can see. A library keeps its local variables.
//   2. If the host says stop, no further command is called.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "server/protocol/resp/reply.h"
#include "server/services/lua/script.h"
#include "server/services/lua/script_host.h"
#include "storage/base/request_budget.h"

struct lua_State;

namespace syntropy {

namespace lua {
struct LuaContext;
}

struct ScriptTerms {
  ScriptHost& host;
  size_t memory_limit;  // bytes of the whole interpreter, with garbage
  uint32_t seed = 0;    // of math.random
  std::span<const std::string_view> keys = {};
  std::span<const std::string_view> args = {};
  RequestBudget* budget = nullptr;  // pays for the interpreter's growth; null: nobody does
};

struct ScriptEnd {
  enum class Kind : uint8_t {
    kDone,
    kError,
    kStopped,      // by the host
    kOutOfMemory,  // the interpreter should not be used again
  };

  Kind kind = Kind::kDone;
  bool counted = false;  // it raised or returned the error of a command
  std::string error;     // kError: with its code in front
  std::string place;     // where it ended, as "@user_script:1"; empty: unknown, or kDone
};

class Interpreter {
 public:
  Interpreter();
  ~Interpreter();
  Interpreter(const Interpreter&) = delete;
  Interpreter& operator=(const Interpreter&) = delete;

  /// Runs nothing of the script.
  ScriptEnd compile(const std::shared_ptr<const Script>& script, const ScriptTerms& terms);
  /// Runs the library's code, and fills in its `functions`, which must be empty.
  ScriptEnd load(const std::shared_ptr<Library>& library, const ScriptTerms& terms);

  /// These write one reply if the end is kDone, and nothing otherwise.
  ScriptEnd run(const std::shared_ptr<const Script>& script, const ScriptTerms& terms,
                ReplyWriter& reply);
  ScriptEnd run(const std::shared_ptr<const Library>& library, std::string_view function,
                const ScriptTerms& terms, ReplyWriter& reply);

  /// Frees what was compiled from scripts and libraries that no longer exist. Compiling does that
  /// too, now and then.
  void sweep();
  size_t used_bytes() const;

 private:
  template <class Body>
  ScriptEnd protect(const ScriptTerms& terms, const Body& body);
  void tidy_up();

  // These run under protect(). If they return false, end_ says why.
  template <class Source>
  bool push_known(const std::shared_ptr<Source>& source);
  template <class Source>
  void remember(const std::shared_ptr<Source>& source);
  bool push_script(const std::shared_ptr<const Script>& script);
  bool push_callbacks(std::string_view code, std::vector<Library::Function>* functions);
  void call(int arguments, ReplyWriter& reply);
  bool fail(std::string_view prefix);

  std::unique_ptr<lua::LuaContext> context_;
  lua_State* lua_;
  // References into the registry: a script's function, or a library's table of them.
  std::map<std::weak_ptr<const void>, int, std::owner_less<>> compiled_;
  size_t unswept_bytes_ = 0;    // of source text, compiled since the last sweep()
  size_t collected_bytes_ = 0;  // used after the last full collection
  ScriptEnd end_;
};

}  // namespace syntropy
