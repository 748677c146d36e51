// What a start does about a log that it cannot simply go on with: one that is damaged, one of an earlier version,
// or none at all.
//
// Invariant: a start that drops synced commits counts that in the tables, before it removes a sign of the damage.
//
// Thread safety: one thread, which opens the store.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_table.h"
#include "storage/engine/wal/log_scan.h"

namespace syntropy {

/// What a start does when the log has lost commits that were synced, and later commits show it. A torn or
/// damaged tail is dropped in every mode.
enum class LogDamagePolicy {
  kRefuse,
  kKeepPrefix,  // drops all that follows the damage; refuses if the rest is no prefix of the writes
  kKeepAll,     // keeps every commit that can be read; the caller makes the store consistent
};

inline bool has_damage(const LogSurvey& survey) {
  return survey.damaged_tail || !survey.damage.ok();
}
/// kCorruption, with advice, if the policy refuses the log. Otherwise counts its damage, if it has any.
Status accept_damage(Engine& tables, const LogSurvey& survey, LogDamagePolicy policy);

/// The outcome of a log that cannot be continued. No other member can follow it, so the store gives it up.
struct EndedLog {
  std::vector<std::shared_ptr<DirtyTable>> segments =
      {};  // oldest first; all as of the sequence number 1
  LogSurvey survey = {};
  std::string begun = {};  // the checkpoint record while they are written back; empty: it stays
};

struct FoundLog {
  /// With which the log goes on. If there is an ended log, the tables don't have this checkpoint yet.
  LogCheckpoint checkpoint;
  std::optional<EndedLog> ended = {};
};

/// Changes nothing. A store without a log has an ended one without segments. Errors are those of the tables and
/// the files, and kCorruption.
Result<FoundLog> find_log(Engine& tables, SegmentFiles& files, LogDamagePolicy policy);
/// Writes the ended log back, and stores the checkpoint behind it. After a crash, the next start does it again.
Status write_back_ended_log(Engine& tables, SegmentFiles& files, const EndedLog& ended,
                            const LogCheckpoint& checkpoint, uint64_t buffer_bytes);

}  // namespace syntropy
