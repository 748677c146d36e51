// FormationProblem: what keeps a node from forming or joining by its seeds (formation.h).
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>

namespace syntropy {

struct FormationProblem {
  enum class Kind : uint8_t {
    kSilentSeed,
    kMismatch,
    kForeignData,
    kOtherGroup,
    kRemoved,
    kForming,  // a new set or cluster serves, but isn't ready: its declared members don't all count yet
  };

  Kind kind = Kind::kSilentSeed;
  std::string text;  // a sentence that begins with "the", without its full stop
  bool operator==(const FormationProblem&) const = default;
};

}  // namespace syntropy
