#include "tools/cli/compare/resp_collection.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <set>
#include <utility>

#include "storage/row/score.h"

namespace syntropy {
namespace {

constexpr uint64_t kPageElements = 1000;
// A shorter collection is read as one page, in a pipeline with others.
constexpr uint64_t kPipelinedElements = 10'000;
// Each round replays the earlier ones, so a stream with very many groups is read alone.
constexpr size_t kMaxPipelineRounds = 64;
constexpr uint64_t kPageBytes = uint64_t{4} << 20;
// Elements share a command up to this size. No server has a lower limit for a request than 1 MiB.
constexpr size_t kFullCommandBytes = size_t{256} << 10;

uint64_t chain(uint64_t seed, std::string_view text) {
  return XXH3_64bits_withSeed(text.data(), text.size(), seed + 1);
}

std::string text_of_reply(const RespReply& reply) {
  return reply.is_integer() ? std::to_string(reply.integer) : reply.text;
}

uint64_t chain_reply(uint64_t seed, const RespReply& reply) {
  if (!reply.is_array()) return chain(seed, reply.text);
  for (const RespReply& element : reply.elements) seed = chain_reply(seed, element);
  return chain(seed, std::to_string(reply.elements.size()));
}

// Of a reply that has names and values in turn; nil if the name is missing.
RespReply field_of(const RespReply& pairs, std::string_view name) {
  for (size_t i = 0; i + 1 < pairs.elements.size(); i += 2) {
    if (pairs.elements[i].text == name) return pairs.elements[i + 1];
  }
  return {};
}

// Of an entry, or of a line of XPENDING.
EntryId entry_id_of(const RespReply& entry) {
  EntryId id;
  if (entry.elements.empty()) return id;
  const std::string& text = entry.elements.front().text;
  const char* const end = text.data() + text.size();
  const char* const dash = std::from_chars(text.data(), end, id.ms).ptr;
  if (dash != end) std::from_chars(dash + 1, end, id.sequence);
  return id;
}

std::string id_text(EntryId id) { return fmt::format("{}-{}", id.ms, id.sequence); }

// `first` and `last` are the element's words in a page.
ListedElement listed_element(std::string_view type, const RespReply& first, const RespReply& last,
                             uint64_t index) {
  if (type == "list")
    return {fmt::format("{:020}", index), fmt::format("index {}", index), first.text};
  if (type == "stream") {
    const EntryId id = entry_id_of(first);
    const std::vector<std::string> words = first.flattened();
    return {
        fmt::format("{:020}{:020}", id.ms, id.sequence), "entry " + id_text(id),
        fmt::format("{}", fmt::join(words.begin() + (words.empty() ? 0 : 1), words.end(), " "))};
  }
  // Servers print scores with more or fewer digits.
  if (type == "zset")
    return {first.text, first.text, fmt::format("{}", std::strtod(last.text.c_str(), nullptr))};
  return {first.text, first.text, type == "hash" ? last.text : ""};
}

// HSET, SADD, ZADD or RPUSH of the elements of a page.
std::vector<RespCommand> additions(std::string_view type, const std::string& name,
                                   const std::vector<RespReply>& page) {
  static const std::map<std::string_view, std::string> kVerbs = {
      {"hash", "HSET"}, {"set", "SADD"}, {"zset", "ZADD"}, {"list", "RPUSH"}};
  const size_t words = type == "hash" || type == "zset" ? 2 : 1;
  std::vector<RespCommand> commands;
  size_t bytes = 0;
  for (size_t i = 0; i + words <= page.size(); i += words) {
    const size_t more = page[i].text.size() + (words == 2 ? page[i + 1].text.size() : 0);
    if (commands.empty() || bytes + more > kFullCommandBytes) {
      commands.push_back({kVerbs.at(type), name});
      bytes = 0;
    }
    bytes += more;
    if (type == "zset") commands.back().push_back(page[i + 1].text);
    commands.back().push_back(page[i].text);
    if (type == "hash") commands.back().push_back(page[i + 1].text);
  }
  return commands;
}

}  // namespace

std::string_view count_command(std::string_view type) {
  if (type == "hash") return "HLEN";
  if (type == "set") return "SCARD";
  if (type == "list") return "LLEN";
  if (type == "zset") return "ZCARD";
  return type == "stream" ? "XLEN" : "";
}

Result<FactsOfEach> RespCollection::facts_of_each(std::span<RespCollection> collections) {
  FactsOfEach each(collections.size(), Status::incomplete("it has not been read"));
  std::vector<size_t> waiting;
  for (size_t i = 0; i < collections.size(); ++i) {
    if (collections[i].state_.elements >= kPipelinedElements) continue;
    collections[i].replay_.emplace();
    waiting.push_back(i);
  }
  for (size_t round = 0; round < kMaxPipelineRounds && !waiting.empty(); ++round) {
    std::vector<RespCommand> commands;
    for (const size_t i : std::exchange(waiting, {})) {
      Replay& replay = *collections[i].replay_;
      replay.used = 0;
      each[i] = collections[i].facts();
      if (!each[i].status().is(StatusCode::kIncomplete)) continue;
      commands.push_back(std::move(replay.wanted));
      waiting.push_back(i);
    }
    Result<std::vector<RespReply>> replies = collections.front().router_.ask(commands);
    if (!replies.ok()) return replies.status();
    for (size_t n = 0; n < waiting.size(); ++n)
      collections[waiting[n]].replay_->replies.push_back(std::move((*replies)[n]));
  }
  for (size_t i = 0; i < collections.size(); ++i) {
    collections[i].replay_.reset();
    if (!each[i].status().is(StatusCode::kIncomplete)) continue;
    each[i] = collections[i].facts();
    if (!each[i].ok() && !each[i].status().is(StatusCode::kInvalidArgument))
      return each[i].status();
  }
  return each;
}

Result<RespReply> RespCollection::ask(const RespCommand& command) {
  RespReply reply;
  if (!replay_) {
    Result<std::vector<RespReply>> replies = router_.ask({command});
    if (!replies.ok()) return replies.status();
    reply = std::move(replies->front());
  } else if (replay_->used < replay_->replies.size()) {
    reply = replay_->replies[replay_->used++];
  } else {
    replay_->wanted = command;
    return Status::incomplete("a reply has yet to come");
  }
  if (reply.is_array()) return reply;
  return Status::invalid_argument(
      command[0] + (reply.is_error() ? " is refused: " + reply.text : " has an unexpected reply"));
}

Status RespCollection::for_each_page(const PageVisitor& visit) {
  const uint64_t element_bytes = state_.memory_bytes / std::max<uint64_t>(state_.elements, 1) + 1;
  // A page that isn't full is known to be the last one.
  const uint64_t max_size = std::max(kPageElements, replay_ ? state_.elements + 1 : 0);
  const uint64_t size = std::clamp<uint64_t>(kPageBytes / element_bytes, 1, max_size);
  const std::string count = std::to_string(size);
  if (state_.type == "list") {
    for (uint64_t first = 0;; first += size) {
      const Result<RespReply> page =
          ask({"LRANGE", key_, std::to_string(first), std::to_string(first + size - 1)});
      const Status visited = page.ok() ? visit(page->elements) : page.status();
      if (!visited.ok() || page->elements.size() < size) return visited;
    }
  }
  if (state_.type == "stream") {
    for (std::optional<EntryId> first = EntryId{}; first;) {
      const Result<RespReply> page = ask({"XRANGE", key_, id_text(*first), "+", "COUNT", count});
      const Status visited = page.ok() ? visit(page->elements) : page.status();
      if (!visited.ok() || page->elements.size() < size) return visited;
      first = entry_id_of(page->elements.back()).next();
    }
    return {};
  }
  static const std::map<std::string_view, std::string> kScans = {
      {"hash", "HSCAN"}, {"set", "SSCAN"}, {"zset", "ZSCAN"}};
  std::string cursor = "0";
  do {
    const Result<RespReply> page = ask({kScans.at(state_.type), key_, cursor, "COUNT", count});
    if (!page.ok()) return page.status();
    if (page->elements.size() != 2) return Status::invalid_argument("a scan has no cursor");
    const Status visited = visit(page->elements[1].elements);
    if (!visited.ok()) return visited;
    cursor = page->elements[0].text;
  } while (cursor != "0");
  return {};
}

Result<std::vector<int64_t>> RespCollection::field_expiries(const Page& page) {
  std::vector<int64_t> times;
  if (state_.type != "hash" || !fields_expire_ || page.size() < 2) return times;
  RespCommand command = {"HPEXPIRETIME", key_, "FIELDS", std::to_string(page.size() / 2)};
  for (size_t i = 0; i + 1 < page.size(); i += 2) command.push_back(page[i].text);
  const Result<RespReply> reply = ask(command);
  if (!reply.ok()) return reply.status();
  for (const RespReply& time : reply->elements) times.push_back(time.integer);
  times.resize(page.size() / 2, -1);
  return times;
}

Result<CollectionFacts> RespCollection::facts() {
  CollectionFacts facts;
  const bool has_order = state_.type == "list" || state_.type == "stream";
  const size_t words = state_.type == "hash" || state_.type == "zset" ? 2 : 1;
  Status read = for_each_page([&](const Page& page) -> Status {
    const Result<std::vector<int64_t>> times = field_expiries(page);
    if (!times.ok()) return times.status();
    for (size_t i = 0; i + words <= page.size(); i += words) {
      if (has_order) {
        facts.elements = chain_reply(facts.elements, page[i]);
        continue;
      }
      const uint64_t name = chain(0, page[i].text);
      const std::string& value = page[i + words - 1].text;
      // Servers print scores with more or fewer digits.
      const bool is_score = state_.type == "zset";
      facts.elements += is_score ? chain(name, encode_score(std::strtod(value.c_str(), nullptr)))
                                 : chain(name, value);
      if (!times->empty() && (*times)[i / 2] >= 0) {
        facts.field_expiries.emplace_back(name, (*times)[i / 2]);
      }
    }
    return {};
  });
  if (read.ok() && state_.type == "stream") read = add_stream_facts(&facts);
  if (!read.ok()) return read;
  std::ranges::sort(facts.field_expiries);
  return facts;
}

Status RespCollection::list(const ElementSink& sink) {
  const size_t words = state_.type == "hash" || state_.type == "zset" ? 2 : 1;
  uint64_t index = 0;
  const Status read = for_each_page([&](const Page& page) -> Status {
    const Result<std::vector<int64_t>> times = field_expiries(page);
    if (!times.ok()) return times.status();
    for (size_t i = 0; i + words <= page.size(); i += words, ++index) {
      ListedElement element = listed_element(state_.type, page[i], page[i + words - 1], index);
      if (!times->empty())
        element.expires_at_ms = static_cast<uint64_t>(std::max<int64_t>((*times)[i / 2], 0));
      if (!sink(std::move(element))) return Status::incomplete("the listing is full");
    }
    return {};
  });
  if (read.is(StatusCode::kIncomplete)) return {};
  return read.ok() && state_.type == "stream" ? list_groups(sink) : read;
}

Status RespCollection::list_groups(const ElementSink& sink) {
  const Result<StreamState> stream = stream_state();
  if (!stream.ok()) return stream.status();
  const auto add = [&](const std::string& name, std::string value) {
    sink({"~" + name, name, std::move(value)});
  };
  add("last id", stream->last_id);
  for (const auto& [name, group] : stream->groups) {
    add("group " + name, "read up to " + group.last_id);
    for (const Pending& pending : group.pending) {
      add(fmt::format("pending entry {} of group {}", id_text(pending.id), name),
          fmt::format("{}, delivery {}", pending.consumer, pending.deliveries));
    }
  }
  return {};
}

Status RespCollection::add_stream_facts(CollectionFacts* facts) {
  Result<StreamState> stream = stream_state();
  if (!stream.ok()) return stream.status();
  facts->counters = std::move(stream->counters);
  facts->counters["last id"] = stream->last_id;
  for (const auto& [name, group] : stream->groups) {
    uint64_t sum = chain(chain(0, name), group.last_id);
    // A consumer counts only by its pending entries: Redis 7.0 doesn't replicate one that has none.
    for (const Pending& pending : group.pending) {
      sum = chain(chain(sum, pending.consumer),
                  fmt::format("{} {}", id_text(pending.id), pending.deliveries));
    }
    facts->groups += sum;
  }
  return {};
}

Result<RespCollection::StreamState> RespCollection::stream_state() {
  StreamState stream;
  const Result<RespReply> info = ask({"XINFO", "STREAM", key_});
  if (!info.ok()) return info.status();
  stream.last_id = field_of(*info, "last-generated-id").text;
  for (const char* const name : {"entries-added", "max-deleted-entry-id"}) {
    const RespReply counter = field_of(*info, name);
    if (!counter.is_nil()) stream.counters[name] = text_of_reply(counter);
  }
  const Result<RespReply> groups = ask({"XINFO", "GROUPS", key_});
  if (!groups.ok()) return groups.status();
  for (const RespReply& reply : groups->elements) {
    const std::string name = field_of(reply, "name").text;
    Group& group = stream.groups[name];
    group.last_id = field_of(reply, "last-delivered-id").text;
    const RespReply entries_read = field_of(reply, "entries-read");
    if (entries_read.is_integer()) group.entries_read = entries_read.integer;
    const Status read = read_group(name, &group);
    if (!read.ok()) return read;
  }
  return stream;
}

Status RespCollection::read_group(const std::string& name, Group* group) {
  const Result<RespReply> listed = ask({"XINFO", "CONSUMERS", key_, name});
  if (!listed.ok()) return listed.status();
  std::set<std::string> consumers;
  for (const RespReply& consumer : listed->elements) {
    consumers.insert(field_of(consumer, "name").text);
  }
  for (std::optional<EntryId> first = EntryId{}; first;) {
    const Result<RespReply> page =
        ask({"XPENDING", key_, name, id_text(*first), "+", std::to_string(kPageElements)});
    if (!page.ok()) return page.status();
    for (const RespReply& line : page->elements) {
      if (line.elements.size() < 4) return Status::invalid_argument("XPENDING has a short line");
      group->pending.push_back({entry_id_of(line), line.elements[1].text, line.elements[2].integer,
                                line.elements[3].integer});
      consumers.insert(line.elements[1].text);
    }
    if (page->elements.size() < kPageElements) break;
    first = group->pending.back().id.next();
  }
  group->consumers.assign(consumers.begin(), consumers.end());
  return {};
}

Status RespCollection::spell(const std::string& name, const CommandSink& sink) {
  if (state_.type == "stream") return spell_stream(name, sink);
  return for_each_page([&](const Page& page) -> Status {
    const Result<std::vector<int64_t>> times = field_expiries(page);
    if (!times.ok()) return times.status();
    std::vector<RespCommand> commands = additions(state_.type, name, page);
    for (size_t i = 0; i < times->size(); ++i) {
      if ((*times)[i] < 0) continue;
      commands.push_back(
          {"HPEXPIREAT", name, std::to_string((*times)[i]), "FIELDS", "1", page[2 * i].text});
    }
    return sink(std::move(commands), Need::kRequired);
  });
}

// An entry can only be made pending while it exists. So one that is pending and deleted gets a
// stand-in, which is deleted afterwards.
Status RespCollection::spell_stream(const std::string& name, const CommandSink& sink) {
  const Result<StreamState> stream = stream_state();
  if (!stream.ok()) return stream.status();
  std::set<EntryId> pending;  // that the entries haven't reached yet
  for (const auto& [group_name, group] : stream->groups) {
    for (const Pending& entry : group.pending) pending.insert(entry.id);
  }
  std::vector<RespCommand> commands;
  std::vector<RespCommand> removals;
  std::optional<EntryId> first_id;
  const auto add_stand_ins = [&](std::optional<EntryId> below) {
    for (; !pending.empty() && (!below || *pending.begin() < *below);
         pending.erase(pending.begin())) {
      commands.push_back({"XADD", name, id_text(*pending.begin()), "deleted", ""});
      if (first_id) removals.push_back({"XDEL", name, id_text(*pending.begin())});
    }
    if (below) pending.erase(*below);
  };
  // Only a group makes an empty stream.
  Status status = sink({{"XGROUP", "CREATE", name, "g", "0", "MKSTREAM"}}, Need::kRequired);
  if (status.ok()) status = sink({{"XGROUP", "DESTROY", name, "g"}}, Need::kRequired);
  if (!status.ok()) return status;
  status = for_each_page([&](const Page& page) -> Status {
    for (const RespReply& entry : page) {
      if (entry.elements.size() < 2) return Status::invalid_argument("XRANGE has a short entry");
      add_stand_ins(entry_id_of(entry));
      first_id = first_id.value_or(entry_id_of(entry));
      RespCommand& add = commands.emplace_back(RespCommand{"XADD", name, entry.elements[0].text});
      for (const RespReply& word : entry.elements[1].elements) add.push_back(word.text);
    }
    return sink(std::exchange(commands, {}), Need::kRequired);
  });
  add_stand_ins(std::nullopt);
  if (status.ok()) status = sink(std::move(commands), Need::kRequired);
  if (status.ok()) status = spell_groups(name, *stream, sink);
  // Trimming doesn't count as deleting, so max-deleted-entry-id stays.
  removals.push_back(first_id ? RespCommand{"XTRIM", name, "MINID", id_text(*first_id)}
                              : RespCommand{"XTRIM", name, "MAXLEN", "0"});
  if (stream->last_id != "0-0") removals.push_back({"XSETID", name, stream->last_id});
  if (status.ok()) status = sink(std::move(removals), Need::kRequired);
  if (!status.ok() || stream->counters.size() != 2) return status;
  status =
      sink({{"XSETID", name, stream->last_id, "ENTRIESADDED", stream->counters.at("entries-added"),
             "MAXDELETEDID", stream->counters.at("max-deleted-entry-id")}},
           Need::kIfSupported);
  std::vector<RespCommand> reads;
  for (const auto& [group_name, group] : stream->groups) {
    if (group.entries_read < 0) continue;
    reads.push_back({"XGROUP", "SETID", name, group_name, group.last_id, "ENTRIESREAD",
                     std::to_string(group.entries_read)});
  }
  return status.ok() ? sink(std::move(reads), Need::kIfSupported) : status;
}

Status RespCollection::spell_groups(const std::string& name, const StreamState& stream,
                                    const CommandSink& sink) {
  for (const auto& [group_name, group] : stream.groups) {
    Status status = sink({{"XGROUP", "CREATE", name, group_name, group.last_id}}, Need::kRequired);
    std::vector<RespCommand> commands;
    commands.reserve(group.consumers.size());
    for (const std::string& consumer : group.consumers) {
      commands.push_back({"XGROUP", "CREATECONSUMER", name, group_name, consumer});
    }
    if (status.ok()) status = sink(std::exchange(commands, {}), Need::kRequired);
    for (size_t i = 0; i < group.pending.size() && status.ok(); ++i) {
      const Pending& entry = group.pending[i];
      commands.push_back({"XCLAIM", name, group_name, entry.consumer, "0", id_text(entry.id),
                          "IDLE", std::to_string(std::max<int64_t>(entry.idle_ms, 0)), "RETRYCOUNT",
                          std::to_string(entry.deliveries), "FORCE", "JUSTID"});
      if (commands.size() == kPageElements || i + 1 == group.pending.size()) {
        status = sink(std::exchange(commands, {}), Need::kRequired);
      }
    }
    if (!status.ok()) return status;
  }
  return {};
}

}  // namespace syntropy
