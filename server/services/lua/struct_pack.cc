// struct: Lua values to the bytes of C structures and back. A format is a run of:
//
//   > <          big or little endian          !n     align to at most n bytes
//   b h l in     signed: 1, 2, 8, n bytes      B H L T In   unsigned
//   f d          float, double                 x      a zero byte
//   cn           n bytes; c0: all of the string, or as many as the number before it says
//   s            a string with a zero behind it
//
// Check: struct.pack(">Hc0", 2, "ab") is 00 02 61 62.
#include <algorithm>
#include <bit>
#include <cctype>
#include <climits>

#include "server/services/lua/modules.h"

namespace syntropy::lua {
namespace {

class Format {
 public:
  struct Field {
    char letter = 0;  // 0: the format has ended
    size_t bytes = 0;
  };

  /// Of the first argument.
  explicit Format(lua_State* lua) : lua_(lua), next_(luaL_checkstring(lua, 1)) {}

  Field next() {
    while (*next_ != '\0') {
      const char letter = *next_++;
      if (letter == '<' || letter == '>') {
        is_big_ = letter == '>';
      } else if (letter == '!') {
        alignment_ = number(8);
        if (!std::has_single_bit(alignment_)) {
          luaL_error(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
        }
      } else if (letter != ' ') {
        return {letter, bytes_of(letter)};
      }
    }
    return {};
  }

  /// Bytes between `offset` and the field.
  size_t padding(const Field& field, size_t offset) const {
    if (field.bytes == 0 || field.letter == 'c') return 0;
    const size_t unit = std::min(field.bytes, alignment_);
    return (unit - (offset & (unit - 1))) & (unit - 1);
  }

  /// How far byte `i` of a number is shifted. It may be beyond 64 bits.
  size_t shift(const Field& field, size_t i) const {
    return 8 * (is_big_ ? field.bytes - 1 - i : i);
  }

 private:
  size_t bytes_of(char letter) {
    constexpr int kMostIntegerBytes = 32;
    constexpr std::string_view kFixed = "sxbBhHfdlLT";
    constexpr std::array<uint8_t, kFixed.size()> kBytes = {0, 1, 1, 1, 2, 2, 4, 8, 8, 8, 8};
    if (const size_t at = kFixed.find(letter); at != kFixed.npos) return kBytes[at];
    if (letter == 'c') return number(1);
    if (letter != 'i' && letter != 'I') {
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", letter));
    }
    const size_t bytes = number(4);
    if (bytes > kMostIntegerBytes) {
      luaL_error(lua_, "integral size %d is larger than limit of %d", static_cast<int>(bytes),
                 kMostIntegerBytes);
    }
    return bytes;
  }

  size_t number(size_t otherwise) {
    const char* const begin = next_;
    size_t value = 0;
    for (; *next_ >= '0' && *next_ <= '9'; ++next_) {
      value = 10 * value + static_cast<size_t>(*next_ - '0');
      if (value > INT_MAX) luaL_error(lua_, "integral size overflow");
    }
    return next_ == begin ? otherwise : value;
  }

  lua_State* lua_;
  const char* next_;
  bool is_big_ = std::endian::native == std::endian::big;
  size_t alignment_ = 1;
};

uint64_t bits_of(char letter, double number) {
  if (letter == 'f') return std::bit_cast<uint32_t>(static_cast<float>(number));
  if (letter == 'd') return std::bit_cast<uint64_t>(number);
  if (number >= 0x1p64) return 0;
  return number >= 0 ? static_cast<uint64_t>(number) : static_cast<uint64_t>(truncated(number));
}

double number_of(const Format& format, const Format::Field& field, std::string_view bytes) {
  uint64_t bits = 0;
  for (size_t i = 0; i < field.bytes; ++i) {
    const size_t shift = format.shift(field, i);
    if (shift < 64) bits |= uint64_t{static_cast<uint8_t>(bytes[i])} << shift;
  }
  if (field.letter == 'f') return std::bit_cast<float>(static_cast<uint32_t>(bits));
  if (field.letter == 'd') return std::bit_cast<double>(bits);
  if (std::isupper(field.letter) != 0) return static_cast<double>(bits);
  const size_t unused = 64 - 8 * std::clamp<size_t>(field.bytes, 1, 8);
  return static_cast<double>(static_cast<int64_t>(bits << unused) >> unused);
}

int pack_struct(lua_State* lua) {
  Format format(lua);
  std::string& out = context_of(lua).buffer;
  out.clear();
  lua_pushnil(lua);  // what an error calls a missing argument
  int argument = 2;
  for (Format::Field field = format.next(); field.letter != 0; field = format.next()) {
    out.append(format.padding(field, out.size()), '\0');
    if (field.letter == 'c' || field.letter == 's') {
      const std::string_view text = check_view(lua, argument++);
      luaL_argcheck(lua, text.size() >= field.bytes, argument, "string too short");
      need_memory(lua, out.size() + text.size());
      out.append(field.bytes == 0 ? text : text.substr(0, field.bytes));
      if (field.letter == 's') out.push_back('\0');
      continue;
    }
    const uint64_t bits =
        field.letter == 'x' ? 0 : bits_of(field.letter, luaL_checknumber(lua, argument++));
    for (size_t i = 0; i < field.bytes; ++i) {
      const size_t shift = format.shift(field, i);
      out.push_back(static_cast<char>(shift < 64 ? bits >> shift : 0));
    }
  }
  push_view(lua, out);
  return 1;
}

int unpack_struct(lua_State* lua) {
  constexpr int kArguments = 2;
  Format format(lua);
  const std::string_view data = check_view(lua, 2);
  const lua_Integer position = luaL_optinteger(lua, 3, 1);
  luaL_argcheck(lua, position != 0, 3, "offset must be 1 or greater");
  lua_settop(lua, kArguments);
  size_t at = static_cast<size_t>(position) - 1;
  for (Format::Field field = format.next(); field.letter != 0; field = format.next()) {
    luaL_checkstack(lua, 2, "too many results");
    at += format.padding(field, at);
    if (field.letter == 'c' && field.bytes == 0) {
      if (lua_gettop(lua) == kArguments || lua_isnumber(lua, -1) == 0) {
        return luaL_error(lua, "format 'c0' needs a previous size");
      }
      field.bytes = static_cast<size_t>(truncated(lua_tonumber(lua, -1)));
      lua_pop(lua, 1);
    }
    if (at > data.size() || field.bytes > data.size() - at) {
      return luaL_argerror(lua, 2, "data string too short");
    }
    if (field.letter == 's') {
      const size_t end = data.find('\0', at);
      if (end == data.npos) return luaL_error(lua, "unfinished string in data");
      push_view(lua, data.substr(at, end - at));
      at = end + 1;
    } else if (field.letter == 'c') {
      push_view(lua, data.substr(at, field.bytes));
    } else if (field.letter != 'x') {
      lua_pushnumber(lua, number_of(format, field, data.substr(at)));
    }
    at += field.bytes;
  }
  lua_pushnumber(lua, static_cast<double>(at + 1));
  return lua_gettop(lua) - kArguments;
}

int size_of_struct(lua_State* lua) {
  Format format(lua);
  size_t bytes = 0;
  for (Format::Field field = format.next(); field.letter != 0; field = format.next()) {
    luaL_argcheck(lua, field.letter != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(lua, field.letter != 'c' || field.bytes != 0, 1, "option 'c0' has no fixed size");
    bytes += format.padding(field, bytes) + field.bytes;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(bytes));
  return 1;
}

}  // namespace

void push_struct(lua_State* lua) {
  lua_newtable(lua);
  set_function(lua, "pack", pack_struct);
  set_function(lua, "unpack", unpack_struct);
  set_function(lua, "size", size_of_struct);
}

}  // namespace syntropy::lua
