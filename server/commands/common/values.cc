#include "server/commands/common/values.h"

#include "server/protocol/rdb/rdb_string.h"
#include "server/protocol/rdb/rdb_value.h"
#include "storage/types/string_reader.h"
#include "storage/types/types.h"

namespace syntropy {

std::string dump_payload(Tick& tick, const StoredValue& stored) {
  if (!is_string(stored.row)) return encode_dump_value(export_value(tick, stored));
  return encode_dump_string(StringReader(tick, stored).all());  // saves one copy of its bytes
}

}  // namespace syntropy
