#include "server/services/lua/interpreter.h"

#include <algorithm>
#include <cassert>
#include <cstdlib>
#include <new>
#include <utility>

#include "server/services/lua/modules.h"
#include "server/services/lua/read_only.h"
#include "server/services/lua/replies.h"
#include "server/services/lua/string_table.h"

namespace syntropy {
namespace lua {
namespace {

constexpr size_t kKeptBytes = size_t{4} << 20;  // of garbage and of buffers, between scripts

// The first references of the registry. Scripts see the stand-ins of their globals.
enum Fixed : int {
  kEntry = 1,
  kErrorHandler,
  kScriptGlobals,
  kScriptStandIn,
  kFunctionGlobals,
  kFunctionStandIn,
  kLibraryGlobals,  // behind kFunctionStandIn while a library is loaded
};

void push_fixed(lua_State* lua, Fixed which) { lua_rawgeti(lua, LUA_REGISTRYINDEX, which); }
void set_fixed(lua_State* lua, Fixed which) { lua_rawseti(lua, LUA_REGISTRYINDEX, which); }

void* allocate(void* user, void* block, size_t old_bytes, size_t new_bytes) {
  LuaContext& context = *static_cast<LuaContext*>(user);
  const size_t used = context.used_bytes - old_bytes + new_bytes;
  void* moved = nullptr;
  if (new_bytes == 0) {
    std::free(block);
  } else {
    if (new_bytes <= old_bytes || (used <= context.limit_bytes && hold_memory(context, used))) {
      moved = block == nullptr ? std::malloc(new_bytes) : std::realloc(block, new_bytes);
    }
    if (moved == nullptr) {
      context.out_of_memory = context.out_of_memory || !context.stopped;
      context.stopped = true;
      return nullptr;
    }
  }
  context.used_bytes = used;
  return moved;
}

struct Job {
  void (*run)(const void* body);
  const void* body;
};

int enter(lua_State* lua) {
  const Job& job = *static_cast<const Job*>(lua_touserdata(lua, 1));
  job.run(job.body);
  return 0;
}

int handle_error(lua_State* lua) {
  note_place(lua, 1);
  if (lua_istable(lua, 1)) return 1;
  push_fixed(lua, kScriptGlobals);
  lua_getfield(lua, -1, "tostring");
  lua_pushvalue(lua, 1);
  lua_call(lua, 1, 1);
  push_plain_error(lua, view_at(lua, -1));
  return 1;
}

/// Pops the table `redis` into the globals below it, also under Valkey's name.
void add_redis(lua_State* lua) {
  make_read_only(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "server");
  lua_setfield(lua, -2, "redis");
}

/// From the sandbox on top, which stays.
void make_globals(lua_State* lua, Audience audience, Fixed globals, Fixed stand_in) {
  lua_newtable(lua);
  for (lua_pushnil(lua); lua_next(lua, -3) != 0;) lua_setfield(lua, -3, lua_tostring(lua, -2));
  push_redis(lua, audience);
  add_redis(lua);
  make_strict(lua);
  lua_pushvalue(lua, -1);
  make_read_only(lua);
  lua_pushvalue(lua, -1);
  set_fixed(lua, stand_in);
  lua_setfield(lua, -2, "_G");
  set_fixed(lua, globals);
}

int set_up(lua_State* lua) {
  check_string_table(lua);
  lua_pushcfunction(lua, enter);
  set_fixed(lua, kEntry);
  lua_pushcfunction(lua, handle_error);
  set_fixed(lua, kErrorHandler);
  push_sandbox(lua);
  make_globals(lua, Audience::kScript, kScriptGlobals, kScriptStandIn);
  make_globals(lua, Audience::kFunction, kFunctionGlobals, kFunctionStandIn);
  lua_newtable(lua);
  push_redis(lua, Audience::kLibrary);
  make_strict(lua);
  add_redis(lua);
  make_strict(lua);
  set_fixed(lua, kLibraryGlobals);
  return 0;
}

int reset_settings(lua_State* lua) {
  lua_gc(lua, LUA_GCSETPAUSE, LUAI_GCPAUSE);
  lua_gc(lua, LUA_GCSETSTEPMUL, LUAI_GCMUL);
  lua_gc(lua, LUA_GCRESTART, 0);
  push_fixed(lua, kScriptGlobals);
  lua_getfield(lua, -1, "cjson");
  const int cjson = lua_gettop(lua);
  lua_getfield(lua, cjson, "encode_keep_buffer");
  lua_pushboolean(lua, 0);
  lua_call(lua, 1, 0);
  push_cjson(lua);
  set_contents(lua, cjson);
  return 0;
}

void push_strings(lua_State* lua, std::span<const std::string_view> strings) {
  lua_createtable(lua, static_cast<int>(strings.size()), 0);
  int index = 0;
  for (const std::string_view string : strings) {
    push_view(lua, string);
    lua_rawseti(lua, -2, ++index);
  }
}

void set_arguments(lua_State* lua, std::span<const std::string_view> keys,
                   std::span<const std::string_view> args) {
  push_fixed(lua, kScriptGlobals);
  push_strings(lua, keys);
  lua_setfield(lua, -2, "KEYS");
  push_strings(lua, args);
  lua_setfield(lua, -2, "ARGV");
  lua_pop(lua, 1);
}

int collect(lua_State* lua) {
  set_arguments(lua, {}, {});
  // Each cycle halves Lua's buffer for concatenations.
  for (size_t before = SIZE_MAX; context_of(lua).used_bytes + kKeptBytes < before;) {
    before = context_of(lua).used_bytes;
    lua_gc(lua, LUA_GCCOLLECT, 0);
  }
  return 0;
}

/// For what is compiled from now on.
void use_globals(lua_State* lua, Fixed stand_in) {
  push_fixed(lua, stand_in);
  lua_replace(lua, LUA_GLOBALSINDEX);
}

void show_to_functions(lua_State* lua, Fixed globals) {
  push_fixed(lua, kFunctionStandIn);
  push_fixed(lua, globals);
  set_contents(lua, lua_gettop(lua) - 1);
  lua_pop(lua, 1);
}

}  // namespace
}  // namespace lua

Interpreter::Interpreter()
    : context_(std::make_unique<lua::LuaContext>()),
      lua_(lua_newstate(lua::allocate, context_.get())) {
  if (lua_ == nullptr || lua_cpcall(lua_, lua::set_up, nullptr) != 0) throw std::bad_alloc();
}

Interpreter::~Interpreter() { lua_close(lua_); }

size_t Interpreter::used_bytes() const { return context_->used_bytes; }

template <class Body>
ScriptEnd Interpreter::protect(const ScriptTerms& terms, const Body& body) {
  lua::LuaContext& context = *context_;
  context.host = &terms.host;
  context.limit_bytes = terms.memory_limit;
  context.held.emplace(terms.budget);
  context.unpaid_bytes = context.used_bytes;
  context.stopped = context.out_of_memory = context.muted = false;
  context.protocol = 2;
  context.place.clear();
  lua::seed_random(context, terms.seed);
  const auto hook = [](lua_State* lua, lua_Debug*) { lua::poll(lua); };
  lua_sethook(lua_, hook, LUA_MASKCOUNT, lua::kStepsPerPoll);

  lua::Job job{[](const void* erased) { (*static_cast<const Body*>(erased))(); }, &body};
  lua::push_fixed(lua_, lua::kEntry);
  lua_pushlightuserdata(lua_, &job);
  const bool returned = lua_pcall(lua_, 1, 0, 0) == 0;
  context.limit_bytes = SIZE_MAX;
  context.held.reset();
  if (!returned) fail("ERR ");
  lua_settop(lua_, 0);
  if (context.stopped) {
    end_.kind = context.out_of_memory ? ScriptEnd::Kind::kOutOfMemory : ScriptEnd::Kind::kStopped;
    end_.counted = false;
  }
  if (end_.kind != ScriptEnd::Kind::kDone) end_.place = context.place;
  tidy_up();
  return std::exchange(end_, {});
}

void Interpreter::tidy_up() {
  lua::LuaContext& context = *context_;
  context.host = nullptr;
  if (context.settings_changed) {
    context.settings_changed = lua_cpcall(lua_, lua::reset_settings, nullptr) != 0;
  }
  if (context.buffer.capacity() > lua::kKeptBytes) std::string().swap(context.buffer);
  if (unswept_bytes_ > lua::kKeptBytes ||
      context.used_bytes > 3 * collected_bytes_ + lua::kKeptBytes) {
    sweep();
  }
}

void Interpreter::sweep() {
  std::erase_if(compiled_, [this](const auto& entry) {
    if (!entry.first.expired()) return false;
    luaL_unref(lua_, LUA_REGISTRYINDEX, entry.second);
    return true;
  });
  if (lua_cpcall(lua_, lua::collect, nullptr) != 0) lua_pop(lua_, 1);
  unswept_bytes_ = 0;
  collected_bytes_ = context_->used_bytes;
}

// Takes the error on top.
bool Interpreter::fail(std::string_view prefix) {
  const bool is_table = lua_istable(lua_, -1);
  const bool has_text =
      is_table ? lua::push_field(lua_, "err", LUA_TSTRING) : lua_isstring(lua_, -1) != 0;
  const char* const text = has_text ? lua_tostring(lua_, -1) : "ERR unknown error";
  end_.kind = ScriptEnd::Kind::kError;
  end_.error.assign(prefix).append(text);
  return false;
}

template <class Source>
bool Interpreter::push_known(const std::shared_ptr<Source>& source) {
  const auto found = compiled_.find(source);
  if (found == compiled_.end()) return false;
  lua_rawgeti(lua_, LUA_REGISTRYINDEX, found->second);
  return true;
}

template <class Source>
void Interpreter::remember(const std::shared_ptr<Source>& source) {
  lua_pushvalue(lua_, -1);
  const int reference = luaL_ref(lua_, LUA_REGISTRYINDEX);
  assert(reference > lua::kLibraryGlobals);
  compiled_.emplace(source, reference);
  unswept_bytes_ += sizeof(Source) + source->code.size();
}

bool Interpreter::push_script(const std::shared_ptr<const Script>& script) {
  lua::use_globals(lua_, lua::kScriptStandIn);
  if (push_known(script)) return true;
  if (!lua::load_text(lua_, without_shebang(script->code), "@user_script")) {
    return fail("ERR Error compiling script (new function): ");
  }
  remember(script);
  return true;
}

bool Interpreter::push_callbacks(std::string_view code, std::vector<Library::Function>* functions) {
  lua_newtable(lua_);
  lua_pushvalue(lua_, -1);
  lua_setfield(lua_, LUA_REGISTRYINDEX, lua::kCallbacks);
  if (!lua::load_text(lua_, without_shebang(code), "@user_function")) {
    return fail("ERR Error compiling function: ");
  }
  lua::show_to_functions(lua_, lua::kLibraryGlobals);
  context_->registered = functions;
  const bool loaded = lua_pcall(lua_, 0, 0, 0) == 0;
  context_->registered = nullptr;
  lua::show_to_functions(lua_, lua::kFunctionGlobals);
  return loaded || fail(lua_istable(lua_, -1) ? "ERR Error registering functions: "
                                              : "ERR Error registering functions: ERR ");
}

void Interpreter::call(int arguments, ReplyWriter& reply) {
  lua::push_fixed(lua_, lua::kErrorHandler);
  lua_replace(lua_, 1);
  const bool returned = lua_pcall(lua_, arguments, 1, 1) == 0;
  if (context_->stopped) return;
  const bool is_table = lua_istable(lua_, -1);
  if (is_table && lua::push_field(lua_, lua::kCountedField, LUA_TBOOLEAN)) {
    end_.counted = true;
    lua_pop(lua_, 1);
  }
  if (returned) return lua::write_reply(lua_, reply);
  fail(is_table ? "" : "ERR ");
}

ScriptEnd Interpreter::compile(const std::shared_ptr<const Script>& script,
                               const ScriptTerms& terms) {
  return protect(terms, [&] { push_script(script); });
}

ScriptEnd Interpreter::load(const std::shared_ptr<Library>& library, const ScriptTerms& terms) {
  assert(library->functions.empty());
  return protect(terms, [&] {
    lua::use_globals(lua_, lua::kFunctionStandIn);
    if (push_callbacks(library->code, &library->functions)) remember(library);
  });
}

ScriptEnd Interpreter::run(const std::shared_ptr<const Script>& script, const ScriptTerms& terms,
                           ReplyWriter& reply) {
  const size_t mark = reply.size();
  ScriptEnd end = protect(terms, [&] {
    if (!push_script(script)) return;
    lua::set_arguments(lua_, terms.keys, terms.args);
    call(0, reply);
  });
  if (end.kind != ScriptEnd::Kind::kDone) reply.truncate(mark);
  return end;
}

ScriptEnd Interpreter::run(const std::shared_ptr<const Library>& library, std::string_view function,
                           const ScriptTerms& terms, ReplyWriter& reply) {
  const size_t mark = reply.size();
  std::vector<Library::Function> functions;
  ScriptEnd end = protect(terms, [&] {
    lua::use_globals(lua_, lua::kFunctionStandIn);
    if (!push_known(library)) {
      context_->muted = true;  // it has logged when it was loaded first
      if (!push_callbacks(library->code, &functions)) return;
      context_->muted = false;
      remember(library);
    }
    lua::push_view(lua_, function);
    lua_rawget(lua_, -2);
    lua::push_strings(lua_, terms.keys);
    lua::push_strings(lua_, terms.args);
    call(2, reply);
  });
  if (end.kind != ScriptEnd::Kind::kDone) reply.truncate(mark);
  return end;
}

}  // namespace syntropy
