# Lua 5.1 as Redis gives it to scripts. It knows no store and no command.
syntropy_library(
  syntropy_lua
  SOURCES
    interpreter.cc
    json.cc
    lua_context.cc
    msgpack.cc
    pattern_cost.cc
    read_only.cc
    redis_table.cc
    registration.cc
    replies.cc
    sandbox.cc
    script.cc
    string_table.cc
    struct_pack.cc
  LINK syntropy_protocol syntropy::lua syntropy::xxhash OpenSSL::Crypto)
syntropy_lump(syntropy_lua 16)
