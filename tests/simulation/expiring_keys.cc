#include "tests/simulation/expiring_keys.h"

#include <algorithm>
#include <array>
#include <optional>

#include "storage/keyspace/tick.h"
#include "storage/row/local_records.h"
#include "storage/row/row.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kExpiringKeys = 12;
constexpr uint64_t kDrainStep = 100;
constexpr std::array<uint64_t, 6> kTimesToLiveMs = {100,    1500,      20'000,
                                                    60'000, 7'200'000, 172'800'000};

std::string key_of(uint64_t number) { return "x" + std::to_string(number); }

std::string row_key_of(const std::string& key) {
  std::string row_key;
  encode_row_key(0, key, {}, &row_key);
  return row_key;
}

std::optional<RowView> read(SimNode& node, Tick& tick, const std::string& key) {
  tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
  return tick.get(0, key);
}

}  // namespace

std::string ExpiringKeys::choose_key() const { return key_of(random_.below(kExpiringKeys)); }

bool ExpiringKeys::request(const Admitted& admitted, const std::string& key) {
  SimNode& node = *admitted.node;
  const uint64_t what = random_.below(8);
  if (what < 3) return set(admitted, key);
  if (what == 3) {
    count(admitted);
  } else {
    look(node, key);
  }
  return false;
}

bool ExpiringKeys::set(const Admitted& admitted, const std::string& key) {
  SimNode& node = *admitted.node;
  const uint64_t expires_at_ms =
      node.clock().wall_ms() + kTimesToLiveMs[random_.below(kTimesToLiveMs.size())];
  const Status done = execute_admitted(admitted, [&](Tick& tick) {
    tick.put(0, key, RowKind::kString, "with a time to live", expires_at_ms);
  });
  if (!done.ok()) return false;
  Tick tick(node.keyspace());
  const std::optional<RowView> row = read(node, tick, key);
  if (!row || row->expires_at_ms != expires_at_ms) {
    violation_(node.name() + " has answered OK to SET of " + key + " with " +
               std::to_string(expires_at_ms - node.clock().wall_ms()) +
               " ms to live, and the key isn't there");
    return true;
  }
  rows_[row->version] = {key, expires_at_ms, world_.now(), {}};
  return true;
}

/// What is known of the row that the node stores; null: nothing.
ExpiringKeys::Row* ExpiringKeys::known_row(SimNode& node, const std::string& key) {
  std::string value;
  if (!node.engine().get(row_key_of(key), ReadTier::kDisk, &value).ok()) return nullptr;
  const Result<RowView> stored = decode_row(value);
  if (!stored.ok() || stored->expired(1)) return nullptr;  // a primary has buried it
  const bool flushed = node.engine().get(flush_record_key(0), ReadTier::kDisk, &value).ok();
  const Result<uint64_t> flush_stamp = decode_u64(flushed ? value : encode_u64(0));
  const Version version = stored->version;
  if (!flush_stamp.ok() || version.stamp <= *flush_stamp) return nullptr;
  const auto found = rows_.find(version);
  return found == rows_.end() || found->second.key != key ? nullptr : &found->second;
}

// Only the date of a primary ends a key for good, and only with a commit. Its successors learn that from the log.
bool ExpiringKeys::has_come_due(SimNode& node, const Row& row) const {
  return node.clock().wall_ms() >= row.expires_at_ms ||
         std::ranges::any_of(world_.nodes(), [&row](const auto& writer) {
           return writer->written_date_since(row.written_at) >= row.expires_at_ms;
         });
}

void ExpiringKeys::look(SimNode& node, const std::string& key) {
  Row* const row = known_row(node, key);
  if (row == nullptr) return;
  Tick tick(node.keyspace());
  const bool there = read(node, tick, key).has_value();
  if (!there && !has_come_due(node, *row)) {
    violation_(node.name() + " has lost " + key + " " +
               std::to_string(row->expires_at_ms - node.clock().wall_ms()) +
               " ms before its time has come");
  }
  const auto drained = row->drained.find(node.index());
  if (there && drained != row->drained.end() &&
      drained->second == node.log().position().lineage()) {
    violation_(key + " has expired on " + node.name() + ", and is back");
  }
}

/// DBSIZE: what has expired is taken out of the counts first.
void ExpiringKeys::count(const Admitted& admitted) {
  SimNode& node = *admitted.node;
  uint64_t now_ms = 0;
  const Status done = execute_admitted(admitted, [&](Tick& tick) {
    now_ms = tick.now_ms();
    while (tick.drain_expired(kDrainStep) != 0) {
    }
  });
  if (!done.ok() || !node.is_writer()) return;
  for (auto& [version, row] : rows_) {
    if (row.expires_at_ms > now_ms || known_row(node, row.key) != &row) continue;
    row.drained[node.index()] = node.log().position().lineage();
  }
}

void ExpiringKeys::compare(SimNode& replica, SimNode& primary) {
  for (uint64_t i = 0; i < kExpiringKeys; ++i) {
    const std::string key = key_of(i);
    Tick here(replica.keyspace());
    Tick there(primary.keyspace());
    if (read(replica, here, key).has_value() == read(primary, there, key).has_value()) continue;
    violation_(replica.name() + " and its primary don't agree on whether " + key + " has expired");
  }
}

}  // namespace syntropy::testing
