// cmsgpack: Lua values to MessagePack and back, with the choices that Redis 7.0 makes. Numbers take
// their shortest form. A table with the keys 1..n is an array, any other a map. The types "bin" and
// "ext" are refused.
//
// Check: {1, "a", {b = 1.5}} is 93 01 A1 61 81 A1 62 CA 3F C0 00 00.
#include <bit>
#include <cfloat>
#include <climits>
#include <cmath>

#include "server/services/lua/modules.h"

namespace syntropy::lua {
namespace {

constexpr int kMostPackedDepth = 16;  // a table below that is packed as nil

// Of each run of tags the first; each further one has twice as many bytes behind it.
enum Tag : uint8_t {
  kFixMap = 0x80,
  kFixArray = 0x90,
  kFixString = 0xA0,
  kNil = 0xC0,
  kFalse = 0xC2,
  kTrue = 0xC3,
  kFloat32 = 0xCA,
  kFloat64 = 0xCB,
  kUint8 = 0xCC,
  kInt8 = 0xD0,
  kString8 = 0xD9,
  kArray16 = 0xDC,
  kMap16 = 0xDE,
  kFixNegative = 0xE0,
};

class Packer {
 public:
  Packer(lua_State* lua, std::string* out) : lua_(lua), out_(*out) {}

  /// Appends the value on top, and pops it.
  void pack(int depth) {
    step(lua_);
    const int type = lua_type(lua_, -1);
    need_memory(lua_, out_.size() + (type == LUA_TSTRING ? lua_objlen(lua_, -1) : 0));
    if (type == LUA_TSTRING) {
      string(view_at(lua_, -1));
    } else if (type == LUA_TNUMBER) {
      number(lua_tonumber(lua_, -1));
    } else if (type == LUA_TBOOLEAN) {
      put(lua_toboolean(lua_, -1) != 0 ? kTrue : kFalse);
    } else if (type == LUA_TTABLE && depth < kMostPackedDepth) {
      table(depth);
    } else {
      put(kNil);
    }
    lua_pop(lua_, 1);
  }

 private:
  void put(uint64_t tag, uint64_t value = 0, unsigned bytes = 0) {
    out_.push_back(static_cast<char>(tag));
    while (bytes-- != 0) out_.push_back(static_cast<char>(value >> (8 * bytes)));
  }

  /// With the first tag of the run that has room for the bits of `span`.
  void put_shortest(unsigned tag, unsigned bytes, uint64_t value, uint64_t span) {
    for (; bytes < 8 && span >> (8 * bytes) != 0; bytes *= 2) ++tag;
    put(tag, value, bytes);
  }

  void string(std::string_view text) {
    if (text.size() < 32) {
      put(kFixString + text.size());
    } else {
      put_shortest(kString8, 1, text.size(), text.size());
    }
    out_.append(text);
  }

  void number(double value) {
    const int64_t whole = truncated(value);
    if (static_cast<double>(whole) == value) {
      const auto bits = static_cast<uint64_t>(whole);
      if (whole >= -32 && whole < 128) return put(bits);
      if (whole > 0) return put_shortest(kUint8, 1, bits, bits);
      return put_shortest(kInt8, 1, bits, ~bits << 1);
    }
    const auto single = static_cast<float>(value);
    if (single == value) return put(kFloat32, std::bit_cast<uint32_t>(single), 4);
    put(kFloat64, std::bit_cast<uint64_t>(value), 8);
  }

  void table(int depth) {
    luaL_checkstack(lua_, 4, "excessive nesting");
    uint64_t count = 0;
    double last = 0;  // infinite if a key is no index
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      last = key >= 1 && key == std::floor(key) ? std::fmax(last, key) : HUGE_VAL;
      ++count;
    }
    const bool is_array = last == static_cast<double>(count);
    if (count < 16) {
      put((is_array ? kFixArray : kFixMap) + count);
    } else {
      put_shortest(is_array ? kArray16 : kMap16, 2, count, count);
    }
    if (is_array) {
      for (uint64_t i = 1; i <= count; ++i) {
        lua_rawgeti(lua_, -1, static_cast<int>(i));
        pack(depth + 1);
      }
      return;
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pushvalue(lua_, -2);
      pack(depth + 1);
      pack(depth + 1);
    }
  }

  lua_State* lua_;
  std::string& out_;
};

class Unpacker {
 public:
  Unpacker(lua_State* lua, std::string_view bytes) : lua_(lua), rest_(bytes) {}

  size_t left() const { return rest_.size(); }

  /// Pushes the next value.
  void unpack(int depth) {
    if (depth > kMostDepth) luaL_error(lua_, "Too many nested tables in input.");
    luaL_checkstack(lua_, 4,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    const auto tag = static_cast<unsigned>(take_number(1));
    const auto is_in = [tag](unsigned first, unsigned count) { return tag - first < count; };
    if (tag < kFixMap || tag >= kFixNegative) return push_signed(tag, 1);
    if (is_in(kFixMap, 16)) return map(tag - kFixMap, depth);
    if (is_in(kFixArray, 16)) return array(tag - kFixArray, depth);
    if (is_in(kFixString, 32)) return push_view(lua_, take(tag - kFixString));
    if (is_in(kMap16, 2)) return map(take_number(2U << (tag - kMap16)), depth);
    if (is_in(kArray16, 2)) return array(take_number(2U << (tag - kArray16)), depth);
    if (is_in(kString8, 3)) return push_view(lua_, take(take_number(1U << (tag - kString8))));
    if (is_in(kUint8, 4)) return push_signed(take_number(1U << (tag - kUint8)), 8);
    if (is_in(kInt8, 4)) return push_signed(take_number(1U << (tag - kInt8)), 1U << (tag - kInt8));
    if (is_in(kFalse, 2)) return lua_pushboolean(lua_, tag == kTrue);
    if (tag == kNil) return lua_pushnil(lua_);
    if (tag == kFloat64) return lua_pushnumber(lua_, std::bit_cast<double>(take_number(8)));
    if (tag != kFloat32) luaL_error(lua_, "Bad data format in input.");
    lua_pushnumber(lua_, std::bit_cast<float>(static_cast<uint32_t>(take_number(4))));
  }

 private:
  std::string_view take(uint64_t bytes) {
    if (bytes > rest_.size()) luaL_error(lua_, "Missing bytes in input.");
    const std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }

  uint64_t take_number(unsigned bytes) {
    uint64_t number = 0;
    for (const char byte : take(bytes)) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }

  void push_signed(uint64_t bits, unsigned bytes) {
    const unsigned unused = 64 - 8 * bytes;
    lua_pushnumber(lua_, static_cast<double>(static_cast<int64_t>(bits << unused) >> unused));
  }

  // Tables grow with what is there, never by what the input announces.
  void array(uint64_t count, int depth) {
    lua_newtable(lua_);
    for (uint64_t i = 1; i <= count; ++i) {
      unpack(depth + 1);
      lua_rawseti(lua_, -2, static_cast<int>(i));
    }
  }

  void map(uint64_t count, int depth) {
    lua_newtable(lua_);
    for (uint64_t i = 0; i < count; ++i) {
      unpack(depth + 1);
      unpack(depth + 1);
      lua_rawset(lua_, -3);
    }
  }

  lua_State* lua_;
  std::string_view rest_;
};

int pack_values(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) return luaL_argerror(lua, 0, "MessagePack pack needs input.");
  std::string& out = context_of(lua).buffer;
  out.clear();
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    Packer(lua, &out).pack(0);
  }
  push_view(lua, out);
  return 1;
}

// If both are 0, returns all values. Otherwise the next offset comes first; -1 at the end.
int unpack_values(lua_State* lua, int limit, int offset) {
  const std::string_view bytes = check_view(lua, 1);
  const auto size = static_cast<int>(bytes.size());
  if (offset < 0 || limit < 0) {
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", offset,
                      size);
  }
  if (offset > size) {
    return luaL_error(lua, "Start offset %d greater than input length %d.", offset, size);
  }
  lua_settop(lua, 1);
  const bool all = limit == 0 && offset == 0;
  Unpacker unpacker(lua, bytes.substr(static_cast<size_t>(offset)));
  for (int i = 0; unpacker.left() != 0 && (all || i < limit); ++i) unpacker.unpack(0);
  if (!all) {
    lua_pushinteger(lua, unpacker.left() == 0 ? -1 : size - static_cast<int>(unpacker.left()));
    lua_insert(lua, 2);
  }
  return lua_gettop(lua) - 1;
}

int unpack_all(lua_State* lua) { return unpack_values(lua, 0, 0); }

int unpack_one(lua_State* lua) { return unpack_values(lua, 1, luaL_optint(lua, 2, 0)); }

int unpack_limit(lua_State* lua) {
  const int limit = luaL_checkint(lua, 2);
  return unpack_values(lua, limit, luaL_optint(lua, 3, 0));
}

}  // namespace

void push_cmsgpack(lua_State* lua) {
  lua_newtable(lua);
  set_function(lua, "pack", pack_values);
  set_function(lua, "unpack", unpack_all);
  set_function(lua, "unpack_one", unpack_one);
  set_function(lua, "unpack_limit", unpack_limit);
  set_string(lua, "_NAME", "cmsgpack");
  set_string(lua, "_VERSION", "lua-cmsgpack 0.4.0");  // the one that this behaves as
}

}  // namespace syntropy::lua
