#include "server/cluster/shipping/message.h"

#include <array>
#include <optional>
#include <utility>

#include "rpc/frame.h"
#include "storage/base/coding.h"

namespace syntropy::shipping {
namespace {

// No log grows so long. The bound keeps sums of offsets from wrapping around.
constexpr uint64_t kMaxOffset = uint64_t{1} << 62;

void put_position(const LogPosition& position, std::string* out) {
  put_varint64(out, position.offset);
  encode_history(position.history, out);
}

void put_promise(const Promise& promise, std::string* out) {
  put_varint64(out, promise.term);
  out->push_back(promise.recovering ? 1 : 0);
}

void put_fields(const LogOffer& offer, std::string* out) {
  put_varint64(out, offer.begin);
  put_position(offer.position, out);
}

void put_fields(const SnapshotRequest&, std::string*) {}

void put_fields(const SnapshotOffer& offer, std::string* out) {
  put_varint64(out, offer.committed);
  put_position(offer.position, out);
}

void put_fields(const Piece& piece, std::string* out) {
  out->push_back(static_cast<char>(piece.topic));
  out->push_back(piece.is_last ? 1 : 0);
  out->append(piece.bytes);
}

void put_fields(const FollowRequest& request, std::string* out) {
  put_promise(request.promise, out);
  put_varint64(out, request.buffer_bytes);
  put_position(request.position, out);
}

void put_fields(const Append& append, std::string* out) {
  out->reserve(3 * kMaxVarint64Bytes + append.bytes.size());
  put_varint64(out, append.offset);
  put_varint64(out, append.log_end);
  put_varint64(out, append.committed);
  out->append(append.bytes);
}

void put_fields(const AppendAck& ack, std::string* out) {
  put_varint64(out, ack.taken);
  put_varint64(out, ack.synced);
  put_promise(ack.promise, out);
}

void put_fields(const Heartbeat&, std::string*) {}

void put_fields(const Refused& refused, std::string* out) {
  out->push_back(static_cast<char>(refused.reason));
  out->append(refused.detail);
}

void put_fields(const CheckRequest&, std::string*) {}

void put_fields(const Fingerprint& fingerprint, std::string* out) {
  put_varint64(out, fingerprint.offset);
  if (fingerprint.sum) put_fixed64_le(out, *fingerprint.sum);
}

void put_fields(const CheckPassed&, std::string*) {}

bool read_offset(ByteReader& reader, uint64_t* offset) {
  return reader.read_varint64(offset) && *offset <= kMaxOffset;
}

bool read_flag(ByteReader& reader, bool* flag) {
  uint8_t byte = 0;
  if (!reader.read_u8(&byte)) return false;
  *flag = byte == 1;
  return byte <= 1;
}

template <class Enum>
bool read_enum(ByteReader& reader, Enum last, Enum* value) {
  uint8_t byte = 0;
  if (!reader.read_u8(&byte) || byte > std::to_underlying(last)) return false;
  *value = static_cast<Enum>(byte);
  return true;
}

bool read_promise(ByteReader& reader, Promise* promise) {
  return reader.read_varint64(&promise->term) && promise->term <= kMaxTerm &&
         read_flag(reader, &promise->recovering);
}

// Reads to the end. Each position that is sent has reached its last lineage.
bool read_position(ByteReader& reader, LogPosition* position) {
  if (!read_offset(reader, &position->offset)) return false;
  Result<History> history = decode_history(reader.rest());
  if (!history.ok()) return false;
  position->history = *std::move(history);
  return !position->history.empty() && position->history.back().start <= position->offset;
}

bool read_fields(ByteReader& reader, LogOffer* offer) {
  return read_offset(reader, &offer->begin) && read_position(reader, &offer->position) &&
         offer->begin <= offer->position.offset;
}

bool read_fields(ByteReader& reader, SnapshotRequest*) { return reader.at_end(); }

bool read_fields(ByteReader& reader, SnapshotOffer* offer) {
  return read_offset(reader, &offer->committed) && read_position(reader, &offer->position);
}

bool read_fields(ByteReader& reader, Piece* piece) {
  if (!read_enum(reader, Topic::kTail, &piece->topic) || !read_flag(reader, &piece->is_last))
    return false;
  piece->bytes = reader.rest();
  return true;
}

bool read_fields(ByteReader& reader, FollowRequest* request) {
  return read_promise(reader, &request->promise) && reader.read_varint64(&request->buffer_bytes) &&
         read_position(reader, &request->position);
}

bool read_fields(ByteReader& reader, Append* append) {
  if (!read_offset(reader, &append->offset) || !read_offset(reader, &append->log_end) ||
      !read_offset(reader, &append->committed)) {
    return false;
  }
  append->bytes = reader.rest();
  return append->offset + append->bytes.size() <= append->log_end &&
         append->committed <= append->log_end;
}

bool read_fields(ByteReader& reader, AppendAck* ack) {
  return read_offset(reader, &ack->taken) && read_offset(reader, &ack->synced) &&
         read_promise(reader, &ack->promise) && reader.at_end() && ack->synced <= ack->taken;
}

bool read_fields(ByteReader& reader, Heartbeat*) { return reader.at_end(); }

bool read_fields(ByteReader& reader, Refused* refused) {
  if (!read_enum(reader, Refusal::kTimedOut, &refused->reason)) return false;
  refused->detail = reader.rest();
  return true;
}

bool read_fields(ByteReader& reader, CheckRequest*) { return reader.at_end(); }

bool read_fields(ByteReader& reader, Fingerprint* fingerprint) {
  if (!read_offset(reader, &fingerprint->offset)) return false;
  return reader.at_end() ||
         (reader.read_fixed64_le(&fingerprint->sum.emplace()) && reader.at_end());
}

bool read_fields(ByteReader& reader, CheckPassed*) { return reader.at_end(); }

template <class Kind>
std::optional<Message> read_message(std::string_view payload) {
  ByteReader reader(payload);
  Kind message;
  if (!read_fields(reader, &message)) return std::nullopt;
  return Message(std::move(message));
}

template <class... Kinds>
constexpr auto readers_of(std::type_identity<std::variant<Kinds...>>) {
  return std::array{&read_message<Kinds>...};
}

}  // namespace

ReplicationFrame encode_frame(const Message& message) {
  ReplicationFrame encoded;
  encoded.type = static_cast<uint8_t>(kFirstMessageType + message.index());
  std::visit([&](const auto& kind) { put_fields(kind, &encoded.payload); }, message);
  return encoded;
}

Result<Message> decode_message(uint8_t type, std::string_view payload) {
  static constexpr auto kReaders = readers_of(std::type_identity<Message>());
  if (type < kFirstMessageType || type >= kFirstMessageType + kReaders.size())
    return Status::corruption("a message of replication has an unknown type");
  std::optional<Message> message = kReaders[type - kFirstMessageType](payload);
  if (!message) return Status::corruption("a message of replication is ill-formed");
  return *std::move(message);
}

}  // namespace syntropy::shipping
