// Stores in memory, for scenes of sites without a network.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/sites/group/invitation.h"
#include "server/sites/site_store.h"
#include "storage/merge/row_purger.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/local_keys.h"
#include "storage/types/collection_reader.h"
#include "tests/support/logged_memory_engine.h"

namespace syntropy::testing {

// A standalone store that has all slots.
struct LoneStore {
  LoneStore(Clock& time, WriterId writer, size_t max_row_elements = 100, bool is_site = true,
            size_t max_text_bytes = PartLimits().changed_string_bytes)
      : clock(time), random(writer) {
    KeyspaceOptions options;
    options.databases = 1;
    options.new_writer_id = writer;
    options.is_site = is_site;
    options.part_limits.elements = max_row_elements;
    options.part_limits.changed_string_bytes = max_text_bytes;
    options.log.min_patch_saving = 1;
    keyspace = std::move(*Keyspace::open(engine, clock, purge, options));
    store.emplace(*keyspace, home, [this] { return is_disk_spent; });
  }

  void run(const std::function<void(Tick&)>& command) {
    Tick tick(*keyspace);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    command(tick);
    ASSERT_TRUE(tick.commit().ok());
  }
  void change(RowKind kind, ElementChange element) {
    run([&](Tick& tick) { tick.change_elements(0, "key", kind, {&element, 1}); });
  }
  std::set<std::string> names(RowKind kind) {
    std::set<std::string> found;
    run([&](Tick& tick) {
      CollectionReader(tick, 0, "key", kind).for_each([&](auto name, const auto&) {
        found.emplace(name);
      });
    });
    return found;
  }
  void set_marks(HlcStamp has, HlcStamp watermark) {
    run([&](Tick& tick) {
      (void)write_site_marks(tick, {SlotStamps(has), SlotStamps(watermark)});
    });
  }
  // Makes the store the founder of a group.
  void link() { EXPECT_TRUE(store->create(*found_group("site", "secret", {}, random)).ok()); }
  // Says that all sites have all writes so far, and removes the dead rows.
  void purge_all() {
    const HlcStamp now = hlc_stamp(clock.wall_ms(), 0);
    set_marks(now, now);
    run([](Tick& tick) { tick.drain_expired(100); });
    for (int pass = 0; pass < 2; ++pass) {
      const Result<PurgeScan> scan = scan_purgeable(*keyspace, 0, kSlotCount - 1, now, {}, 100);
      ASSERT_TRUE(purge_rows(*keyspace, now, scan->rows).ok());
    }
  }
  std::vector<SiteRow> rows() {
    std::vector<SiteRow> all;
    const auto at = engine.iterate({}, kRowKeysEnd, nullptr);
    for (at->seek({}); at->valid(); at->next()) {
      if (database_of_row(at->key()) == 0)
        all.push_back({std::string(at->key()), std::string(at->value())});
    }
    return all;
  }
  LinkTerms terms_with(const Site& peer = {.id = 2, .databases = 1}) const {
    const Site& own = keyspace->site().list()->own();
    return make_link_terms(own, peer, {}, SlotRanges::all(), store->reign().lineage);
  }
  Status merge(const std::vector<SiteRow>& sent, const Site& peer = {.id = 2, .databases = 1}) {
    return store->merge(terms_with(peer), sent, {}).status();
  }
  SiteLog& log() const { return keyspace->site_log(); }

  Clock& clock;
  SeededRandom random;
  PurgePolicy purge{PurgePolicy::Mode::kNever};
  LoggedMemoryEngine engine{&purge};
  std::unique_ptr<Keyspace> keyspace;
  LoneHome home;
  bool is_disk_spent = false;
  std::optional<SiteStore> store;
};

// The founder of a group.
struct LinkedStore : LoneStore {
  LinkedStore(Clock& time, WriterId writer, size_t max_row_elements = 100,
              size_t max_text_bytes = PartLimits().changed_string_bytes)
      : LoneStore(time, writer, max_row_elements, /*is_site=*/true, max_text_bytes) {
    link();
  }
};

}  // namespace syntropy::testing
