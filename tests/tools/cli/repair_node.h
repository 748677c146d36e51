// RepairNode: a store in memory as one side of a repair. Its values go into parts early, and it checks
// itself after every commit that a repair makes.
#pragma once

#include <map>
#include <memory>
#include <ostream>
#include <string>

#include "server/cluster/trees/row_trees.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"
#include "tools/cli/compare/value_repair.h"

namespace syntropy::testing {

/// A value as clients see it. A string is one element without a name.
struct SeenValue {
  RowKind kind = RowKind::kString;
  uint64_t expires_at_ms = 0;
  std::map<std::string, std::string> elements;

  bool operator==(const SeenValue&) const = default;
};
std::ostream& operator<<(std::ostream& out, const SeenValue& value);
/// By database and key: "0/name".
using SeenValues = std::map<std::string, SeenValue>;

class RepairNode final : public ReconcileSide {
 public:
  static constexpr uint16_t kDatabases = 2;
  /// A longer string is in pieces, and a collection with more elements is in parts.
  static constexpr size_t kShortString = 100;
  static constexpr size_t kFewElements = 4;

  /// So many requests of the value exchange are served; the next one fails. Negative: all.
  int requests_left = -1;
  uint64_t bytes_exchanged = 0;

  /// `clock` outlives the node.
  RepairNode(ManualClock& clock, WriterId writer, bool is_site, uint16_t databases = kDatabases);
  ~RepairNode() override;

  Keyspace& keyspace() { return *keyspace_; }
  /// One commit, a millisecond after the last one.
  void run(const std::function<void(Tick&)>& body);
  void set(const std::string& key, const std::string& value);
  void hset(const std::string& key, const std::string& field, const std::string& value = "v");
  void hdel(const std::string& key, const std::string& field);
  void increment(const std::string& key, int64_t delta);
  void erase(const std::string& key);
  void flush();
  /// Removes all that is dead for good, as compaction and the purge by proof do.
  void purge();

  SeenValues values();
  std::map<std::string, std::string> rows();
  /// What `syntropy verify` would find.
  std::vector<std::string> problems();

  Result<Step> begin(const SlotRanges& slots) override;
  Result<Step> go_on(const std::vector<std::string>& replies) override;
  Result<std::vector<std::string>> answer(const std::vector<std::string>& requests) override;
  Result<std::string> exchange(const std::string& request) override;
  Result<uint64_t> stale_slots() override;
  bool in_use() const override { return false; }
  WireTraffic traffic() const override { return {}; }

 private:
  void expect_replicas_follow(const std::map<std::string, std::string>& before);

  ManualClock& clock_;
  MemoryEngine engine_;
  PurgePolicy purge_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
  std::unique_ptr<ReconcileConversation> conversation_;
};

Result<ValueOutcome> run_repair(RepairNode& a, RepairNode& b, const ValueRepairPlan& plan,
                                const RowComparisonOptions& options = {});

}  // namespace syntropy::testing
