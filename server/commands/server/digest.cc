// DEBUG DIGEST-VALUE: what redis-cli compares where a move of keys has left one of them on two nodes.
// The digest is Redis' (debug.c): equal for equal keys of both.
#include <openssl/evp.h>

#include <array>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/server/diagnosis.h"
#include "server/execution/context.h"
#include "storage/base/text.h"
#include "storage/row/stream_elements.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

constexpr size_t kSha1Bytes = 20;

class Digest {
 public:
  /// The order in which things are added doesn't matter.
  void add(std::string_view bytes) {
    const Bytes hash = sha1(bytes);
    for (size_t i = 0; i < kSha1Bytes; ++i) bytes_[i] ^= hash[i];
  }
  /// It does.
  void mix(std::string_view bytes) {
    add(bytes);
    bytes_ = sha1(raw());
  }
  std::string_view raw() const {
    return {reinterpret_cast<const char*>(bytes_.data()), kSha1Bytes};
  }
  std::string hex() const { return to_hex(bytes_); }

 private:
  using Bytes = std::array<unsigned char, kSha1Bytes>;

  static Bytes sha1(std::string_view bytes) {
    Bytes hash{};
    (void)EVP_Digest(bytes.data(), bytes.size(), hash.data(), nullptr, EVP_sha1(), nullptr);
    return hash;
  }

  Bytes bytes_{};
};

// The number that Redis has for the type.
char type_number(ValueShape shape) {
  switch (shape) {
    case ValueShape::kList:
      return 1;
    case ValueShape::kSet:
      return 2;
    case ValueShape::kSortedSet:
      return 3;
    case ValueShape::kHash:
      return 4;
    case ValueShape::kJson:
      return 5;
    case ValueShape::kStream:
      return 6;
    case ValueShape::kString:
      break;
  }
  return 0;
}

void add_element(ValueShape shape, const ExportedElement& element, Digest* digest) {
  const auto add_pair = [&](std::string_view value) {
    Digest pair;
    pair.mix(element.name);
    pair.mix(value);
    digest->add(pair.raw());
  };
  DoubleText score;
  switch (shape) {
    case ValueShape::kString:
    case ValueShape::kJson:
      return digest->mix(element.value);
    case ValueShape::kList:
      return digest->mix(element.name);
    case ValueShape::kSet:
      return digest->add(element.name);
    case ValueShape::kSortedSet:
      return add_pair(format_double(element.score, &score));
    case ValueShape::kHash:
      return add_pair(element.value);
    case ValueShape::kStream:
      digest->mix(std::to_string(element.id.ms) + '.' + std::to_string(element.id.sequence));
      for_each_entry_field(element.value, [&](std::string_view text) { digest->mix(text); });
  }
}

void add_value(Tick& tick, const StoredValue& value, Digest* digest) {
  const ValueType type = type_of(value.row.kind);
  digest->mix(std::string{0, 0, 0, type_number(type.shape)});
  if (type.is_own) digest->mix(type.name);
  export_unsorted(tick, value, [&](const ExportedElement& element) {
    add_element(type.shape, element, digest);
    return true;
  });
}

}  // namespace

void debug_digest_value(Call& call) {
  call.reply.array(call.argc() - 2);
  for (const std::string_view key : call.args.subspan(2)) {
    Digest digest;
    if (const std::optional<StoredValue> value = find_value(call.tick, call.db(), key)) {
      add_value(call.tick, *value, &digest);
      if (key_expiry(value->row) != 0) digest.add("!!expire!!");
    }
    call.reply.bulk(digest.hex());
  }
}

}  // namespace syntropy
