#include "server/cluster/moves/slot_codec.h"

#include <string>
#include <utility>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

// The types follow each other as the alternatives of SlotMessage do.
constexpr uint8_t kFirstSlotType = 64;

// --- writing -------------------------------------------------------------------------------------

void put_fields(std::string* out, const SlotOffer& message) {
  out->push_back(static_cast<char>(message.purpose));
  message.slots.encode(out);
}

void put_fields(std::string* out, const SlotAccept& message) { put_fixed64_le(out, message.floor); }

void put_fields(std::string* out, const SlotRefusal& message) {
  out->push_back(message.later ? 1 : 0);
  out->append(message.reason);
}

void put_fields(std::string* out, const SlotConfirm& message) { put_varint64(out, message.round); }

void put_fields(std::string* out, const SlotReady& message) { put_varint64(out, message.round); }

void put_fields(std::string* out, const SlotGrant& message) {
  message.slots.encode(out);
  put_varint64(out, message.epoch);
}

void put_fields(std::string* out, const SlotRows& message) {
  out->push_back(message.is_last ? 1 : 0);
  out->push_back(message.is_paced ? 1 : 0);
  put_varint64(out, message.ended_round);
  out->append(message.bytes);
}

void put_fields(std::string* out, const SlotRowsAck& message) {
  put_varint64(out, message.batches);
}

// --- reading: false for what is ill-formed -------------------------------------------------------

bool read_field(ByteReader* in, bool* flag) {
  uint8_t byte = 0;
  if (!in->read_u8(&byte) || byte > 1) return false;
  *flag = byte == 1;
  return true;
}

bool read_field(ByteReader* in, std::string* rest) {
  std::string_view bytes;
  if (!in->read_bytes(in->rest().size(), &bytes)) return false;
  *rest = bytes;
  return true;
}

bool read_field(ByteReader* in, SlotRanges* slots) {
  Result<SlotRanges> decoded = SlotRanges::decode(in);
  if (!decoded.ok()) return false;
  *slots = *std::move(decoded);
  return true;
}

bool read_fields(ByteReader* in, SlotOffer* message) {
  uint8_t purpose = 0;
  if (!in->read_u8(&purpose) || purpose > std::to_underlying(SlotOffer::Purpose::kReunion))
    return false;
  message->purpose = static_cast<SlotOffer::Purpose>(purpose);
  return read_field(in, &message->slots);
}

bool read_fields(ByteReader* in, SlotAccept* message) {
  return in->read_fixed64_le(&message->floor);
}

bool read_fields(ByteReader* in, SlotRefusal* message) {
  return read_field(in, &message->later) && read_field(in, &message->reason);
}

bool read_fields(ByteReader* in, SlotConfirm* message) {
  return in->read_varint64(&message->round);
}

bool read_fields(ByteReader* in, SlotReady* message) { return in->read_varint64(&message->round); }

bool read_fields(ByteReader* in, SlotGrant* message) {
  return read_field(in, &message->slots) && in->read_varint64(&message->epoch);
}

bool read_fields(ByteReader* in, SlotRows* message) {
  return read_field(in, &message->is_last) && read_field(in, &message->is_paced) &&
         in->read_varint64(&message->ended_round) && read_field(in, &message->bytes);
}

bool read_fields(ByteReader* in, SlotRowsAck* message) {
  return in->read_varint64(&message->batches);
}

template <size_t kIndex = 0>
Result<SlotMessage> decode_alternative(uint8_t type, std::string_view payload) {
  if constexpr (kIndex == std::variant_size_v<SlotMessage>) {
    return Status::corruption("unknown type " + std::to_string(type) + " of a message about slots");
  } else {
    if (type != kFirstSlotType + kIndex) return decode_alternative<kIndex + 1>(type, payload);
    std::variant_alternative_t<kIndex, SlotMessage> message;
    ByteReader in(payload);
    if (in.read_fixed64_le(&message.session) && message.session != 0 &&
        read_fields(&in, &message) && in.at_end()) {
      return SlotMessage(std::move(message));
    }
    return Status::corruption("a message about slots is ill-formed");
  }
}

}  // namespace

ReplicationFrame encode_frame(const SlotMessage& message) {
  ReplicationFrame frame{static_cast<uint8_t>(kFirstSlotType + message.index()), {}};
  std::visit(
      [&frame](const auto& known) {
        put_fixed64_le(&frame.payload, known.session);
        put_fields(&frame.payload, known);
      },
      message);
  return frame;
}

Result<SlotMessage> decode_slot_message(uint8_t type, std::string_view payload) {
  return decode_alternative(type, payload);
}

}  // namespace syntropy
