// WriteAcks: how many copies a write needs before its reply (cluster-write-acks).
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string_view>

namespace syntropy {

/// A later level waits for all that an earlier one does.
enum class WriteAcks : uint8_t {
  kOne,       // the primary's own: an early reply (server/execution/copies.h)
  kMajority,  // of the shard: this node and its replicas
  kZones,  // a majority, and a copy in a second zone
  kAll,
};

/// As the option and CLIENT WRITE-ACKS spell it.
constexpr std::string_view write_acks_name(WriteAcks acks) {
  switch (acks) {
    case WriteAcks::kOne:
      return "1";
    case WriteAcks::kMajority:
      return "majority";
    case WriteAcks::kZones:
      return "zones";
    case WriteAcks::kAll:
      break;
  }
  return "all";
}

}  // namespace syntropy
