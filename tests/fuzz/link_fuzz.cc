// What another site sends: frames, the messages in them, its list of sites, and an invitation.
//
// Properties: what is decoded survives encoding; anything else is an error; a message stays within its
// limit, however well it is compressed.

#include <cstdint>
#include <string>

#include "server/sites/group/invitation.h"
#include "server/sites/link_channel.h"
#include "server/sites/link_terms.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

void check_list(std::string_view bytes) {
  const Result<SiteList> list = decode_site_list(bytes);
  if (!list.ok()) return;
  SYNTROPY_CHECK(list->find(list->self) != nullptr &&
                 *decode_site_list(encode_site_list(*list)) == *list);
  SiteList own{.self = 2, .sites = {{.id = 2, .name = "own", .standing = SiteStanding::kActive}}};
  const SiteList before = own;
  const LinkHello hello{.from = list->self, .to = own.self, .list = std::string(bytes)};
  if (admit_site(&own, hello, 0, 0)) SYNTROPY_CHECK(own == before);
  SYNTROPY_CHECK(decode_site_list(encode_site_list(own)).ok());
}

void check_message(std::string_view bytes) {
  const Result<LinkMessage> message = decode_link_message(bytes);
  SYNTROPY_CHECK(message.ok() || message.status().is(StatusCode::kCorruption));
  if (!message.ok()) return;
  const std::string encoded = encode_link_message(*message);
  SYNTROPY_CHECK(encode_link_message(*decode_link_message(encoded)) == encoded);
  if (const auto* const hello = std::get_if<LinkHello>(&*message)) check_list(hello->list);
}

// Each frame is a byte for its type, one for its length, and so many bytes.
void check_frames(std::string_view bytes) {
  constexpr uint8_t kFirstType = 64;
  constexpr size_t kMaxBytes = 4096;
  LinkChannel channel(/*is_of_edge=*/true);
  channel.set_max_message_bytes(kMaxBytes);
  while (bytes.size() >= 2) {
    const std::string_view payload = bytes.substr(2, static_cast<uint8_t>(bytes[1]));
    const auto message = channel.receive(kFirstType + static_cast<uint8_t>(bytes[0]) % 3, payload);
    SYNTROPY_CHECK(message.ok() || message.status().is(StatusCode::kCorruption));
    if (!message.ok()) return;
    if (*message) SYNTROPY_CHECK(encode_link_message(**message).size() <= kMaxBytes);
    bytes.remove_prefix(2 + payload.size());
  }
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  syntropy::check_frames(bytes);
  syntropy::check_message(bytes);
  syntropy::check_list(bytes);
  (void)syntropy::read_invitation(bytes);
  return 0;
}
