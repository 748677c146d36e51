// The streams of the public API (server/public/syntropy/node.h).
#include "server/commands/streams/stream_arguments.h"
#include "server/node/embedded_state.h"
#include "storage/types/streams/stream.h"

namespace syntropy {
namespace {

using Entries = std::vector<StreamEntry>;

Result<EntryId> stream_id_of(std::string_view text) {
  if (const std::optional<EntryId> id = parse_entry_id(text)) return *id;
  return Status::invalid_argument("'" + std::string(text) + "' is not a valid entry id");
}

Status no_group(std::string_view group) {
  return {StatusCode::kNotFound, "there is no group '" + std::string(group) + "'"};
}

StreamReader::EntryVisitor collect_into(Entries* entries) {
  return [entries](TaggedId id, std::string_view fields) {
    if (fields.empty()) return;
    StreamEntry& entry = entries->emplace_back();
    entry.id = id.id.text();
    size_t texts = 0;
    for_each_entry_field(fields, [&](std::string_view text) {
      (texts++ % 2 == 0 ? entry.fields.emplace_back().first : entry.fields.back().second) = text;
    });
  };
}

}  // namespace

template <class T, class Change>
Result<T> Node::change_stream(std::string_view key, const Change& change, uint64_t added_bytes) {
  if (!is_open()) return embedded::closed();
  Result<T> result = T();
  const auto apply = [&](Tick& tick) {
    Stream stream(tick, embedded::kDatabase, key);
    if (stream.is_other_type()) return embedded::other_type(RowKind::kStream);
    result = change(stream, tick.now_ms());
    return result.status();
  };
  const Status done = state_->commit(std::array{key}, apply, added_bytes);
  if (!done.ok()) return done;
  return result;
}

Result<std::string> Node::add_entry(std::string_view key, const StreamEntry::Fields& fields,
                                    uint64_t max_length) {
  if (fields.empty()) return Status::invalid_argument("an entry needs a field");
  if (is_open() && state_->forwards_write(key))
    return state_->commands.add_entry(key, fields, max_length);
  std::vector<std::string_view> texts;
  uint64_t added_bytes = 1 + key.size();
  for (const auto& [name, value] : fields) {
    texts.insert(texts.end(), {name, value});
    added_bytes += name.size() + value.size();
  }
  const auto add = [&](Stream& stream, uint64_t now_ms) -> Result<std::string> {
    const std::optional<EntryId> id = stream.automatic_id(stream.last_id(), now_ms);
    if (!id) return Status::invalid_argument("the stream has the last possible id");
    stream.add(*id, texts);
    stream.trim({max_length});
    return id->text();
  };
  return change_stream<std::string>(key, add, added_bytes);
}

Result<bool> Node::erase_entry(std::string_view key, std::string_view id) {
  const Result<EntryId> parsed = stream_id_of(id);
  if (!parsed.ok()) return parsed.status();
  if (is_open() && state_->forwards_write(key)) return state_->commands.flag({"XDEL", key, id});
  return change_stream<bool>(key, [&](Stream& stream, uint64_t) {
    return stream.remove({&*parsed, 1}) != 0;
  });
}

Result<Entries> Node::entries(std::string_view key, std::string_view after, uint64_t count) {
  const Result<EntryId> id = is_open() ? stream_id_of(after) : embedded::closed();
  if (!id.ok()) return id.status();
  if (state_->forwards_read(key)) return state_->commands.entries(key, after, count);
  Entries found;
  const Status done = state_->read(key, [&](Tick& tick) {
    const StreamReader stream(tick, embedded::kDatabase, key);
    stream.walk(IdRange::after(*id), count, false, collect_into(&found));
    return stream.is_other_type() ? embedded::other_type(RowKind::kStream) : Status();
  });
  if (!done.ok()) return done;
  return found;
}

Result<bool> Node::create_group(std::string_view key, std::string_view group,
                                std::string_view after) {
  if (is_open() && state_->forwards_write(key))
    return state_->commands.create_group(key, group, after);
  const auto create = [&](Stream& stream, uint64_t) -> Result<bool> {
    const Result<EntryId> id = after == "$" ? stream.last_id() : stream_id_of(after);
    if (!id.ok()) return id.status();
    if (stream.group(group)) return false;
    stream.set_group(group, *id, kUnknownReads);
    return true;
  };
  return change_stream<bool>(key, create, 1 + key.size() + group.size());
}

Result<Entries> Node::read_group(std::string_view key, std::string_view group,
                                 std::string_view consumer, uint64_t count) {
  if (is_open() && state_->forwards_write(key))
    return state_->commands.read_group(key, group, consumer, count);
  return change_stream<Entries>(key, [&](Stream& stream, uint64_t now_ms) -> Result<Entries> {
    if (!stream.group(group)) return no_group(group);
    Entries found;
    if (count != 0)
      stream.deliver({group, consumer, now_ms}, count, /*needs_ack=*/true, collect_into(&found));
    if (!found.empty()) stream.touch_consumer({group, consumer, now_ms});
    return found;
  });
}

Result<Entries> Node::claim(std::string_view key, std::string_view group, std::string_view consumer,
                            std::chrono::milliseconds idle, uint64_t count) {
  if (idle.count() < 0) return Status::invalid_argument("the idle time is negative");
  if (is_open() && state_->forwards_write(key))
    return state_->commands.claim(key, group, consumer, idle, count);
  return change_stream<Entries>(key, [&](Stream& stream, uint64_t now_ms) -> Result<Entries> {
    if (!stream.group(group)) return no_group(group);
    Entries found;
    EntryId next;
    do {
      next = stream.claim_some({group, consumer, now_ms}, next, count - found.size(),
                               {static_cast<uint64_t>(idle.count()), now_ms}, collect_into(&found));
    } while (next != EntryId{} && found.size() < count);
    if (!found.empty()) stream.touch_consumer({group, consumer, now_ms});
    return found;
  });
}

Result<bool> Node::acknowledge(std::string_view key, std::string_view group, std::string_view id) {
  const Result<EntryId> parsed = stream_id_of(id);
  if (!parsed.ok()) return parsed.status();
  if (is_open() && state_->forwards_write(key)) return state_->commands.acknowledge(key, group, id);
  return change_stream<bool>(key, [&](Stream& stream, uint64_t) -> Result<bool> {
    if (!stream.group(group)) return no_group(group);
    return stream.acknowledge(group, {&*parsed, 1}) != 0;
  });
}

}  // namespace syntropy
