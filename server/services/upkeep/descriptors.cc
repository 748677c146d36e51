#include "server/services/upkeep/descriptors.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "server/system/logger.h"
#include "storage/engine/rocks/rocks_engine.h"

namespace syntropy {
namespace {

constexpr uint64_t kMostSpare = 512;         // for all that is neither a client nor a table
constexpr uint64_t kFilesBesideTables = 32;  // of the store: logs, manifest, tables being written
constexpr uint64_t kLeastOpenTables = 64;
constexpr uint64_t kRoomToGrow = 256;  // tables
// With so many times the tables it has, and these, a store needs no bound for as long as it runs.
constexpr uint64_t kManyTimes = 8;
constexpr uint64_t kManyTables = 4096;
constexpr uint64_t kMostAsked = uint64_t{1} << 20;  // more than any store has files

constexpr std::string_view kHowToRaise = "'ulimit -n', or LimitNOFILE of the systemd unit";

/// Raises the process' limit as far as the system allows, and returns it.
uint64_t raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return kMostAsked;
  const rlim_t most = std::min<rlim_t>(kMostAsked, limit.rlim_max);
  if (limit.rlim_cur >= most) return limit.rlim_cur;
  const rlimit raised{most, limit.rlim_max};
  return ::setrlimit(RLIMIT_NOFILE, &raised) == 0 ? most : limit.rlim_cur;
}

}  // namespace

DescriptorShares share_descriptors(uint64_t limit, const DescriptorNeeds& needs) {
  const uint64_t rest = limit - std::min(kMostSpare, limit / 8);
  const bool all = needs.max_open_files < 0;
  const uint64_t tables =
      all ? 2 * needs.tables + kRoomToGrow : static_cast<uint64_t>(needs.max_open_files);
  const uint64_t least = kLeastOpenTables + kFilesBesideTables;
  const uint64_t wanted = std::max(tables, kLeastOpenTables) + kFilesBesideTables;
  const uint64_t beside_clients = rest - std::min(rest, needs.max_clients);
  uint64_t store = std::min(wanted, std::max(rest / 2, beside_clients));
  // What nobody asks for goes to both.
  if (all) store = std::max(store, std::min(rest / 2, std::max(rest / 4, beside_clients)));
  store = std::max(store, std::min(least, rest));

  DescriptorShares shares;
  shares.clients = std::max<uint64_t>(1, rest - store);
  if (all && store >= kManyTimes * needs.tables + kManyTables) return shares;
  shares.max_open_files =
      static_cast<int>(std::max(kLeastOpenTables, store - std::min(store, kFilesBesideTables)));
  return shares;
}

DescriptorShares settle_descriptors(Config* config) {
  const uint64_t limit = raise_descriptor_limit();
  DescriptorNeeds needs;
  needs.tables = count_table_files(config->storage.dir);
  needs.max_open_files = config->storage.max_open_files;
  needs.max_clients = config->clients.max_clients;
  const DescriptorShares shares = share_descriptors(limit, needs);
  if (needs.max_clients > shares.clients) {
    logger().warn(
        "{} open files are allowed, so 'maxclients' is {} instead of {}: for more, raise {}", limit,
        shares.clients, needs.max_clients, kHowToRaise);
    config->clients.max_clients = static_cast<uint32_t>(shares.clients);
  }
  return shares;
}

std::string with_descriptor_limit(std::string_view why) {
  rlimit limit{};
  const bool wanting = why.find(std::strerror(EMFILE)) != std::string_view::npos;
  if (!wanting || ::getrlimit(RLIMIT_NOFILE, &limit) != 0) return std::string(why);
  return fmt::format("{}. This process may have {} open files: for more, raise {}", why,
                     limit.rlim_cur, kHowToRaise);
}

}  // namespace syntropy
