#include "server/sites/group/group_secret.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/sites/link_channel.h"

namespace syntropy {
namespace {

Sha256 key_of_site(std::string_view secret, SiteId id) {
  std::string bytes;
  put_fixed64_le(&bytes, id);
  return hmac_sha256(secret, {"syntropy site 1", bytes});
}

std::vector<ClusterKey> keys_of_dialer(const SiteList& list, SiteId dialer) {
  std::vector<ClusterKey> keys;
  for (const std::string& stored : list.keys) {
    Sha256 own{};
    stored.copy(own.data(), own.size());
    keys.push_back(ClusterKey::of(list.own().is_edge() ? own : key_of_site(stored, dialer)));
  }
  return keys;
}

Status check_may_rotate(const SiteList& list) {
  if (!list.own().is_edge()) return {};
  return Status::invalid_argument("an edge has no secret: it gets a new key from its hub");
}

}  // namespace

SiteId site_of(const NodeId& node) { return load_le<uint64_t>(node.bytes().data()); }

BusOptions site_bus_options(const SiteList& list, const SiteState& state, Random& random) {
  constexpr size_t kMaxLinks = 8192;
  constexpr uint64_t kHandshakeMs = 10'000;  // sites are far apart
  std::string id(NodeId::random(random).bytes());
  store_le<uint64_t>(id.data(), list.self);
  BusOptions options;
  options.self = *NodeId::from_bytes(id);
  options.lowest_version = kAnyBusVersion;  // SiteLink refuses a site that is too old
  options.limits.streams = kMaxLinks;
  options.limits.strangers = kMaxLinks / 8;
  options.limits.message_bytes = options.limits.stream_frame_bytes = LinkChannel::kMaxFrameBytes;
  options.limits.handshake_ms = kHandshakeMs;
  options.keys_of_dialer = [first = std::make_shared<const SiteList>(list),
                            &state](const NodeId& node) {
    const std::shared_ptr<const SiteList> stored = state.list();
    return keys_of_dialer(stored && stored->self == first->self ? *stored : *first, site_of(node));
  };
  return options;
}

std::string key_for_edge(const SiteList& list, SiteId edge) {
  return std::string(view(key_of_site(list.keys.back(), edge)));
}

uint64_t newest_secret_check(const SiteList& list) {
  return load_le<uint64_t>(hmac_sha256(list.keys.back(), {"syntropy site check 1"}).data());
}

std::string visible_ascii(std::string_view text) {
  std::string plain(text);
  std::erase_if(plain, [](char c) { return c <= ' ' || c > '~'; });
  return plain;
}

Status begin_rotation(SiteList* list, std::string_view secret, uint64_t wall_ms) {
  if (Status allowed = check_may_rotate(*list); !allowed.ok()) return allowed;
  const std::string next = visible_ascii(secret);
  if (next.size() < kMinSiteSecretBytes || next.size() > kMaxSiteTextBytes) {
    return Status::invalid_argument(
        "a secret has 32 to 256 letters, digits or signs: make one with 'openssl rand -hex 32'");
  }
  if (next == list->keys.back()) return {};
  // An edge may have a key of a mistaken secret, so that one stays valid until the end.
  if (list->keys.size() == kMaxSiteKeys)
    return Status::invalid_argument(
        "this rotation has had three secrets: finish it with the last one");
  list->keys.push_back(next);
  list->keyed_ms = std::max(wall_ms, list->keyed_ms + 1);
  Site& own = *list->find(list->self);
  own.secret_check = newest_secret_check(*list);
  own.secret_ms = std::max(wall_ms, own.secret_ms + 1);
  return {};
}

Status finish_rotation(SiteList* list, uint64_t wall_ms) {
  if (Status allowed = check_may_rotate(*list); !allowed.ok()) return allowed;
  if (list->keys.size() == 1)
    return Status::invalid_argument("no rotation has begun here: run 'syntropy site rotate FILE'");
  const uint64_t check = newest_secret_check(*list);
  for (const Site& site : list->sites) {
    if (site.id == list->self || site.is_retired() || site.secret_check == check) continue;
    if (list->own().is_retired() && !site.is_edge()) continue;
    return Status::invalid_argument(
        fmt::format("the site '{}' doesn't have the new secret yet: {}, or retire it", site.name,
                    site.is_edge() ? "wait until it has linked"
                                   : "run 'syntropy site rotate' there with the same file"));
  }
  list->keys = {list->keys.back()};
  list->keyed_ms = std::max(wall_ms, list->keyed_ms + 1);
  return {};
}

}  // namespace syntropy
