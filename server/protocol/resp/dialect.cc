#include "server/protocol/resp/dialect.h"

#include <atomic>

namespace syntropy {
namespace {

std::atomic<Dialect> process_dialect{Dialect::kRedis74};

}  // namespace

void set_dialect(Dialect dialect) { process_dialect.store(dialect, std::memory_order_relaxed); }

Dialect dialect() { return process_dialect.load(std::memory_order_relaxed); }

std::string_view redis_version() { return answers_as_redis_7_0() ? "7.0.15" : "7.4.7"; }

int redis_version_number() { return answers_as_redis_7_0() ? 0x07000F : 0x070407; }

}  // namespace syntropy
