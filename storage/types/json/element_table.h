// ElementTable: the elements of one stored document (storage/json/document_elements.h), in the order of their names.
//
// Each lookup costs O(log n) in the store. A caller that will look at a whole range loads it first, and the lookups
// within that range then stay in memory.
//
// Reads that fail are handled as in CollectionReader. Work and memory are taken from the current RequestBudget.
// After either kind of failure, ok() is false, and results may be anything within their stated bounds.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/request_budget.h"
#include "storage/json/json_value.h"
#include "storage/json/stored_text.h"
#include "storage/types/ordered_reader.h"

namespace syntropy {

class ElementTable {
 public:
  /// `value` is a document. The table and all its views are valid until the key is written or the command ends.
  ElementTable(Tick& tick, const StoredValue& value);
  ElementTable(const ElementTable&) = delete;
  ElementTable& operator=(const ElementTable&) = delete;

  Tick& tick() const { return tick_; }
  RankRange all() const { return elements_.all(); }
  bool ok() const;

  /// The rank of the first name that is not below `name`. It is known to lie from `within.from` to `within.to`.
  uint64_t rank(std::string_view name, RankRange within) const;
  /// The ranks of the names from `from` on, before `to`.
  RankRange ranks(std::string_view from, std::string_view to, RankRange within) const;
  /// Valid until the next call.
  std::string_view name_at(uint64_t rank);
  /// The value of the element that has this rank and this name.
  std::string_view value_at(uint64_t rank, std::string_view name) const;
  /// The visitor gets no values.
  void walk_names(RankRange ranks, const OrderedReader::Visitor& visit) const;
  void load(RankRange ranks);
  const StoredText::RunFinder& run_finder() const { return run_finder_; }

  /// Of the element's last write. 0: there is no such element.
  HlcStamp stamp_of(std::string_view name) const;
  /// The total of a sum, which stops at the ends of 64 bits.
  int64_t total_of(std::string_view name);
  /// Whether all that other sites have written up to that stamp has come.
  bool has_all_writes_up_to(HlcStamp stamp) const;

  /// Announces a pass over the text to the tick's LongCommand. False: the command can't go on here.
  bool allow_pass(std::string_view text);
  /// Null after a failure.
  JsonValue parse(std::string_view json);

  /// Fails the tick with kCorruption, unless an earlier failure explains it.
  void fail_as_damaged();
  /// Says that runs of a value are missing. Whoever owns the table decides whether that fails the tick.
  void note_missing_runs() { lacks_runs_ = true; }
  bool lacks_runs() const { return lacks_runs_; }
  /// Fails the tick with kUnavailable if lacks_runs(), unless an earlier failure explains it.
  void fail_if_runs_are_missing();

 private:
  bool is_loaded(RankRange ranks) const {
    return ranks.from >= loaded_.from && ranks.to <= loaded_.to;
  }
  const NamedValue& loaded_at(uint64_t rank) const { return loads_.front()[rank - loaded_.from]; }
  std::optional<std::string_view> find(std::string_view name) const;
  bool has_read_all() const;

  Tick& tick_;
  const StoredValue value_;
  const OrderedReader elements_;
  RequestBudget& budget_ = RequestBudget::current();
  const StoredText::RunFinder run_finder_;

  // Lookups use the newest load, which is the first. Views into the older ones may still be in use.
  std::forward_list<std::vector<NamedValue>> loads_;
  RankRange loaded_;
  std::string name_;  // that name_at() has given last
  bool lacks_runs_ = false;
};

}  // namespace syntropy
