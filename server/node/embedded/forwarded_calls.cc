#include "server/node/embedded/forwarded_calls.h"

#include <algorithm>

#include "server/commands/common/arguments.h"

namespace syntropy {
namespace {

// For each key, ARGV has the step's type, whether it creates the key, and its words with their count.
constexpr std::string_view kBatchScript = R"(
local types, steps, at = {}, {}, 1
for _, key in ipairs(KEYS) do
  local wanted, creates, last = ARGV[at], ARGV[at + 1] == '1', at + 2 + ARGV[at + 2]
  local present = types[key] or redis.call('TYPE', key).ok
  if wanted == '' then
    present = creates and 'string' or 'none'
  elseif present ~= 'none' and present ~= wanted then
    return redis.error_reply('WRONGTYPE the key does not hold a ' .. wanted)
  elseif creates then
    present = wanted
  end
  types[key] = present
  steps[#steps + 1] = {at + 3, last}
  at = last + 1
end
for _, step in ipairs(steps) do redis.call(unpack(ARGV, step[1], step[2])) end
)";

template <class Convert>
auto converted(Result<CommandReply> reply, const Convert& convert)
    -> Result<decltype(convert(*reply))> {
  if (!reply.ok()) return reply.status();
  return convert(*reply);
}

bool is_nil(const CommandReply& reply) { return reply.type == CommandReply::Type::kNil; }

// Commands take signed numbers.
std::string count_text(uint64_t count) {
  return std::to_string(std::min<uint64_t>(count, INT64_MAX));
}

StreamEntry::Fields pairs_of(CommandReply& array) {
  StreamEntry::Fields pairs;
  for (size_t i = 0; i + 1 < array.elements.size(); i += 2)
    pairs.emplace_back(std::move(array.elements[i].text), std::move(array.elements[i + 1].text));
  return pairs;
}

ForwardedCalls::Entries entries_of(CommandReply& array) {
  ForwardedCalls::Entries entries;
  for (CommandReply& entry : array.elements) {
    if (entry.elements.size() == 2)
      entries.push_back({std::move(entry.elements[0].text), pairs_of(entry.elements[1])});
  }
  return entries;
}

// Of XREAD and XREADGROUP with one key.
ForwardedCalls::Entries entries_of_stream(CommandReply& reply) {
  return is_nil(reply) ? ForwardedCalls::Entries()
                       : entries_of(reply.elements.at(0).elements.at(1));
}

}  // namespace

Result<bool> ForwardedCalls::flag(Words words) {
  return converted(run(words),
                   [](auto& reply) { return reply.integer != 0 || !reply.text.empty(); });
}

Result<int64_t> ForwardedCalls::integer(Words words) {
  return converted(run(words), [](auto& reply) { return reply.integer; });
}

Result<uint64_t> ForwardedCalls::count(Words words) {
  return converted(run(words), [](auto& reply) { return static_cast<uint64_t>(reply.integer); });
}

Result<std::optional<std::string>> ForwardedCalls::text(Words words) {
  return converted(run(words), [](auto& reply) {
    return is_nil(reply) ? std::nullopt : std::optional(std::move(reply.text));
  });
}

Result<std::optional<double>> ForwardedCalls::score(Words words) {
  return converted(run(words), [](auto& reply) { return parse_double(reply.text); });
}

Result<std::vector<std::string>> ForwardedCalls::texts(Words words, bool sorts) {
  return converted(run(words), [sorts](auto& reply) {
    std::vector<std::string> all;
    all.reserve(reply.elements.size());
    for (CommandReply& element : reply.elements) all.push_back(std::move(element.text));
    if (sorts) std::ranges::sort(all);
    return all;
  });
}

Result<StreamEntry::Fields> ForwardedCalls::fields(Words words) {
  Result<StreamEntry::Fields> all = converted(run(words), pairs_of);
  if (all.ok()) std::ranges::sort(*all);
  return all;
}

Result<std::vector<std::pair<std::string, double>>> ForwardedCalls::scores(Words words) {
  return converted(run(words), [](auto& reply) {
    std::vector<std::pair<std::string, double>> all;
    for (auto& [member, number] : pairs_of(reply))
      all.emplace_back(std::move(member), parse_double(number).value_or(0));
    return all;
  });
}

Status ForwardedCalls::write(const std::vector<Step>& steps) {
  if (steps.size() == 1) return pool_.execute(steps.front().command).status();
  CommandWords script = {"EVAL", std::string(kBatchScript), std::to_string(steps.size())};
  for (const Step& step : steps) script.push_back(step.command[1]);
  for (const Step& step : steps) {
    script.emplace_back(step.type);
    script.emplace_back(step.creates ? "1" : "0");
    script.push_back(std::to_string(step.command.size()));
    script.insert(script.end(), step.command.begin(), step.command.end());
  }
  return pool_.execute(script).status();
}

Result<std::string> ForwardedCalls::add_entry(std::string_view key,
                                              const StreamEntry::Fields& fields,
                                              uint64_t max_length) {
  CommandWords command = {"XADD", std::string(key), "MAXLEN", count_text(max_length), "*"};
  for (const auto& [name, value] : fields) command.insert(command.end(), {name, value});
  return converted(pool_.execute(command), [](auto& reply) { return std::move(reply.text); });
}

Result<ForwardedCalls::Entries> ForwardedCalls::entries(std::string_view key,
                                                        std::string_view after, uint64_t count) {
  if (count == 0) return converted(run({"XLEN", key}), entries_of);  // only checks the type
  return converted(run({"XREAD", "COUNT", count_text(count), "STREAMS", key, after}),
                   entries_of_stream);
}

Result<bool> ForwardedCalls::create_group(std::string_view key, std::string_view group,
                                          std::string_view after) {
  Result<bool> created = flag({"XGROUP", "CREATE", key, group, after, "MKSTREAM"});
  if (created.status().message().starts_with("BUSYGROUP ")) return false;
  return created;
}

Status ForwardedCalls::check_group(std::string_view key, std::string_view group) {
  return run({"XPENDING", key, group, "-", "+", "0"}).status();
}

Result<ForwardedCalls::Entries> ForwardedCalls::read_group(std::string_view key,
                                                           std::string_view group,
                                                           std::string_view consumer,
                                                           uint64_t count) {
  if (count == 0) return claim(key, group, consumer, {}, 0);  // to the command, 0 means all
  return converted(run({"XREADGROUP", "GROUP", group, consumer, "COUNT", count_text(count),
                        "STREAMS", key, ">"}),
                   entries_of_stream);
}

Result<ForwardedCalls::Entries> ForwardedCalls::claim(std::string_view key, std::string_view group,
                                                      std::string_view consumer,
                                                      std::chrono::milliseconds idle,
                                                      uint64_t count) {
  constexpr uint64_t kMaxClaims = 1000;  // in one command
  if (Status known = count == 0 ? check_group(key, group) : Status(); !known.ok()) return known;
  Entries all;
  for (std::string cursor = "0"; cursor != "0-0" && all.size() < count;) {
    Result<CommandReply> reply =
        run({"XAUTOCLAIM", key, group, consumer, std::to_string(idle.count()), cursor, "COUNT",
             count_text(std::min(kMaxClaims, count - all.size()))});
    if (!reply.ok()) return reply.status();
    cursor = reply->elements.at(0).text;
    for (StreamEntry& entry : entries_of(reply->elements.at(1))) all.push_back(std::move(entry));
  }
  return all;
}

Result<bool> ForwardedCalls::acknowledge(std::string_view key, std::string_view group,
                                         std::string_view id) {
  Result<bool> was_pending = flag({"XACK", key, group, id});
  if (!was_pending.ok() || *was_pending) return was_pending;
  if (Status known = check_group(key, group); !known.ok()) return known;
  return false;
}

}  // namespace syntropy
