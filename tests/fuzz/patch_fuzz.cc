// A patch of an archive, applied to a row that is its base. Input: one byte that chooses the row and the kind of
// patch; then the patch.
//
// Properties: a restore takes only a well-formed patch, and otherwise leaves the row as it was. A patch of
// elements leaves the row well-formed.

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/log/backup_patched_row.h"
#include "storage/row/kinds.h"
#include "storage/row/local_keys.h"
#include "storage/row/part.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/list.h"
#include "tests/fuzz/check.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

constexpr std::string_view kKey = "key";
constexpr RowKind kKinds[] = {RowKind::kString, RowKind::kCounter, RowKind::kSketch,
                              RowKind::kHash,   RowKind::kSet,     RowKind::kSortedSet,
                              RowKind::kList};

void add_element(Tick& tick, RowKind kind, std::string_view name) {
  if (kind == RowKind::kString) return tick.put(0, kKey, kind, std::string(2000, name[0]), 0);
  if (kind == RowKind::kCounter) return (void)tick.increment(0, kKey, 1);
  if (kind == RowKind::kSketch) return (void)observe_elements(tick, 0, kKey, {&name, 1});
  if (kind == RowKind::kList) return (void)List(tick, 0, kKey).insert(0, name);
  const std::string value = kind == RowKind::kHash ? std::string(400, 'v') : encode_score(name[0]);
  ElementChange change;
  change.name = name;
  change.what = kind == RowKind::kSet ? ElementChange::What::kAdd : ElementChange::What::kPut;
  if (kind != RowKind::kSet) change.value = value;
  tick.change_elements(0, kKey, kind, {&change, 1});
}

class Store {
 public:
  Store() {
    KeyspaceOptions options;
    options.databases = 1;
    options.new_writer_id = 1;
    options.is_site = true;
    options.row_cache_bytes = size_t{4} << 20;
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
  }

  /// Commits what `step` has done, unless it fails.
  template <class Step>
  Status run(Step&& step) {
    clock_.advance_ms(1);
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    Status done = step(tick);
    if (done.ok()) done = tick.error();
    return done.ok() ? tick.commit() : done;
  }

  std::string row(const std::string& row_key) {
    std::string value;
    SYNTROPY_CHECK(engine_.get(row_key, ReadTier::kDisk, &value).ok());
    return value;
  }

 private:
  testing::ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryEngine engine_{&purge_};
  std::unique_ptr<Keyspace> keyspace_;
};

void check_archived(const std::string& row_key, const std::string& base, bool has_elements,
                    std::string_view patch) {
  const BackupItem item{
      has_elements ? BackupItem::Kind::kElementPatch : BackupItem::Kind::kRangePatch,
      backup_row_name(row_key, base, base.size()), row_key, patch};
  const bool is_well_formed = check_backup_patch(item).ok();
  PatchedRow row(base);
  SYNTROPY_CHECK(row.apply(item) ? is_well_formed : row.bytes() == base);
  SYNTROPY_CHECK(!has_elements || check_layout(*decode_row(row.bytes())).ok());
}

// `is_long`: a collection gets an index, and changes in place.
void check_patch(RowKind kind, bool is_long, bool has_elements, std::string_view patch) {
  Store store;
  std::vector<std::string> names = {"a", "bb", "ccc", "dddd"};
  for (char i = 0; is_long && i < 20; ++i) names.push_back(std::string(100, 'n') += i);
  for (const std::string& name : names) {
    const Status added = store.run([&](Tick& tick) {
      add_element(tick, kind, name);
      return Status();
    });
    SYNTROPY_CHECK(added.ok());
  }
  std::string row_key;
  encode_row_key(0, kKey, {}, &row_key);
  check_archived(row_key, store.row(row_key), has_elements, patch);
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using syntropy::kKinds;
  if (size == 0) return 0;
  syntropy::check_patch(kKinds[(data[0] & 0x3F) % std::size(kKinds)], (data[0] & 0x40) != 0,
                        (data[0] & 0x80) != 0, {reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}
