#include "server/services/version.h"

#include <fmt/format.h>

#include "storage/base/format_level.h"
#include "storage/log/backup_item.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string_view& known_commit() {
  static std::string_view commit = "unknown";
  return commit;
}

}  // namespace

std::string_view server_version() { return SYNTROPY_VERSION; }

void set_build_commit(std::string_view commit) { known_commit() = commit; }

std::string_view build_commit() { return known_commit(); }

std::string version_text() {
  return fmt::format("{} (commit {}; store format {}, format level {}, backup format {})",
                     server_version(), build_commit(), kStoreFormat,
                     static_cast<uint32_t>(kFormatLevel), kBackupFormat);
}

}  // namespace syntropy
