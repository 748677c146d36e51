#include "storage/engine/engine.h"

namespace syntropy {

Status Engine::get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) {
  const std::unique_ptr<EngineIterator> at =
      iterate(std::string(key), std::string(key) + '\0', &snapshot);
  at->seek(key);
  if (!at->valid()) return at->status().ok() ? Status::not_found("no such key") : at->status();
  value->assign(at->value());
  return {};
}

}  // namespace syntropy
