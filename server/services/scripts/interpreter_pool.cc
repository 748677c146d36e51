#include "server/services/scripts/interpreter_pool.h"

namespace syntropy {

std::unique_ptr<Interpreter> InterpreterPool::take() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return std::make_unique<Interpreter>();
  std::unique_ptr<Interpreter> interpreter = std::move(idle_.back());
  idle_.pop_back();
  return interpreter;
}

void InterpreterPool::give_back(std::unique_ptr<Interpreter> interpreter) {
  const std::lock_guard lock(mutex_);
  idle_.push_back(std::move(interpreter));
}

void InterpreterPool::sweep() {
  const std::lock_guard lock(mutex_);
  for (const auto& interpreter : idle_) interpreter->sweep();
}

size_t InterpreterPool::used_bytes() const {
  const std::lock_guard lock(mutex_);
  size_t bytes = 0;
  for (const auto& interpreter : idle_) bytes += interpreter->used_bytes();
  return bytes;
}

}  // namespace syntropy
