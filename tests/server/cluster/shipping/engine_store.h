// What a member of the simulation has in the place of a keyspace: a MemberStore on a bare engine, and snapshots that
// copy all its records.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/cluster/shipping/member_store.h"
#include "server/cluster/snapshot/snapshot_transfer.h"

namespace syntropy::shipping {

using Records = std::map<std::string, std::string, std::less<>>;

/// All that the engine shows, without its own records.
Records records_of(Engine& engine);

class EngineStore final : public MemberStore {
 public:
  explicit EngineStore(Engine& engine) : engine_(engine) {}

  Engine& engine() const override { return engine_; }
  LogState state() const override { return log().state(); }
  Status lead(const LineageId& id, HlcStamp /*known_clock*/) override { return log().lead(id); }
  Status follow() override { return log().follow(); }
  Result<CommitLog::Applied> apply(uint64_t max_bytes) override { return log().apply(max_bytes); }
  Status truncate(uint64_t offset) override { return log().truncate(offset); }
  Fingerprint fingerprint() override;
  bool keeps_dead_rows() const override { return is_site; }
  /// The batches name the keys that the tail has put.
  Result<std::unique_ptr<Tail>> open_tail(const History& primary,
                                          std::optional<uint64_t> common) override;
  Status set_aside(std::string_view batch) override;

  /// Is told each key that this store sets aside as a primary. Empty: no client relies on a tail.
  std::function<Status(std::string_view key)> on_set_aside;
  bool is_site = false;

 private:
  Engine& engine_;
};

class WholeSnapshots final : public SnapshotStore {
 public:
  explicit WholeSnapshots(Engine& engine) : engine_(engine) {}

  Result<std::unique_ptr<SnapshotSource>> freeze() override;
  std::unique_ptr<SnapshotInstaller> install(const LogPosition& position,
                                             uint64_t committed) override;
  std::unique_ptr<SnapshotInstaller> list_differences(const LogPosition& position,
                                                      RowListener listener) override;

  /// Is told of each freeze.
  std::function<void(const LogPosition&, const Records&)> on_freeze;
  /// Is told when an install is about to change the store.
  std::function<void(const LogPosition&)> on_install;

 private:
  Engine& engine_;
};

}  // namespace syntropy::shipping
