// The items of a backup, as read from its files or received from a node.
//
// Properties: what is parsed is encoded to the same bytes; anything else is called corrupt.

#include <cstdint>
#include <string>
#include <vector>

#include "storage/log/backup_item.h"
#include "tests/fuzz/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto items = syntropy::parse_backup_items(input);
  if (!items.ok()) {
    SYNTROPY_CHECK(items.status().is(syntropy::StatusCode::kCorruption));
    return 0;
  }
  std::string again;
  for (const syntropy::BackupItem& item : *items) syntropy::put_backup_item(&again, item);
  SYNTROPY_CHECK(again == input);
  return 0;
}
