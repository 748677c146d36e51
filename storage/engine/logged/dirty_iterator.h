// DirtyIterator: walks the tables through the dirty keys. A dirty value hides the tables' value of its
// key, a patch chain changes it, and an erased key is left out.
//
// Thread safety: as EngineIterator.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_set.h"

namespace syntropy {

class DirtyIterator final : public EngineIterator {
 public:
  /// `stored` walks the same range of the tables, as of the view's moment. Empty `upper`: no bound.
  DirtyIterator(std::shared_ptr<const DirtySet::View> view, std::unique_ptr<EngineIterator> stored,
                std::string lower, std::string upper);

  void seek(std::string_view key) override;
  void seek_before(std::string_view key, std::string_view end) override;
  void next() override;
  bool valid() const override { return source_ != Source::kNone; }
  std::string_view key() const override;
  std::string_view value() const override;
  Status status() const override { return stored_->status(); }

 private:
  enum class Source { kNone, kDirty, kChained, kStored };

  void take_first_dirty();
  void take_next_dirty();
  bool read_ahead();
  void settle();
  bool resolve_chains(bool is_stored);

  const std::shared_ptr<const DirtySet::View> view_;
  const std::unique_ptr<EngineIterator> stored_;
  const std::string lower_;
  const std::string upper_;
  std::string end_;                    // of the last seek; empty: no bound
  DirtyCursor cursor_;                 // behind ahead_
  std::vector<DirtyRead> ahead_;       // what the last read_ahead() has read
  size_t taken_ = 0;                   // of these; the others are behind dirty_
  const DirtyEntry* dirty_ = nullptr;  // the next dirty key of the view; null: there is none
  RowRef dirty_row_;                   // its value; empty if it is erased
  bool is_chain_ = false;              // dirty_row_ is a patch chain
  std::string chained_;                // the value that the chains give
  Source source_ = Source::kNone;      // of the current key
};

}  // namespace syntropy
