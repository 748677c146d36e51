#include "server/cluster/replication/migrate/old_history.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "server/cluster/replication/term_lineage.h"
#include "storage/base/log_point.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// Two random bytes stay, because a node that has lost its disk may lead in the same term again.
constexpr size_t kRenamedBytes = 4;
static_assert(kRenamedBytes < kRandomLineageBytes);

std::string_view kept_part(const LineageId& id) { return id.bytes().substr(kRenamedBytes); }

// `committed`, unless the log has it only from the first start.
Result<uint64_t> find_true_commit_point(Engine& engine, uint64_t committed) {
  const Result<OldPosition> old = read_old_position(engine);
  if (!old.ok()) return old.status();
  if (old->position.history.empty() || committed != old->position.offset) return committed;
  const Result<std::optional<std::string>> record =
      read_record(engine, meta_key("replication/committed"));
  if (!record.ok()) return record.status();
  const std::string bytes = record->value_or("");
  ByteReader reader(bytes);
  LogPoint point;
  const bool is_known = read_log_point(&reader, &point) && old->position.contains(point);
  return is_known ? point.offset : uint64_t{0};
}

}  // namespace

Result<OldPosition> read_old_position(Engine& engine) {
  const Result<std::optional<std::string>> history =
      read_record(engine, meta_key("replication/history"));
  if (!history.ok()) return history.status();
  const Result<std::optional<std::string>> offset =
      read_record(engine, meta_key("replication/offset"));
  if (!offset.ok()) return offset.status();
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
  return old;
}

History rename_old_history(const LogPosition& old, Random& random) {
  History renamed;
  for (const Lineage& lineage : old.history) {
    if (lineage.start > old.offset) break;
    std::string id(LineageId::random(random).bytes());
    id.replace(kRenamedBytes, std::string::npos, kept_part(lineage.id));
    renamed.push_back({*LineageId::from_bytes(id), lineage.start});
  }
  if (renamed.empty()) renamed.push_back({LineageId::random(random), old.offset});
  return renamed;
}

Result<std::optional<TailFilter>> judge_unrelated_tail(Engine& engine, TailFacts own,
                                                       History primary) {
  const Result<uint64_t> committed = find_true_commit_point(engine, own.committed);
  if (!committed.ok()) return committed.status();
  own.committed = *committed;
  for (Lineage& theirs : primary) {
    for (const Lineage& ours : own.position.history) {
      if (ours.start == theirs.start && kept_part(ours.id) == kept_part(theirs.id))
        theirs.id = ours.id;
    }
  }
  const std::optional<uint64_t> common = own.position.common_offset({primary, UINT64_MAX});
  std::optional<TailFilter> verdict = judge_tail(own, primary, common);
  // In a shard that has merged its members' writes, the later write of a row wins.
  if (verdict && term_of(own.position) == 0) verdict->takes_only_news = true;
  return verdict;
}

}  // namespace syntropy
