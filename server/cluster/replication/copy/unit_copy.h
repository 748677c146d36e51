// The first step of a copy in a shard that merges. A comparison brings rows one by one, and no units
// (storage/row/unit.h). A replica that was then promoted, or handed over, would tear transactions.
//
//   1. The replica asks for the primary's units beyond the log that both have. It also names its own
//      rows that the primary has set aside.
//   2. The primary answers with those units, and with its rows of all keys that they wrote or that were
//      named. It leaves out values that are spread over several rows.
//   3. In one commit, the replica discards the named rows, stores the answer and begins to follow.
//   4. The comparison brings all other rows.
//
// The messages stand beside those of merkle/reconcile_message.h:
//
//   request := 82 offset:varint row_key:text*
//   reply   := 82 record?              a log record (storage/log/log_record.h) of units and rows
//
// The reply is empty if it would exceed kMaxUnitCopyBytes, or if the primary can't read a row.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/replication/row_sessions.h"
#include "storage/engine/engine.h"

namespace syntropy {

inline constexpr size_t kMaxUnitCopyBytes = size_t{32} << 20;

class UnitCopyQuestions final : public RowQuestions {
 public:
  /// `rows` are the questions of step 4. The step that has RowStep::units ends step 2.
  UnitCopyQuestions(uint64_t offset, const std::vector<std::string>& discards,
                    std::shared_ptr<RowQuestions> rows);

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override;
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override;
  Status note_log(std::string_view records) override { return rows_->note_log(records); }

 private:
  /// Each call of go_on() moves it on.
  enum class Phase : uint8_t { kAsked, kAnswered, kRows };

  const std::shared_ptr<RowQuestions> rows_;
  std::string request_;
  StoreMarks theirs_;
  Phase phase_ = Phase::kAsked;
};

bool is_unit_request(std::string_view request);
/// The primary's reply to such a request, from the snapshot that the comparison uses.
std::string answer_units(Engine& engine, const EngineSnapshot& snapshot, std::string_view request);

}  // namespace syntropy
