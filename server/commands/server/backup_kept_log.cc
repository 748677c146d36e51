#include "server/commands/server/backup_kept_log.h"

#include <algorithm>

#include "server/services/upkeep/disk_reserve.h"
#include "storage/log/backup_item.h"

namespace syntropy {

KeptLog::KeptLog(const ServerContext& server, uint64_t offset)
    : log_(*server.engine.log()),
      disk_(server.disk),
      hold_(log_.hold(offset, kMaxArchiveLagBytes)),
      wanted_from_(offset) {}

Status KeptLog::leads_on_from(const LogPoint& point) const {
  if (!log_.position().contains(point))
    return Status::unavailable("this node's log doesn't have the last archived write");
  // A store that installs a snapshot still shows its former position.
  const LogState state = log_.state();
  if (state.is_installing || point.offset < state.begin)
    return Status::unavailable("this node's log doesn't reach back to that moment");
  return {};
}

void KeptLog::keep_from(uint64_t offset) {
  {
    const std::lock_guard lock(mutex_);
    wanted_from_ = offset;
  }
  tend();
}

uint64_t KeptLog::bytes() const {
  const LogState state = log_.state();
  const std::lock_guard lock(mutex_);
  return state.end - std::clamp(wanted_from_, state.begin, state.end);
}

void KeptLog::tend() {
  // An archiver that keeps up loses nothing by a full disk.
  constexpr uint64_t kBytesOnFullDisk = uint64_t{1} << 20;
  const uint64_t end = log_.state().end;
  const uint64_t floor = disk_->is_full() ? end - std::min(end, kBytesOnFullDisk) : 0;
  const std::lock_guard lock(mutex_);
  hold_->move_to(std::max(wanted_from_, floor));
}

}  // namespace syntropy
