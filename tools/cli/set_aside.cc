// `syntropy set-aside`: the writes that a failover has left out of the data, and that the shards keep.
#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/protocol/resp/quoting.h"
#include "storage/base/shell_quote.h"
#include "storage/base/slot.h"
#include "tools/cli/cluster_client.h"
#include "tools/cli/commands.h"
#include "tools/cli/guards/confirmation.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

struct SetAsideOptions {
  NodeAddress address;
  std::vector<std::string> ids;
  bool all = false;
  bool yes = false;
};

// The places in a transaction of CLUSTER GETSETASIDE, and in a row.
enum UnitField : uint8_t { kUnitTime, kUnitKeys, kUnitRequests, kUnitReply, kUnitDb, kUnitFields };
enum RowField : uint8_t {
  kRowKey,
  kRowType,
  kRowElement,
  kRowValue,
  kRowExpiry,
  kRowDb,
  kRowFields
};

std::string quoted_words(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) {
    if (!text.empty()) text += ' ';
    append_quoted(&text, word);
  }
  return text;
}

std::string reply_words(const RespReply& reply) {
  return reply.is_nil() ? "(nil)" : quoted_words(reply.flattened());
}

// A long reply is kept only in part, and then can't be parsed.
std::string first_reply_of(const RespReply& unit) {
  const Result<RespReply> reply = parse_reply(unit.elements[kUnitReply].text);
  return reply.ok() ? reply_words(*reply) : quoted_words({unit.elements[kUnitReply].text});
}

bool has_arrays_of(const RespReply& list, size_t size) {
  return std::ranges::all_of(list.elements,
                             [size](const RespReply& one) { return one.elements.size() == size; });
}

class SetAside {
 public:
  explicit SetAside(const NodeAddress& entry) : entry_(entry), cluster_(entry) {}

  Status open() {
    Result<std::vector<ClusterMember>> members = cluster_.members();
    // A standalone site has no members, and keeps the writes that have lost to another site's.
    if (!members.ok() && cluster_.ask(ClusterClient::entry(), {"CLUSTER", "LISTSETASIDE"}).ok()) {
      members = std::vector<ClusterMember>{{.id = {},
                                            .host = entry_.host,
                                            .port = entry_.port,
                                            .myself = true,
                                            .primary = {},
                                            .slots = SlotRanges::all()}};
    }
    if (!members.ok()) return members.status();
    primaries_ = std::move(*members);
    std::erase_if(primaries_, [](const ClusterMember& member) {
      return !member.is_primary() || (member.failed && member.slots.empty());
    });
    // For a moment, a replaced primary looks like one without slots. It has its shard's entries too.
    std::stable_partition(primaries_.begin(), primaries_.end(),
                          [](const auto& one) { return !one.slots.empty(); });
    return {};
  }

  /// Calls `visit(primary, fields)` once for each entry, with its line of CLUSTER LISTSETASIDE.
  template <class Visit>
  Status for_each_entry(const Visit& visit) {
    constexpr size_t kListFields = 6;
    std::set<std::string> ids;
    for (const ClusterMember& primary : primaries_) {
      const Result<RespReply> entries = cluster_.ask(primary, {"CLUSTER", "LISTSETASIDE"});
      if (!entries.ok()) return entries.status();
      if (!has_arrays_of(*entries, kListFields)) return unexpected(primary);
      for (const RespReply& entry : entries->elements) {
        if (ids.insert(entry.elements[0].text).second) visit(primary, entry.elements);
      }
    }
    return {};
  }

  Result<bool> list(const std::string&) {
    bool is_empty = true;
    const Status listed = for_each_entry([&](const ClusterMember& primary, const auto& fields) {
      if (std::exchange(is_empty, false)) {
        fmt::print("{:16}  {:23}  {:>12}  {:>8}  {:21}  first key\n", "id", "set aside at",
                   "transactions", "rows", "primary");
      }
      fmt::print("{:16}  {:23}  {:12}  {:8}  {:21}  {}\n", fields[0].text, time_of(fields[1]),
                 fields[2].integer, fields[3].integer, primary.address(),
                 reply_words(fields.back()));
    });
    if (!listed.ok()) return listed;
    if (is_empty) fmt::print("Nothing is set aside.\n");
    return true;
  }

  Result<bool> show(const std::string& id) {
    const Result<RespReply> entry = find(id);
    if (!entry.ok()) return entry.status();
    for (const RespReply& unit : entry->elements[0].elements) print_unit(unit);
    if (!entry->elements[1].elements.empty()) {
      fmt::print("Values that are not in the data:\n");
    } else if (entry->elements[0].elements.empty()) {
      fmt::print("A FLUSHDB or FLUSHALL was undone: the keys that it removed are in the data.\n");
    }
    for (const RespReply& row : entry->elements[1].elements) {
      const std::vector<RespReply>& fields = row.elements;
      fmt::print(
          "  {} {}{} = {}{}{}\n", fields[kRowType].text, reply_words(fields[kRowKey]),
          fields[kRowElement].is_nil() ? "" : " " + reply_words(fields[kRowElement]),
          fields[kRowValue].is_nil() ? "(deleted)" : reply_words(fields[kRowValue]),
          fields[kRowExpiry].integer == 0 ? "" : ", expires at " + time_of(fields[kRowExpiry]),
          in_database(fields[kRowDb]));
    }
    return true;
  }

  /// False if a transaction has got an error, or another reply than the first time.
  Result<bool> replay(const std::string& id) {
    const Result<RespReply> entry = find(id);
    if (!entry.ok()) return entry.status();
    const std::vector<RespReply>& units = entry->elements[0].elements;
    const auto lacks_requests = [](const RespReply& unit) {
      return unit.elements[kUnitRequests].elements.empty();
    };
    if (units.empty() || std::ranges::any_of(units, lacks_requests)) {
      return Status::invalid_argument("entry " + id +
                                      " has values, and no requests to run again: see 'show'");
    }
    for (const RespReply& unit : units) {
      if (Status loaded = check_scripts(unit); !loaded.ok()) return loaded;
    }
    bool is_same = true;
    for (const RespReply& unit : units) {
      print_unit(unit);
      const Result<RespReply> reply = run_again(unit);
      if (!reply.ok()) return reply.status();
      fmt::print("  reply now:   {}\n", reply_words(*reply));
      is_same = is_same && reply_words(*reply) == first_reply_of(unit);
    }
    fmt::print("The entry stays until you run: syntropy set-aside drop {}\n", shell_quote(id));
    return is_same;
  }

  Result<bool> drop(const std::string& id) {
    for (const ClusterMember& primary : primaries_) {
      const Result<RespReply> dropped = cluster_.ask(primary, {"CLUSTER", "DROPSETASIDE", id});
      if (!dropped.ok()) return dropped.status();
      if (dropped->integer != 0) return true;
    }
    return unknown(id);
  }

 private:
  static Status unexpected(const ClusterMember& primary) {
    return Status::corruption(primary.address() + " has sent an unexpected reply");
  }
  static Status unknown(const std::string& id) {
    return Status::not_found("no entry has the id " + quoted_words({id}) + ": see 'list'");
  }
  static std::string in_database(const RespReply& db) {
    return db.integer == 0 ? "" : fmt::format(", in database {}", db.integer);
  }
  static std::string time_of(const RespReply& unix_ms) {
    return time_text(static_cast<uint64_t>(unix_ms.integer) / 1000);
  }

  static void print_unit(const RespReply& unit) {
    fmt::print("At {}{}:\n", time_of(unit.elements[kUnitTime]),
               in_database(unit.elements[kUnitDb]));
    for (const RespReply& request : unit.elements[kUnitRequests].elements) {
      fmt::print("  {}\n", reply_words(request));
    }
    fmt::print("  first reply: {}\n", first_reply_of(unit));
  }

  Result<RespReply> find(const std::string& id) {
    for (const ClusterMember& primary : primaries_) {
      Result<RespReply> entry = cluster_.ask(primary, {"CLUSTER", "GETSETASIDE", id});
      if (!entry.ok()) return entry;
      if (entry->is_nil()) continue;
      const bool is_sound = entry->elements.size() == 2 &&
                            has_arrays_of(entry->elements[0], kUnitFields) &&
                            has_arrays_of(entry->elements[1], kRowFields);
      return is_sound ? entry : unexpected(primary);
    }
    return unknown(id);
  }

  // The slot may have moved since.
  Result<const ClusterMember*> owner_of(const RespReply& unit) const {
    const std::vector<std::string> keys = unit.elements[kUnitKeys].flattened();
    for (const ClusterMember& primary : primaries_) {
      if (!keys.empty() && primary.slots.contains(slot_of(keys.front()))) return &primary;
    }
    return Status::unavailable("no primary owns the slot of the transaction's keys");
  }

  // Otherwise the entry would be replayed in part.
  Status check_scripts(const RespReply& unit) {
    const Result<const ClusterMember*> owner = owner_of(unit);
    if (!owner.ok()) return owner.status();
    for (const RespReply& request : unit.elements[kUnitRequests].elements) {
      const std::vector<std::string> words = request.flattened();
      if (words.size() < 2 || strcasecmp(words[0].c_str(), "EVALSHA") != 0) continue;
      const Result<RespReply> exists = cluster_.ask(**owner, {"SCRIPT", "EXISTS", words[1]});
      if (!exists.ok()) return exists.status();
      if (exists->elements.empty() || exists->elements[0].integer == 0) {
        return Status::unavailable((*owner)->address() + " lacks the script " +
                                   quoted_words({words[1]}) + ": send it with SCRIPT LOAD first");
      }
    }
    return {};
  }

  // After check_scripts(). Even one request runs in a transaction, so that it doesn't block.
  Result<RespReply> run_again(const RespReply& unit) {
    const ClusterMember* const owner = *owner_of(unit);
    NodeAddress address = entry_;
    if (!owner->myself) {
      address.socket.clear();
      address.host = owner->host;
      address.port = owner->port;
    }
    Result<NodeConnection> node = NodeConnection::open(address);
    if (!node.ok()) return node.status();
    std::vector<RespCommand> commands{{"MULTI"}};
    const auto selected = node->call({"SELECT", std::to_string(unit.elements[kUnitDb].integer)});
    if (!selected.ok()) return selected.status();
    for (const RespReply& request : unit.elements[kUnitRequests].elements) {
      commands.push_back(request.flattened());
    }
    commands.push_back({"EXEC"});
    Result<std::vector<RespReply>> replies = node->pipeline(commands);
    if (!replies.ok()) return replies.status();
    return std::move(replies->back());
  }

  const NodeAddress entry_;
  ClusterClient cluster_;
  std::vector<ClusterMember> primaries_;
};

using SetAsideAction = Result<bool> (SetAside::*)(const std::string& id);

bool changes_data(SetAsideAction action) {
  return action == &SetAside::replay || action == &SetAside::drop;
}

int run_set_aside(const SetAsideOptions& options, SetAsideAction action) {
  if (action != &SetAside::list && options.ids.empty() && !options.all) {
    return report_failure(Status::invalid_argument("name the ids of entries, or give --all"));
  }
  SetAside set_aside(options.address);
  if (const Status opened = set_aside.open(); !opened.ok()) return report_failure(opened);
  std::vector<std::string> ids = options.ids;
  if (action == &SetAside::list) ids.emplace_back();
  if (options.all) {
    const Status listed = set_aside.for_each_entry(
        [&](const ClusterMember&, const auto& fields) { ids.push_back(fields[0].text); });
    if (!listed.ok()) return report_failure(listed);
  }
  if (changes_data(action) && !ids.empty()) {
    const Status agreed = confirm_if_interactive(
        options.yes,
        fmt::format("{} {} {}?", action == &SetAside::drop ? "Remove for good" : "Run again",
                    ids.size(), ids.size() == 1 ? "entry" : "entries"));
    if (!agreed.ok()) return report_failure(agreed);
  }
  bool is_well = true;
  for (const std::string& id : ids) {
    const Result<bool> done = (set_aside.*action)(id);
    if (!done.ok()) return report_failure(done.status());
    is_well = is_well && *done;
  }
  return is_well ? kExitOk : kExitUnhealthy;
}

}  // namespace

void add_set_aside_command(CLI::App& app, int* exit_code) {
  CLI::App* const command =
      app.add_subcommand("set-aside", "List, show or drop writes that a failover has left out");
  command->require_subcommand(1);
  command->footer(
      "A failover can leave out writes that were acknowledged early (cluster-write-acks 1). So "
      "can\n"
      "'cluster recover' and a takeover. A node that still has such writes gives their values to\n"
      "its new primary, which sets them aside. Write again what you need, and then drop the "
      "entry.\n"
      "A site also keeps here the writes that have lost to those of another site.\n\n"
      "'replay' is for the transactions that version 1.x has set aside. It checks no WATCH, and\n"
      "needs the scripts to be loaded. Each call runs the transactions once more.\n\n"
      "Exit code: 0 done, 1 a reply differs (replay), 2 failed.\n\n"
      "Examples:\n"
      "  syntropy set-aside list -h db1\n"
      "  syntropy set-aside show -h db1 3f6c1a07d2b94e58");
  const auto add = [&](const char* name, const char* what, SetAsideAction action) {
    const auto options = std::make_shared<SetAsideOptions>();
    CLI::App* const sub = command->add_subcommand(name, what);
    add_address_options(*sub, &options->address);
    if (action != &SetAside::list) {
      sub->add_flag("--all", options->all, "All entries of all shards")
          ->excludes(sub->add_option("id", options->ids, "Entries, as 'list' names them"));
    }
    if (changes_data(action)) sub->add_flag("-y,--yes", options->yes, "Don't ask at a terminal");
    sub->callback([options, action, exit_code] { *exit_code = run_set_aside(*options, action); });
  };
  add("list", "List the entries of all shards", &SetAside::list);
  add("show", "Print the requests, replies and rows of entries", &SetAside::show);
  add("replay", "Run the transactions of entries again, and print both replies", &SetAside::replay);
  add("drop", "Remove entries for good", &SetAside::drop);
}

}  // namespace syntropy
