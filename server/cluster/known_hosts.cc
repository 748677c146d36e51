#include "server/cluster/known_hosts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "rpc/host_cache.h"
#include "server/system/logger.h"

namespace syntropy {

KnownHosts::KnownHosts(Transport& transport, Engine& engine, StoreWork& work, std::string_view name)
    : transport_(transport), engine_(engine), work_(work), name_(name) {
  // Without the record, the node only needs DNS for its first dials.
  if (const auto record = engine_.get_own(name_); record.ok()) stored_ = record->value_or("");
  if (HostCache* const cache = transport_.host_cache()) cache->restore(stored_);
}

void KnownHosts::tend(const std::function<std::set<std::string>()>& hosts) {
  constexpr TimeMs kTendMs = 200;
  HostCache* const cache = transport_.host_cache();
  if (cache == nullptr || transport_.now() < tend_at_) return;
  tend_at_ = transport_.now() + kTendMs;
  cache->keep(hosts());
  lacks_answer_ = cache->lacks_answer();
  const std::vector<std::string> stale = cache->stale_names();
  if (!std::exchange(is_stale_, !stale.empty()) && is_stale_)
    logger().warn("DNS gives no address for {}, so its last good answer is used", stale.front());
  std::string record = cache->record();
  if (record != stored_ && !is_storing_ && engine_.health().ok()) store(std::move(record));
}

void KnownHosts::note_origin(const Membership& membership, const Remote& from) {
  const MemberRecordPtr* const member =
      lacks_answer_ ? membership.members().find(from.id) : nullptr;
  if (member == nullptr) return;
  const auto address = fact_or_default<AddressFact>((*member)->value(EntryKey::kAddress));
  transport_.host_cache()->note_origin(address.host, from.address.host, transport_.now());
}

void KnownHosts::resolve(const std::string& host, Resolver::Done done) {
  if (!is_host_name(host)) return done(std::vector{host});
  transport_.post([this, host, done = std::move(done)] {
    HostCache* const cache = transport_.host_cache();
    if (cache == nullptr) return done(std::vector{host});
    cache->resolve(host, transport_.now(), done);
  });
}

void KnownHosts::store(std::string record) {
  is_storing_ = true;
  const auto end = [this, record](const Status& done) {
    transport_.post([this, record, is_stored = done.ok()] {
      is_storing_ = false;
      if (!is_stored) return;
      const auto names = std::ranges::count(record, '\n');
      if (names > std::ranges::count(std::exchange(stored_, record), '\n'))
        logger().info("the addresses of {} host names are stored, in case DNS fails", names);
    });
  };
  work_.store_own([this, record = std::move(record), end] { end(engine_.put_own(name_, record)); });
}

std::set<std::string> member_hosts(const Membership& membership) {
  std::set<std::string> hosts;
  for (const MemberRecordPtr& member : membership.members()) {
    hosts.insert(fact_or_default<AddressFact>(member->value(EntryKey::kAddress)).host);
  }
  return hosts;
}

}  // namespace syntropy
