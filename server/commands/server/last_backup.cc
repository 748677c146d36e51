#include "server/commands/server/last_backup.h"

#include <string>

#include "server/services/health/health_board.h"
#include "storage/base/clock.h"
#include "storage/engine/engine.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

constexpr std::string_view kLastBackupRecord = "backup/last";

}  // namespace

void load_last_backup(const ServerContext& server) {
  const auto record = server.engine.get_own(kLastBackupRecord);
  if (!record.ok() || !*record) return;
  if (const Result<uint64_t> time_ms = decode_u64(**record); time_ms.ok())
    server.health->set_last_backup_ms(*time_ms);
}

Status note_last_backup(const ServerContext& server, uint64_t time_ms,
                        const std::optional<LogPoint>& point) {
  constexpr uint64_t kStoreEveryMs = 30'000;
  const bool is_recent = time_ms / kStoreEveryMs == server.health->last_backup_ms() / kStoreEveryMs;
  server.health->set_last_backup_ms(time_ms);
  ArchiveBoard& board = server.health->archive();
  if (time_ms == 0) {
    board.note_loss({}, /*is_newest=*/true, server.clock.monotonic_us() / 1000);
  } else {
    board.note_saved(time_ms, point);
  }
  // A primary sends a note every second, which would keep an idle disk busy.
  if (point && is_recent) return {};
  return server.engine.put_own(kLastBackupRecord, encode_u64(time_ms));
}

}  // namespace syntropy
