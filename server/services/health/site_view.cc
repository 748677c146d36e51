#include "server/services/health/site_view.h"

#include <fmt/format.h>

#include <algorithm>

namespace syntropy {
namespace {

// The worst comes first.
constexpr std::string_view kPeerStates[] = {"refused", "clock",     "paused",
                                            "down",    "comparing", "following",
                                            "invited", "retired",   "unshared"};

bool is_worse_state(std::string_view state, std::string_view other) {
  return std::ranges::find(kPeerStates, state) < std::ranges::find(kPeerStates, other);
}

void add_peer_parts(const InfoFields& parts, InfoFields* sum) {
  for (const auto& [name, value] : parts) {
    const auto [known, is_new] = sum->emplace(name, value);
    if (is_new || name == "name" || name == "kind") continue;
    const int64_t own = field_number(parts, name);
    const int64_t other = field_number(*sum, name);
    if (name != "state") {
      known->second = std::to_string(name.ends_with("_ms") ? std::max(own, other) : own + other);
    } else if (is_worse_state(value, known->second)) {
      known->second = value;
    }
  }
}

}  // namespace

bool is_behind_state(std::string_view state) { return is_worse_state(state, "following"); }

void SiteView::add_primary(const std::string& address, const InfoFields& info) {
  for (const char* const field : {"site_error", "site_shard_error"}) {
    if (info.contains(field)) errors.push_back(address + ": " + field_text(info, field));
  }
  if (field_text(info, "site_name").empty()) {
    are_all_linked = false;
    return;
  }
  name = field_text(info, "site_name");
  if (state.empty() || state == "serving") state = field_text(info, "site_state");
  watermark_age_ms = std::max(watermark_age_ms, field_number(info, "site_watermark_age_ms"));
  has_offline_work = has_offline_work || field_number(info, "site_offline_work") != 0;
  held_bytes += field_number(info, "site_held_bytes");
  for (size_t i = 0; info.contains(fmt::format("site{}", i)); ++i) {
    const InfoFields parts = parse_info_parts(field_text(info, fmt::format("site{}", i)));
    Peer& peer = peers[field_text(parts, "name")];
    add_peer_parts(parts, &peer.parts);
    if (peer.error.empty()) peer.error = field_text(info, fmt::format("site{}_error", i));
  }
}

}  // namespace syntropy
