#include "server/protocol/rdb/rdb_value.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <utility>
#include <vector>

#include "server/protocol/rdb/packed_lists.h"
#include "server/protocol/rdb/rdb_json.h"
#include "server/protocol/rdb/rdb_stream.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/coding.h"
#include "storage/base/limits.h"
#include "storage/base/request_budget.h"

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
  kOwnType = 200,
};

constexpr uint64_t kValkeyNever = UINT64_MAX;
// So many elements are unpacked before it is known that the value is sound.
constexpr size_t kUncheckedElements = size_t{1} << 17;
constexpr size_t kPieceElements = 2048;

Status ill_formed(const char* what) {
  return Status::corruption(std::string("RDB value: ") + what);
}

Status read_score(std::string_view digits, ValueElement* member) {
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), member->score);
  const bool is_number = error == std::errc() && end == digits.end() && !std::isnan(member->score);
  return is_number ? Status() : ill_formed("a score is not a number");
}

// Reads the value of one key. Behind `max_kept` elements it only checks and counts.
class ValueReader {
 public:
  ValueReader(std::string_view body, size_t max_bytes, size_t max_kept)
      : rest_(body), left_(max_bytes), max_kept_(max_kept) {}

  /// Gives the elements away in pieces, and keeps only the hashes of their names. If two of these are
  /// equal, read() says kIncomplete.
  void give_pieces(std::function<void(const ValueContent&)> take) { take_ = std::move(take); }

  Result<ValueContent> read(uint8_t type, bool valkey) {
    Status read = content(type, valkey);
    if (read.ok() && !rest_.empty()) read = ill_formed("bytes are left over");
    if (take_) hash_names();
    if (read.ok()) read = check_duplicates();
    if (!read.ok()) return read;
    // The caller keeps the value longer than this reader lives.
    const uint64_t kept_bytes = has_kept_all() ? held_.bytes() : 0;
    held_.resize(0);
    if (!held_.budget()->take_bytes(kept_bytes)) return held_.budget()->status();
    return std::move(value_);
  }
  bool has_kept_all() const { return count_ <= max_kept_; }

 private:
  Status content(uint8_t type, bool valkey) {
    const auto nothing = [](ValueElement*) { return Status(); };
    switch (type) {
      case kString:
        return text(&value_.text);
      case kList:
        return names(ValueShape::kList, nothing);
      case kListZiplist:
        return packed(ValueShape::kList, PackedForm::kZiplist, 1);
      case kListZiplists:
      case kListListpacks:
        return quicklist(type);
      case kSet:
        return names(ValueShape::kSet, nothing);
      case kSetIntset:
        return packed(ValueShape::kSet, PackedForm::kIntset, 1);
      case kSetListpack:
        return packed(ValueShape::kSet, PackedForm::kListpack, 1);
      case kSortedSet:
        return names(ValueShape::kSortedSet,
                     [this](ValueElement* member) { return binary_score(member); });
      case kSortedSetText:
        return names(ValueShape::kSortedSet,
                     [this](ValueElement* member) { return text_score(member); });
      case kSortedSetZiplist:
        return packed(ValueShape::kSortedSet, PackedForm::kZiplist, 2);
      case kSortedSetListpack:
        return packed(ValueShape::kSortedSet, PackedForm::kListpack, 2);
      case kHash:
        return hash(nothing, nothing);
      case kHashZipmap:
        return packed(ValueShape::kHash, PackedForm::kZipmap, 2);
      case kHashZiplist:
        return packed(ValueShape::kHash, PackedForm::kZiplist, 2);
      case kHashListpack:
        return packed(ValueShape::kHash, PackedForm::kListpack, 2);
      default:
        return expiring_hash(type, valkey);
    }
  }

  Status text(std::string* out) {
    Result<std::string> read = take_rdb_string(&rest_, left_);
    if (!read.ok()) return read.status();
    *out = *std::move(read);
    left_ -= out->size();
    return has_kept_all() ? hold(out->size()) : Status();
  }

  Status hold(uint64_t bytes) { return held_.add(bytes) ? Status() : held_.budget()->status(); }

  Status add(ValueElement** element) {
    if (++count_ > kMostElementsAtOnce) return too_large_collection();
    *element = &dropped_;
    if (!has_kept_all()) return count_ - 1 == max_kept_ ? check_duplicates() : Status();
    if (take_ && value_.elements.size() == kPieceElements) {
      hash_names();
      take_(value_);
      value_.elements.clear();
      held_.resize(hashes_.capacity() * sizeof(size_t));
    }
    // Duplicates compress well. Looking at each doubling finds them before they fill the memory.
    if (count_ > kUncheckedElements && std::has_single_bit(count_)) {
      if (Status checked = check_duplicates(); !checked.ok()) return checked;
    }
    *element = &value_.elements.emplace_back();
    return hold(2 * sizeof(ValueElement));  // with the vector's unused room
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

  Status binary_score(ValueElement* member) {
    if (rest_.size() < sizeof(double)) return ill_formed("a score is truncated");
    member->score = std::bit_cast<double>(load_le<uint64_t>(rest_.data()));
    rest_.remove_prefix(sizeof(double));
    return std::isnan(member->score) ? ill_formed("a score is not a number") : Status();
  }

  Status text_score(ValueElement* member) {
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
  Status names(ValueShape type, const After& after) {
    value_.type = type;
    uint64_t members = 0;
    Status read = count(&members);
    for (ValueElement* element = nullptr; read.ok() && members-- > 0;) {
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
    value_.type = ValueShape::kList;
    uint64_t nodes = 0;
    Status read = count(&nodes);
    while (read.ok() && nodes-- > 0) {
      const uint64_t form = type == kListZiplists ? kPacked : take_rdb_length(&rest_).value_or(0);
      if (form != kPlain && form != kPacked) return ill_formed("a list node has an unknown format");
      read = packed(ValueShape::kList, form == kPlain ? PackedForm::kPlain : of_packed, 1);
    }
    return read;
  }

  /// `before` and `after` read what stands around a field and its value.
  template <class Before, class After>
  Status hash(const Before& before, const After& after) {
    value_.type = ValueShape::kHash;
    uint64_t fields = 0;
    Status read = count(&fields);
    for (ValueElement* element = nullptr; read.ok() && fields-- > 0;) {
      read = add(&element);
      if (read.ok()) read = before(element);
      if (read.ok()) read = text(&element->name);
      if (read.ok()) read = text(&element->value);
      if (read.ok()) read = after(element);
    }
    return read;
  }

  Status expiring_hash(uint8_t type, bool valkey) {
    const auto nothing = [](ValueElement*) { return Status(); };
    if (valkey) {
      return hash(nothing, [this](ValueElement* element) {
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
      return packed(ValueShape::kHash, PackedForm::kListpack, 3);
    }
    const auto expiry = [&](ValueElement* element) {
      const std::optional<uint64_t> delta = take_rdb_length(&rest_);
      if (!delta) return ill_formed("a field's expiry time is missing");
      if (*delta != 0) element->expires_at_ms = first_ms + *delta - 1;
      return Status();
    };
    return hash(expiry, nothing);
  }

  /// `width` texts for each element.
  Status packed(ValueShape type, PackedForm form, size_t width) {
    value_.type = type;
    std::string bytes;
    Status read = text(&bytes);
    if (!read.ok()) return read;
    PackedReader texts(form, bytes);
    while (std::optional<std::string> name = texts.next()) {
      ValueElement* element = nullptr;
      read = add(&element);
      if (read.ok() && width > 1) read = behind_name(texts, width, element);
      if (!read.ok()) return texts.status().ok() ? read : texts.status();
      element->name = *std::move(name);
    }
    return texts.status();
  }

  Status behind_name(PackedReader& texts, size_t width, ValueElement* element) const {
    std::optional<std::string> value = texts.next();
    const std::optional<std::string> digits = width < 3 ? "0" : texts.next();
    if (!value || !digits) return ill_formed("an element is truncated");
    if (value_.type == ValueShape::kSortedSet) return read_score(*value, element);
    element->value = *std::move(value);
    const char* const end = digits->data() + digits->size();
    const auto parsed = std::from_chars(digits->data(), end, element->expires_at_ms);
    const bool is_number = parsed.ec == std::errc() && parsed.ptr == end;
    return is_number ? Status() : ill_formed("a time is not a number");
  }

  void hash_names() {
    if (value_.type == ValueShape::kList) return;
    for (const ValueElement& element : value_.elements)
      hashes_.push_back(std::hash<std::string>()(element.name));
  }

  Status check_duplicates() {
    if (value_.type == ValueShape::kList) return {};
    if (take_) {
      std::ranges::sort(hashes_);
      const bool differ = std::ranges::adjacent_find(hashes_) == hashes_.end();
      return differ ? Status() : Status::incomplete("two elements have the same hash");
    }
    std::vector<std::string_view> names;
    names.reserve(value_.elements.size());
    for (const ValueElement& element : value_.elements) names.push_back(element.name);
    std::sort(names.begin(), names.end());
    const bool are_unique = std::adjacent_find(names.begin(), names.end()) == names.end();
    return are_unique ? Status() : ill_formed("an element occurs twice");
  }

  std::string_view rest_;
  size_t left_;  // of max_bytes
  const size_t max_kept_;
  size_t count_ = 0;
  ValueElement dropped_;  // takes what isn't kept
  ValueContent value_;
  std::function<void(const ValueContent&)> take_;        // empty: all elements stay in value_
  std::vector<size_t> hashes_;                           // with take_
  RequestBudget::Hold held_{&RequestBudget::current()};  // for value_ and hashes_
};

uint64_t first_expiry(const ValueContent& value) {
  uint64_t first_ms = 0;
  for (const ValueElement& element : value.elements) {
    if (element.expires_at_ms == 0) continue;
    first_ms = first_ms == 0 ? element.expires_at_ms : std::min(first_ms, element.expires_at_ms);
  }
  return first_ms;
}

uint8_t type_to_write(ValueShape type, bool has_expiry, RdbDialect dialect) {
  switch (type) {
    case ValueShape::kString:
      return kString;
    case ValueShape::kStream:
      return kRdbStream;
    case ValueShape::kJson:
      return kRdbModuleValue;
    case ValueShape::kSet:
      return kSet;
    case ValueShape::kList:
      return kList;
    case ValueShape::kSortedSet:
      return kSortedSet;
    case ValueShape::kHash:
      break;
  }
  if (!has_expiry || dialect == RdbDialect::kRedis70) return kHash;
  return dialect == RdbDialect::kValkey9 ? kValkeyExpiringHash : kExpiringHash;
}

// Takes the name of a type that Redis lacks off the content. Empty: the content has none.
std::string take_own_type(DumpContent* content) {
  constexpr size_t kMaxNameBytes = 64;
  if (content->type != kOwnType) return {};
  std::string_view rest = content->body;
  Result<std::string> name = take_rdb_string(&rest, kMaxNameBytes);
  if (!name.ok() || name->empty() || rest.empty()) return {};
  content->type = static_cast<uint8_t>(rest.front());
  content->body = rest.substr(1);
  return *std::move(name);
}

}  // namespace

RdbElementWriter::RdbElementWriter(ValueShape type, uint64_t first_expiry_ms, RdbDialect dialect)
    : first_expiry_ms_(first_expiry_ms),
      rdb_type_(type_to_write(type, first_expiry_ms != 0, dialect)) {}

void RdbElementWriter::begin(std::string* out, uint64_t count) const {
  if (rdb_type_ == kExpiringHash) put_fixed64_le(out, first_expiry_ms_);
  append_rdb_length(out, count);
}

void RdbElementWriter::add(std::string* out, const ValueElement& element) const {
  const uint64_t expiry = element.expires_at_ms;
  if (rdb_type_ == kExpiringHash)
    append_rdb_length(out, expiry == 0 ? 0 : expiry - first_expiry_ms_ + 1);
  append_rdb_string(out, element.name);
  if (rdb_type_ == kSet || rdb_type_ == kList) return;
  if (rdb_type_ == kSortedSet) return put_fixed64_le(out, std::bit_cast<uint64_t>(element.score));
  append_rdb_string(out, element.value);
  if (rdb_type_ == kValkeyExpiringHash) put_fixed64_le(out, expiry == 0 ? kValkeyNever : expiry);
}

std::string encode_dump_value(const ValueContent& value) {
  const RdbElementWriter writer(value.type, first_expiry(value), RdbDialect::kRedis74);
  std::string payload;
  if (!value.own_type.empty()) {
    payload.push_back(static_cast<char>(kOwnType));
    append_rdb_string(&payload, value.own_type);
  }
  payload.push_back(static_cast<char>(writer.rdb_type()));
  if (value.type == ValueShape::kString) {
    append_rdb_string(&payload, value.text);
  } else if (value.type == ValueShape::kJson) {
    append_rdb_json(&payload, value.text);
  } else if (value.type == ValueShape::kStream) {
    append_rdb_stream(&payload, value.stream);
  } else {
    writer.begin(&payload, value.elements.size());
    for (const ValueElement& element : value.elements) writer.add(&payload, element);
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

Result<ValueContent> read_rdb_value(uint8_t type, std::string_view body, size_t max_bytes,
                                    bool valkey) {
  if (type == kRdbModuleValue && is_rdb_json(body)) return read_rdb_json(body, max_bytes);
  if (!is_known_rdb_type(type, valkey)) {
    return Status::invalid_argument("the payload holds a value of the type '" +
                                    rdb_type_name(type) + "', which is not supported");
  }
  if (!is_rdb_stream(type)) {
    ValueReader trial(body, max_bytes, kUncheckedElements);
    Result<ValueContent> value = trial.read(type, valkey);
    if (!value.ok() || trial.has_kept_all()) return value;
    return ValueReader(body, max_bytes, SIZE_MAX).read(type, valkey);
  }
  Result<StreamContent> stream = read_rdb_stream(type, body, max_bytes);
  if (!stream.ok()) return stream.status();
  return ValueContent{ValueShape::kStream, {}, {}, *std::move(stream)};
}

Result<ValueContent> decode_dump_value(std::string_view payload, size_t max_bytes) {
  Result<DumpContent> content = open_dump_payload(payload);
  if (!content.ok()) return content.status();
  std::string own_type = take_own_type(&*content);
  Result<ValueContent> value =
      read_rdb_value(content->type, content->body, max_bytes, content->valkey);
  if (!value.ok()) return value;
  if (value->is_empty()) return ill_formed("there are no elements");
  value->own_type = std::move(own_type);
  return value;
}

Result<ValueContent> decode_dump_pieces(std::string_view payload, size_t max_bytes,
                                        const std::function<void(const ValueContent&)>& take) {
  const Result<DumpContent> content = open_dump_payload(payload);
  if (!content.ok()) return content.status();
  if (!is_known_rdb_type(content->type, content->valkey))
    return decode_dump_value(payload, max_bytes);
  if (is_rdb_stream(content->type)) {
    ValueContent piece{ValueShape::kStream, {}, {}};
    const auto take_entries = [&](std::vector<StreamContent::Entry> entries) {
      piece.stream.entries = std::move(entries);
      take(piece);
    };
    Result<StreamContent> rest =
        read_rdb_stream_pieces(content->type, content->body, max_bytes, take_entries);
    if (!rest.ok()) return rest.status();
    piece.stream = *std::move(rest);
    return piece;
  }
  ValueReader reader(content->body, max_bytes, SIZE_MAX);
  reader.give_pieces(take);
  Result<ValueContent> last = reader.read(content->type, content->valkey);
  if (last.ok() && last->is_empty()) return ill_formed("there are no elements");
  return last;
}

bool is_string_payload(std::string_view payload) { return payload.starts_with(char{kString}); }

}  // namespace syntropy
