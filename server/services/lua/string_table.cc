#include "server/services/lua/string_table.h"

#include <xxhash.h>

#include <cassert>
#include <cstdint>
#include <lua.hpp>
#include <string_view>

static_assert(LUA_VERSION_NUM == 501);

namespace syntropy::lua {

/// What Lua puts before the bytes of a string.
struct StringHeader {
  StringHeader* next;  // in its chain
  uint8_t type;
  uint8_t colour;
  uint8_t keyword;
  uint32_t hash;
  size_t size;

  std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

/// Lua's own function. Null with a shared Lua library.
[[gnu::weak]] StringHeader* intern_by_sample(lua_State* lua, const char* data,
                                             size_t size) __asm__("__real_luaS_newlstr");
/// What Lua calls instead.
StringHeader* intern(lua_State* lua, const char* data, size_t size) __asm__("__wrap_luaS_newlstr");

namespace {

constexpr size_t kMinSampledBytes = 32;  // Lua hashes all bytes of a shorter string
constexpr size_t kMaxOrderedBytes = 1024;
constexpr uint8_t kWhites = 3;  // two bits: in turn, one marks what is new and one what is garbage

/// The first fields of what all coroutines of a state share.
struct SharedFields {
  StringHeader** chains;
  uint32_t strings;
  int chain_count;  // a power of two
  lua_Alloc allocate;
  void* allocator_data;
  uint8_t current_white;

  StringHeader** chain_of(uint32_t hash) const {
    return &chains[hash & static_cast<uint32_t>(chain_count - 1)];
  }
};

/// The first fields of a lua_State.
struct CoroutineFields {
  void* next;
  uint8_t type;
  uint8_t colour;
  uint8_t status;
  void* top;
  void* base;
  SharedFields* shared;
};

const SharedFields& shared_fields(lua_State* lua) {
  return *reinterpret_cast<const CoroutineFields*>(lua)->shared;
}

// The hash decides in which order pairs() and cjson.encode() give the keys of a table. So what may be
// a key gets the shift-add-xor hash that it has in Redis. Longer strings get a faster one.
uint32_t whole_hash(std::string_view text) {
  if (text.size() > kMaxOrderedBytes) {
    return static_cast<uint32_t>(XXH3_64bits(text.data(), text.size()));
  }
  auto hash = static_cast<uint32_t>(text.size());
  for (auto byte = text.rbegin(); byte != text.rend(); ++byte) {
    hash ^= (hash << 5) + (hash >> 2) + static_cast<uint8_t>(*byte);
  }
  return hash;
}

void move_to_chain(const SharedFields& shared, StringHeader* string, uint32_t hash) {
  StringHeader** link = shared.chain_of(string->hash);
  while (*link != string) link = &(*link)->next;
  *link = string->next;
  string->hash = hash;
  string->next = *shared.chain_of(hash);
  *shared.chain_of(hash) = string;
}

}  // namespace

StringHeader* intern(lua_State* lua, const char* data, size_t size) {
  if (size < kMinSampledBytes) return intern_by_sample(lua, data, size);
  const std::string_view text(data, size);
  const uint32_t hash = whole_hash(text);
  const SharedFields& shared = shared_fields(lua);
  for (StringHeader* known = *shared.chain_of(hash); known != nullptr; known = known->next) {
    if (known->hash != hash || known->text() != text) continue;
    // Garbage that the collector has yet to free is in use again.
    const bool is_garbage = (known->colour & kWhites & ~shared.current_white) != 0;
    if (is_garbage) known->colour ^= kWhites;
    return known;
  }
  StringHeader* const made = intern_by_sample(lua, data, size);
  move_to_chain(shared, made, hash);
  return made;
}

bool hashes_whole_strings() { return &intern_by_sample != nullptr; }

void check_string_table(lua_State* lua) {
  if (!hashes_whole_strings()) return;
  const SharedFields& shared = shared_fields(lua);
  void* allocator_data = nullptr;
  const lua_Alloc allocate = lua_getallocf(lua, &allocator_data);
  assert(shared.allocate == allocate && shared.allocator_data == allocator_data);
  for (const std::string_view text : {"short", "a string of which Lua would hash only a part"}) {
    lua_pushlstring(lua, text.data(), text.size());
    const StringHeader& header = reinterpret_cast<const StringHeader*>(lua_tostring(lua, -1))[-1];
    assert(header.type == LUA_TSTRING && header.text() == text && header.hash == whole_hash(text));
    lua_pop(lua, 1);
  }
}

}  // namespace syntropy::lua
