// BACKUP: the node's side of `syntropy backup`. docs/backup-format.md describes the replies.
#include <string>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/backup_session.h"
#include "server/execution/context.h"

namespace syntropy {
namespace {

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
  const Status served = BackupSession::served_slots(call.server).status();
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

void backup_open_command(Call& call) {
  const bool records = call.argc() == 3 && equals_ignoring_case(call.args[2], "record");
  if (call.argc() != 2 && !records) return reply_syntax_error(call);
  const Result<BackupSession::Start> start =
      BackupSession::open(call.server, call.client.id, records);
  if (!start.ok()) return reply_backup_error(call, start.status());
  std::string slots;
  start->slots.encode(&slots);
  call.reply.array(3);
  call.reply.integer(static_cast<int64_t>(start->time_ms));
  call.reply.bulk(slots);
  call.reply.bulk(start->items);
}

void backup_rows_command(Call& call) {
  const std::shared_ptr<BackupSession> session = backup_session_of(call);
  if (!session) return;
  const std::string_view hashes = call.args[4];
  if (hashes.size() % sizeof(uint64_t) != 0 || hashes.size() > kMostKnownHashes * sizeof(uint64_t))
    return call.reply.error("ERR expected at most 65536 hashes of 8 bytes each");
  const Result<BackupSession::Page> page = session->read_rows(call.args[2], call.args[3], hashes);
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
  call.reply.array(3);
  call.reply.bulk(changes->items);
  call.reply.integer(static_cast<int64_t>(changes->complete_ms));
  call.reply.integer(changes->has_more ? 1 : 0);
}

constexpr CommandSpec backup_step(std::string_view name, int arity, uint32_t flags,
                                  CommandHandler handler, std::string_view summary,
                                  std::string_view syntax = "",
                                  std::string_view complexity = "O(1)") {
  flags |= kAdmin | kNoScript | kNoMulti | kNoRows | kSkipMonitor | kSkipSlowlog;
  return keyless_spec(name, arity, flags, handler, "7.0.0", summary, complexity, syntax);
}

constexpr CommandSpec kBackupSteps[] = {
    backup_step("changes", 2, kWorker, backup_changes_command, "Returns the next recorded commits.",
                "", "O(N) where N is the number of changed rows"),
    backup_step("copied", 2, kWorker, backup_copied_command, "Releases the frozen rows."),
    backup_step("help", 2, 0, help_command, "Lists the subcommands."),
    backup_step("hold", 2, 0, backup_hold_command, "Pauses writes for at most a second."),
    backup_step("open", -2, kWorker, backup_open_command,
                "Freezes the rows for this connection, and may record later commits.", "[RECORD]"),
    backup_step("release", 3, 0, backup_release_command, "Ends the pause of BACKUP HOLD.", "token"),
    backup_step("rows", 5, kWorker, backup_rows_command,
                "Returns the next frozen rows that the client lacks.", "from to hashes",
                "O(N) where N is the number of rows read"),
};

constexpr CommandSpec kBackupSpecs[] = {
    container_spec("backup", "7.0.0", "Sends rows and their changes to the backup tool.",
                   kBackupSteps),
};

}  // namespace

std::span<const CommandSpec> backup_commands() { return kBackupSpecs; }

}  // namespace syntropy
