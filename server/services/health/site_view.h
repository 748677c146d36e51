// SiteView: what all primaries of one site say in INFO sites, taken together. `syntropy site` and the
// dashboard show it.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/services/health/info_fields.h"

namespace syntropy {

struct SiteView {
  struct Peer {
    InfoFields
        parts;  // as in INFO sites: the worst state, the greatest times, and the sums of counts
    std::string error;
  };

  std::string name;  // empty: no primary is linked
  bool are_all_linked = true;
  std::string state;  // "serving", "loading" or "retired"
  bool has_offline_work = false;
  int64_t watermark_age_ms = 0;
  int64_t held_bytes = 0;
  std::vector<std::string> errors;  // each begins with the address of its primary
  std::map<std::string, Peer> peers;

  void add_primary(const std::string& address, const InfoFields& info);
};

/// Whether a peer in that state should follow, and doesn't.
bool is_behind_state(std::string_view state);

}  // namespace syntropy
