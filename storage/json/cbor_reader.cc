#include "storage/json/cbor_reader.h"

#include <cbor.h>

#include <bit>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/json/json_floats.h"
#include "storage/json/json_parser.h"

namespace syntropy {
namespace {

JsonValue json_float(double number) {
  return std::isfinite(number) ? JsonValue{number} : JsonValue{nullptr};
}

// What libcbor's streaming decoder reports in one step.
struct CborToken {
  enum class Kind : uint8_t { kInvalid, kScalar, kBytes, kArray, kMap, kTag };

  Kind kind = Kind::kInvalid;
  uint64_t number = 0;  // the tag, or how many items or pairs follow
  std::string_view bytes = {};
  JsonValue scalar = {};
};

void note_scalar(void* token, JsonValue scalar) {
  *static_cast<CborToken*>(token) = {.kind = CborToken::Kind::kScalar, .scalar = std::move(scalar)};
}

// The types of the numbers are those of each callback, and differ between versions of libcbor.
cbor_callbacks make_cbor_callbacks() {
  using Kind = CborToken::Kind;
  const auto positive = [](void* token, auto number) { note_scalar(token, json_unsigned(number)); };
  const auto negative = [](void* token, auto number) {
    if (std::in_range<int64_t>(number)) note_scalar(token, {-1 - static_cast<int64_t>(number)});
  };
  const auto real = [](void* token, auto number) { note_scalar(token, json_float(number)); };
  cbor_callbacks on = cbor_empty_callbacks;
  on.uint8 = positive;
  on.uint16 = positive;
  on.uint32 = positive;
  on.uint64 = positive;
  on.negint8 = negative;
  on.negint16 = negative;
  on.negint32 = negative;
  on.negint64 = negative;
  on.float2 = real;
  on.float4 = real;
  on.float8 = real;
  on.null = [](void* token) { note_scalar(token, {nullptr}); };
  on.boolean = [](void* token, bool value) { note_scalar(token, {value}); };
  on.string = [](void* token, cbor_data data, auto size) {
    std::string text(data, data + size);
    if (is_utf8(text)) note_scalar(token, {std::move(text)});
  };
  on.byte_string = [](void* token, cbor_data data, auto size) {
    *static_cast<CborToken*>(token) = {
        Kind::kBytes, 0, {reinterpret_cast<const char*>(data), size}};
  };
  on.array_start = [](void* token, auto n) { *static_cast<CborToken*>(token) = {Kind::kArray, n}; };
  on.map_start = [](void* token, auto n) { *static_cast<CborToken*>(token) = {Kind::kMap, n}; };
  on.tag = [](void* token, uint64_t tag) { *static_cast<CborToken*>(token) = {Kind::kTag, tag}; };
  return on;
}

// The items of a typed array.
struct ItemFormat {
  enum class Kind : uint8_t { kUnsigned, kSigned, kHalf, kBrainFloat, kFloat, kDouble };

  Kind kind;
  size_t bytes;
};

std::optional<ItemFormat> item_format_of(uint64_t tag) {
  using Kind = ItemFormat::Kind;
  constexpr std::pair<uint64_t, ItemFormat> kFormats[] = {
      {64, {Kind::kUnsigned, 1}}, {69, {Kind::kUnsigned, 2}}, {70, {Kind::kUnsigned, 4}},
      {71, {Kind::kUnsigned, 8}}, {72, {Kind::kSigned, 1}},   {77, {Kind::kSigned, 2}},
      {78, {Kind::kSigned, 4}},   {79, {Kind::kSigned, 8}},   {84, {Kind::kHalf, 2}},
      {85, {Kind::kFloat, 4}},    {86, {Kind::kDouble, 8}},   {65536, {Kind::kBrainFloat, 2}}};
  for (const auto& [known, format] : kFormats) {
    if (known == tag) return format;
  }
  return std::nullopt;
}

// IEEE 754 binary16: a sign, five bits of exponent and ten of fraction.
double double_of_half(uint64_t bits) {
  const auto exponent = static_cast<int>(bits >> 10 & 31);
  const auto fraction = static_cast<double>(bits & 1023);
  if (exponent == 31) return INFINITY;
  const double size =
      exponent == 0 ? std::ldexp(fraction, -24) : std::ldexp(fraction + 1024, exponent - 25);
  return (bits & 0x8000) != 0 ? -size : size;
}

JsonValue typed_item(ItemFormat format, std::string_view bytes) {
  uint64_t bits = 0;
  for (size_t i = 0; i < format.bytes; ++i)
    bits |= uint64_t{static_cast<uint8_t>(bytes[i])} << 8 * i;
  const size_t unused_bits = 64 - 8 * format.bytes;
  switch (format.kind) {
    case ItemFormat::Kind::kUnsigned:
      return json_unsigned(bits);
    case ItemFormat::Kind::kSigned:
      return {static_cast<int64_t>(bits << unused_bits) >> unused_bits};
    case ItemFormat::Kind::kHalf:
      return json_float(shortest_decimal(double_of_half(bits), FloatFormat::kHalf));
    case ItemFormat::Kind::kBrainFloat:
      return json_float(shortest_decimal(std::bit_cast<float>(static_cast<uint32_t>(bits << 16)),
                                         FloatFormat::kBrainFloat));
    case ItemFormat::Kind::kFloat:
      return json_float(
          shortest_decimal(std::bit_cast<float>(static_cast<uint32_t>(bits)), FloatFormat::kFloat));
    case ItemFormat::Kind::kDouble:
      break;
  }
  return json_float(std::bit_cast<double>(bits));
}

// All declared lengths together are at most the bytes that are there, so its memory follows those bytes.
class CborReader {
 public:
  explicit CborReader(std::string_view bytes) : rest_(bytes), undeclared_(bytes.size()) {}

  bool is_at_end() const { return rest_.empty(); }

  /// `room`: how many more levels may follow.
  bool read(size_t room, JsonValue* value) {
    CborToken token = next();
    switch (token.kind) {
      case CborToken::Kind::kScalar:
        *value = std::move(token.scalar);
        return true;
      case CborToken::Kind::kArray:
        return room > 0 && read_items(token.number, room - 1, &value->content.emplace<JsonArray>());
      case CborToken::Kind::kMap:
        return room > 0 &&
               read_members(token.number, room - 1, &value->content.emplace<JsonObject>());
      case CborToken::Kind::kTag:
        return room > 0 && read_typed_items(token.number, &value->content.emplace<JsonArray>());
      case CborToken::Kind::kBytes:
      case CborToken::Kind::kInvalid:
        break;
    }
    return false;
  }

 private:
  CborToken next() {
    static const cbor_callbacks kCallbacks = make_cbor_callbacks();
    CborToken token;
    if (rest_.empty()) return token;
    const cbor_decoder_result step = cbor_stream_decode(reinterpret_cast<cbor_data>(rest_.data()),
                                                        rest_.size(), &kCallbacks, &token);
    if (step.status != CBOR_DECODER_FINISHED) return {};
    rest_.remove_prefix(step.read);
    const auto* const text = token.scalar.as<std::string>();
    if (text != nullptr && !budget_.take_bytes(json_string_memory(*text))) return {};
    return token;
  }

  template <class Child>
  bool reserve(uint64_t count, std::vector<Child>* children) {
    constexpr uint64_t kStepsPerChild = 4;
    if (count > undeclared_ || !budget_.take_steps(kStepsPerChild * count) ||
        !budget_.take_bytes(json_container_memory(count, sizeof(Child)))) {
      return false;
    }
    undeclared_ -= count;
    children->reserve(count);
    return true;
  }

  bool read_items(uint64_t count, size_t room, JsonArray* array) {
    if (!reserve(count, array)) return false;
    for (; count > 0; --count) {
      if (!read(room, &array->emplace_back())) return false;
    }
    return true;
  }

  bool read_members(uint64_t count, size_t room, JsonObject* object) {
    if (!reserve(count, object)) return false;
    for (; count > 0; --count) {
      CborToken name = next();
      if (name.scalar.type() != JsonType::kString) return false;
      object->push_back({std::move(*name.scalar.as<std::string>()), {}});
      if (!read(room, &object->back().value)) return false;
    }
    merge_equal_names(object);
    return true;
  }

  bool read_typed_items(uint64_t tag, JsonArray* array) {
    const std::optional<ItemFormat> format = item_format_of(tag);
    const CborToken items = next();
    if (!format || items.kind != CborToken::Kind::kBytes || items.bytes.size() % format->bytes != 0)
      return false;
    if (!reserve(items.bytes.size() / format->bytes, array)) return false;
    for (size_t at = 0; at < items.bytes.size(); at += format->bytes)
      array->push_back(typed_item(*format, items.bytes.substr(at)));
    return true;
  }

  std::string_view rest_;
  uint64_t undeclared_;  // how many more items and members the bytes could hold
  RequestBudget& budget_ = RequestBudget::current();
};

}  // namespace

Result<JsonValue> read_cbor_as_json(std::string_view bytes) {
  allow_for_json_tree(bytes, bytes.size());
  CborReader reader(bytes);
  JsonValue value;
  if (reader.read(kMaxJsonNesting, &value) && reader.is_at_end()) return value;
  if (RequestBudget::current().is_exceeded()) return RequestBudget::current().status();
  return Status::corruption("a JSON document has invalid CBOR, or more than 128 levels");
}

}  // namespace syntropy
