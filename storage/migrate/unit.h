// Unit: a transaction, a script or a command with several keys, as versions 1.x have set it aside. Their
// entries (storage/merge/set_aside.h) stay in a store until an operator drops them. Nothing writes units.
//
//   unit  := time_ms:varint (FFFF point)? db:u16 n:varint key*n m:varint request*m reply:text
//   key   := written:u8 db:u16 text
//   point := as in storage/base/log_point.h
//   request := n:varint text*n
//   text  := as in storage/base/text_coding.h
//   Check: the unit at time 1 that wrote the key "k", without requests or reply, is
//   01 0000 01 01 0000 01 6B 00 00.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/log_point.h"

namespace syntropy {

struct UnitKey {
  uint16_t db = 0;  // physical
  std::string key;

  /// Of the key's first row.
  std::string row_key() const;
  bool operator==(const UnitKey&) const = default;
  bool operator<(const UnitKey& other) const {
    return db != other.db ? db < other.db : key < other.key;
  }
};

struct Unit {
  uint64_t time_ms = 0;  // Unix time
  uint16_t db = 0;       // that its client had selected
  /// The keys that it has watched, read or written. True: it may have written the key.
  std::map<UnitKey, bool> keys = {};
  /// As the client has sent them, without MULTI, EXEC, logins and commands of administration.
  /// Empty: a batch of the embedded node.
  std::vector<std::vector<std::string>> requests = {};
  std::string reply = {};  // RESP, cut off after 1024 bytes
  /// Where its log record began at the primary that ran it. Unset: no other primary has merged the
  /// unit and logged it again.
  std::optional<LogPoint> first_origin = {};

  void note_key(UnitKey key, bool is_written) { keys[std::move(key)] |= is_written; }
  bool operator==(const Unit&) const = default;
};

/// False if the next bytes are no unit.
bool decode_unit(ByteReader* reader, Unit* unit);

}  // namespace syntropy
