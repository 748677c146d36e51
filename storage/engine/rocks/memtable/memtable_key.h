// Keys and entries of a memtable, as RocksDB lays them out.
//
//   entry        := varint32 length of the internal key, internal key, varint32 length of the value,
//                   value
//   internal key := user key, fixed64 (le) tag
//   tag          := sequence number << 8 | type of the operation
//   Check: the user key "a", put with sequence number 3: 09 61 01 03 00 00 00 00 00 00
//
// Order: by user key, bytewise; of one user key the greatest tag, which is the newest, first.
#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>

#include "storage/base/coding.h"

namespace syntropy {

struct MemtableKey {
  /// `internal_key` has at least the eight bytes of the tag, and outlives this.
  static MemtableKey of_internal(std::string_view internal_key) {
    MemtableKey key;
    key.user_key = internal_key.substr(0, internal_key.size() - sizeof(tag));
    key.tag = load_le<uint64_t>(internal_key.data() + key.user_key.size());
    key.head = head_of(key.user_key);
    return key;
  }
  static MemtableKey of_entry(const char* entry) { return of_internal(field_at(entry)); }

  /// The bytes behind the varint32 at `begin` that says how many they are: an entry's internal key, or
  /// its value.
  static std::string_view field_at(const char* begin) {
    uint32_t length = static_cast<uint8_t>(*begin++);
    if (length >= 0x80) {
      length &= 0x7f;
      for (int shift = 7;; shift += 7) {
        const uint32_t byte = static_cast<uint8_t>(*begin++);
        length |= (byte & 0x7f) << shift;
        if (byte < 0x80) break;
      }
    }
    return {begin, length};
  }

  std::string_view user_key;
  uint64_t tag = 0;
  uint64_t head = 0;  // the first eight bytes of the user key as a number: orders most keys alone

 private:
  static uint64_t head_of(std::string_view user_key) {
    uint64_t head = 0;
    if (user_key.size() >= sizeof(head)) return load_be<uint64_t>(user_key.data());
    if (!user_key.empty()) std::memcpy(&head, user_key.data(), user_key.size());
    return load_be<uint64_t>(reinterpret_cast<const char*>(&head));
  }
};

/// Below 0: the entry lies before the key; 0: it has this very key, tag included.
inline int compare(const char* entry, const MemtableKey& key) {
  const MemtableKey own = MemtableKey::of_entry(entry);
  const int order = own.user_key.compare(key.user_key);
  if (order != 0) return order;
  return own.tag == key.tag ? 0 : own.tag > key.tag ? -1 : 1;
}

}  // namespace syntropy
