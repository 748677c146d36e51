#include "server/commands/common/values.h"

#include <atomic>

#include "server/protocol/rdb/rdb_string.h"
#include "server/protocol/rdb/rdb_value.h"
#include "server/system/logger.h"
#include "storage/types/string_reader.h"
#include "storage/types/types.h"

namespace syntropy {

std::string dump_payload(Tick& tick, const StoredValue& stored) {
  if (!is_string(stored.row)) return encode_dump_value(export_value(tick, stored));
  return encode_dump_string(StringReader(tick, stored).all());  // saves one copy of its bytes
}

void warn_once_of_documents() {
  static std::atomic_flag has_warned;
  if (has_warned.test_and_set()) return;
  logger().warn("a Redis replica gets JSON documents, so it needs the JSON module; Redis 8 has it");
}

}  // namespace syntropy
