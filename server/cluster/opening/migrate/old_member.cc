#include "server/cluster/opening/migrate/old_member.h"

#include <cassert>
#include <cstdint>

#include "server/cluster/replication/migrate/old_history.h"
#include "server/cluster/replication/term_lineage.h"
#include "server/cluster/state_store.h"
#include "storage/engine/commit_log.h"

namespace syntropy {
namespace {

// Versions 1.x had two offsets for "any row is owed": the greatest one, and this one.
constexpr uint64_t kOldAnyRowOffset = UINT64_MAX - 1;

Status take_old_position(Engine& engine, const OldPosition& old, Random& random) {
  const bool has_history = !old.position.history.empty();
  // A member that was merging its rows with its primary's may still have writes that only it holds.
  const bool was_merging = old.owed_offset && has_history && term_of(old.position) == 0;
  if (old.owed_offset >= kOldAnyRowOffset || was_merging)
    return StateStore::disown_log(engine, random);
  CommitLog& log = *engine.log();
  if (Status begun = log.begin_install(); !begun.ok()) return begun;
  if (!has_history) return log.finish_install({}, 0);

  const uint64_t offset = old.position.offset;
  const Status finished = log.finish_install(rename_old_history(old.position, random), offset);
  return finished.ok() && old.owed_offset ? log.begin_install() : finished;
}

}  // namespace

Status migrate_old_member(Engine& engine, Random& random) {
  assert(engine.log() != nullptr && engine.log()->state().role == LogRole::kFollower);
  StateStore states(engine);
  const Result<bool> is_old = states.is_of_old_member();
  if (!is_old.ok() || !*is_old) return is_old.status();
  const Result<OldPosition> old = read_old_position(engine);
  if (!old.ok()) return old.status();
  const Status taken = take_old_position(engine, *old, random);
  return taken.ok() ? states.note_migrated() : taken;
}

}  // namespace syntropy
