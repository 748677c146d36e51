#include "server/commands/streams/idempotence.h"

#include <fmt/format.h>
#include <xxhash.h>

#include "server/commands/common/arguments.h"
#include "server/commands/streams/stream_arguments.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "storage/base/coding.h"
#include "storage/types/streams/stream_producers.h"

namespace syntropy {
namespace {

// Both ids are parts of the names of rows.
constexpr size_t kMaxIdempotentIdBytes = size_t{64} << 10;

StreamProducers producers_at(Call& call) {
  const auto config = call.server.config.current();
  return {call.tick,
          call.db(),
          call.args[1],
          {config->general.stream_idmp_duration_s, config->general.stream_idmp_max_size}};
}

// Returns the error; empty: there is none.
std::string check_idempotent_id(std::string_view id, std::string_view option,
                                std::string_view what) {
  if (id.empty())
    return fmt::format("ERR syntax error, {} requires a non-empty {} ID", option, what);
  if (id.size() <= kMaxIdempotentIdBytes) return {};
  return fmt::format("ERR the {} ID may have at most {} bytes", what, kMaxIdempotentIdBytes);
}

// False after an error.
bool has_stream(Call& call) {
  const StreamReader stream(call.tick, call.db(), call.args[1]);
  if (!stream.exists()) call.reply.error(stream.is_other_type() ? kWrongType : kNoSuchKey);
  return stream.exists();
}

void xcfgset_command(Call& call) {
  struct Setting {
    std::string_view name;
    int64_t max;
    std::string_view unit;
    std::optional<uint64_t> value = {};
  };
  Setting duration{"IDMP-DURATION", 86400, "seconds"};
  Setting size{"IDMP-MAXSIZE", 10000, "entries"};
  if (!has_stream(call)) return;
  if (call.argc() == 2) return call.reply.error("ERR At least one parameter must be specified");
  for (size_t i = 2; i < call.argc(); i += 2) {
    Setting& setting = equals_ignoring_case(call.args[i], duration.name) ? duration : size;
    if (i + 1 == call.argc() || !equals_ignoring_case(call.args[i], setting.name))
      return reply_syntax_error(call);
    if (setting.value)
      return call.reply.error(fmt::format("ERR {} specified multiple times", setting.name));
    const std::optional<int64_t> value = int64_argument(call, i + 1);
    if (!value) return;
    if (*value < 1 || *value > setting.max) {
      return call.reply.error(fmt::format("ERR {} must be between 1 and {} {}", setting.name,
                                          setting.max, setting.unit));
    }
    setting.value = *value;
  }
  StreamProducers producers = producers_at(call);
  producers.configure(duration.value.value_or(producers.settings().duration_s),
                      size.value.value_or(producers.settings().max_messages));
  call.reply.ok();
}

void xidmprecord_command(Call& call) {
  if (!has_stream(call)) return;
  const std::optional<EntryId> id = id_argument(call, call.args[4]);
  if (!id) return;
  std::string error = check_idempotent_id(call.args[2], "IDMP", "producer");
  if (error.empty()) error = check_idempotent_id(call.args[3], "IDMP", "idempotent");
  if (error.empty() && StreamReader(call.tick, call.db(), call.args[1]).length({*id, *id}) == 0)
    error = "ERR No such message in stream";
  if (!error.empty()) return call.reply.error(error);
  StreamProducers producers = producers_at(call);
  const std::optional<EntryId> known = producers.find(call.args[2], call.args[3]);
  if (known && known != id)
    return call.reply.error("ERR IID already exists for this producer with a different stream ID");
  if (!known) producers.remember(call.args[2], call.args[3], *id);
  call.reply.ok();
}

constexpr CommandSpec kProducerCommands[] = {
    {.name = "xcfgset",
     .arity = -2,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = xcfgset_command,
     .since = "8.6.0",
     .summary = "Sets for how long a stream remembers the messages of idempotent producers.",
     .complexity = "O(N) where N is the number of remembered messages.",
     .syntax = "key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]"},
    {.name = "xidmprecord",
     .arity = 5,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = xidmprecord_command,
     .since = "8.6.2",
     .summary = "Remembers an entry as a message of an idempotent producer.",
     .complexity = "O(log N)",
     .syntax = "key pid iid stream-id"},
};

}  // namespace

bool Idempotence::is_option(size_t at) const {
  const size_t values = call_.argc() - at - 1;
  return (values >= 2 && equals_ignoring_case(call_.args[at], "idmp")) ||
         (values >= 1 && equals_ignoring_case(call_.args[at], "idmpauto"));
}

bool Idempotence::parse(size_t* at) {
  const std::string option = to_upper(call_.args[*at]);
  std::string error = is_wanted() ? "ERR syntax error, IDMP/IDMPAUTO specified multiple times" : "";
  producer_ = call_.args[++*at];
  if (error.empty()) error = check_idempotent_id(producer_, option, "producer");
  if (error.empty() && option == "IDMP") {
    name_ = call_.args[++*at];
    error = check_idempotent_id(name_, option, "idempotent");
  }
  if (!error.empty()) call_.reply.error(error);
  return error.empty();
}

// The order of the pairs doesn't count.
std::string Idempotence::name_for(std::span<const std::string_view> fields) const {
  if (!name_.empty()) return std::string(name_);
  XXH128_hash_t sum{};
  for (size_t i = 0; i + 1 < fields.size(); i += 2) {
    const XXH128_hash_t name = XXH3_128bits(fields[i].data(), fields[i].size());
    const XXH128_hash_t pair =
        XXH3_128bits_withSeed(fields[i + 1].data(), fields[i + 1].size(), name.low64);
    sum.low64 += pair.low64;
    sum.high64 += pair.high64 ^ name.high64;
  }
  std::string bytes;
  put_fixed64_be(&bytes, sum.high64);
  put_fixed64_be(&bytes, sum.low64);
  return bytes;
}

std::optional<EntryId> Idempotence::find_duplicate(std::span<const std::string_view> fields) {
  StreamProducers producers = producers_at(call_);
  const std::optional<EntryId> id = producers.find(producer_, name_for(fields));
  if (id) producers.count_duplicate();
  return id;
}

void Idempotence::remember(std::span<const std::string_view> fields, EntryId id) {
  producers_at(call_).remember(producer_, name_for(fields), id);
}

std::span<const CommandSpec> stream_producer_commands() { return kProducerCommands; }

}  // namespace syntropy
