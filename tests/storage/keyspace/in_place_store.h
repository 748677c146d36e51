// What the tests of changes in place share.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string_view>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/types/hash.h"
#include "tests/support/engine_helpers.h"

namespace syntropy {

using TickBody = std::function<void(Tick&)>;

// A keyspace of a standalone node. A longer list or sorted set than `ordered_elements` is spread.
class InPlaceStore {
 public:
  InPlaceStore(Engine& engine, Clock& clock, size_t cache_bytes, size_t ordered_elements = 4,
               size_t elements = 60)
      : clock_(clock) {
    KeyspaceOptions options;
    options.databases = 1;
    options.new_writer_id = 7;
    options.row_cache_bytes = cache_bytes;
    options.part_limits.ordered_elements = ordered_elements;
    options.part_limits.elements = elements;
    options.part_limits.wide_elements = 0;
    keyspace_ = std::move(*Keyspace::open(engine, clock, purge_, options));
  }

  Keyspace& keyspace() { return *keyspace_; }
  bool write(const TickBody& body) {
    Tick tick(*keyspace_);
    begin(tick);
    tick.begin_write();
    body(tick);
    return tick.commit().ok();
  }
  void begin(Tick& tick) const { tick.begin_command(clock_.wall_ms(), ReadTier::kDisk); }
  /// A tick whose command has read so much that it goes on in a snapshot.
  std::unique_ptr<Tick> begin_long_read() {
    auto tick = std::make_unique<Tick>(*keyspace_);
    begin(*tick);
    tick->begin_shared();
    EXPECT_TRUE(tick->long_command().allow_read(1'000'000) && !tick->holds_lock());
    return tick;
  }

 private:
  Clock& clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  std::unique_ptr<Keyspace> keyspace_;
};

inline void put_field(Tick& tick, std::string_view key, std::string_view field,
                      std::string_view value) {
  const std::string_view pair[] = {field, value};
  set_fields(tick, 0, key, pair);
}

}  // namespace syntropy
