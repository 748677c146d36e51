// RowListing: the first phase of a comparison that has further ones. It finds the rows that differ, moves
// none, and ends only when no reply is outstanding. So the next phase gets only its own replies.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/replication/row_sessions.h"

namespace syntropy {

class RowListing {
 public:
  /// Is told each row key that differs, and whether it has a row here. It may be told a key twice.
  using Listener = std::function<void(std::string_view row_key, bool is_here)>;
  /// Makes the questions of a listing or, without a listener, those of the last phase.
  using MakeQuestions = std::function<std::shared_ptr<RowQuestions>(Listener)>;

  /// Both are as in RowQuestions, but no step that they return is `done`.
  Result<RowStep> begin(std::shared_ptr<RowQuestions> questions, const StoreMarks& theirs,
                        const LogPoint& source) {
    questions_ = std::move(questions);
    return count(questions_->begin(theirs, source));
  }
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) {
    outstanding_ -= std::min(outstanding_, replies.size());
    return questions_ ? count(questions_->go_on(replies, source)) : RowStep();
  }

  /// Only after begin().
  bool is_done() const { return !questions_ && outstanding_ == 0; }

 private:
  Result<RowStep> count(Result<RowStep> step) {
    if (!step.ok()) return step;
    outstanding_ += step->requests.size();
    if (std::exchange(step->done, false)) questions_.reset();
    return step;
  }

  std::shared_ptr<RowQuestions> questions_;  // null: all rows are listed
  size_t outstanding_ = 0;                   // requests without a reply
};

}  // namespace syntropy
