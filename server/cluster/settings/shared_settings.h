// SharedSettings: a node's SettingTable, and how far the node has applied and stored that table.
//
// The cluster's loop merges what other nodes send (settings_exchange.h). It must not wait for a disk,
// so another thread applies and stores the table (server/services/settings/settings_keeper.h).
//
// Invariant: the version grows with each change of the table, and no later one is applied or stored.
//
// Thread safety: any thread. No I/O.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <utility>

#include "rpc/crypto.h"
#include "server/cluster/settings/setting_table.h"

namespace syntropy {

class SharedSettings {
 public:
  struct State {
    uint64_t version = 0;  // 0: the table is empty
    Sha256 digest = {};    // equal for equal tables
    bool is_founded = false;
    bool is_applied = true;
    bool is_stored = true;
    bool wants_founding = false;  // this node leads a replica set that no node has founded
  };

  /// The listener is called after each change of state(), on the thread that has made the change.
  /// Set the listener before another thread uses this object.
  void set_listener(std::function<void()> listener) { listener_ = std::move(listener); }

  /// Grows with each change of state(). Cheap enough for each event of the cluster's loop.
  uint64_t revision() const { return revision_.load(); }
  State state() const;
  /// The table and its version.
  std::pair<SettingTable, uint64_t> snapshot() const;

  /// Returns the version afterwards.
  uint64_t merge(const SettingTable& settings);
  /// As merge(), for the changes of a command at this node. take_unsent() returns them once.
  uint64_t publish(const SettingTable& changes);
  SettingTable take_unsent();

  void request_founding();
  void note_applied(uint64_t version);
  void note_stored(uint64_t version);

 private:
  /// Calls `change` under the lock. If that returns true, calls the listener afterwards.
  void update(const std::function<bool()>& change);

  std::function<void()> listener_;
  std::atomic<uint64_t> revision_{0};
  mutable std::mutex mutex_;  // guards all below
  SettingTable table_;
  SettingTable unsent_;
  Sha256 digest_ = {};
  uint64_t version_ = 0;
  uint64_t applied_version_ = 0;
  uint64_t stored_version_ = 0;
  bool is_founding_requested_ = false;
};

}  // namespace syntropy
