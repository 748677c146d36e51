#include "storage/engine/engine.h"

#include "storage/row/local_keys.h"

namespace syntropy {

Status Engine::get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) {
  const std::unique_ptr<EngineIterator> at =
      iterate(std::string(key), std::string(key) + '\0', &snapshot);
  at->seek(key);
  if (!at->valid()) return at->status().ok() ? Status::not_found("no such key") : at->status();
  value->assign(at->value());
  return {};
}

Result<std::optional<std::string>> Engine::get_own(std::string_view name) {
  std::string value;
  const Status read = get(meta_key(name), ReadTier::kDisk, &value);
  if (read.ok()) return std::optional(std::move(value));
  if (read.is(StatusCode::kNotFound)) return std::optional<std::string>();
  return read;
}

Status Engine::write_own(std::span<const OwnChange> changes) {
  const std::unique_ptr<EngineBatch> batch = new_batch();
  for (const OwnChange& change : changes) {
    if (change.value) {
      batch->put(meta_key(change.name), *change.value);
    } else {
      batch->erase(meta_key(change.name));
    }
  }
  const Status written = write(*batch);
  return written.ok() ? sync() : written;
}

}  // namespace syntropy
