#include "server/dispatch/relay_message.h"

#include <array>
#include <cassert>
#include <mutex>
#include <utility>

#include "server/execution/access_checks.h"
#include "storage/base/text_coding.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

enum StateField : uint8_t {
  kHoldField,
  kLoginField,
  kProtocolField,
  kRepliesField,
  kAcksField,
  kFlagsField,
  kStateFields
};
enum LoginState : uint8_t { kLoggedOut, kWithoutPassword, kWithPassword, kAsProgram };
enum StateFlag : uint8_t { kNoEvictFlag = 1, kNoTouchFlag = 2 };
using StateFields = std::array<uint8_t, kStateFields>;

LoginState login_state(const Client& client) {
  if (client.is_program && !client.user) return kAsProgram;
  if (!client.authenticated || !client.user) return kLoggedOut;
  return client.user->needs_no_password() ? kWithoutPassword : kWithPassword;
}

bool are_known(const StateFields& fields) {
  return fields[kHoldField] <= static_cast<uint8_t>(Hold::kCaptive) &&
         (fields[kProtocolField] == 2 || fields[kProtocolField] == 3) &&
         fields[kRepliesField] <= static_cast<uint8_t>(Client::ReplyMode::kSkipThis) &&
         fields[kAcksField] <= static_cast<uint8_t>(WriteAcks::kAll) + 1;
}

void apply_login(const ServerContext& server, const std::string& name, uint8_t login,
                 bool is_from_primary, Client& client) {
  if (login == kAsProgram) {
    client.authenticated = client.is_program = true;
    return client.user.reset();
  }
  UserPtr user = server.access->find(name);
  const bool is_proven = login == kWithPassword || is_from_primary || (user && user->is_open());
  client.authenticated = login != kLoggedOut && is_proven;
  // A user that hasn't reached this node yet has no rights until it does.
  client.user = user ? std::move(user) : std::make_shared<const User>(name);
  client.user_generation = 0;
}

}  // namespace

void append_message(uint16_t lane, const RelayMessage& message, std::string* batch) {
  if (batch->empty()) put_fixed16_le(batch, lane);
  batch->push_back(static_cast<char>(message.kind));
  put_varint64(batch, message.channel);
  put_varint64(batch, message.number);
  put_text(batch, message.bytes);
}

bool read_message(ByteReader* reader, RelayMessage* message) {
  uint8_t kind = 0;
  uint64_t size = 0;
  if (!reader->read_u8(&kind) || kind > static_cast<uint8_t>(RelayMessage::Kind::kPause))
    return false;
  message->kind = static_cast<RelayMessage::Kind>(kind);
  return reader->read_varint64(&message->channel) && reader->read_varint64(&message->number) &&
         reader->read_varint64(&size) && reader->read_bytes(size, &message->bytes);
}

bool is_bound(const Client& client) {
  return client.transaction.watched_count() != 0 || is_listening(client) ||
         client.shared.tracking != TrackingMode::kOff || client.shared.monitor;
}

Hold hold_of(const Client& client) {
  if (client.transaction.is_queueing() || only_listens(client) || copies_from_set(client) ||
      client.reply_mode == Client::ReplyMode::kSkipNext) {
    return Hold::kCaptive;
  }
  return is_bound(client) ? Hold::kBound : Hold::kNone;
}

std::string encode_state(Client& client, const Bond& bond) {
  ClientShared& shared = client.shared;
  const StateFields fields = {
      static_cast<uint8_t>(bond.hold),
      login_state(client),
      static_cast<uint8_t>(client.protocol),
      static_cast<uint8_t>(client.reply_mode),
      static_cast<uint8_t>(client.write_acks ? static_cast<int>(*client.write_acks) + 1 : 0),
      static_cast<uint8_t>((shared.no_evict ? kNoEvictFlag : 0) |
                           (shared.no_touch ? kNoTouchFlag : 0))};
  std::string out(fields.begin(), fields.end());
  put_fixed16_le(&out, client.db);
  const std::lock_guard lock(shared.mutex);
  for (const auto* const text :
       {&shared.user, &shared.name, &shared.lib_name, &shared.lib_version}) {
    put_text(&out, *text);
  }
  put_text(&out, bond.ties);
  return out;
}

std::optional<Bond> apply_state(const ServerContext& server, std::string_view bytes,
                                bool is_from_primary, Client& client) {
  ClientShared& shared = client.shared;
  ByteReader reader(bytes);
  StateFields fields{};
  uint16_t db = 0;
  for (uint8_t& field : fields) reader.read_u8(&field);
  reader.read_fixed16_le(&db);
  {
    const std::lock_guard lock(shared.mutex);
    for (auto* const text : {&shared.user, &shared.name, &shared.lib_name, &shared.lib_version}) {
      read_text(&reader, text);
    }
  }
  Bond bond{static_cast<Hold>(fields[kHoldField])};
  read_text(&reader, &bond.ties);
  if (!reader.at_end() || !are_known(fields) || db >= server.keyspace.databases())
    return std::nullopt;
  apply_login(server, shared.copy_user(), fields[kLoginField], is_from_primary, client);
  shared.protocol = client.protocol = fields[kProtocolField];
  shared.db = client.db = db;
  client.reply_mode = static_cast<Client::ReplyMode>(fields[kRepliesField]);
  client.write_acks.reset();
  if (fields[kAcksField] != 0) client.write_acks = static_cast<WriteAcks>(fields[kAcksField] - 1);
  shared.no_evict = (fields[kFlagsField] & kNoEvictFlag) != 0;
  shared.no_touch = (fields[kFlagsField] & kNoTouchFlag) != 0;
  return bond;
}

std::string encode_origin(Client& client, const Bond& bond) {
  std::string out;
  put_fixed64_le(&out, client.network);
  put_text(&out, client.address);
  put_text(&out, client.local_address);
  return out + encode_state(client, bond);
}

std::optional<Bond> apply_origin(const ServerContext& server, std::string_view bytes,
                                 Client& client) {
  ByteReader reader(bytes);
  if (!reader.read_fixed64_le(&client.network) || !read_text(&reader, &client.address) ||
      !read_text(&reader, &client.local_address)) {
    return std::nullopt;
  }
  client.is_guest = true;
  return apply_state(server, reader.rest(), /*is_from_primary=*/false, client);
}

std::string encode_receipt(uint64_t answered_bytes, std::string_view state,
                           std::string_view replies) {
  std::string out;
  put_varint64(&out, answered_bytes);
  put_text(&out, state);
  out.append(replies);
  return out;
}

std::optional<Receipt> decode_receipt(const RelayMessage& message) {
  ByteReader reader(message.bytes);
  Receipt receipt{message.number};
  if (!reader.read_varint64(&receipt.answered_bytes) || !read_text(&reader, &receipt.state))
    return std::nullopt;
  receipt.replies = reader.rest();
  return receipt;
}

}  // namespace syntropy
