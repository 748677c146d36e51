#include "server/commands/connection/client_filter.h"

#include <fmt/format.h>

#include <algorithm>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/execution/access_checks.h"
#include "server/execution/client_report.h"
#include "server/execution/context.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

// Each returns nothing after replying with an error.
using ClientCondition = std::optional<ClientFilter::Condition>;

// Nodes talk to each other elsewhere, so no connection is a primary.
ClientCondition has_type(Call& call, std::string_view name) {
  const auto is = [&](std::string_view type) { return equals_ignoring_case(name, type); };
  if (is("master") || is("primary")) return [](Client&) { return false; };
  if (is("replica") || is("slave")) return [](Client& one) { return shows_as_replica(one); };
  if (!is("normal") && !is("pubsub"))
    return refuse(call, fmt::format("ERR Unknown client type '{}'", name));
  return [listens = is("pubsub")](Client& one) {
    return !shows_as_replica(one) && shows_as_subscriber(one) == listens;
  };
}

ClientCondition has_text(std::string ClientShared::*field, std::string_view text) {
  return [field, text = std::string(text)](Client& one) {
    const std::lock_guard lock(one.shared.mutex);
    return one.shared.*field == text;
  };
}

ClientFilter::Condition has_address(std::string Client::*field, std::string_view address) {
  return [field, address = std::string(address)](Client& one) { return one.*field == address; };
}

ClientCondition is_as_old(Call& call, std::string_view name, std::string_view text) {
  const std::optional<int64_t> seconds = parse_int64(text);
  if (!seconds) return refuse(call, fmt::format("ERR {} is not an integer or out of range", name));
  if (*seconds < 1) return refuse(call, fmt::format("ERR {} should be greater than 0", name));
  return [is_idle = name == "idle", min_s = static_cast<uint64_t>(*seconds),
          now_ms = call.server.clock.monotonic_us() / 1000,
          caller = public_id(call.client)](Client& one) {
    if (is_idle)
      return public_id(one) != caller && seconds_since(one.shared.last_active_ms, now_ms) >= min_s;
    return seconds_since(one.connected_ms, now_ms) >= min_s;
  };
}

ClientCondition uses_database(Call& call, std::string_view option, std::string_view text) {
  const std::optional<int64_t> db = parse_int64(text);
  if (!db) return refuse(call, fmt::format("ERR {} is not an integer or out of range", option));
  if (*db < 0 || *db >= call.server.databases()) {
    return refuse(call, fmt::format("ERR {} number should be between 0 and {}", option,
                                    call.server.databases() - 1));
  }
  return [wanted = *db](Client& one) { return one.shared.db == wanted; };
}

ClientCondition has_letters(Call& call, std::string_view name, std::string_view option,
                            std::string_view letters) {
  const bool is_capa = name == "capa";
  if (letters.find_first_not_of(is_capa ? "r" : "OSMPxbtRBdcuAUreTIiEN") != letters.npos) {
    return refuse(call, fmt::format("ERR Unknown {} found in the {} filter: {}", name,
                                    option.starts_with("NOT-") ? option : "provided", letters));
  }
  return [is_capa, letters = std::string(letters)](Client& one) {
    const std::string own = is_capa ? (one.shared.takes_redirects ? "r" : "") : flag_letters(one);
    return letters.find_first_not_of(own) == std::string::npos;
  };
}

ClientCondition has_ip(std::string_view ip) {
  return [ip = std::string(ip)](Client& one) {
    const std::string_view host = std::string_view(one.address).substr(0, one.address.rfind(':'));
    return host == ip || (host.starts_with('[') && host.substr(1, host.size() - 2) == ip);
  };
}

// Takes the integers from `*at` on, and moves that behind them.
ClientCondition has_id(Call& call, size_t* at, bool is_kill) {
  std::set<uint64_t> ids;
  for (; *at < call.argc(); ++*at) {
    const std::optional<int64_t> id = parse_int64(call.args[*at]);
    if (!id) break;
    if (*id < 1 && is_kill) break;
    ids.insert(static_cast<uint64_t>(*id));
  }
  if (!ids.empty()) return [ids](Client& one) { return ids.contains(public_id(one)); };
  return refuse(call, is_kill ? "ERR client-id should be greater than 0" : "ERR Invalid client ID");
}

// `option` is in upper case, and `name` is the same in lower case without "not-".
ClientCondition condition_named(Call& call, std::string_view option, std::string_view name,
                                std::string_view value) {
  if (name == "type") return has_type(call, value);
  if (name == "addr") return has_address(&Client::address, value);
  if (name == "laddr") return has_address(&Client::local_address, value);
  if (name == "ip") return has_ip(value);
  if (name == "name") return has_text(&ClientShared::name, value);
  if (name == "lib-name") return has_text(&ClientShared::lib_name, value);
  if (name == "lib-ver") return has_text(&ClientShared::lib_version, value);
  if (name == "db") return uses_database(call, option, value);
  if (name == "flags" || name == "capa") return has_letters(call, name, option, value);
  if (option == "MAXAGE" || option == "IDLE") return is_as_old(call, name, value);
  if (name != "user") return refuse(call, kSyntaxError);
  if (call.server.access->find(value)) return has_text(&ClientShared::user, value);
  return refuse(call, fmt::format("ERR No such user '{}'", value));
}

}  // namespace

std::optional<ClientFilter> ClientFilter::parse(Call& call, bool skips_caller) {
  constexpr size_t kMaxOptionBytes = 16;
  ClientFilter filter;
  for (size_t at = 2; at < call.argc();) {
    const std::string option = to_upper(call.args[at++].substr(0, kMaxOptionBytes));
    if (at == call.argc()) return refuse(call, kSyntaxError);
    if (option == "SKIPME") {
      skips_caller = equals_ignoring_case(call.args[at], "yes");
      if (!equals_ignoring_case(call.args[at++], skips_caller ? "yes" : "no"))
        return refuse(call, kSyntaxError);
      continue;
    }
    const bool is_negated = option.starts_with("NOT-");
    const std::string name = to_lower(std::string_view(option).substr(is_negated ? 4 : 0));
    const size_t first_value = at;
    ClientCondition condition = name == "id" ? has_id(call, &at, call.spec.name == "kill")
                                             : condition_named(call, option, name, call.args[at++]);
    if (!condition) return std::nullopt;
    for (size_t i = first_value; name == "id" && i < at; ++i)
      filter.id_positions_.emplace(parse_int64(call.args[i]).value_or(0), i);
    filter.conditions_.emplace_back([is_negated, holds = *std::move(condition)](Client& one) {
      return holds(one) != is_negated;
    });
  }
  if (skips_caller)
    filter.conditions_.emplace_back(
        [caller = public_id(call.client)](Client& one) { return public_id(one) != caller; });
  return filter;
}

ClientFilter ClientFilter::of_address(std::string_view address) {
  ClientFilter filter;
  filter.conditions_.push_back(has_address(&Client::address, address));
  return filter;
}

bool ClientFilter::matches(Client& client) const {
  return std::ranges::all_of(conditions_, [&](const Condition& holds) { return holds(client); });
}

std::vector<std::shared_ptr<Client>> ClientFilter::choose(const ClientRegistry& clients) const {
  std::vector<std::shared_ptr<Client>> chosen = clients.all();
  std::erase_if(chosen,
                [this](const std::shared_ptr<Client>& client) { return !matches(*client); });
  std::ranges::stable_sort(chosen, {}, [this](const std::shared_ptr<Client>& client) {
    const auto named = id_positions_.find(public_id(*client));
    return std::pair(named == id_positions_.end() ? 0 : named->second, public_id(*client));
  });
  return chosen;
}

}  // namespace syntropy
