// HyperLogLog: 16,384 registers that estimate how many different elements were added, in Redis' format.
//
//   value  := "HYLL" encoding:u8 0 0 0 cached_count:u64 body    the top bit of the count: not valid
//   dense  := register:6 bits * 16384                           encoding 0; the lowest bit first
//   sparse := *( 00xxxxxx | 01xxxxxx xxxxxxxx | 1vvvvvxx )      encoding 1; x + 1 registers of 0, or v + 1
//
// The *canonical* form depends on the registers alone, so replicas agree on its bytes.
//
// Source: Flajolet et al., 2007; Ertl: "New cardinality estimation algorithms for HyperLogLog sketches",
// 2017, algorithm 6; Appleby's MurmurHash64A.
// Thread safety: pure functions and values.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "storage/base/splices/splice.h"
#include "storage/base/status.h"

namespace syntropy {

class HyperLogLog {
 public:
  static constexpr size_t kRegisters = 16384;

  /// Makes this the union with an encoded one. kInvalidArgument: it is no HyperLogLog. kCorruption: it
  /// is a damaged one. After an error the registers mean nothing.
  Status unite(std::string_view encoded);
  /// True if a register has changed.
  bool add(std::string_view element);
  /// The standard error is 0.81%.
  uint64_t estimate() const;
  /// The canonical form.
  std::string encode() const;

  // These work on a canonical one as it is encoded, and decode no more than they must.
  static bool is_dense(std::string_view canonical);
  /// Whether add() would change it.
  static bool would_change(std::string_view canonical, std::string_view element);
  /// add(), in place. A dense one stays dense.
  static void add_to_dense(char* canonical, std::string_view element);
  /// What add_to_dense() would do. The splice points into `room`.
  static Splice dense_splice(std::string_view canonical, std::string_view element,
                             std::array<char, 4>* room);
  /// add(), for one of either encoding.
  static bool add_to(std::string* canonical, std::string_view element);
  /// estimate(). It reads all registers, because the canonical form has no valid count.
  static uint64_t estimate_of(std::string_view canonical);

 private:
  void encode_dense(std::string* out) const;
  void encode_sparse(std::string* out) const;

  std::array<uint8_t, kRegisters> registers_{};
};

}  // namespace syntropy
