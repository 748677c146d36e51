#include "membership/member_addresses.h"

#include <algorithm>
#include <string>
#include <utility>

namespace syntropy {
namespace {

constexpr TimeMs kMinNoticeWaitMs = 500;
constexpr TimeMs kMaxNoticeWaitMs = 60'000;

}  // namespace

void MemberAddresses::set_own(const AddressFact& address) {
  given_ = address.host.empty() ? Given::kAllButHost : Given::kAll;
  std::string former_host = std::exchange(own_, address).host;
  if (given_ == Given::kAllButHost) own_.host = std::move(former_host);
}

void MemberAddresses::recall(const MemberRecord& own) {
  const auto published = decode_fact<AddressFact>(own.value(EntryKey::kAddress));
  if (!published.ok()) return;
  if (given_ == Given::kNothing) own_ = *published;
  if (given_ == Given::kAllButHost) own_.host = published->host;
}

bool MemberAddresses::needs_notice(const MemberRecord& member, std::string_view host, TimeMs now) {
  if (host.empty() || !valid_host(host)) return false;
  const auto published = decode_fact<AddressFact>(member.value(EntryKey::kAddress));
  if (!published.ok()) return false;
  if (host == published->host) {
    notices_.erase(member.id);
    return false;
  }
  Notice& notice = notices_[member.id];
  if (now < notice.next_at) return false;
  notice.wait_ms = std::clamp(2 * notice.wait_ms, kMinNoticeWaitMs, kMaxNoticeWaitMs);
  notice.next_at = now + notice.wait_ms;
  return true;
}

void MemberAddresses::forget(const NodeId& member) {
  notices_.erase(member);
  displaced_.erase(member);
}

}  // namespace syntropy
