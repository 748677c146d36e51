#include "storage/engine/rocks/migrate/old_format.h"

#include <memory>
#include <string>

#include "storage/row/local_keys.h"

namespace syntropy {

Status raise_format(Engine& tables) {
  std::string format;
  const Status read = tables.get(meta_key("format"), ReadTier::kDisk, &format);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) return read;
  if (format == encode_format(kStoreFormat)) return {};
  const std::unique_ptr<EngineBatch> batch = tables.new_batch();
  if (format == encode_format(kPartsStoreFormat)) batch->put(parts_record_key(), {});
  batch->put(meta_key("format"), encode_format(kStoreFormat));
  return tables.write(*batch);
}

}  // namespace syntropy
