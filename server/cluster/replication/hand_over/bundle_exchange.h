// The hand-over of a node whose log ends in transactions (storage/merge/bundle.h). It is one comparison
// (comparison.h) in three phases:
//
//   1. list     find the rows that differ, and move none
//   2. bundles  send the bundles, which the primary merges or sets aside
//   3. push     hand over all rows, as without transactions; the primary skips those set aside
//
// The node discards the rows that were set aside when its copy begins (unit_copy.h).
//
// The messages of phase 2 stand beside those of merkle/reconcile_message.h:
//
//   request := 80 batch
//   reply   := 80 verdict:u8*          one for each bundle; 1: it is set aside
//            | 81 message:rest         an error
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/replication/hand_over/row_listing.h"
#include "server/cluster/replication/row_sessions.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/bundle.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

class BundleQuestions final : public RowQuestions {
 public:
  /// The units of the log from `offset` on are handed over. `make` gives the questions of phases 1
  /// and 3. The keyspace outlives this.
  BundleQuestions(Keyspace& keyspace, uint64_t offset, RowListing::MakeQuestions make)
      : keyspace_(keyspace), offset_(offset), make_(std::move(make)) {}

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override;
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override;
  Status note_log(std::string_view) override { return {}; }  // no log comes during a hand-over

 private:
  /// Each ends when its last reply has come.
  enum class Phase : uint8_t { kList, kBundles, kPush };

  Result<RowStep> after_listing(Result<RowStep> step, const LogPoint& source);
  Result<RowStep> after_pushing(Result<RowStep> step);
  Result<RowStep> next_batch(const LogPoint& source);
  Status read_rows(Bundle* bundle, std::vector<std::string> row_keys);
  Status apply_verdicts(std::string_view reply);

  Keyspace& keyspace_;
  const uint64_t offset_;
  const RowListing::MakeQuestions make_;

  Phase phase_ = Phase::kList;
  RowListing listing_;
  std::shared_ptr<RowQuestions> questions_;  // of phase 3
  std::vector<std::string> discards_;        // RowStep::discards
  std::vector<Bundle> bundles_;
  std::vector<LogPoint> ends_;
  std::map<UnitKey, size_t> bundle_of_;             // by written key
  std::vector<std::vector<std::string>> row_keys_;  // that differ, by bundle
  size_t next_ = 0;                                 // the first bundle that isn't sent
  BundleBatch sent_;
};

bool is_bundle_request(std::string_view request);

/// The primary's side of phase 2.
class BundleAnswers {
 public:
  /// The applier outlives this.
  BundleAnswers(LogApplier& applier, const RowSender& sender)
      : applier_(applier), sender_(sender) {}

  std::string answer(std::string_view request);
  bool is_set_aside(std::string_view row_key) const { return set_aside_.contains(row_key); }

 private:
  LogApplier& applier_;
  const RowSender sender_;
  std::set<std::string, std::less<>> set_aside_;  // row keys
};

}  // namespace syntropy
