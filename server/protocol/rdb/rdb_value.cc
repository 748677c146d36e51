#include "server/protocol/rdb/rdb_value.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <utility>

#include "server/protocol/rdb/packed_lists.h"
#include "server/protocol/rdb/rdb_stream.h"
#include "server/protocol/rdb/rdb_string.h"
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
  kExpiringHashEarly = 22,
  kValkeyExpiringHash = 22,
  kExpiringListpackEarly = 23,
  kExpiringHash = 24,
  kExpiringListpack = 25,
};

constexpr uint64_t kValkeyNever = UINT64_MAX;
// So many elements are unpacked before it is known that the value is sound.
constexpr size_t kUncheckedElements = size_t{1} << 17;

Status ill_formed(const char* what) {
  return Status::corruption(std::string("RDB value: ") + what);
}

Status read_score(std::string_view digits, RdbElement* member) {
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), member->score);
  const bool is_number = error == std::errc() && end == digits.end() && !std::isnan(member->score);
  return is_number ? Status() : ill_formed("a score is not a number");
}

// Reads the value of one key. Behind `max_kept` elements it only checks and counts.
class ValueReader {
 public:
  ValueReader(std::string_view body, size_t max_bytes, size_t max_kept)
      : rest_(body), left_(max_bytes), max_kept_(max_kept) {}

  Result<RdbValue> read(uint8_t type, bool valkey) {
    Status read = content(type, valkey);
    if (read.ok() && !rest_.empty()) read = ill_formed("bytes are left over");
    if (read.ok()) read = check_duplicates();
    if (!read.ok()) return read;
    return std::move(value_);
  }
  bool has_kept_all() const { return count_ <= max_kept_; }

 private:
  Status content(uint8_t type, bool valkey) {
    const auto nothing = [](RdbElement*) { return Status(); };
    switch (type) {
      case kString:
        return text(&value_.text);
      case kList:
        return names(RdbType::kList, nothing);
      case kListZiplist:
        return packed(RdbType::kList, PackedForm::kZiplist, 1);
      case kListZiplists:
      case kListListpacks:
        return quicklist(type);
      case kSet:
        return names(RdbType::kSet, nothing);
      case kSetIntset:
        return packed(RdbType::kSet, PackedForm::kIntset, 1);
      case kSetListpack:
        return packed(RdbType::kSet, PackedForm::kListpack, 1);
      case kSortedSet:
        return names(RdbType::kSortedSet,
                     [this](RdbElement* member) { return binary_score(member); });
      case kSortedSetText:
        return names(RdbType::kSortedSet,
                     [this](RdbElement* member) { return text_score(member); });
      case kSortedSetZiplist:
        return packed(RdbType::kSortedSet, PackedForm::kZiplist, 2);
      case kSortedSetListpack:
        return packed(RdbType::kSortedSet, PackedForm::kListpack, 2);
      case kHash:
        return hash(nothing, nothing);
      case kHashZipmap:
        return packed(RdbType::kHash, PackedForm::kZipmap, 2);
      case kHashZiplist:
        return packed(RdbType::kHash, PackedForm::kZiplist, 2);
      case kHashListpack:
        return packed(RdbType::kHash, PackedForm::kListpack, 2);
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
    if (++count_ > kMostElementsAtOnce) return too_large_collection();
    *element = &dropped_;
    if (!has_kept_all()) return count_ - 1 == max_kept_ ? check_duplicates() : Status();
    // Duplicates compress well. Looking at each doubling finds them before they fill the memory.
    if (count_ > kUncheckedElements && std::has_single_bit(count_)) {
      if (Status checked = check_duplicates(); !checked.ok()) return checked;
    }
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
    const PackedForm of_packed =
        type == kListZiplists ? PackedForm::kZiplist : PackedForm::kListpack;
    value_.type = RdbType::kList;
    uint64_t nodes = 0;
    Status read = count(&nodes);
    while (read.ok() && nodes-- > 0) {
      const uint64_t form = type == kListZiplists ? kPacked : take_rdb_length(&rest_).value_or(0);
      if (form != kPlain && form != kPacked) return ill_formed("a list node has an unknown format");
      read = packed(RdbType::kList, form == kPlain ? PackedForm::kPlain : of_packed, 1);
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
        const Status read = time(&element->expires_at_ms);
        if (element->expires_at_ms == kValkeyNever) element->expires_at_ms = 0;
        return read;
      });
    }
    uint64_t first_ms = 1;
    if (type == kExpiringHash || type == kExpiringListpack) {
      const Status read = time(&first_ms);
      if (!read.ok()) return read;
    }
    if (type == kExpiringListpack || type == kExpiringListpackEarly) {
      return packed(RdbType::kHash, PackedForm::kListpack, 3);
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
  Status packed(RdbType type, PackedForm form, size_t width) {
    value_.type = type;
    std::string bytes;
    Status read = text(&bytes);
    if (!read.ok()) return read;
    PackedReader texts(form, bytes);
    while (std::optional<std::string> name = texts.next()) {
      RdbElement* element = nullptr;
      read = add(&element);
      if (read.ok() && width > 1) read = behind_name(texts, width, element);
      if (!read.ok()) return texts.status().ok() ? read : texts.status();
      element->name = *std::move(name);
    }
    return texts.status();
  }

  Status behind_name(PackedReader& texts, size_t width, RdbElement* element) const {
    std::optional<std::string> value = texts.next();
    const std::optional<std::string> digits = width < 3 ? "0" : texts.next();
    if (!value || !digits) return ill_formed("an element is truncated");
    if (value_.type == RdbType::kSortedSet) return read_score(*value, element);
    element->value = *std::move(value);
    const char* const end = digits->data() + digits->size();
    const auto parsed = std::from_chars(digits->data(), end, element->expires_at_ms);
    const bool is_number = parsed.ec == std::errc() && parsed.ptr == end;
    return is_number ? Status() : ill_formed("a time is not a number");
  }

  Status check_duplicates() const {
    if (value_.type == RdbType::kList) return {};
    std::vector<std::string_view> names;
    names.reserve(value_.elements.size());
    for (const RdbElement& element : value_.elements) names.push_back(element.name);
    std::sort(names.begin(), names.end());
    const bool are_unique = std::adjacent_find(names.begin(), names.end()) == names.end();
    return are_unique ? Status() : ill_formed("an element occurs twice");
  }

  std::string_view rest_;
  size_t left_;  // of max_bytes
  const size_t max_kept_;
  size_t count_ = 0;
  RdbElement dropped_;  // takes what isn't kept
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

uint8_t type_to_write(RdbType type, bool has_expiry, RdbDialect dialect) {
  switch (type) {
    case RdbType::kString:
      return kString;
    case RdbType::kStream:
      return kRdbStream;
    case RdbType::kSet:
      return kSet;
    case RdbType::kList:
      return kList;
    case RdbType::kSortedSet:
      return kSortedSet;
    case RdbType::kHash:
      break;
  }
  if (!has_expiry || dialect == RdbDialect::kRedis70) return kHash;
  return dialect == RdbDialect::kValkey9 ? kValkeyExpiringHash : kExpiringHash;
}

}  // namespace

RdbElementWriter::RdbElementWriter(RdbType type, uint64_t first_expiry_ms, RdbDialect dialect)
    : first_expiry_ms_(first_expiry_ms),
      rdb_type_(type_to_write(type, first_expiry_ms != 0, dialect)) {}

void RdbElementWriter::begin(std::string* out, uint64_t count) const {
  if (rdb_type_ == kExpiringHash) put_fixed64_le(out, first_expiry_ms_);
  append_rdb_length(out, count);
}

void RdbElementWriter::add(std::string* out, const RdbElement& element) const {
  const uint64_t expiry = element.expires_at_ms;
  if (rdb_type_ == kExpiringHash)
    append_rdb_length(out, expiry == 0 ? 0 : expiry - first_expiry_ms_ + 1);
  append_rdb_string(out, element.name);
  if (rdb_type_ == kSet || rdb_type_ == kList) return;
  if (rdb_type_ == kSortedSet) return put_fixed64_le(out, std::bit_cast<uint64_t>(element.score));
  append_rdb_string(out, element.value);
  if (rdb_type_ == kValkeyExpiringHash) put_fixed64_le(out, expiry == 0 ? kValkeyNever : expiry);
}

uint8_t rdb_type_of(const RdbValue& value) {
  return type_to_write(value.type, first_expiry(value) != 0, RdbDialect::kRedis74);
}

std::string encode_dump_value(const RdbValue& value) {
  if (value.type == RdbType::kString) return encode_dump_string(value.text);
  const RdbElementWriter writer(value.type, first_expiry(value), RdbDialect::kRedis74);
  std::string payload(1, static_cast<char>(writer.rdb_type()));
  if (value.type == RdbType::kStream) {
    append_rdb_stream(&payload, value.stream);
  } else {
    writer.begin(&payload, value.elements.size());
    for (const RdbElement& element : value.elements) writer.add(&payload, element);
  }
  const bool fields_expire = writer.rdb_type() == kExpiringHash;
  return seal_dump_payload(std::move(payload),
                           fields_expire ? kFieldExpiryRdbVersion : kRdbVersion);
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
  if (is_rdb_stream(type)) return !valkey || type < kValkeyExpiringHash;
  return !valkey && type >= kExpiringListpackEarly && type <= kExpiringListpack;
}

Result<RdbValue> read_rdb_value(uint8_t type, std::string_view body, size_t max_bytes,
                                bool valkey) {
  if (!is_known_rdb_type(type, valkey)) {
    return Status::invalid_argument("the payload holds a value of the type '" +
                                    rdb_type_name(type) + "', which is not supported");
  }
  if (!is_rdb_stream(type)) {
    ValueReader trial(body, max_bytes, kUncheckedElements);
    Result<RdbValue> value = trial.read(type, valkey);
    if (!value.ok() || trial.has_kept_all()) return value;
    return ValueReader(body, max_bytes, SIZE_MAX).read(type, valkey);
  }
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
