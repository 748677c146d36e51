// The entries of streams: XADD, XRANGE, XDEL, XTRIM and their kin.
#include <algorithm>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/streams/idempotence.h"
#include "server/commands/streams/stream_arguments.h"
#include "server/execution/series.h"
#include "storage/types/streams/stream_nodes.h"

namespace syntropy {
namespace {

// The options of XADD and XTRIM.
class TrimOptions {
 public:
  explicit TrimOptions(Call& call) : call_(call) {}

  /// Reads them from the third argument on. Returns where they end, or nothing after an error.
  /// The arguments are XADD's.
  std::optional<size_t> parse(bool* no_create = nullptr, Idempotence* idempotence = nullptr) {
    for (; at_ < call_.argc(); ++at_) {
      const std::string_view word = call_.args[at_];
      const bool has_value = at_ + 1 < call_.argc();
      const bool by_length = equals_ignoring_case(word, "maxlen");
      if (has_value && (by_length || equals_ignoring_case(word, "minid"))) {
        trim_ = threshold(by_length);
        if (!trim_) return std::nullopt;
      } else if (has_value && equals_ignoring_case(word, "limit")) {
        limit_ = natural("ERR The LIMIT argument must be >= 0.");
        if (!limit_) return std::nullopt;
      } else if (!references_ && references_named(word)) {
        references_ = references_named(word);
      } else if (idempotence != nullptr && idempotence->is_option(at_)) {
        if (!idempotence->parse(&at_)) return std::nullopt;
      } else if (no_create == nullptr || !set_flag(word, {{"nomkstream", no_create}})) {
        break;
      }
    }
    return at_;
  }

  /// False after an error.
  bool check(bool must_trim) const {
    std::string_view error;
    if (!trim_ && limit_.value_or(0) != 0) {
      error = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy";
    } else if (!trim_ && must_trim) {
      error = "ERR syntax error, XTRIM must be called with a trimming strategy";
    } else if (limit_ && !(trim_ && trim_->is_approximate) && !call_.client.is_upstream) {
      error = "ERR syntax error, LIMIT cannot be used without the special ~ option";
    }
    if (!error.empty()) call_.reply.error(error);
    return error.empty();
  }

  /// Adds the entry, and trims the stream.
  void add_and_trim(Stream& stream, EntryId id, std::span<const std::string_view> fields) {
    uint64_t removed = 0;
    if (!trim_) {
      stream.add(id, fields);
    } else if (call_.tick.long_command().spool() == nullptr) {
      const Stream::NewEntry entry{id, fields};
      removed = stream.add_and_trim({&entry, 1}, complete_trim(fields));
    } else {  // a spool isn't read back
      StreamTrim first = complete_trim(fields);
      first.expects_entry = true;
      if (first.max_length != UINT64_MAX) --first.max_length;
      removed = stream.trim(first);
      stream.add(id, fields);
    }
    notify(call_, kStreamEvent, "xadd");
    if (removed != 0) notify(call_, kStreamEvent, "xtrim");
  }

  /// Whether there is a trim that may as well come before the entry of that id is added.
  bool may_trim_first(EntryId id) const {
    return trim_ && trim_->max_length != 0 && trim_->min_id <= id &&
           references_.value_or(StreamReferences::kKeep) == StreamReferences::kKeep;
  }

  /// The trim with all its options. `added` are the fields of the entry that XADD adds.
  StreamTrim complete_trim(std::span<const std::string_view> added = {}) const {
    constexpr uint64_t kDefaultLimit = 100 * StreamNodes::kMaxEntries;
    StreamTrim trim = trim_.value_or(StreamTrim{});
    trim.references = references_.value_or(StreamReferences::kKeep);
    if (trim.is_approximate && !added.empty()) trim.min_step = StreamNodes::entries_like(added);
    if (trim.is_approximate && limit_ != 0U) trim.limit = limit_.value_or(kDefaultLimit);
    return trim;
  }

 private:
  std::optional<uint64_t> natural(std::string_view if_negative) {
    const std::optional<int64_t> number = int64_argument(call_, ++at_);
    if (!number) return std::nullopt;
    if (*number < 0) return refuse(call_, if_negative);
    return *number;
  }

  std::optional<StreamTrim> threshold(bool by_length) {
    if (trim_)
      return refuse(
          call_, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    StreamTrim trim;
    const std::string_view sign = at_ + 2 < call_.argc() ? call_.args[at_ + 1] : "";
    trim.is_approximate = sign == "~";
    if (sign == "~" || sign == "=") ++at_;
    if (by_length) {
      const std::optional<uint64_t> length = natural("ERR The MAXLEN argument must be >= 0.");
      if (!length) return std::nullopt;
      trim.max_length = *length;
    } else {
      const std::optional<EntryId> id = id_argument(call_, call_.args[++at_]);
      if (!id) return std::nullopt;
      trim.min_id = *id;
    }
    return trim;
  }

  Call& call_;
  size_t at_ = 2;
  std::optional<StreamTrim> trim_;
  std::optional<StreamReferences> references_;
  std::optional<uint64_t> limit_;  // 0: none
};

void xadd_command(Call& call) {
  TrimOptions options(call);
  bool no_create = false;
  Idempotence idempotence(call);
  const std::optional<size_t> id_at = options.parse(&no_create, &idempotence);
  if (!id_at) return;
  const std::string_view text = *id_at < call.argc() ? call.args[*id_at] : "*";
  const bool is_partial = text.ends_with("-*") && text.find('-') == text.size() - 2;
  std::optional<EntryId> id;
  if (text != "*") {
    id = id_argument(call, is_partial ? text.substr(0, text.size() - 2) : text);
    if (!id) return;
    // A redis-server tells its replicas which id the message has got.
    if (idempotence.is_wanted() && !call.client.is_upstream) {
      return call.reply.error(
          "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
    }
  }
  if (!options.check(/*must_trim=*/false)) return;
  const auto fields = call.args.subspan(std::min(*id_at + 1, call.argc()));
  if (fields.empty() || fields.size() % 2 != 0) return reply_wrong_arity(call);
  if (!is_partial && id == EntryId{})
    return call.reply.error("ERR The ID specified in XADD must be greater than 0-0");
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  if (no_create && !stream.exists()) return call.reply.null();
  if (idempotence.is_wanted() && !id && stream.exists()) {
    if (const auto first = idempotence.find_duplicate(fields)) return reply_id(call.reply, *first);
    if (call.client.is_upstream) return call.reply.ok();  // it was a duplicate there
  }
  const EntryId last_id = stream.last_id();
  if (last_id == EntryId::max())
    return call.reply.error(
        "ERR The stream has exhausted the last possible ID, unable to add more items");
  if (!id) id = stream.automatic_id(last_id, call.now_ms);
  if (is_partial && id->ms == last_id.ms) id->sequence = last_id.sequence + 1;
  if (*id <= last_id)
    return call.reply.error(
        "ERR The ID specified in XADD is equal or smaller than the target stream top item");
  const bool fits_spool =
      stream.exists() && options.may_trim_first(*id) && !idempotence.is_wanted();
  if (!fits_spool && !call.tick.long_command().allow_other_write()) return;
  options.add_and_trim(stream, *id, fields);
  if (idempotence.is_wanted()) idempotence.remember(fields, *id);
  reply_id(call.reply, *id);
}

// Of "XADD key [MAXLEN [=|~] length] * ...", where the fields begin; 0: it is another form.
size_t parse_plain_xadd(Series::Request args, std::optional<StreamTrim>* trim) {
  size_t at = 2;
  if (equals_ignoring_case(args[at], "maxlen")) {
    const std::string_view sign = args[++at];
    if (sign == "~" || sign == "=") ++at;
    const int64_t length = parse_int64(args[at++]).value_or(-1);
    if (length < 0) return 0;
    *trim = {.max_length = static_cast<uint64_t>(length), .is_approximate = sign == "~"};
  }
  const bool has_pairs = at + 1 < args.size() && (args.size() - at) % 2 != 0;
  return has_pairs && args[at] == "*" ? at + 1 : 0;
}

// An exact trim after the last entry leaves as many entries as one after each. With an approximate
// trim, the series ends at the first entry after which it may remove something.
void xadd_series(Call& call, Series& series) {
  std::optional<StreamTrim> trim;
  const size_t fields_at = parse_plain_xadd(call.args, &trim);
  if (fields_at == 0) return;
  Stream stream(call.tick, call.db(), call.args[1]);
  if (stream.is_other_type()) return;
  const uint64_t length = trim ? stream.length() : 0;
  if (trim && length > trim->max_length + StreamNodes::kMaxEntries) return;  // LIMIT may matter
  const bool by_nodes = trim && trim->is_approximate && trim->max_length != 0;
  std::vector<Stream::NewEntry> entries;
  entries.reserve(series.size());
  for (std::optional<EntryId> id = stream.last_id(); entries.size() < series.size();) {
    const Series::Request request = series[entries.size()];
    id = stream.automatic_id(*id, call.now_ms);
    if (!id || !std::ranges::equal(request.first(fields_at), call.args.first(fields_at))) break;
    entries.push_back({*id, request.subspan(fields_at)});
    reply_id(call.reply, *id);
    series.note_reply(call.reply);
    if (!by_nodes || length + entries.size() <= trim->max_length) continue;
    trim->min_step = StreamNodes::entries_like(entries.back().fields);
    if (length + entries.size() - trim->max_length >= trim->min_step) break;
  }
  if (entries.empty()) return;
  if (!trim) return stream.add(entries);
  stream.add_and_trim(entries, *trim);
}

void xtrim_command(Call& call) {
  TrimOptions options(call);
  const std::optional<size_t> end = options.parse();
  if (!end) return;
  if (*end != call.argc()) return reply_syntax_error(call);
  if (!options.check(/*must_trim=*/true)) return;
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  const uint64_t removed = stream.trim(options.complete_trim());
  if (removed != 0) notify(call, kStreamEvent, "xtrim");
  reply_count(call, removed);
}

void xdel_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  if (!stream.exists()) return reply_count(call, 0);
  const std::optional<std::vector<EntryId>> ids = id_arguments(call, call.args.subspan(2));
  if (!ids) return;
  const uint64_t removed = stream.remove(*ids);
  if (removed != 0) notify(call, kStreamEvent, "xdel");
  reply_count(call, removed);
}

void xlen_command(Call& call) {
  const StreamReader stream(call.tick, call.db(), call.args[1]);
  if (check_type(call, stream)) reply_count(call, stream.length());
}

template <bool kBackwards>
void xrange_command(Call& call) {
  const std::optional<IdRange> ids =
      id_range_arguments(call, call.args[kBackwards ? 3 : 2], call.args[kBackwards ? 2 : 3]);
  if (!ids) return;
  std::optional<int64_t> count = INT64_MAX;
  for (size_t i = 4; i < call.argc(); i += 2) {
    if (i + 1 == call.argc() || !equals_ignoring_case(call.args[i], "count"))
      return reply_syntax_error(call);
    count = int64_argument(call, i + 1);
    if (!count) return;
  }
  const StreamReader stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  if (stream.exists() && *count <= 0) return call.reply.null_array();
  reply_entries(call.reply, stream, *ids, static_cast<uint64_t>(*count), kBackwards);
}

void xsetid_command(Call& call) {
  const std::optional<EntryId> id = id_argument(call, call.args[2]);
  if (!id) return;
  std::optional<int64_t> added;
  std::optional<EntryId> deleted = EntryId{};
  for (size_t i = 3; i < call.argc(); i += 2) {
    const std::string_view option = i + 1 < call.argc() ? call.args[i] : "";
    if (equals_ignoring_case(option, "entriesadded")) {
      added = int64_argument(call, i + 1);
      if (!added) return;
      if (*added < 0) return call.reply.error("ERR entries_added must be positive");
    } else if (equals_ignoring_case(option, "maxdeletedid")) {
      deleted = id_argument(call, call.args[i + 1]);
      if (!deleted) return;
      if (*id < *deleted)
        return call.reply.error(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
    } else {
      return reply_syntax_error(call);
    }
  }
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  if (!stream.exists()) return call.reply.error(kNoSuchKey);
  const StreamCounts counts = stream.counts();
  if (*id < counts.max_deleted_id && !call.client.is_upstream)
    return call.reply.error(
        "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  if (*id < stream.top_id())
    return call.reply.error(
        "ERR The ID specified in XSETID is smaller than the target stream top item");
  const uint64_t total = added ? static_cast<uint64_t>(*added) : counts.added;
  if (total < counts.length)
    return call.reply.error(
        "ERR The entries_added specified in XSETID is smaller than the target stream length");
  stream.set_counts(*id, total, *deleted == EntryId{} ? counts.max_deleted_id : *deleted);
  notify(call, kStreamEvent, "xsetid");
  call.reply.ok();
}

constexpr CommandSpec kStreamCommands[] = {
    {.name = "xadd",
     .arity = -5,
     .flags = kWrite | kDenyOom | kFast | kSpools,
     .keys = {1, 1, 1, "RW update"},
     .handler = xadd_command,
     .prefetch = Prefetch::kEnds,
     .since = "5.0.0",
     .summary = "Appends an entry to a stream.",
     .complexity = "O(log N), and as much for each trimmed entry.",
     .syntax = "key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [IDMPAUTO pid|IDMP pid iid] "
               "[<MAXLEN|MINID> [=|~] threshold [LIMIT count]] id field value [field value ...]",
     .tips = "nondeterministic_output",
     .series_handler = xadd_series},
    {.name = "xdel",
     .arity = -3,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete"},
     .handler = xdel_command,
     .prefetch = Prefetch::kEnds,
     .since = "5.0.0",
     .summary = "Removes entries from a stream.",
     .complexity = "O(log N) for each entry.",
     .syntax = "key id [id ...]"},
    {.name = "xlen",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = xlen_command,
     .prefetch = Prefetch::kFront,
     .since = "5.0.0",
     .summary = "Counts the entries of a stream.",
     .complexity = "O(log N)",
     .syntax = "key"},
    {.name = "xrange",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = xrange_command<false>,
     .prefetch = Prefetch::kFront,
     .since = "5.0.0",
     .summary = "Lists the entries between two ids.",
     .complexity = "O(log N + M) for M entries.",
     .syntax = "key start-id end-id [COUNT count]"},
    {.name = "xrevrange",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = xrange_command<true>,
     .prefetch = Prefetch::kEnds,
     .since = "5.0.0",
     .summary = "As XRANGE, the last entry first.",
     .complexity = "O(log N + M) for M entries.",
     .syntax = "key end-id start-id [COUNT count]"},
    {.name = "xsetid",
     .arity = -3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = xsetid_command,
     .since = "5.0.0",
     .summary = "Sets the last id of a stream, and its counts.",
     .complexity = "O(log N)",
     .syntax = "key last-id [ENTRIESADDED count] [MAXDELETEDID id]"},
    {.name = "xtrim",
     .arity = -4,
     .flags = kWrite | kSpools,
     .keys = {1, 1, 1, "RW delete"},
     .handler = xtrim_command,
     .prefetch = Prefetch::kFront,
     .since = "5.0.0",
     .summary = "Removes the oldest entries of a stream.",
     .complexity = "O(log N) for each entry.",
     .syntax = "key <MAXLEN|MINID> [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]",
     .tips = "nondeterministic_output"},
};

}  // namespace

std::span<const CommandSpec> stream_commands() { return kStreamCommands; }

}  // namespace syntropy
