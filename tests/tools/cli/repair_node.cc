#include "tests/tools/cli/repair_node.h"

#include <gtest/gtest.h>

#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/row/local_keys.h"
#include "storage/row/merge.h"
#include "storage/types/collection_reader.h"
#include "storage/types/ordered_reader.h"
#include "storage/types/string_reader.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tools/cli/verify/store_check.h"

namespace syntropy::testing {
namespace {

class TimelessHost final : public RowComparisonHost {
 public:
  uint64_t now_ms() override { return 0; }
  void wait_ms(uint64_t) override {}
  void making_trees(std::string_view, uint64_t) override {}
  void after_round_trip(const ReconcileSummary&) override {}
};

SeenValue see_value(Tick& tick, const StoredValue& stored) {
  SeenValue value;
  value.expires_at_ms = key_expiry(stored.row);
  if (is_string(stored.row)) {
    value.elements[""] = StringReader(tick, stored).all();
    return value;
  }
  value.kind = stored.row.kind;
  const CollectionReader collection(tick, stored);
  if (is_ordered(value.kind)) {
    const OrderedReader ordered(tick, stored);
    for (const NamedValue& element : ordered.copy(ordered.all())) {
      value.elements[element.name] = element.value;
    }
  } else {
    DigitsBuffer digits;
    collection.for_each([&](std::string_view name, const RowView& row) {
      std::string& seen = value.elements[std::string(name)] = string_value(row, &digits);
      if (row.expires_at_ms != 0) seen += " until " + std::to_string(row.expires_at_ms);
    });
  }
  EXPECT_EQ(value.elements.size(), collection.size()) << stored.key;
  return value;
}

}  // namespace

std::ostream& operator<<(std::ostream& out, const SeenValue& value) {
  out << "kind " << static_cast<int>(value.kind) << " until " << value.expires_at_ms;
  for (const auto& [name, text] : value.elements) {
    out << ' ' << ::testing::PrintToString(name) << '='
        << ::testing::PrintToString(text.substr(0, 30)) << '/' << text.size();
  }
  return out;
}

RepairNode::RepairNode(ManualClock& clock, WriterId writer, bool is_site, uint16_t databases)
    : clock_(clock), purge_(is_site ? PurgePolicy::Mode::kNever : PurgePolicy::Mode::kImmediate) {
  KeyspaceOptions options;
  options.databases = databases;
  options.row_cache_bytes = size_t{1} << 20;
  options.new_writer_id = writer;
  options.is_site = is_site;
  options.part_limits.elements = options.part_limits.ordered_elements = kFewElements;
  options.part_limits.wide_elements = 0;
  options.part_limits.string_bytes = options.part_limits.changed_string_bytes = kShortString;
  keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
  RowTreesOptions trees;
  trees.background = false;
  trees_ = std::move(*RowTrees::open(*keyspace_, trees));
  conversation_ =
      std::make_unique<ReconcileConversation>(*keyspace_, *trees_, [] { return Status(); });
}

RepairNode::~RepairNode() = default;

void RepairNode::run(const std::function<void(Tick&)>& body) {
  clock_.advance_ms(1);
  Tick tick(*keyspace_);
  tick.begin_write();
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  body(tick);
  EXPECT_TRUE(tick.error().ok()) << tick.error().message();
  const Status committed = tick.commit();
  EXPECT_TRUE(committed.ok()) << committed.message();
}

void RepairNode::set(const std::string& key, const std::string& value) {
  run([&](Tick& tick) { tick.put(0, key, RowKind::kString, value, 0); });
}

void RepairNode::hset(const std::string& key, const std::string& field, const std::string& value) {
  ElementChange change{.name = field, .value = value};
  run([&](Tick& tick) { tick.change_elements(0, key, RowKind::kHash, {&change, 1}); });
}

void RepairNode::hdel(const std::string& key, const std::string& field) {
  ElementChange change{.name = field, .what = ElementChange::What::kRemove, .value = {}};
  run([&](Tick& tick) { tick.change_elements(0, key, RowKind::kHash, {&change, 1}); });
}

void RepairNode::increment(const std::string& key, int64_t delta) {
  run([&](Tick& tick) { EXPECT_TRUE(tick.increment(0, key, delta).ok()); });
}

void RepairNode::erase(const std::string& key) {
  run([&](Tick& tick) { tick.erase(0, key); });
}

void RepairNode::flush() {
  run([](Tick& tick) { tick.flush_db(0); });
}

void RepairNode::purge() {
  EXPECT_TRUE(expire_due(*keyspace_, clock_.wall_ms(), UINT32_MAX).ok());
  if (keyspace_->covers_dead_rows()) {
    const HlcStamp proved = keyspace_->latest_stamp();
    const std::map<std::string, std::string> all = rows();
    run([&](Tick& tick) { RowPurger(tick).raise_purge_watermark(proved); });
    run([&](Tick& tick) {
      // Backwards, so that parts go before their first rows.
      for (auto row = all.rbegin(); row != all.rend(); ++row) {
        EXPECT_TRUE(RowPurger(tick).purge_row(row->first, proved).ok());
      }
    });
  }
  PartSweeper sweeper(*keyspace_);
  for (int step = 0; step < 10 && *sweeper.step();) ++step;
  EXPECT_TRUE(keyspace_->settle_purge().ok());
  const auto batch = engine_.new_batch();
  const auto record = engine_.iterate({}, {}, nullptr);
  for (record->seek({}); record->valid(); record->next()) {
    if (purge_.may_drop(record->key(), record->value())) batch->erase(record->key());
  }
  EXPECT_TRUE(engine_.write(*batch).ok());
  keyspace_->set_row_cache_bytes(0);
  keyspace_->set_row_cache_bytes(size_t{1} << 20);
}

SeenValues RepairNode::values() {
  SeenValues values;
  for (const auto& [row_key, row] : rows()) {
    const RowKeyView at = *decode_row_key(row_key);
    if (!at.subkey.empty() || at.db >= keyspace_->databases()) continue;
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    const uint16_t db = *tick.logical_database(at.db);
    if (const std::optional<StoredValue> stored = find_value(tick, db, at.key)) {
      values[std::to_string(db) + "/" + std::string(at.key)] = see_value(tick, *stored);
    }
    EXPECT_TRUE(tick.error().ok()) << tick.error().message();
  }
  return values;
}

std::map<std::string, std::string> RepairNode::rows() {
  std::map<std::string, std::string> rows;
  const auto row = engine_.iterate({}, std::string(kRowKeysEnd), nullptr);
  for (row->seek({}); row->valid(); row->next()) rows.emplace(row->key(), row->value());
  return rows;
}

std::vector<std::string> RepairNode::problems() { return StoreCheck(engine_, {}).run().problems; }

Result<ReconcileSide::Step> RepairNode::begin(const SlotRanges& slots) {
  ReconcileOptions options;
  options.slots = slots;
  options.tagged_fetches = true;
  return conversation_->begin(options);
}

Result<ReconcileSide::Step> RepairNode::go_on(const std::vector<std::string>& replies) {
  return conversation_->go_on({replies.begin(), replies.end()});
}

Result<std::vector<std::string>> RepairNode::answer(const std::vector<std::string>& requests) {
  std::vector<std::string> replies;
  for (const std::string& request : requests) replies.push_back(conversation_->answer(request));
  return replies;
}

Result<std::string> RepairNode::exchange(const std::string& request) {
  if (requests_left == 0) return Status::unavailable("interrupted");
  --requests_left;
  const std::map<std::string, std::string> before = rows();
  Result<std::string> reply = serve_values(*keyspace_, request, [&] {
    EXPECT_EQ(problems(), std::vector<std::string>());
    if (keyspace_->covers_dead_rows()) expect_replicas_follow(before);
    return Status();
  });
  bytes_exchanged += request.size() + (reply.ok() ? reply->size() : 0);
  return reply;
}

// Another site merges each new row with the one that it has.
void RepairNode::expect_replicas_follow(const std::map<std::string, std::string>& before) {
  const std::map<std::string, std::string> after = rows();
  const RowCoverage coverage = keyspace_->coverage();
  for (const auto& [row_key, old] : before) {
    const RowKeyView key = *decode_row_key(row_key);
    ASSERT_TRUE(after.contains(row_key)) << key.key;
    const std::string& row = after.at(row_key);
    if (row == old || decode_row(old)->version.stamp <= coverage.flush_stamp(key.db)) continue;
    std::string merged;
    merge(*decode_row(old), *decode_row(row), &merged);
    EXPECT_EQ(merged, row) << "a replica would end with another row of " << key.key;
  }
}

Result<uint64_t> RepairNode::stale_slots() {
  const Status ready = trees_->make_ready();
  return ready.ok() ? Result<uint64_t>(uint64_t{0}) : ready;
}

Result<ValueOutcome> run_repair(RepairNode& a, RepairNode& b, const ValueRepairPlan& plan,
                                const RowComparisonOptions& options) {
  TimelessHost host;
  return ValueRepair(a, b, options, host).run(plan, [](const Difference&) {});
}

}  // namespace syntropy::testing
