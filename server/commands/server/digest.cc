// DEBUG DIGEST-VALUE: what redis-cli compares where a move of keys has left one of them on two nodes.
// The digest is Redis' (debug.c): equal for equal keys of both.
#include <openssl/evp.h>

#include <array>
#include <cstdio>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/server/diagnosis.h"
#include "server/execution/context.h"
#include "storage/types/collection_reader.h"
#include "storage/types/sorted_set.h"
#include "storage/types/stream_reader.h"
#include "storage/types/string_reader.h"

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
  std::string hex() const {
    std::string text;
    for (const unsigned char byte : bytes_) {
      std::array<char, 3> digits{};
      std::snprintf(digits.data(), digits.size(), "%02x", byte);
      text.append(digits.data(), 2);
    }
    return text;
  }

 private:
  using Bytes = std::array<unsigned char, kSha1Bytes>;

  static Bytes sha1(std::string_view bytes) {
    Bytes hash{};
    (void)EVP_Digest(bytes.data(), bytes.size(), hash.data(), nullptr, EVP_sha1(), nullptr);
    return hash;
  }

  Bytes bytes_{};
};

void add_value(Tick& tick, const StoredValue& value, Digest* digest) {
  const RowView& row = value.row;
  DigitsBuffer digits;
  if (is_string(row)) {
    digest->mix(std::string_view("\0\0\0\0", 4));  // the type
    return digest->mix(StringReader(tick, value).all());
  }
  if (row.kind == RowKind::kList) {
    digest->mix(std::string_view("\0\0\0\1", 4));
    const OrderedReader list(tick, value);
    return list.walk(list.all(), false, [&](std::string_view, std::string_view element) {
      digest->mix(element);
      return true;
    });
  }
  if (row.kind == RowKind::kStream) {
    digest->mix(std::string_view("\0\0\0\6", 4));
    StreamReader(tick, value)
        .walk({}, UINT64_MAX, false, [&](TaggedId entry, std::string_view fields) {
          digest->mix(std::to_string(entry.id.ms) + '.' + std::to_string(entry.id.sequence));
          for_each_entry_field(fields, [&](std::string_view text) { digest->mix(text); });
        });
    return;
  }
  const bool is_hash = row.kind == RowKind::kHash;
  const bool is_set = row.kind == RowKind::kSet;
  digest->mix(std::string_view(is_hash ? "\0\0\0\4" : is_set ? "\0\0\0\2" : "\0\0\0\3", 4));
  CollectionReader(tick, value).for_each([&](std::string_view name, const RowView& element) {
    if (is_set) return digest->add(name);
    Digest pair;
    DoubleText score;
    pair.mix(name);
    pair.mix(is_hash ? string_value(element, &digits)
                     : format_double(decode_score(element.payload), &score));
    digest->add(pair.raw());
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
