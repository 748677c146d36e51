// SimSettingsKeeper: stands in for the thread of a server that applies and stores a node's settings. It
// takes a moment, and it hangs or fails with the disk. The node's exchange of settings is the server's own.
//
// Thread safety: the simulation's one thread.
#pragma once

#include <functional>

#include "server/cluster/settings/shared_settings.h"
#include "tests/simulation/process.h"

namespace syntropy::testing {

class SimSettingsKeeper {
 public:
  enum class Disk : uint8_t { kSound, kFailing, kHung };

  /// For one life of a node. `stored` is the node's file. `changed` is called after each change of the
  /// table's state. The references outlive this.
  SimSettingsKeeper(Process& process, SettingTable& stored, std::function<Disk()> disk,
                    std::function<void()> changed)
      : process_(process), stored_(stored), disk_(std::move(disk)) {
    table_.note_stored(table_.merge(stored));
    table_.note_applied(table_.state().version);
    table_.set_listener([this, changed = std::move(changed)] {
      changed();
      tend_in(1);
    });
  }

  SharedSettings& table() { return table_; }
  /// As a command does. The value holds the time.
  void change(const std::string& key, uint64_t now_ms) {
    const uint64_t stamp = table_.snapshot().first.next_stamp(key, now_ms);
    table_.publish({{{key, {stamp, std::to_string(now_ms)}}}});
  }

 private:
  void tend_in(TimeMs delay_ms) {
    if (std::exchange(is_due_, true)) return;
    process_.in(delay_ms, [this] {
      is_due_ = false;
      tend();
    });
  }

  void tend() {
    constexpr TimeMs kRetryMs = 100;
    if (is_hanging_ && disk_() == Disk::kHung) return tend_in(kRetryMs);
    if (table_.state().wants_founding)
      table_.merge({{{std::string(kFoundedKey), {kFoundingStamp}}}});
    const auto [table, version] = table_.snapshot();
    table_.note_applied(version);
    if (table_.state().is_stored) return;
    is_hanging_ = disk_() == Disk::kHung;
    if (disk_() != Disk::kSound) return tend_in(kRetryMs);
    stored_ = table;
    table_.note_stored(version);
  }

  Process& process_;
  SettingTable& stored_;
  const std::function<Disk()> disk_;
  SharedSettings table_;
  bool is_due_ = false;
  bool is_hanging_ = false;  // in a write of the file, so it applies nothing either
};

}  // namespace syntropy::testing
