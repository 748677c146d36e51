#include "server/config/config_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <string_view>

#include "server/config/contradictions.h"
#include "server/config/glob.h"
#include "server/config/options.h"
#include "server/config/paths.h"
#include "server/config/rewrite.h"
#include "server/config/seeds.h"
#include "server/config/values.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

Status set_failed(std::string_view name, std::string_view reason) {
  return Status::invalid_argument(
      fmt::format("CONFIG SET failed (possibly related to argument '{}') - {}", name, reason));
}

bool names(const std::vector<ConfigStore::Pair>& pairs, std::string_view name) {
  return std::ranges::any_of(pairs, [name](const ConfigStore::Pair& pair) {
    return equals_ignoring_case(pair.first, name) && !pair.second.empty();
  });
}

/// Whether a standalone node has had no use for the option yet.
bool is_for_members(const Option& option) {
  return option.name.starts_with("replica-set") || option.name.starts_with("cluster-");
}

/// Gives a standalone node that becomes a member the defaults of a set, where it has the usual ones.
Status complete_membership(const std::vector<ConfigStore::Pair>& pairs, const Config& previous,
                           Config& next) {
  Config others = next;
  others.cluster = previous.cluster;
  if (others != previous)
    return Status::invalid_argument("it goes only with options of the set: send the others first");
  apply_declared_defaults(next, [&](std::string_view name) {
    const Option& option = *find_option(name);
    return name == "bind" || names(pairs, name) || option.get(previous) != option.get(Config());
  });
  if (next.cluster.enabled)
    return Status::invalid_argument(
        "a running node can't become part of a cluster: leave out 'cluster-enabled' and "
        "'cluster-shards'");
  const std::vector<std::string> found = contradictions(next);
  return found.empty() ? Status() : Status::invalid_argument(found.front());
}

/// Checks the names of all pairs before any value is looked at, as Redis does. The options, in the
/// order of the pairs.
Result<std::vector<const Option*>> resolve(const std::vector<ConfigStore::Pair>& pairs,
                                           bool becomes_member) {
  std::vector<const Option*> options;
  for (const auto& [name, value] : pairs) {
    const Option* option = find_option(name);
    if (option == nullptr || option->file_only) {
      return Status::invalid_argument(
          fmt::format("Unknown option or number of arguments for CONFIG SET - '{}'", name));
    }
    if (!option->changeable && !(becomes_member && is_for_members(*option)))
      return set_failed(name, "can't set immutable config");
    if (std::find(options.begin(), options.end(), option) != options.end()) {
      return set_failed(name, "duplicate parameter");
    }
    options.push_back(option);
  }
  return options;
}

/// What a running node must get before an option can take effect, in the order in which it asks.
enum class Need : uint8_t { kDescriptors, kCertificates, kPorts, kNothing };

struct Change {
  const Option* option;
  const ConfigStore::Pair* pair;

  Status make(Config& config) const {
    if (option->adds_up) static_cast<void>(option->set(config, {""}).ok());
    Status made = set_from_string(*option, config, pair->second);
    if (need() == Need::kCertificates) locate_socket_and_certificates(config);
    return made;
  }

  Need need() const {
    const std::string_view name = option->name;
    if (name == "maxclients") return Need::kDescriptors;
    if (name == "port" || name == "tls-port" || name == "bind") return Need::kPorts;
    return name.starts_with("tls-") ? Need::kCertificates : Need::kNothing;
  }
};

/// If a listener refuses, those before it are told to go back.
Status apply_change(const std::vector<ConfigStore::Listener>& listeners, const Config& previous,
                    const Config& next) {
  for (std::size_t i = 0; i < listeners.size(); ++i) {
    Status status = listeners[i](previous, next);
    if (status.ok()) continue;
    while (i-- > 0) static_cast<void>(listeners[i](next, previous).ok());
    return status;
  }
  return {};
}

/// Of changes that were refused together, the first with the need that can't be met. If they have
/// several needs, each but the last is tried alone and taken back. No other option is ever tried: a
/// limit that holds for a moment could evict keys.
const ConfigStore::Pair& refused_pair(const std::vector<ConfigStore::Listener>& listeners,
                                      const Config& previous, std::vector<Change> changes) {
  std::ranges::stable_sort(changes, {}, &Change::need);
  for (auto first = changes.begin();;) {
    const auto behind = std::ranges::upper_bound(changes, first->need(), {}, &Change::need);
    if (behind == changes.end() || behind->need() == Need::kNothing) return *first->pair;
    Config tried = previous;
    for (const Change& change : std::span(first, behind)) {
      static_cast<void>(change.make(tried).ok());
    }
    if (!apply_change(listeners, previous, tried).ok()) return *first->pair;
    static_cast<void>(apply_change(listeners, tried, previous).ok());
    first = behind;
  }
}

/// A secret that CONFIG SET can't change is no business of its clients.
std::string shown_value(const Option& option, const Config& config) {
  std::string value = option.get(config);
  const bool hidden = option.sensitive && !option.changeable && !value.empty();
  return hidden ? "(hidden)" : value;
}

}  // namespace

ConfigStore::ConfigStore(Config config, std::string file)
    : file_(std::move(file)), snapshot_(std::make_shared<const Config>(std::move(config))) {}

ConfigStore::Snapshot ConfigStore::current() const {
  const std::lock_guard lock(snapshot_mutex_);
  return snapshot_;
}

std::vector<ConfigStore::Pair> ConfigStore::get(const std::vector<std::string>& patterns) const {
  const Snapshot config = current();
  std::vector<Pair> found;
  const auto add = [&](std::string_view name, const Option& option) {
    const auto wanted = std::find_if(
        patterns.begin(), patterns.end(),
        [name](const std::string& pattern) { return glob_match(pattern, name, true); });
    if (name.empty() || wanted == patterns.end()) return;
    // As Redis does: a name that isn't a pattern comes back as it was written.
    const bool is_name = wanted->find_first_of("*?[") == std::string::npos;
    found.emplace_back(is_name ? *wanted : std::string(name), shown_value(option, *config));
  };
  for (const Option& option : all_options()) {
    if (option.file_only) continue;
    add(option.name, option);
    add(option.alias, option);
  }
  return found;
}

Status ConfigStore::set(const std::vector<Pair>& pairs) {
  const std::lock_guard lock(write_mutex_);
  const Snapshot previous = current();
  const bool becomes_member = !previous->cluster.has_peers() && names(pairs, "replica-set");
  const auto options = resolve(pairs, becomes_member);
  if (!options.ok()) return options.status();
  std::vector<Change> changes;
  auto next = std::make_shared<Config>(*previous);
  for (std::size_t i = 0; i < pairs.size(); ++i) {
    const Change change{(*options)[i], &pairs[i]};
    if (const Status made = change.make(*next); !made.ok()) {
      return set_failed(pairs[i].first, made.message());
    }
    if (change.option->get(*previous) != change.option->get(*next)) changes.push_back(change);
  }
  if (becomes_member) {
    const Status completed = complete_membership(pairs, *previous, *next);
    if (!completed.ok()) return set_failed("replica-set", completed.message());
  }
  if (*next == *previous) return {};
  if (const Status refusal = apply_change(listeners_, *previous, *next); !refusal.ok()) {
    const Pair refused =
        changes.empty() ? pairs.front() : refused_pair(listeners_, *previous, changes);
    return set_failed(refused.first, refusal.message());
  }
  {
    const std::lock_guard publish(snapshot_mutex_);
    snapshot_ = std::move(next);
  }
  generation_.fetch_add(1, std::memory_order_release);
  return {};
}

Status ConfigStore::rewrite(const std::function<void(Config&)>& amend) {
  if (file_.empty()) {
    return Status::unavailable("The server is running without a config file");
  }
  const std::lock_guard lock(write_mutex_);
  Config config = *current();
  if (amend) amend(config);
  const Status status = rewrite_config_file(file_, config);
  if (status.ok()) return status;
  return Status(status.code(), fmt::format("Rewriting config file: {}", status.message()));
}

void ConfigStore::on_change(Listener listener) {
  const std::lock_guard lock(write_mutex_);
  listeners_.push_back(std::move(listener));
}

}  // namespace syntropy
