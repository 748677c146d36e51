// What the commands on sorted sets share.
//
// Thread safety: as handlers.
#pragma once

#include <span>
#include <string_view>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "storage/types/sorted_set.h"

namespace syntropy {

/// How members stand in an array.
enum class ScoreShape : uint8_t { kWithout, kFlat, kPairs };

/// What WITHSCORES means in the client's protocol.
inline ScoreShape score_shape(const Call& call, bool with_scores) {
  if (!with_scores) return ScoreShape::kWithout;
  return call.reply.is_resp3() ? ScoreShape::kPairs : ScoreShape::kFlat;
}

inline void begin_scored(Call& call, uint64_t members, ScoreShape shape) {
  call.reply.array(shape == ScoreShape::kFlat ? 2 * members : members);
}

/// Scores, here and below, are encoded. Flattened: GCC otherwise makes a dozen calls for a member.
[[gnu::flatten]] inline void reply_scored(Call& call, std::string_view member,
                                          std::string_view score, ScoreShape shape) {
  if (shape == ScoreShape::kPairs) call.reply.array(2);
  call.reply.bulk(member);
  if (shape != ScoreShape::kWithout) call.reply.double_value(decode_score(score));
}

inline void reply_scored(Call& call, std::span<const NamedValue> members, ScoreShape shape) {
  begin_scored(call, members.size(), shape);
  for (const auto& [member, score] : members) reply_scored(call, member, score, shape);
}

/// Replaces the key by the members that `fill(ElementWriter&)` puts, and replies their number.
template <class Fill>
void store_scored(Call& call, std::string_view key, std::string_view event, const Fill& fill) {
  ElementWriter writer(call.tick, {call.db(), key, RowKind::kSortedSet, /*replaces=*/true});
  fill(writer);
  notify_store(call, kSortedSetEvent, event, key, writer.count());
  writer.finish();
  reply_count(call, writer.count());
}

/// The rest of ZADD, once its arguments are read. `counts_changes`: CH.
void add_scored(Call& call, std::span<const ScoredMember> members, const AddRules& rules,
                bool counts_changes);

}  // namespace syntropy
