// SiteLedger: all writes of one simulation, and what a reader may find after them (docs/conflicts.md).
//
// A key is a set of *cells*: a string is one, and so is each field, member, list element, stream entry
// and increment. Of two puts to a cell the later one shows. A removal takes what its node had seen. It goes by
// time only for a string, within one site, and before its site is linked.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/base/hlc.h"
#include "tests/sites/site_world.h"

namespace syntropy::testing {

/// What a reader has found in a key: the value of each cell that is there.
using Cells = std::map<std::string, std::string>;

struct CellWrite {
  std::string key;
  std::optional<std::string> cell;   // unset: all of them, as by DEL
  std::optional<std::string> value;  // unset: it is removed
  bool expires = false;              // before the run ends
  bool goes_by_time = true;
  Cells seen = {};   // what its node showed before it
  HlcStamp has = 0;  // its node had all durable writes up to this stamp

  LinkedNode* node = nullptr;
  TimeMs life = 0;  // SimNode::began()
  HlcStamp stamp = 0;
  LogMark logged = {};      // LinkedNode::log_mark() just after the write
  size_t number = 0;        // in the order of all writes
  bool is_durable = false;  // no fault of this simulation may lose it
  /// Made at an old copy whose clock is behind a promise that went with the lost disk. No mark that
  /// exists can cover it, but it must arrive in the end.
  bool is_backdated = false;
};

class SiteLedger {
 public:
  /// Whether a reader must see the write, or a later one, in that cell.
  using IsDue = std::function<bool(const CellWrite&, const std::string& cell)>;

  /// The write stays where it is.
  CellWrite& add(CellWrite write);
  std::deque<CellWrite>& writes() { return writes_; }

  /// What is wrong with `found`; or nothing. `is_final`: all that expires has expired.
  std::string check(const std::string& key, const Cells& found, const IsDue& is_due, bool is_final);

 private:
  struct Key {
    std::map<std::string, std::vector<const CellWrite*>> cells;
    std::vector<const CellWrite*> deletions;  // of the whole key
  };

  std::deque<CellWrite> writes_;
  std::map<std::string, Key> keys_;
};

std::string describe(const CellWrite& write);

}  // namespace syntropy::testing
