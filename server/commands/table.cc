#include "server/commands/table.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cassert>
#include <deque>
#include <set>
#include <string>
#include <unordered_map>

#include "server/commands/server/backup_session.h"
#include "server/execution/access_checks.h"
#include "server/execution/unknown_command.h"
#include "storage/base/compare_short.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kWord = sizeof(uint64_t);
constexpr size_t kMaxShortName = 32;
constexpr uint64_t kEveryByte = 0x0101010101010101;

/// Lowers the ASCII letters among eight bytes at once: a byte's upper bit in `upper` says that it
/// is one of 'A'..'Z', and shifted by two it is the bit that a lower-case letter has more.
constexpr uint64_t lower_bytes(uint64_t word) {
  const uint64_t low_bits = word & (0x7f * kEveryByte);
  const uint64_t from_a = low_bits + (0x80 - 'A') * kEveryByte;
  const uint64_t beyond_z = low_bits + (0x80 - 'Z' - 1) * kEveryByte;
  const uint64_t upper = ~word & (from_a ^ beyond_z) & (0x80 * kEveryByte);
  return word | (upper >> 2);
}
static_assert(lower_bytes(0x5a41405b7a61c1da) == 0x7a61405b7a61c1da);  // Z A @ [ z a and two above 7f

/// A name of up to 32 bytes, lowered and padded with zeros, ready to be hashed and compared.
struct ShortName {
  std::array<uint64_t, kMaxShortName / kWord> words{};
  size_t size = 0;

  explicit ShortName(std::string_view name) : size(name.size()) {
    assert(size <= kMaxShortName);
    words[0] = word_at(name, 0);
    for (size_t at = kWord; at < size; at += kWord) words[at / kWord] = word_at(name, at);
  }

  static uint64_t word_at(std::string_view name, size_t at) {
    return lower_bytes(leading_word(name.data() + at, std::min(name.size() - at, kWord)));
  }
  // Few names begin with the same 16 bytes.
  uint64_t hash() const {
    const uint64_t mixed = words[0] ^ std::rotl(words[1], 29);
    return (mixed ^ mixed >> 32) * 0x9e3779b97f4a7c15 >> 40;
  }
  bool operator==(const ShortName& other) const {
    return size == other.size && words[0] == other.words[0] &&
           (size <= kWord || words == other.words);
  }
};

/// Names to commands: open addressing over short names, a map for those that only a rename makes.
class NameIndex {
 public:
  const CommandSpec* find(std::string_view name) const {
    if (name.size() > kMaxShortName) return find_long(name);
    const ShortName wanted(name);
    for (uint64_t at = wanted.hash();; ++at) {
      const Entry& entry = entries_[at % entries_.size()];
      if (entry.spec == nullptr || entry.name == wanted) return entry.spec;
    }
  }

  void add(std::string_view name, const CommandSpec* spec) {
    assert(find(name) == nullptr);
    if (name.size() > kMaxShortName) {
      long_names_.emplace(to_lower(name), spec);
      return;
    }
    // At least half of the entries stay empty, so that find() ends and ends soon.
    ++used_;
    assert(used_ <= entries_.size() / 2);
    const ShortName added(name);
    uint64_t at = added.hash();
    while (entries_[at % entries_.size()].spec != nullptr) ++at;
    entries_[at % entries_.size()] = {added, spec};
  }

 private:
  [[gnu::noinline]] const CommandSpec* find_long(std::string_view name) const {
    if (long_names_.empty()) return nullptr;
    const auto it = long_names_.find(to_lower(name));
    return it == long_names_.end() ? nullptr : it->second;
  }

  struct Entry {
    ShortName name{std::string_view()};
    const CommandSpec* spec = nullptr;
  };
  std::array<Entry, 1024> entries_;
  size_t used_ = 0;
  std::unordered_map<std::string, const CommandSpec*> long_names_;
};

struct CommandList {
  std::span<const CommandSpec> (*specs)();
  std::string_view group;
};

constexpr auto kLists = std::to_array<CommandList>({
    {string_commands, "string"},
    {string_part_commands, "string"},
    {number_commands, "string"},
    {increx_commands, "string"},
    {lcs_commands, "string"},
    {bitmap_commands, "bitmap"},
    {bitfield_commands, "bitmap"},
    {hash_commands, "hash"},
    {hash_expiry_commands, "hash"},
    {set_commands, "set"},
    {set_algebra_commands, "set"},
    {list_commands, "list"},
    {list_pop_commands, "list"},
    {sorted_set_commands, "sorted-set"},
    {sorted_set_range_commands, "sorted-set"},
    {sorted_set_algebra_commands, "sorted-set"},
    {geo_commands, "geo"},
    {hyperloglog_commands, "hyperloglog"},
    {sort_commands, "generic"},
    {stream_commands, "stream"},
    {stream_read_commands, "stream"},
    {stream_group_commands, "stream"},
    {stream_pending_commands, "stream"},
    {stream_info_commands, "stream"},
    {stream_removal_commands, "stream"},
    {stream_producer_commands, "stream"},
    {key_commands, "generic"},
    {expiry_commands, "generic"},
    {scan_commands, "generic"},
    {dump_commands, "generic"},
    {connection_commands, "connection"},
    {client_commands, "connection"},
    {command_commands, "server"},
    {server_commands, "server"},
    {config_commands, "server"},
    {acl_commands, "server"},
    {about_commands, "server"},
    {diagnosis_commands, "server"},
    {transaction_commands, "transactions"},
    {cluster_commands, "cluster"},
    {replication_commands, "server"},
    {reconcile_commands, "server"},
    {pubsub_commands, "pubsub"},
    {sentinel_commands, "cluster"},
    {site_commands, "server"},
    {sync_commands, "server"},
    {backup_commands, "server"},
    {function_commands, "scripting"},
    {migrate_commands, "generic"},
    {script_commands, "scripting"},
    {json_read_commands, "json"},
    {json_write_commands, "json"},
    {json_scalar_commands, "json"},
    {json_array_commands, "json"},
    {feed_commands, "stream"},
});

// As Redis derives them, and in its order.
std::string derive_categories(const CommandSpec& spec) {
  const auto has = [&](uint32_t flag) { return (spec.flags & flag) != 0; };
  std::set<std::string_view> derived = {has(kFast) ? "fast" : "slow"};
  if (has(kWrite)) derived.insert("write");
  if (has(kReadOnly) && !has(kRunsScript)) derived.insert("read");
  if (has(kAdmin)) derived.insert({"admin", "dangerous"});
  if (has(kPubSub)) derived.insert("pubsub");
  if (has(kBlocking)) derived.insert("blocking");
  // Most groups are categories of the same name. A container has none of its group.
  const std::string_view of_group = spec.group == "generic"        ? "keyspace"
                                    : spec.group == "sorted-set"   ? "sortedset"
                                    : spec.group == "transactions" ? "transaction"
                                                                   : spec.group;
  if (spec.subcommands.empty() && spec.group != "pubsub") derived.insert(of_group);
  std::string categories;
  for_each_word(kAclCategories, [&](std::string_view category) {
    if (derived.contains(category)) categories.append(" @").append(category);
  });
  return categories.substr(1);
}

std::vector<CommandSpec> collect_specs() {
  std::vector<CommandSpec> specs;
  const auto add = [&](std::span<const CommandSpec> list, std::string_view group) {
    for (CommandSpec spec : list) {
      if (spec.group.empty()) spec.group = group;
      specs.push_back(spec);
    }
  };
  for (const CommandList& list : kLists) add(list.specs(), list.group);
  const size_t top_level = specs.size();
  for (size_t i = 0; i < top_level; ++i) add(specs[i].subcommands, specs[i].group);
  return specs;
}

/// What the functions of the header share. Pointers lead into `specs`, which never changes.
class Table {
 public:
  Table() : specs_(collect_specs()), containers_(specs_.size()), full_names_(specs_.size()) {
    size_t next = specs_.size();
    for (const CommandSpec& spec : specs_) next -= spec.subcommands.size();
    const size_t top_level = next;
    for (size_t i = 0; i < top_level; ++i) {
      CommandSpec& spec = specs_[i];
      full_names_[i] = spec.name;
      names_.emplace_back(spec.name, &spec);
      spec.subcommands = std::span(specs_).subspan(next, spec.subcommands.size());
      for (const CommandSpec& subcommand : spec.subcommands) {
        containers_[next] = &spec;
        full_names_[next++] = std::string(spec.name) + "|" + std::string(subcommand.name);
        assert(subcommand.subcommands.empty());
      }
    }
    for (size_t i = 0; i < specs_.size(); ++i) {
      CommandSpec& spec = specs_[i];
      spec.derived = {full_names_[i], i, uniform_key_access(spec)};
      if (spec.categories.empty()) spec.categories = categories_.emplace_back(derive_categories(spec));
    }
    publish();
  }

  const NameIndex& index() const { return index_; }
  std::span<const CommandSpec* const> by_name() const { return by_name_; }
  const CommandSpec& at(size_t index) const { return specs_[index]; }
  size_t size() const { return specs_.size(); }
  const CommandSpec* container(size_t i) const { return containers_[i]; }

  bool rename(std::string_view from, std::string_view to) {
    const CommandSpec* const spec = index_.find(from);
    if (spec == nullptr || (!to.empty() && index_.find(to) != nullptr)) return false;
    const auto it = std::find_if(names_.begin(), names_.end(),
                                 [&](const Named& named) { return named.second == spec; });
    if (to.empty()) {
      names_.erase(it);
    } else {
      it->first = to_lower(to);
    }
    publish();
    return true;
  }

 private:
  using Named = std::pair<std::string, const CommandSpec*>;

  void publish() {
    std::sort(names_.begin(), names_.end());
    index_ = NameIndex();
    by_name_.clear();
    for (const auto& [name, spec] : names_) {
      index_.add(name, spec);
      by_name_.push_back(spec);
    }
  }

  std::vector<CommandSpec> specs_;  // the top level, then the subcommands of each container
  std::vector<const CommandSpec*> containers_;
  std::vector<std::string> full_names_;
  std::deque<std::string> categories_;  // those that were derived
  std::vector<Named> names_;
  NameIndex index_;
  std::vector<const CommandSpec*> by_name_;
};

// Not inlined, or find_command() would hold all the code that builds the table.
[[gnu::noinline]] Table& table() {
  static Table the_table;
  return the_table;
}

}  // namespace

[[gnu::flatten]] const CommandSpec* find_command(std::string_view name) {
  return table().index().find(name);
}

const CommandSpec* find_subcommand(const CommandSpec& container, std::string_view name) {
  for (const CommandSpec& spec : container.subcommands) {
    if (equals_ignoring_case(name, spec.name)) return &spec;
  }
  return nullptr;
}

const CommandSpec* find_called(std::span<const std::string_view> args) {
  const CommandSpec* const spec = find_command(args[0]);
  if (spec == nullptr || spec->subcommands.empty() || args.size() < 2) return spec;
  const CommandSpec* const subcommand = find_subcommand(*spec, args[1]);
  return subcommand == nullptr && spec->handler != nullptr ? spec : subcommand;
}

const CommandSpec* find_full_name(std::string_view name) {
  const size_t bar = name.find('|');
  const CommandSpec* const command = find_command(name.substr(0, bar));
  if (command == nullptr || bar == name.npos) return command;
  return find_subcommand(*command, name.substr(bar + 1));
}

const CommandSpec* container_of(const CommandSpec& spec) {
  return table().container(command_index(spec));
}

std::span<const CommandSpec* const> all_commands() { return table().by_name(); }

std::vector<const CommandSpec*> all_commands_and_subcommands() {
  std::vector<const CommandSpec*> all;
  for (const CommandSpec* spec : all_commands()) {
    all.push_back(spec);
    for (const CommandSpec& subcommand : spec->subcommands) all.push_back(&subcommand);
  }
  return all;
}

const CommandSpec& command_at(size_t index) { return table().at(index); }

size_t command_count() { return table().size(); }

bool rename_command(std::string_view from, std::string_view to) { return table().rename(from, to); }

Status rename_commands(std::span<const std::pair<std::string, std::string>> renames) {
  std::string wrong;
  for (const auto& [from, to] : renames) {
    if (rename_command(from, to)) continue;
    const bool known = find_command(from) != nullptr;
    if (!known && !lacking(from).empty()) continue;  // nobody can call it anyway
    if (!wrong.empty()) wrong += '\n';
    wrong += "rename-command " + from + ": " +
             (known ? "the name '" + to + "' is taken" : "there is no such command");
  }
  return wrong.empty() ? Status() : Status::invalid_argument(wrong);
}

CommandCatalog command_catalog() {
  CommandCatalog catalog;
  for (size_t i = 0; i < command_count(); ++i)
    catalog.add(full_name(command_at(i)), command_at(i).categories);
  catalog.is_absent = [](std::string_view name) { return !lacking(name).empty(); };
  return catalog;
}

}  // namespace syntropy
