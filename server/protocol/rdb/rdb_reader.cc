#include "server/protocol/rdb/rdb_reader.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "server/protocol/rdb/rdb_json.h"
#include "server/protocol/rdb/rdb_shapes.h"
#include "server/protocol/rdb/rdb_stream.h"
#include "server/protocol/rdb/rdb_string.h"
#include "server/protocol/resp/quoting.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr std::string_view kRedisMagic = "REDIS";
constexpr std::string_view kValkeyMagic = "VALKEY";
constexpr size_t kMagicBytes = 9;  // with the version
constexpr unsigned kFirstVersionWithChecksum = 5;
constexpr uint64_t kMostDatabase = INT32_MAX;  // Redis counts them by a signed number
// The buffer is moved down when so much of it has been read.
constexpr size_t kSlackBytes = size_t{1} << 16;

enum Opcode : uint8_t {
  kSlotImport = 0xF3,   // of Valkey
  kKeyMetadata = 0xF3,  // of Redis 8.6
  kSlotSizes = 0xF4,
  kFunctions = 0xF5,
  kModuleAux = 0xF7,
  kIdle = 0xF8,
  kFrequency = 0xF9,
  kAux = 0xFA,
  kTableSizes = 0xFB,
  kExpiryMs = 0xFC,
  kExpiryS = 0xFD,
  kDatabase = 0xFE,
  kEndOfFile = 0xFF,
};

// What is passed over beside keys. Without a name it isn't worth mentioning.
struct Hint {
  Opcode opcode;
  std::string_view shape;
  std::string_view name;
};
constexpr Hint kHints[] = {
    {kTableSizes, "LL", {}},
    {kSlotSizes, "LLL", {}},
    {kIdle, "L", {}},
    {kFunctions, "S", "functions"},
    {kModuleAux, "ILLM", "module data"},
    {kKeyMetadata, "n{4M}", "module data"},
};

uint8_t byte_at(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }

}  // namespace

std::string RdbReader::Entry::description() const {
  constexpr size_t kMaxShown = 64;
  std::string what = module.empty() ? type : type + " " + module;
  if (key.empty()) return what;
  return quote_arg(std::string_view(key).substr(0, kMaxShown)) + " in database " +
         std::to_string(database) + " (" + what + ")";
}

Result<RdbReader::Event> RdbReader::next() {
  if (!failure_.ok()) return failure_;
  event_.reset();
  if (at_ > kSlackBytes && at_ > available().size()) {
    buffer_.erase(0, at_);
    at_ = 0;
  }
  while (!event_) {
    const auto step = [this] {
      switch (state_) {
        case State::kMagic:
          return take_magic();
        case State::kOpcode:
          return take_opcode();
        case State::kAuxName:
          return take_aux_name();
        case State::kAuxValue:
          return take_aux_value();
        case State::kKey:
          return take_key();
        case State::kValue:
          return take_value();
        case State::kPass:
          return pass();
        case State::kChecksum:
          return take_checksum();
        case State::kEnd:
          break;
      }
      event_ = Event::kEnd;
      return true;
    };
    const bool done = step();
    if (!failure_.ok()) return failure_;
    if (!done) return Event::kMore;
  }
  return *event_;
}

void RdbReader::consume(size_t bytes) {
  crc_.process_bytes(buffer_.data() + at_, bytes);
  if (kept_ && state_ == State::kPass) {
    kept_->bytes.append(buffer_, at_, bytes);
    kept_->weight += bytes;
    // A piece may end with a field and a value that are both as large as they can be.
    if (kept_->bytes.size() > 2 * most_bytes_ + piece_bytes_)
      give_up_keeping("of more than " + std::to_string(most_bytes_) + " bytes");
  }
  at_ += bytes;
  position_ += bytes;
}

Status RdbReader::damaged(const std::string& what) const {
  return Status::corruption("at byte " + std::to_string(position_) + ": " + what);
}

// --- what the file is made of --------------------------------------------------------------------

bool RdbReader::peek_length(std::string_view bytes, size_t* size, uint64_t* length) {
  if (bytes.empty()) return false;
  const uint8_t first = byte_at(bytes, 0);
  *size = first >> 6 == 0 ? 1 : first >> 6 == 1 ? 2 : first == 0x80 ? 5 : first == 0x81 ? 9 : 0;
  if (*size == 0) {
    failure_ = damaged("a length is ill-formed");
    return false;
  }
  if (bytes.size() < *size) return false;
  *length = *size <= 2 ? first & 0x3Fu : 0;
  for (size_t i = 1; i < *size; ++i) *length = *length << 8 | byte_at(bytes, i);
  return true;
}

bool RdbReader::peek_string(std::string_view bytes, Head* head) {
  if (bytes.empty()) return false;
  const uint8_t first = byte_at(bytes, 0);
  if (first >= 0xC0 && first <= 0xC2) {  // a number of 1, 2 or 4 bytes
    *head = {1, uint64_t{1} << (first - 0xC0), 0};
    return true;
  }
  if (first != 0xC3) {
    const bool is_there = peek_length(bytes, &head->bytes, &head->body);
    head->plain = head->body;
    return is_there;
  }
  size_t compressed = 0;
  size_t plain = 0;
  if (!peek_length(bytes.substr(1), &compressed, &head->body)) return false;
  if (!peek_length(bytes.substr(1 + compressed), &plain, &head->plain)) return false;
  head->bytes = 1 + compressed + plain;
  return true;
}

bool RdbReader::take_length(uint64_t* length) {
  size_t size = 0;
  if (!peek_length(available(), &size, length)) return false;
  consume(size);
  return true;
}

bool RdbReader::take_string(std::string* out) {
  Head head;
  if (!peek_string(available(), &head)) return false;
  if (head.body > most_bytes_) {
    failure_ = damaged("a string of " + std::to_string(head.body) + " bytes, above the " +
                       std::to_string(most_bytes_) + " that are allowed");
    return false;
  }
  if (available().size() < head.bytes + head.body) return false;
  const size_t size = head.bytes + static_cast<size_t>(head.body);
  Result<std::string> decoded = decode_rdb_string(available().substr(0, size), most_bytes_);
  if (!decoded.ok()) {
    failure_ = damaged(std::string(decoded.status().message()));
    return false;
  }
  *out = *std::move(decoded);
  consume(size);
  return true;
}

bool RdbReader::take_fixed(size_t width, uint64_t* value) {
  if (available().size() < width) return false;
  *value = 0;
  for (size_t i = width; i-- > 0;) *value = *value << 8 | byte_at(available(), i);
  consume(width);
  return true;
}

// --- what there is in it -------------------------------------------------------------------------

bool RdbReader::take_magic() {
  const std::string_view bytes = available();
  valkey_ = bytes.starts_with(kValkeyMagic.front());
  const std::string_view magic = valkey_ ? kValkeyMagic : kRedisMagic;
  const std::string_view begin = bytes.substr(0, magic.size());
  if (begin != magic.substr(0, begin.size())) {
    failure_ = Status::corruption("not an RDB file: it begins with neither REDIS nor VALKEY");
    return false;
  }
  if (bytes.size() < kMagicBytes) return false;
  const char* const end = bytes.data() + kMagicBytes;
  const auto parsed = std::from_chars(bytes.data() + magic.size(), end, version_);
  if (parsed.ec != std::errc() || parsed.ptr != end || version_ == 0) {
    failure_ =
        Status::corruption("not an RDB file: there is no version after " + std::string(magic));
    return false;
  }
  if (valkey_ ? version_ != kValkeyRdbVersion : version_ > kMostRdbVersion) {
    failure_ =
        Status::invalid_argument("the file's RDB version is " + std::to_string(version_) +
                                 "; up to " + std::to_string(kMostRdbVersion) +
                                 " are read, and Valkey's " + std::to_string(kValkeyRdbVersion));
    return false;
  }
  consume(kMagicBytes);
  state_ = State::kOpcode;
  return true;
}

void RdbReader::pass_over(std::string_view shape, std::string_view name) {
  entry_ = {};
  entry_.type = name;
  passes_ = {{shape, 0, 1}};
  state_ = State::kPass;
}

bool RdbReader::take_opcode() {
  if (available().empty()) return false;
  const uint8_t opcode = byte_at(available(), 0);
  if (opcode == kSlotImport && valkey_) {
    failure_ = Status::invalid_argument(
        "slots were moving to that server when the dump was made, so keys may be missing: make "
        "another one when they have arrived");
    return false;
  }
  for (const Hint& hint : kHints) {
    if (hint.opcode != opcode) continue;
    consume(1);
    pass_over(hint.shape, hint.name);
    type_ = opcode;
    if (opcode == kFunctions) kept_ = Kept();
    return true;
  }
  // Of fixed size, or nearly: taken whole.
  const auto whole = [this](size_t bytes) { return available().size() >= 1 + bytes; };
  uint64_t number = 0;
  switch (opcode) {
    case kExpiryMs:
      if (!whole(8)) return false;
      consume(1);
      take_fixed(8, &number);
      expires_at_ms_ = static_cast<int64_t>(number);
      return true;
    case kExpiryS:
      if (!whole(4)) return false;
      consume(1);
      take_fixed(4, &number);
      expires_at_ms_ = static_cast<int64_t>(number) * 1000;
      return true;
    case kFrequency:
      if (!whole(1)) return false;
      consume(2);
      return true;
    case kDatabase: {
      size_t size = 0;
      if (!peek_length(available().substr(1), &size, &number)) return false;
      if (number > kMostDatabase) {
        failure_ = damaged("invalid database number " + std::to_string(number));
        return false;
      }
      database_ = static_cast<uint32_t>(number);
      consume(1 + size);
      return true;
    }
    case kAux:
    case kEndOfFile:
      consume(1);
      state_ = opcode == kAux ? State::kAuxName : State::kChecksum;
      return true;
    default:
      break;
  }
  if (!rdb_shape_of(opcode, valkey_)) {
    failure_ = damaged(rdb_type_name(opcode) + ": a value of unknown size");
    return false;
  }
  type_ = opcode;
  consume(1);
  state_ = State::kKey;
  return true;
}

bool RdbReader::take_aux_name() {
  if (!take_string(&aux_name_)) return false;
  state_ = State::kAuxValue;
  return true;
}

bool RdbReader::take_aux_value() {
  std::string value;
  if (!take_string(&value)) return false;
  state_ = State::kOpcode;
  if (aux_name_ == "aof-preamble" || aux_name_ == "aof-base") is_aof_preamble_ = value == "1";
  if (aux_name_ == "repl-stream-db") {
    // -1: none is selected, and the stream begins with SELECT.
    (void)std::from_chars(value.data(), value.data() + value.size(), stream_database_);
  }
  if (aux_name_ == "lua") {
    entry_ = {};
    entry_.type = "script";
    entry_.value.text = std::move(value);
    event_ = Event::kScript;
  }
  return true;
}

bool RdbReader::take_key() {
  has_yielded_piece_ = false;
  std::string key;
  if (!take_string(&key)) return false;
  if (type_ == 0) {
    entry_ = {};
    state_ = State::kValue;
  } else {
    pass_over(*rdb_shape_of(type_, valkey_), rdb_type_name(type_));
    if (is_known_rdb_type(type_, valkey_)) kept_ = Kept();
  }
  entry_.database = database_;
  entry_.key = std::move(key);
  entry_.expires_at_ms = std::exchange(expires_at_ms_, std::nullopt);
  return true;
}

bool RdbReader::take_value() {
  if (Head head; peek_string(available(), &head) && head.plain > most_bytes_) {
    entry_.type = "string of more than " + std::to_string(most_bytes_) + " bytes";
    passes_ = {{"S", 0, 1}};
    state_ = State::kPass;
    return true;
  }
  if (!failure_.ok()) return false;
  if (!take_string(&entry_.value.text)) return false;
  entry_.type = "string";
  state_ = State::kOpcode;
  event_ = Event::kValue;
  return true;
}

bool RdbReader::take_checksum() {
  if (version_ >= kFirstVersionWithChecksum) {
    const uint64_t computed = crc_.checksum();
    uint64_t told = 0;
    if (!take_fixed(8, &told)) return false;
    if (told != 0 && told != computed) {
      failure_ = Status::corruption("the file's checksum is wrong: it is damaged");
      return false;
    }
  }
  state_ = State::kEnd;
  return true;
}

// --- passing over what isn't wanted --------------------------------------------------------------

// One thing of the innermost shape.
bool RdbReader::pass() {
  if (skip_ > 0) {
    const auto now = static_cast<size_t>(std::min<uint64_t>(skip_, available().size()));
    consume(now);
    skip_ -= now;
    if (skip_ > 0) return false;
  }
  if (passes_.empty()) {
    end_pass();
    return failure_.ok();
  }
  Pass& top = passes_.back();
  if (top.at == top.shape.size()) {
    end_item();
    return failure_.ok();
  }
  uint64_t length = 0;
  switch (top.shape[top.at]) {
    case 'S':
    case 'N':
      return pass_string();
    case 'L':
      if (!take_length(&length)) return false;
      break;
    case 'I':
      if (!take_length(&length)) return false;
      begin_module(length);
      break;
    case '4':
      skip_ = 4;
      break;
    case '8':
      skip_ = 8;
      break;
    case 'G':
      skip_ = 16;
      break;
    case 'D':
      if (!take_fixed(1, &length)) return false;
      if (length < 253) skip_ = length;  // above: not a number, and both infinities
      break;
    case 'n':
      return pass_list();
    case 'M':
      return pass_module();
    case 'A':
      return pass_array();
    case 'E':
      return pass_array_element();
  }
  ++top.at;
  return true;
}

bool RdbReader::pass_string() {
  constexpr uint64_t kElementWeight = 128;  // beside its bytes
  constexpr uint64_t kPackedWeight = 8;     // of a byte among packed elements
  Head head;
  if (!peek_string(available(), &head)) return false;
  Pass& top = passes_.back();
  const bool is_packed = top.shape[top.at++] == 'N';
  if (kept_ && head.plain > most_bytes_)
    give_up_keeping("with more than " + std::to_string(most_bytes_) + " bytes in one piece");
  if (kept_) kept_->weight += head.plain * (is_packed ? kPackedWeight : 1) + kElementWeight;
  consume(head.bytes);
  skip_ = head.body;
  return true;
}

bool RdbReader::pass_list() {
  Pass& top = passes_.back();
  const size_t front_bytes = kept_ ? kept_->bytes.size() : 0;
  uint64_t length = 0;
  if (!take_length(&length)) return false;
  if (kept_ && !kept_->front) {
    kept_->front = kept_->bytes.substr(0, front_bytes);
    kept_->bytes.clear();
  }
  const size_t open = top.at + 1;
  const size_t close = rdb_shape_end(top.shape, open);
  const std::string_view inner = top.shape.substr(open + 1, close - open - 1);
  const bool is_first = passes_.size() == 1 && top.shape.find('n') == top.at;
  top.at = close + 1;
  if (length > 0) passes_.push_back({inner, 0, length, is_first});
  return true;
}

void RdbReader::end_item() {
  Pass& top = passes_.back();
  const bool counts = top.can_be_cut && kept_;
  if (counts) ++kept_->items;
  if (--top.times == 0) return passes_.pop_back();
  top.at = 0;
  if (counts && kept_->weight >= piece_bytes_) yield_kept(/*is_last=*/false);
}

void RdbReader::end_pass() {
  state_ = State::kOpcode;
  if (kept_ && type_ == kFunctions) {
    Result<std::string> code = decode_rdb_string(kept_->bytes, most_bytes_);
    if (code.ok()) {
      entry_.library = *std::move(code);
    } else {
      failure_ = damaged(std::string(code.status().message()));
    }
    kept_.reset();
  }
  if (kept_) yield_kept(/*is_last=*/true);
  // Unless it is still kept, it wasn't yielded.
  if (!kept_ && !entry_.type.empty()) event_ = Event::kOther;
  kept_.reset();
}

void RdbReader::give_up_keeping(const std::string& why) {
  kept_.reset();
  entry_.type += " " + why;
  entry_.value = {};
  entry_.is_first = !has_yielded_piece_;
  entry_.is_last = true;
}

// A piece is read as a value that has only these items.
void RdbReader::yield_kept(bool is_last) {
  std::string body = std::exchange(kept_->bytes, {});
  if (kept_->front) {
    std::string front = *kept_->front;
    append_rdb_length(&front, std::exchange(kept_->items, 0));
    body.insert(0, front);
  }
  // A stream's names count with each entry, and its numbers as digits.
  const uint64_t max_bytes = 2 * most_bytes_ + 8 * std::exchange(kept_->weight, 0);
  Status read;
  entry_.value = {};
  if (is_rdb_stream(type_) && !is_last) {
    Result<StreamContent> nodes = read_rdb_stream_nodes(body, max_bytes);
    read = nodes.status();
    if (read.ok()) entry_.value = {ValueShape::kStream, {}, {}, *std::move(nodes)};
  } else {
    Result<ValueContent> value = read_rdb_value(type_, body, max_bytes, valkey_);
    read = value.status();
    if (read.ok()) entry_.value = *std::move(value);
  }
  if (read.is(StatusCode::kInvalidArgument))
    return give_up_keeping("with too many elements in one piece");
  if (!read.ok()) {
    failure_ = damaged("the key " + entry_.description() + ": " + std::string(read.message()));
    return;
  }
  entry_.is_first = !has_yielded_piece_;
  entry_.is_last = is_last;
  // A redis-server that had a fault once may have written keys without elements, and reads none.
  if (entry_.value.is_empty() && (entry_.is_first || !is_last)) return;
  has_yielded_piece_ = true;
  event_ = Event::kValue;
}

// array := count:length has_cursor:length [cursor:length] *(index:length kind:length value)
bool RdbReader::pass_array() {
  size_t count_bytes = 0;
  size_t flag_bytes = 0;
  uint64_t count = 0;
  uint64_t has_cursor = 0;
  if (!peek_length(available(), &count_bytes, &count) ||
      !peek_length(available().substr(count_bytes), &flag_bytes, &has_cursor))
    return false;
  consume(count_bytes + flag_bytes);
  ++passes_.back().at;
  if (count > 0) passes_.push_back({"LE", 0, count});
  if (has_cursor != 0) passes_.push_back({"L", 0, 1});
  return true;
}

bool RdbReader::pass_array_element() {
  constexpr std::string_view kKinds[] = {"S", "8", "8", "S"};
  uint64_t kind = 0;
  if (!take_length(&kind)) return false;
  if (kind >= std::size(kKinds)) {
    failure_ = damaged("an element of an array has an unknown type");
    return false;
  }
  ++passes_.back().at;
  passes_.push_back({kKinds[kind], 0, 1});
  return true;
}

void RdbReader::begin_module(uint64_t id) {
  entry_.module = module_type_name(id);
  std::string begun;
  append_rdb_length(&begun, id);
  if (type_ != kRdbModuleValue || !is_rdb_json(begun)) return;
  kept_ = Kept();
  kept_->bytes = std::move(begun);
}

// Part of a module's value, or its end.
bool RdbReader::pass_module() {
  uint64_t kind = 0;
  if (!take_length(&kind)) return false;
  constexpr std::string_view kParts[] = {"L", "L", "4", "8", "S"};
  if (kind == 0) {
    ++passes_.back().at;
  } else if (kind <= std::size(kParts)) {
    passes_.push_back({kParts[kind - 1], 0, 1});
  } else {
    failure_ = damaged("a part of a module's value has an unknown type");
    return false;
  }
  return true;
}

}  // namespace syntropy
