// RespCollection: one hash, set, sorted set, list or stream of a server, read by ordinary commands in
// bounded pages. It serves where DUMP doesn't: dumps of equal values may differ, not every server
// writes or reads them, and they may be too large for one request.
//
// Memory: one page, 16 bytes for each field that expires, and the pending entries of a stream.
// A collection that changes meanwhile gives a mixture, so whoever copies it must check the copy.
//
// Thread safety: as the router.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "storage/base/entry_id.h"
#include "tools/cli/compare/key_server.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

/// The command that counts the elements of that type; empty: it is none of the five.
std::string_view count_command(std::string_view type);

class RespCollection {
 public:
  /// `state` has one of the five types. `fields_expire`: the server has HPEXPIRETIME. The references
  /// outlive this.
  RespCollection(RespRouter& router, const std::string& key, const KeyOutline& state,
                 bool fields_expire)
      : router_(router), key_(key), state_(state), fields_expire_(fields_expire) {}

  /// KeyServer::facts() of collections that have one router. They share their round trips, and all
  /// their replies are held until the collection is read. A long collection is read alone, in pages.
  static Result<FactsOfEach> facts_of_each(std::span<RespCollection> collections);

  // Errors: the router's, and kInvalidArgument if the server refuses a command.
  /// KeyServer::elements().
  Status list(const ElementSink& sink);
  /// KeyServer::spell().
  Status spell(const std::string& name, const CommandSink& sink);

 private:
  using Page = std::vector<RespReply>;
  using PageVisitor = std::function<Status(const Page&)>;
  struct Pending {
    EntryId id;
    std::string consumer;
    int64_t idle_ms = 0;
    int64_t deliveries = 0;
  };
  struct Group {
    std::string last_id;
    int64_t entries_read = -1;  // -1: not known
    std::vector<std::string> consumers;
    std::vector<Pending> pending;  // by id
  };
  struct StreamState {
    std::string last_id;
    std::map<std::string, std::string> counters;  // as CollectionFacts::counters
    std::map<std::string, Group> groups;
  };

  /// Lets facts() run without asking the server. facts() gets the replies that have come so far, in
  /// order, and stops with kIncomplete at the first command without a reply. It is run again from
  /// its start when that reply has come.
  struct Replay {
    std::vector<RespReply> replies;
    size_t used = 0;     // of `replies`
    RespCommand wanted;  // after kIncomplete
  };

  Result<CollectionFacts> facts();
  Result<RespReply> ask(const RespCommand& command);
  /// Pages of flat elements; those of a stream are its entries.
  Status for_each_page(const PageVisitor& visit);
  /// Of a page of a hash: when each field expires, in Unix milliseconds; negative: never.
  Result<std::vector<int64_t>> field_expiries(const Page& page);
  Result<StreamState> stream_state();
  Status read_group(const std::string& name, Group* group);
  Status list_groups(const ElementSink& sink);
  Status add_stream_facts(CollectionFacts* facts);
  Status spell_stream(const std::string& name, const CommandSink& sink);
  static Status spell_groups(const std::string& name, const StreamState& stream,
                             const CommandSink& sink);

  RespRouter& router_;
  const std::string& key_;
  const KeyOutline& state_;
  const bool fields_expire_;
  std::optional<Replay> replay_;  // nullopt: ask() asks the server
};

}  // namespace syntropy
