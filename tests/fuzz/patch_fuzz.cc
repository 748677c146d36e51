// A patch of the replication log, applied to a row that is its base. Input: one byte that chooses the
// row and the kind of patch; then the patch.
//
// Properties: a refused patch leaves the cached row as it was. After an accepted one all rows are
// well-formed, at most one key is counted, and the value can be read and written. A restore from an archive
// takes the patch too, or leaves the row as it was; elements leave it well-formed.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/tick.h"
#include "storage/log/backup_patched_row.h"
#include "storage/log/patch_base.h"
#include "storage/merge/log_applier.h"
#include "storage/merge/row_merger.h"
#include "storage/row/local_keys.h"
#include "storage/row/part.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/collection_reader.h"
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
    options.replicated = true;
    options.row_cache_bytes = size_t{4} << 20;
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
    SeededRandom random(1);
    SYNTROPY_CHECK(LogApplier(*keyspace_).begin_lineage(LineageId::random(random)).ok());
  }

  Keyspace& keyspace() { return *keyspace_; }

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

  std::map<std::string, std::string> rows() {
    std::map<std::string, std::string> all;
    const auto at = engine_.iterate({}, kRowKeysEnd, nullptr);
    for (at->seek({}); at->valid(); at->next()) all.emplace(at->key(), at->value());
    return all;
  }

 private:
  testing::ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryEngine engine_{&purge_};
  std::unique_ptr<Keyspace> keyspace_;
};

void check_rows(Store& store) {
  for (const auto& [row_key, value] : store.rows()) {
    const Result<RowView> row = decode_row(value);
    SYNTROPY_CHECK(row.ok() && check_row(*decode_row_key(row_key), *row).ok());
  }
  SYNTROPY_CHECK(store.keyspace().key_count(0) <= 1);
}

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
  const auto base_of = has_elements ? element_patch_base_of : range_patch_base_of;
  const uint64_t base = base_of(*store.keyspace().committed_row(row_key)->get());
  const auto before = store.rows();
  check_archived(row_key, before.at(row_key), has_elements, patch);
  const Status patched = store.run([&](Tick& tick) {
    tick.store_to_write().take_foreign_rows();
    return has_elements ? RowMerger(tick).apply_element_patch(row_key, patch, base)
                        : RowMerger(tick).apply_range_patch(row_key, patch, base);
  });
  SYNTROPY_CHECK(has_elements || !patched.is(StatusCode::kNotFound));
  if (!patched.ok()) {
    SYNTROPY_CHECK(store.rows() == before);
    SYNTROPY_CHECK((*store.keyspace().committed_row(row_key))->value() == before.at(row_key));
    return;
  }
  check_rows(store);
  if (decode_row(store.rows().at(row_key))->kind != kind) return;
  const Status used = store.run([&](Tick& tick) {
    if (is_collection(kind))
      CollectionReader(tick, 0, kKey, kind).for_each([](auto, const auto&) {});
    add_element(tick, kind, "e");
    return Status();
  });
  SYNTROPY_CHECK(!used.is(StatusCode::kCorruption));
  check_rows(store);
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
