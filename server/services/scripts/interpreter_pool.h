// InterpreterPool: as many interpreters as scripts have run at the same time. The one that was
// given back last is lent first, so scripts that run one after the other share one.
//
// Thread safety: any thread.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "server/services/lua/interpreter.h"

namespace syntropy {

class InterpreterPool {
 public:
  /// Returns what `use(Interpreter&)` returns. Never waits for another script.
  template <class Use>
  ScriptEnd lend(const Use& use) {
    std::unique_ptr<Interpreter> interpreter = take();
    ScriptEnd end = use(*interpreter);
    if (end.kind != ScriptEnd::Kind::kOutOfMemory) give_back(std::move(interpreter));
    return end;
  }

  // Of those that aren't lent.
  void sweep();
  size_t used_bytes() const;

 private:
  std::unique_ptr<Interpreter> take();
  void give_back(std::unique_ptr<Interpreter> interpreter);

  mutable std::mutex mutex_;
  std::vector<std::unique_ptr<Interpreter>> idle_;
};

}  // namespace syntropy
