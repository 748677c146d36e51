// SortedParts: turns the heads and parts of large values (storage/row/part.h) into values again.
//
// A backup has the parts of a slot in the order of their hashes. To merge them into a keyspace in that order
// would change a random page and a random leaf for each. That gets slow once these outgrow the caches. So:
//   1. The rows are sorted in a store: by their value, and within it by score or by name.
//   2. The elements of a hash, set or sorted set are exported straight from their parts.
//   3. The other types need their own readers. Their parts are merged into a keyspace in the sorted order,
//      which changes one leaf after the other.
//
// Errors are those of the store, the keyspace and the callbacks.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "server/backup/backup_reader.h"
#include "storage/engine/engine.h"
#include "tools/cli/backup/restored_value.h"

namespace syntropy {

class SortedParts {
 public:
  /// The value is valid during the call.
  using Visitor = std::function<Status(const RestoredValue& value)>;
  /// The time in Unix milliseconds. What has expired by then is left out.
  using Now = std::function<uint64_t()>;

  /// `store` and `keyspace` are empty, and the keyspace must outlive this.
  SortedParts(std::unique_ptr<Engine> store, Keyspace& keyspace, Now now_ms)
      : store_(std::move(store)),
        batch_(store_->new_batch()),
        keyspace_(keyspace),
        now_ms_(std::move(now_ms)) {}

  /// Takes a head or a part that has passed check_row(), and is no tombstone. Any order will do.
  Status add(std::string_view row_key, std::string_view row);
  /// Visits the value of each head, without its dead parts. Call it once, after the last add().
  Status for_each(const BackupPulse& pulse, const Visitor& visit);

 private:
  class PartCursor;

  Status flush();
  Status visit_exported(PartCursor& parts, const Visitor& visit) const;
  Status visit_merged(PartCursor& parts, const BackupPulse& pulse, const Visitor& visit);

  const std::unique_ptr<Engine> store_;
  const std::unique_ptr<EngineBatch> batch_;
  Keyspace& keyspace_;
  const Now now_ms_;
};

}  // namespace syntropy
