#include "server/resp/rdb_value.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <utility>

#include "server/resp/packed_lists.h"
#include "server/resp/rdb_stream.h"
#include "server/resp/rdb_string.h"
#include "storage/base/coding.h"
#include "storage/base/limits.h"

namespace syntropy {
namespace {

enum Type : uint8_t {
  kString = 0,
  kList = 1,
  kSet = 2,
  kSortedSetText = 3,
  kHash = 4,
  kSortedSet = 5,
  kHashZipmap = 9,
  kListZiplist = 10,
  kSetIntset = 11,
  kSortedSetZiplist = 12,
  kHashZiplist = 13,
  kListZiplists = 14,
  kHashListpack = 16,
  kSortedSetListpack = 17,
  kListListpacks = 18,
  kSetListpack = 20,
  kExpiringHashEarly = 22,  // Valkey: another form of the same
  kExpiringListpackEarly = 23,
  kExpiringHash = 24,
  kExpiringListpack = 25,
};

using Texts = std::vector<std::string>;

Status ill_formed(const char* what) {
  return Status::corruption(std::string("RDB value: ") + what);
}

Status read_score(std::string_view digits, RdbElement* member) {
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), member->score);
  const bool is_number = error == std::errc() && end == digits.end() && !std::isnan(member->score);
  return is_number ? Status() : ill_formed("a score is not a number");
}

// Reads the value of one key.
class ValueReader {
 public:
  ValueReader(std::string_view body, size_t max_bytes) : rest_(body), left_(max_bytes) {}

  Result<RdbValue> read(uint8_t type, bool valkey) {
    const Status read = content(type, valkey);
    if (!read.ok()) return read;
    if (!rest_.empty()) return ill_formed("bytes are left over");
    if (value_.type != RdbType::kList && has_duplicates())
      return ill_formed("an element occurs twice");
    return std::move(value_);
  }

 private:
  Status content(uint8_t type, bool valkey) {
    const auto nothing = [](RdbElement*) { return Status(); };
    switch (type) {
      case kString:
        return text(&value_.text);
      case kList:
        return names(RdbType::kList, nothing);
      case kListZiplist:
        return packed(RdbType::kList, read_ziplist, 1);
      case kListZiplists:
      case kListListpacks:
        return quicklist(type);
      case kSet:
        return names(RdbType::kSet, nothing);
      case kSetIntset:
        return packed(RdbType::kSet, read_intset, 1);
      case kSetListpack:
        return packed(RdbType::kSet, read_listpack, 1);
      case kSortedSet:
        return names(RdbType::kSortedSet,
                     [this](RdbElement* member) { return binary_score(member); });
      case kSortedSetText:
        return names(RdbType::kSortedSet,
                     [this](RdbElement* member) { return text_score(member); });
      case kSortedSetZiplist:
        return packed(RdbType::kSortedSet, read_ziplist, 2);
      case kSortedSetListpack:
        return packed(RdbType::kSortedSet, read_listpack, 2);
      case kHash:
        return hash(nothing, nothing);
      case kHashZipmap:
        return packed(RdbType::kHash, read_zipmap, 2);
      case kHashZiplist:
        return packed(RdbType::kHash, read_ziplist, 2);
      case kHashListpack:
        return packed(RdbType::kHash, read_listpack, 2);
      default:
        return expiring_hash(type, valkey);
    }
  }

  Status text(std::string* out) {
    Result<std::string> read = take_rdb_string(&rest_, left_);
    if (!read.ok()) return read.status();
    *out = *std::move(read);
    left_ -= out->size();
    return {};
  }

  Status add(RdbElement** element) {
    if (value_.elements.size() == kMostElementsAtOnce) return too_large_collection();
    *element = &value_.elements.emplace_back();
    return {};
  }

  Status count(uint64_t* count) {
    const std::optional<uint64_t> length = take_rdb_length(&rest_);
    // An element takes a byte at least.
    if (!length || *length > rest_.size()) return ill_formed("the number of elements is invalid");
    *count = *length;
    return {};
  }

  Status time(uint64_t* time) {
    if (rest_.size() < sizeof(*time)) return ill_formed("a time is truncated");
    *time = load_le<uint64_t>(rest_.data());
    rest_.remove_prefix(sizeof(*time));
    return {};
  }

  Status binary_score(RdbElement* member) {
    if (rest_.size() < sizeof(double)) return ill_formed("a score is truncated");
    member->score = std::bit_cast<double>(load_le<uint64_t>(rest_.data()));
    rest_.remove_prefix(sizeof(double));
    return std::isnan(member->score) ? ill_formed("a score is not a number") : Status();
  }

  Status text_score(RdbElement* member) {
    constexpr uint8_t kNan = 253;
    constexpr std::string_view kSpecial[] = {"nan", "inf", "-inf"};
    ByteReader reader(rest_);
    uint8_t bytes = 0;
    std::string_view digits;
    if (!reader.read_u8(&bytes) || (bytes < kNan && !reader.read_bytes(bytes, &digits)))
      return ill_formed("a score is truncated");
    rest_ = reader.rest();
    return read_score(bytes < kNan ? digits : kSpecial[bytes - kNan], member);
  }

  /// `after` reads what stands behind a name.
  template <class After>
  Status names(RdbType type, const After& after) {
    value_.type = type;
    uint64_t members = 0;
    Status read = count(&members);
    for (RdbElement* element = nullptr; read.ok() && members-- > 0;) {
      read = add(&element);
      if (read.ok()) read = text(&element->name);
      if (read.ok()) read = after(element);
    }
    return read;
  }

  Status quicklist(uint8_t type) {
    constexpr uint64_t kPlain = 1;
    constexpr uint64_t kPacked = 2;
    const auto read_plain = [](std::string_view bytes) {
      return Result<Texts>(Texts{std::string(bytes)});
    };
    const auto read_packed = type == kListZiplists ? read_ziplist : read_listpack;
    value_.type = RdbType::kList;
    uint64_t nodes = 0;
    Status read = count(&nodes);
    while (read.ok() && nodes-- > 0) {
      const uint64_t form = type == kListZiplists ? kPacked : take_rdb_length(&rest_).value_or(0);
      if (form != kPlain && form != kPacked) return ill_formed("a list node has an unknown format");
      read = packed(RdbType::kList, form == kPlain ? read_plain : read_packed, 1);
    }
    return read;
  }

  /// `before` and `after` read what stands around a field and its value.
  template <class Before, class After>
  Status hash(const Before& before, const After& after) {
    value_.type = RdbType::kHash;
    uint64_t fields = 0;
    Status read = count(&fields);
    for (RdbElement* element = nullptr; read.ok() && fields-- > 0;) {
      read = add(&element);
      if (read.ok()) read = before(element);
      if (read.ok()) read = text(&element->name);
      if (read.ok()) read = text(&element->value);
      if (read.ok()) read = after(element);
    }
    return read;
  }

  Status expiring_hash(uint8_t type, bool valkey) {
    const auto nothing = [](RdbElement*) { return Status(); };
    if (valkey) {
      return hash(nothing, [this](RdbElement* element) {
        constexpr uint64_t kNever = UINT64_MAX;
        const Status read = time(&element->expires_at_ms);
        if (element->expires_at_ms == kNever) element->expires_at_ms = 0;
        return read;
      });
    }
    uint64_t first_ms = 1;
    if (type == kExpiringHash || type == kExpiringListpack) {
      const Status read = time(&first_ms);
      if (!read.ok()) return read;
    }
    if (type == kExpiringListpack || type == kExpiringListpackEarly) {
      return packed(RdbType::kHash, read_listpack, 3);
    }
    const auto expiry = [&](RdbElement* element) {
      const std::optional<uint64_t> delta = take_rdb_length(&rest_);
      if (!delta) return ill_formed("a field's expiry time is missing");
      if (*delta != 0) element->expires_at_ms = first_ms + *delta - 1;
      return Status();
    };
    return hash(expiry, nothing);
  }

  /// `width` texts for each element.
  Status packed(RdbType type, Result<Texts> (*unpack)(std::string_view), size_t width) {
    value_.type = type;
    std::string bytes;
    const Status read = text(&bytes);
    if (!read.ok()) return read;
    Result<Texts> texts = unpack(bytes);
    if (!texts.ok()) return texts.status();
    if (texts->size() % width != 0) return ill_formed("an element is truncated");
    for (size_t at = 0; at < texts->size(); at += width) {
      RdbElement* element = nullptr;
      if (const Status added = add(&element); !added.ok()) return added;
      element->name = std::move((*texts)[at]);
      if (type == RdbType::kSortedSet) {
        if (Status scored = read_score((*texts)[at + 1], element); !scored.ok()) return scored;
        continue;
      }
      if (width > 1) element->value = std::move((*texts)[at + 1]);
      if (width < 3) continue;
      const std::string& digits = (*texts)[at + 2];
      const char* const end = digits.data() + digits.size();
      const auto parsed = std::from_chars(digits.data(), end, element->expires_at_ms);
      if (parsed.ec != std::errc() || parsed.ptr != end)
        return ill_formed("a time is not a number");
    }
    return {};
  }

  bool has_duplicates() const {
    std::vector<std::string_view> names;
    names.reserve(value_.elements.size());
    for (const RdbElement& element : value_.elements) names.push_back(element.name);
    std::sort(names.begin(), names.end());
    return std::adjacent_find(names.begin(), names.end()) != names.end();
  }

  std::string_view rest_;
  size_t left_;  // of max_bytes
  RdbValue value_;
};

uint64_t first_expiry(const RdbValue& value) {
  uint64_t first_ms = 0;
  for (const RdbElement& element : value.elements) {
    if (element.expires_at_ms == 0) continue;
    first_ms = first_ms == 0 ? element.expires_at_ms : std::min(first_ms, element.expires_at_ms);
  }
  return first_ms;
}

}  // namespace

uint8_t rdb_type_of(const RdbValue& value) {
  if (value.type == RdbType::kString) return kString;
  if (value.type == RdbType::kStream) return kRdbStream;
  if (value.type == RdbType::kSet) return kSet;
  if (value.type == RdbType::kList) return kList;
  if (value.type == RdbType::kSortedSet) return kSortedSet;
  return first_expiry(value) == 0 ? kHash : kExpiringHash;
}

void append_rdb_value(std::string* out, const RdbValue& value) {
  if (value.type == RdbType::kString) return append_rdb_string(out, value.text);
  if (value.type == RdbType::kStream) return append_rdb_stream(out, value.stream);
  const uint64_t first_ms = first_expiry(value);
  if (first_ms != 0) put_fixed64_le(out, first_ms);
  append_rdb_length(out, value.elements.size());
  for (const RdbElement& element : value.elements) {
    if (first_ms != 0) {
      append_rdb_length(out, element.expires_at_ms == 0 ? 0 : element.expires_at_ms - first_ms + 1);
    }
    append_rdb_string(out, element.name);
    if (value.type == RdbType::kHash) append_rdb_string(out, element.value);
    if (value.type == RdbType::kSortedSet)
      put_fixed64_le(out, std::bit_cast<uint64_t>(element.score));
  }
}

std::string encode_dump_value(const RdbValue& value) {
  std::string payload(1, static_cast<char>(rdb_type_of(value)));
  append_rdb_value(&payload, value);
  return seal_dump_payload(std::move(payload));
}

bool is_known_rdb_type(uint8_t type, bool valkey) {
  constexpr uint8_t kBoth[] = {kString,
                               kSet,
                               kHash,
                               kHashZipmap,
                               kSetIntset,
                               kHashZiplist,
                               kHashListpack,
                               kSetListpack,
                               kExpiringHashEarly,
                               kList,
                               kListZiplist,
                               kListZiplists,
                               kListListpacks,
                               kSortedSetText,
                               kSortedSet,
                               kSortedSetZiplist,
                               kSortedSetListpack};
  if (std::find(std::begin(kBoth), std::end(kBoth), type) != std::end(kBoth)) return true;
  if (is_rdb_stream(type)) return true;
  return !valkey && type >= kExpiringListpackEarly && type <= kExpiringListpack;
}

Result<RdbValue> read_rdb_value(uint8_t type, std::string_view body, size_t max_bytes,
                                bool valkey) {
  if (!is_known_rdb_type(type, valkey)) {
    return Status::invalid_argument("the payload holds a " + rdb_type_name(type) +
                                    ", which is not supported");
  }
  if (!is_rdb_stream(type)) return ValueReader(body, max_bytes).read(type, valkey);
  Result<StreamContent> stream = read_rdb_stream(type, body, max_bytes);
  if (!stream.ok()) return stream.status();
  return RdbValue{RdbType::kStream, {}, {}, *std::move(stream)};
}

Result<RdbValue> decode_dump_value(std::string_view payload, size_t max_bytes) {
  const Result<DumpContent> content = open_dump_payload(payload);
  if (!content.ok()) return content.status();
  Result<RdbValue> value = read_rdb_value(content->type, content->body, max_bytes, content->valkey);
  if (value.ok() && value->is_empty()) {
    return ill_formed("there are no elements");
  }
  return value;
}

}  // namespace syntropy
