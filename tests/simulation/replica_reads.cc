#include "tests/simulation/replica_reads.h"

#include <algorithm>
#include <optional>

#include "storage/base/slot.h"
#include "storage/row/row.h"
#include "tests/simulation/recorded_writes.h"

namespace syntropy::testing {
namespace {

// Up to where WAIT counts this replica. Unset: its primary doesn't count it, or it may have lost that log since.
std::optional<LogPoint> acknowledged_by(World& world, SimNode& replica, SimNode& primary) {
  if (has_node(world.past().lost_disk.since(0), replica.index())) return std::nullopt;
  const ReplicationStatus status = primary.cluster().replication();
  const auto link =
      std::ranges::find(status.replicas, replica.id(), &ReplicationStatus::Replica::id);
  if (link == status.replicas.end()) return std::nullopt;
  LogPosition position = primary.log().position();
  position.offset = link->offset;
  return LogPoint{position.lineage(), position.offset};
}

// Empty: there is no row, or a dead one, which a compaction may take at any time.
std::string unless_dead(SimNode& node, const std::string& row_key, std::string_view value) {
  const Result<RowView> row = decode_row(value);
  const bool is_alive =
      row.ok() && node.keyspace().coverage().covers(*decode_row_key(row_key), *row, row_key);
  return is_alive ? std::string(value) : std::string();
}

void check_cached_row(World& world, SimNode& node, const std::string& key) {
  std::string row_key;
  encode_row_key(0, key, {}, &row_key);
  std::string stored;
  const Status found = node.engine().get(row_key, ReadTier::kDisk, &stored);
  const Result<RowRef> shown = node.keyspace().committed_row(row_key);
  if (!shown.ok() || (!found.ok() && !found.is(StatusCode::kNotFound))) return;
  if (unless_dead(node, row_key, *shown ? (*shown)->value() : std::string_view()) !=
      unless_dead(node, row_key, found.ok() ? stored : std::string()))
    world.fail(node.name() + " shows its readers another row of " + key + " than it has stored");
}

void read_after_wait(World& world, SimNode& node, const std::string& key,
                     const std::optional<LogPoint>& acknowledged, Readability readability) {
  if (world.over() || readability == Readability::kUncommitted || !node.keyspace().is_follower() ||
      node.is_installing())
    return;
  if (readability == Readability::kCurrent && acknowledged &&
      node.log().position().contains(*acknowledged) &&
      node.log().state().applied < acknowledged->offset)
    world.fail("a read at " + node.name() + " doesn't see a write that it has acknowledged");
  check_cached_row(world, node, key);
  (void)value_at(node, key);
}

}  // namespace

void read_at_replicas(World& world, const std::string& key) {
  for (const auto& owned : world.nodes()) {
    SimNode& node = *owned;
    if (!node.running() || node.is_witness() || !node.membership().primary()) continue;
    SimNode* const primary = world.find(node.membership().primary());
    if (primary == nullptr || !node.membership().group().slots().served.contains(slot_of(key)))
      continue;
    const std::optional<LogPoint> acknowledged =
        primary->up() ? acknowledged_by(world, node, *primary) : std::nullopt;
    const auto read = [&world, &node, key, acknowledged](Readability readability) {
      read_after_wait(world, node, key, acknowledged, readability);
    };
    if (node.cluster().readability() == Readability::kCurrent) {
      read(Readability::kCurrent);
    } else {
      node.cluster().await_read(read);
    }
  }
}

}  // namespace syntropy::testing
