#include "server/protocol/rdb/rdb_shapes.h"

namespace syntropy {
namespace {

struct Shape {
  uint8_t type;
  std::string_view shape;
};

constexpr std::string_view kStream7 = "n{SN}LLLLLLLLn{SLLLn{G8L}n{S8n{G}}}";
constexpr Shape kShapes[] = {
    {0, "S"},                               // string
    {1, "n{S}"},                            // list
    {2, "n{S}"},                            // set
    {3, "n{SD}"},                           // sorted set
    {4, "n{SS}"},                           // hash
    {5, "n{S8}"},                           // sorted set
    {7, "IM"},                              // module value
    {9, "S"},                               // hash: zipmap
    {10, "S"},                              // list: ziplist
    {11, "S"},                              // set: intset
    {12, "S"},                              // sorted set: ziplist
    {13, "S"},                              // hash: ziplist
    {14, "n{N}"},                           // list of ziplists
    {15, "n{SN}LLLn{SLLn{G8L}n{S8n{G}}}"},  // stream
    {16, "S"},                              // hash: listpack
    {17, "S"},                              // sorted set: listpack
    {18, "n{LN}"},                          // list of listpacks
    {19, kStream7},
    {20, "S"},  // set: listpack
    {21, "n{SN}LLLLLLLLn{SLLLn{G8L}n{S88n{G}}}"},
    {22, "n{LSS}"},   // hash whose fields expire, as release candidates of Redis 7.4 wrote it
    {23, "S"},        // the same: listpack
    {24, "8n{LSS}"},  // hash whose fields expire
    {25, "8S"},       // the same: listpack
    {26, "n{SN}LLLLLLLLn{SLLLn{G8L}n{S88n{G}}}LLn{Sn{SLL}}LL"},  // stream
    {27, "n{SN}LLLLLLLLn{SLLLn{G8L}n{S88n{G}}n{G}}LLn{Sn{SLL}}LL"},
    {28, "A"},  // array
};

constexpr uint8_t kFirstTypeOfItsOwn = 22;  // from here on Valkey and Redis mean different things
constexpr Shape kValkeyShape = {22, "n{SS8}"};  // hash whose fields expire

}  // namespace

std::optional<std::string_view> rdb_shape_of(uint8_t type, bool valkey) {
  if (valkey && type == kValkeyShape.type) return kValkeyShape.shape;
  if (valkey && type >= kFirstTypeOfItsOwn) return std::nullopt;
  for (const Shape& shape : kShapes) {
    if (shape.type == type) return shape.shape;
  }
  return std::nullopt;
}

size_t rdb_shape_end(std::string_view shape, size_t open) {
  size_t depth = 0;
  for (size_t at = open; at < shape.size(); ++at) {
    if (shape[at] == '{') ++depth;
    if (shape[at] == '}' && --depth == 0) return at;
  }
  return shape.size();
}

}  // namespace syntropy
