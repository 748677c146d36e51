#include "server/cluster/opening/migrate/old_member.h"

#include <array>
#include <cassert>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/cluster/replication/term_lineage.h"
#include "server/cluster/state_store.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

// Versions 1.x had two offsets for "any row is owed": the greatest one, and this one.
constexpr uint64_t kOldAnyRowOffset = UINT64_MAX - 1;

struct OldPosition {
  LogPosition position = {};
  std::optional<uint64_t> owed_offset = {};
  bool has_answered_early = false;  // in its last term
};

Result<OldPosition> read_old_position(Engine& engine) {
  const auto history = read_record(engine, meta_key("replication/history"));
  if (!history.ok()) return history.status();
  const auto offset = read_record(engine, meta_key("replication/offset"));
  if (!offset.ok()) return offset.status();
  const auto early = read_record(engine, early_reply_record_key());
  if (!early.ok()) return early.status();
  OldPosition old;
  if (!*history || !*offset) return old;

  Result<History> lineages = decode_history(**history);
  if (!lineages.ok()) return lineages.status();
  old.position.history = *std::move(lineages);
  ByteReader reader(**offset);
  bool is_whole = reader.read_fixed64_le(&old.position.offset);
  if (is_whole && !reader.at_end()) {
    // The owed rows' lineage says nothing any more.
    std::string_view lineage;
    is_whole = reader.read_bytes(LineageId::kBytes, &lineage) &&
               reader.read_fixed64_le(&old.owed_offset.emplace()) && reader.at_end();
  }
  if (!is_whole) return Status::corruption("the record replication/offset is ill-formed");
  // By the term, because a migration that was killed may have renamed the lineage in that record.
  const std::optional<LineageId> answered = early->and_then(LineageId::from_bytes);
  old.has_answered_early = answered && term_of(*answered) == term_of(old.position);
  return old;
}

Status take_old_position(Engine& engine, const OldPosition& old, Random& random) {
  if (old.owed_offset >= kOldAnyRowOffset) return StateStore::disown_log(engine, random);
  CommitLog& log = *engine.log();
  if (Status begun = log.begin_install(); !begun.ok()) return begun;
  if (old.position.history.empty()) return log.finish_install({}, 0);

  const Term term = term_of(old.position);
  const LineageId drawn = LineageId::random(random);
  const LineageId lineage = term == 0 ? drawn : make_lineage(drawn, term, /*is_reset=*/false);
  if (old.has_answered_early) {
    // If another member is elected, this one has its last writes set aside (tail_verdict.h, rule 4).
    const std::string key = early_reply_record_key();
    const Status noted = log.write_to_tables(std::array{TableRecord{key, lineage.bytes()}});
    if (!noted.ok()) return noted;
  }
  const uint64_t offset = old.position.offset;
  const Status finished = log.finish_install({{lineage, offset}}, offset);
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
