#include "storage/engine/own/migrate/stored_own_records.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "storage/row/local_keys.h"

namespace syntropy {

Result<OwnImage> read_stored_own_records(Engine& store) {
  OwnImage image;
  for (const std::string_view name :
       {"backup/last", "backup/place", "clean", "format-level", "home", "redis/upstream",
        "site/deletions", "site/hosts", "writer"}) {
    std::string value;
    const Status read = store.get(meta_key(name), ReadTier::kDisk, &value);
    if (read.is(StatusCode::kNotFound)) continue;
    if (!read.ok()) return read;
    image.records.emplace(name, std::move(value));
  }
  const std::string begin = meta_key("cluster/");
  const std::unique_ptr<EngineIterator> at = store.iterate(begin, meta_key("cluster0"), nullptr);
  for (at->seek(begin); at->valid(); at->next())
    image.records.emplace(at->key().substr(1), at->value());
  if (!at->status().ok()) return at->status();
  return image;
}

}  // namespace syntropy
