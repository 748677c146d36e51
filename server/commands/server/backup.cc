// BACKUP: the node's side of `syntropy backup`. docs/internals/backup-format.md describes the replies.
#include <string>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/backup_session.h"
#include "server/commands/server/last_backup.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/services/health/health_board.h"
#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

using SessionMode = BackupSession::Mode;

constexpr uint64_t kBackupHoldMs = 1000;
constexpr size_t kMostKnownHashes = 65'536;

void reply_backup_error(Call& call, const Status& why) {
  call.reply.error((why.is(StatusCode::kUnavailable) ? "TRYAGAIN " : "ERR ") +
                   std::string(why.message()));
}

std::shared_ptr<BackupSession> backup_session_of(Call& call) {
  std::shared_ptr<BackupSession> session = BackupSession::of(call.server, call.client.id);
  if (!session) call.reply.error("ERR send BACKUP OPEN first");
  return session;
}

// The token is the end of the pause. With it, RELEASE leaves an operator's CLIENT PAUSE in force.
void backup_hold_command(Call& call) {
  const Status served = BackupSession::served_slots(call.server, SessionMode::kRows).status();
  if (!served.ok()) return reply_backup_error(call, served);
  const bool was_paused = call.server.pause.until_ms() > call.now_ms;
  const uint64_t until_ms = call.now_ms + kBackupHoldMs;
  call.server.pause.pause(call.now_ms, until_ms, PauseState::Mode::kWrite);
  call.reply.integer(was_paused ? 0 : static_cast<int64_t>(until_ms));
}

void backup_release_command(Call& call) {
  const std::optional<int64_t> token = int64_argument(call, 2);
  if (!token) return;
  const uint64_t until_ms = call.server.pause.until_ms();
  if (until_ms == static_cast<uint64_t>(*token)) call.server.pause.unpause();
  call.reply.integer(until_ms > call.server.clock.wall_ms() ? 1 : 0);
}

void reply_slots(Call& call, const SlotRanges& slots) {
  std::string encoded;
  slots.encode(&encoded);
  call.reply.bulk(encoded);
}

void reply_log_point(Call& call, const LogPoint& point) {
  std::string encoded;
  put_log_point(point, &encoded);
  call.reply.bulk(encoded);
}

std::optional<uint64_t> unsigned_argument(Call& call, size_t index) {
  const std::optional<int64_t> number = int64_argument(call, index);
  if (number && *number < 0) return refuse(call, "ERR value is out of range, must be positive");
  return number;
}

// `words`: how many arguments come before FORMAT.
std::optional<SessionMode> session_mode(const Call& call, size_t words) {
  if (words == 2) return SessionMode::kRows;
  if (words != 3) return std::nullopt;
  if (equals_ignoring_case(call.args[2], "follow")) return SessionMode::kFollow;
  if (equals_ignoring_case(call.args[2], "standby")) return SessionMode::kStandby;
  return std::nullopt;
}

void backup_open_command(Call& call) {
  const size_t argc = call.argc();
  const bool has_format = argc >= 4 && equals_ignoring_case(call.args[argc - 2], "format");
  const std::optional<SessionMode> mode = session_mode(call, has_format ? argc - 2 : argc);
  if (!mode) return reply_syntax_error(call);
  const std::optional<uint64_t> format = has_format ? unsigned_argument(call, argc - 1) : 0;
  if (!format) return;
  // Such a tool would take rows that it doesn't know for damage, or label the backup with its own format.
  if (*format < kBackupFormat) {
    return call.reply.error(
        "ERR this node has data in a format that your version of 'syntropy backup' may not read: "
        "upgrade the tool to the version of the node");
  }
  const Result<BackupSession::Start> start =
      BackupSession::open(call.server, call.client.id, *mode);
  if (!start.ok()) return reply_backup_error(call, start.status());
  call.client.has_opened_backup = true;
  call.reply.array(5);
  call.reply.integer(static_cast<int64_t>(start->time_ms));
  reply_slots(call, start->slots);
  call.reply.bulk(start->items);
  reply_log_point(call, start->point);
  call.reply.integer(kBackupFormat);
}

void backup_rows_command(Call& call) {
  const std::shared_ptr<BackupSession> session = backup_session_of(call);
  if (!session) return;
  const std::string_view hashes = call.args[4];
  if (hashes.size() % sizeof(uint64_t) != 0 || hashes.size() > kMostKnownHashes * sizeof(uint64_t))
    return call.reply.error("ERR expected at most 65536 hashes of 8 bytes each");
  const Result<BackupPage> page = session->read_rows(call.args[2], call.args[3], hashes);
  if (!page.ok()) return reply_backup_error(call, page.status());
  call.reply.array(5);
  call.reply.bulk(page->next);
  call.reply.bulk(page->items);
  call.reply.bulk(page->found);
  call.reply.integer(static_cast<int64_t>(page->keys));
  call.reply.integer(static_cast<int64_t>(page->digest));
}

void backup_copied_command(Call& call) {
  const std::shared_ptr<BackupSession> session = backup_session_of(call);
  if (!session) return;
  session->close_rows();
  call.reply.ok();
}

void backup_changes_command(Call& call) {
  const std::shared_ptr<BackupSession> session = backup_session_of(call);
  if (!session) return;
  const Result<BackupSession::Changes> changes = session->take_changes();
  if (!changes.ok()) return reply_backup_error(call, changes.status());
  call.server.health->machines().note_archiver(/*is_standby=*/false,
                                               call.server.clock.monotonic_us() / 1000);
  const MassDeletion deletion = call.server.health->deletions().last_mass_deletion();
  call.reply.array(7);
  call.reply.bulk(changes->items);
  call.reply.integer(static_cast<int64_t>(changes->complete_ms));
  call.reply.integer(changes->has_more ? 1 : 0);
  reply_log_point(call, changes->point);
  reply_slots(call, changes->slots);
  call.reply.integer(static_cast<int64_t>(deletion.before_ms));
  call.reply.integer(static_cast<int64_t>(deletion.keys));
}

void backup_keep_command(Call& call) {
  const std::shared_ptr<BackupSession> session = backup_session_of(call);
  const std::optional<uint64_t> offset = session ? unsigned_argument(call, 2) : std::nullopt;
  if (!offset) return;
  const Result<BackupSession::Standing> standing = session->keep_from(*offset);
  if (!standing.ok()) return reply_backup_error(call, standing.status());
  call.server.health->machines().note_archiver(/*is_standby=*/true,
                                               call.server.clock.monotonic_us() / 1000);
  call.reply.array(2);
  call.reply.integer(static_cast<int64_t>(standing->offset));
  call.reply.integer(standing->is_primary ? 1 : 0);
}

void backup_resume_command(Call& call) {
  const std::shared_ptr<BackupSession> session = backup_session_of(call);
  if (!session) return;
  ByteReader point_bytes(call.args[2]);
  ByteReader slot_bytes(call.args[3]);
  LogPoint point;
  const Result<SlotRanges> slots = SlotRanges::decode(&slot_bytes);
  if (!read_log_point(&point_bytes, &point) || !slots.ok())
    return call.reply.error("ERR expected a point and slots as BACKUP CHANGES gives them");
  const Status resumed = session->resume(point, *slots);
  resumed.ok() ? call.reply.ok() : reply_backup_error(call, resumed);
}

void backup_note_command(Call& call) {
  const std::optional<uint64_t> time_ms = unsigned_argument(call, 2);
  if (!time_ms) return;
  if (call.argc() > 4) return reply_syntax_error(call);
  std::optional<LogPoint> point;
  if (call.argc() == 4) {
    ByteReader bytes(call.args[3]);
    if (!read_log_point(&bytes, &point.emplace()))
      return call.reply.error("ERR expected a point as BACKUP CHANGES gives it");
  }
  const Status noted = note_last_backup(call.server, *time_ms, point);
  if (!noted.ok()) return reply_backup_error(call, noted);
  // A witness never archives, so it needs no folder.
  if (!point || call.server.config.current()->cluster.is_witness) return call.reply.ok();
  const ArchiveBoard::State archive = call.server.health->archive().state();
  const bool lacks_folder = archive.role == ArchiveBoard::Role::kOff;
  call.reply.integer(
      std::to_underlying(lacks_folder ? ArchiveBoard::Sharing::kDisproved : archive.sharing));
}

constexpr CommandSpec backup_step(std::string_view name, int arity, uint32_t flags,
                                  CommandHandler handler, std::string_view summary,
                                  std::string_view syntax = "",
                                  std::string_view complexity = "O(1)") {
  flags |= kAdmin | kNoScript | kNoMulti | kNoRows | kSkipMonitor | kSkipSlowlog;
  return using_databases(DatabaseUse::kAll, keyless_spec(name, arity, flags, handler, "7.0.0",
                                                         summary, complexity, syntax));
}

constexpr CommandSpec kBackupSteps[] = {
    backup_step("changes", 2, kWorker, backup_changes_command, "Returns the next recorded commits.",
                "", "O(N) where N is the number of changed rows"),
    backup_step("copied", 2, kWorker, backup_copied_command, "Releases the frozen rows."),
    backup_step("help", 2, 0, help_command, "Lists the subcommands."),
    backup_step("hold", 2, 0, backup_hold_command, "Pauses writes for at most a second."),
    backup_step("keep", 3, kWorker, backup_keep_command,
                "Lets a standby remove its log up to an offset.", "offset"),
    backup_step("note", -3, kWorker, backup_note_command,
                "Tells the node of the newest moment that a backup holds.",
                "unix-time-milliseconds [point]"),
    backup_step("open", -2, kWorker, backup_open_command,
                "Freezes the rows for this connection, and may record later commits.",
                "[FOLLOW|STANDBY] FORMAT format"),
    backup_step("release", 3, 0, backup_release_command, "Ends the pause of BACKUP HOLD.", "token"),
    backup_step("resume", 4, kWorker, backup_resume_command,
                "Goes on with the log of a standby that was promoted.", "point slots"),
    backup_step("rows", 5, kWorker, backup_rows_command,
                "Returns the next frozen rows that the client lacks.", "from to hashes",
                "O(N) where N is the number of rows read"),
};

constexpr CommandSpec kBackupSpecs[] = {
    container_spec("backup", "7.0.0", "Sends rows and their changes to the backup tool.",
                   kBackupSteps, kRunsAtMember),
};

}  // namespace

std::span<const CommandSpec> backup_commands() { return kBackupSpecs; }

}  // namespace syntropy
