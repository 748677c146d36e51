#include "server/cluster/opening/open_store.h"

#include "membership/shard/lineage_mark.h"
#include "server/cluster/opening/migrate/old_member.h"
#include "storage/engine/commit_log.h"
#include "storage/feed/feed_recorder.h"

namespace syntropy {
namespace {

// Only a store that is alone begins a lineage without a term. It may have acknowledged each of those commits, and
// no leader would ever say that the last ones are committed.
Status commit_what_was_written_alone(CommitLog& log) {
  const LogPosition position = log.position();
  if (log.state().is_installing || position.history.empty() ||
      term_of(position.history.back().id) != 0) {
    return {};
  }
  log.set_committed(position.offset);
  return log.apply_uncommitted();
}

Result<Engine*> open_members_engine(const OpenEngine& open_engine, Random& random) {
  Result<Engine*> engine = open_engine(/*as_member=*/true);
  if (!engine.ok()) return engine;
  Status done = commit_what_was_written_alone(*(*engine)->log());
  if (done.ok()) done = migrate_old_member(**engine, random);
  return done.ok() ? engine : done;
}

Result<Engine*> open_lone_engine(const OpenEngine& open_engine, const StoreOpening& opening) {
  Result<Engine*> engine = open_engine(/*as_member=*/opening.may_have_identity);
  if (!engine.ok()) return engine;
  // Alone, the store would show all of its log. So the checks of a member that leaves must see all of it too.
  if (opening.may_have_identity && opening.if_member == IfMember::kLeave) {
    CommitLog& log = *(*engine)->log();
    const Status applied = log.state().is_installing ? Status() : log.apply_uncommitted();
    if (!applied.ok()) return applied;
  }
  // A store of version 1.x has no own file yet. Its position is in meta records, which no lineage hides.
  if (Status left = leave_shard(**engine, opening.if_member); !left.ok()) return left;
  return opening.may_have_identity ? open_engine(/*as_member=*/false) : engine;
}

}  // namespace

Result<std::unique_ptr<Keyspace>> open_store(const OpenEngine& open_engine, Clock& clock,
                                             PurgePolicy& purge, const KeyspaceOptions& options,
                                             const StoreOpening& opening, Random& random) {
  purge.set_mode(PurgePolicy::Mode::kNever);
  const Result<Engine*> engine = opening.is_member ? open_members_engine(open_engine, random)
                                                   : open_lone_engine(open_engine, opening);
  if (!engine.ok()) return engine.status();
  Result<std::unique_ptr<Keyspace>> keyspace = Keyspace::open(**engine, clock, purge, options);
  if (!keyspace.ok()) return keyspace;
  install_feed_recorder(**keyspace);
  purge.set_mode((*keyspace)->purge_mode());
  return keyspace;
}

}  // namespace syntropy
