#include "server/services/lua/replies.h"

#include <algorithm>
#include <cassert>
#include <cstdlib>

#include "storage/base/text.h"

namespace syntropy::lua {
namespace {

std::string_view take_line(std::string_view* rest, size_t bytes) {
  assert(bytes <= rest->size() && rest->size() - bytes >= 2);
  const std::string_view line = rest->substr(0, bytes);
  rest->remove_prefix(bytes + 2);
  return line;
}

/// Replaces the value on top by {name = value}.
void wrap_in_table(lua_State* lua, const char* name) {
  lua_createtable(lua, 0, 1);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, name);
}

void push_aggregate(lua_State* lua, char type, int count, std::string_view* rest) {
  luaL_checkstack(lua, 6, "reply is nested too deeply");
  const bool is_array = type != '%' && type != '~';
  lua_createtable(lua, is_array ? count : 0, 0);
  for (int i = 1; i <= count; ++i) {
    push_reply(lua, rest);
    if (is_array) {
      lua_rawseti(lua, -2, i);
      continue;
    }
    if (type == '%') {
      push_reply(lua, rest);
    } else {
      lua_pushboolean(lua, 1);
    }
    lua_rawset(lua, -3);
  }
  if (!is_array) wrap_in_table(lua, type == '%' ? "map" : "set");
}

void push_counted(lua_State* lua, char type, int64_t number, std::string_view* rest) {
  if (type == ':') return lua_pushnumber(lua, static_cast<double>(number));
  if (number < 0) return lua_pushboolean(lua, 0);
  if (type != '$' && type != '=') return push_aggregate(lua, type, static_cast<int>(number), rest);
  const std::string_view text = take_line(rest, static_cast<size_t>(number));
  if (type == '$') return push_view(lua, text);
  lua_createtable(lua, 0, 2);
  set_string(lua, "string", text.substr(4));
  set_string(lua, "format", text.substr(0, 3));
  wrap_in_table(lua, "verbatim_string");
}

class ValueWriter {
 public:
  ValueWriter(lua_State* lua, ReplyWriter& reply)
      : lua_(lua), reply_(reply), begin_(reply.size()) {}

  /// Writes the value on top, and pops it.
  void write(int depth) {
    const int below = lua_gettop(lua_) - 1;
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) {
      reply_.bulk(view_at(lua_, -1));
    } else if (type == LUA_TNUMBER) {
      reply_.integer(truncated(lua_tonumber(lua_, -1)));
    } else if (type == LUA_TBOOLEAN && context_of(lua_).protocol == 3) {
      reply_.boolean(lua_toboolean(lua_, -1) != 0);
    } else if (type == LUA_TBOOLEAN && lua_toboolean(lua_, -1) != 0) {
      reply_.integer(1);
    } else if (type == LUA_TTABLE) {
      table(depth);
    } else {
      reply_.null();
    }
    lua_settop(lua_, below);
  }

 private:
  void element(int depth) {
    step(lua_);
    // The writer itself charges the budget.
    const size_t bytes = context_of(lua_).used_bytes + reply_.size() - begin_;
    if (reply_.is_over_budget() || bytes > context_of(lua_).limit_bytes) stop_for_memory(lua_);
    write(depth + 1);
  }

  std::string_view one_line() {
    std::string& line = context_of(lua_).buffer;
    line = lua_tostring(lua_, -1);
    std::replace_if(
        line.begin(), line.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
    return line;
  }

  void table(int depth) {
    if (depth >= kMostDepth || lua_checkstack(lua_, 6) == 0) {
      return reply_.error("ERR reached lua stack limit");
    }
    if (push_field(lua_, "err", LUA_TSTRING)) return reply_.error(lua_tostring(lua_, -1));
    if (push_field(lua_, "ok", LUA_TSTRING)) return reply_.simple_string(one_line());
    if (push_field(lua_, "double", LUA_TNUMBER)) return reply_.double_value(lua_tonumber(lua_, -1));
    if (push_field(lua_, "big_number", LUA_TSTRING)) return reply_.big_number(one_line());
    if (verbatim()) return;
    if (push_field(lua_, "map", LUA_TTABLE)) return keys(/*with_values=*/true, depth);
    if (push_field(lua_, "set", LUA_TTABLE)) return keys(/*with_values=*/false, depth);
    int count = 0;
    for (lua_rawgeti(lua_, -1, 1); !lua_isnil(lua_, -1); lua_rawgeti(lua_, -1, count + 1)) {
      lua_pop(lua_, 1);
      ++count;
    }
    reply_.array(static_cast<size_t>(count));
    for (int i = 1; i <= count; ++i) {
      lua_rawgeti(lua_, -2, i);
      element(depth);
    }
  }

  bool verbatim() {
    const int top = lua_gettop(lua_);
    if (push_field(lua_, "verbatim_string", LUA_TTABLE) &&
        push_field(lua_, "format", LUA_TSTRING)) {
      std::array<char, 3> format = {' ', ' ', ' '};
      view_at(lua_, -1).copy(format.data(), format.size());
      lua_pop(lua_, 1);
      if (push_field(lua_, "string", LUA_TSTRING)) {
        reply_.verbatim({format.data(), format.size()}, view_at(lua_, -1));
        return true;
      }
    }
    lua_settop(lua_, top);
    return false;
  }

  void keys(bool with_values, int depth) {
    size_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) ++count;
    if (with_values) {
      reply_.map(count);
    } else {
      reply_.set(count);
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1), --count) {
      lua_pushvalue(lua_, -2);
      element(depth);
      if (!with_values) continue;
      lua_pushvalue(lua_, -1);
      element(depth);
    }
    // The collector may have taken some from a weak table meanwhile.
    for (count *= with_values ? 2 : 1; count != 0; --count) reply_.null();
  }

  lua_State* lua_;
  ReplyWriter& reply_;
  const size_t begin_;
};

}  // namespace

void push_reply(lua_State* lua, std::string_view* rest) {
  std::string_view line = take_line(rest, rest->find('\r'));
  const char type = line.front();
  line.remove_prefix(1);
  switch (type) {
    case '+':
    case '(':
      lua_createtable(lua, 0, 1);
      return set_string(lua, type == '+' ? "ok" : "big_number", line);
    case '-':
      push_error(lua, line);
      lua_pushboolean(lua, 1);
      return lua_setfield(lua, -2, kCountedField);
    case '_':
      return lua_pushnil(lua);
    case '#':
      return lua_pushboolean(lua, line == "t");
    case ',':
      lua_pushnumber(lua, std::strtod(line.data(), nullptr));  // ends at the CR
      return wrap_in_table(lua, "double");
    default:
      return push_counted(lua, type, leading_number<int64_t>(line), rest);
  }
}

void write_reply(lua_State* lua, ReplyWriter& reply) { ValueWriter(lua, reply).write(0); }

}  // namespace syntropy::lua
