// What the clients of the simulation do to a key of each type, and how they read it as cells
// (site_ledger.h). A key is "<prefix><letter><digit>", and its letter says its use.
//
// Thread safety: none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/tick.h"
#include "tests/sites/site_ledger.h"

namespace syntropy::testing {

enum class KeyUse : char {
  kString = 's',
  kCounter = 'n',  // each increment is another bit, so the sum shows which of them count
  kHash = 'h',     // its field "n" is such a counter
  kSet = 'm',
  kLongSet = 'w',    // SiteClients writes it through spools
  kSortedSet = 'z',  // the score of its member "n" is such a counter
  kList = 'l',
  kStream = 'x',
  kHyperLogLog = 'u',
  kDocument = 'd',  // its member "n" is such a counter, and "log" an array that is appended to
  kExpiring = 'e',  // a counter or a hash; the write that makes it also gives it an expiry
  kAnyType = 'c',   // takes any command; the sites must only agree on it
};

inline KeyUse use_of(const std::string& key) { return static_cast<KeyUse>(key[key.size() - 2]); }

/// Whether clients send DEL for the key. HyperLogLogs are deleted only as keys of any type.
inline bool may_delete(const std::string& key) {
  const KeyUse use = use_of(key);
  return key.ends_with('0') && use != KeyUse::kHyperLogLog && use != KeyUse::kExpiring &&
         use != KeyUse::kAnyType;
}

/// All keys that clients use.
const std::vector<std::string>& site_keys();

class SiteValues {
 public:
  /// Both outlive this.
  explicit SiteValues(Random& random) : random_(random) {}

  Cells read(Tick& tick, const std::string& key);
  /// Runs one command on the key. Returns its key, cell, value and `since`, if the ledger is to know it.
  std::optional<CellWrite> write(Tick& tick, const std::string& key);
  /// Unix time by which all has expired that ever will.
  uint64_t last_expiry_ms() const { return last_expiry_ms_; }

 private:
  uint64_t next_expiry_ms(const Tick& tick);
  std::optional<CellWrite> write_string(Tick& tick, const std::string& key);
  std::optional<CellWrite> count(Tick& tick, const std::string& key);
  std::optional<CellWrite> write_element(Tick& tick, const std::string& key);
  std::optional<CellWrite> write_list(Tick& tick, const std::string& key);
  std::optional<CellWrite> write_stream(Tick& tick, const std::string& key);
  std::optional<CellWrite> write_document(Tick& tick, const std::string& key);
  std::optional<CellWrite> observe(Tick& tick, const std::string& key);
  void write_expiring(Tick& tick, const std::string& key);
  void write_any_type(Tick& tick, const std::string& key);
  void use_group(Tick& tick, const std::string& key);
  std::string next_value() { return std::to_string(++values_); }

  Random& random_;
  uint64_t values_ = 0;
  uint64_t last_expiry_ms_ = 0;
  std::map<std::string, int> bits_;                           // that each counter has used
  std::map<std::string, std::vector<std::string>> observed_;  // by each HyperLogLog
};

}  // namespace syntropy::testing
