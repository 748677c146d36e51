#include "tools/cli/import/rdb_import.h"

#include <algorithm>
#include <utility>

#include "server/protocol/resp/quoting.h"

namespace syntropy {
namespace {

constexpr size_t kReadBytes = size_t{1} << 18;
constexpr size_t kMostInBatch = 1000;
constexpr size_t kMaxBatchBytes = size_t{16} << 20;
constexpr size_t kMostFailures = 10;

using Event = RdbReader::Event;

bool expired(const RdbReader::Entry& entry, int64_t now_ms) {
  return entry.expires_at_ms && *entry.expires_at_ms <= now_ms;
}

const char* length_command(ValueShape shape) {
  switch (shape) {
    case ValueShape::kHash:
      return "HLEN";
    case ValueShape::kSet:
      return "SCARD";
    case ValueShape::kList:
      return "LLEN";
    case ValueShape::kSortedSet:
      return "ZCARD";
    case ValueShape::kStream:
      return "XLEN";
    case ValueShape::kString:
    case ValueShape::kJson:
      break;  // these never come in pieces
  }
  return "EXISTS";
}

// Calls `visit` with each event that is about a key, or what isn't one, until it fails.
template <class Visit>
Status read_dump(std::istream& dump, RdbReader& reader, const RdbImport::Progress& progress,
                 Visit&& visit) {
  std::string bytes(kReadBytes, '\0');
  while (true) {
    const Result<Event> event = reader.next();
    if (!event.ok()) return event.status();
    if (*event == Event::kEnd) return {};
    if (*event == Event::kScript) continue;
    if (*event != Event::kMore) {
      const Status visited = visit(*event, reader.entry());
      if (!visited.ok()) return visited;
      continue;
    }
    progress(reader.position());
    dump.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    const auto got = static_cast<size_t>(dump.gcount());
    if (dump.bad()) return Status::io_error("the dump can't be read");
    if (got == 0) {
      return Status::corruption("the dump ends at byte " + std::to_string(reader.position()) +
                                ", in the middle");
    }
    reader.feed(std::string_view(bytes).substr(0, got));
  }
}

}  // namespace

Result<RdbSurvey> RdbImport::survey(std::istream& dump, int64_t now_ms, const Progress& progress) {
  RdbSurvey survey;
  RdbReader reader(kMostBytes);
  const Status read =
      read_dump(dump, reader, progress, [&](Event event, const RdbReader::Entry& entry) {
        if (entry.library) {
          survey.libraries.push_back(*entry.library);
          return Status();
        }
        if (event == Event::kOther) {
          ++survey.others[entry.type];
          if (survey.examples.size() < kMostFailures)
            survey.examples.push_back(entry.description());
          return Status();
        }
        if (!entry.is_last) return Status();
        ++survey.importable;
        ++survey.databases[entry.database];
        if (expired(entry, now_ms)) ++survey.expired;
        return Status();
      });
  if (!read.ok()) return read;
  // Redis ignores what follows a dump, such as the mark that `redis-cli --rdb -` leaves there.
  const int next = reader.rest().empty() ? dump.peek() : reader.rest().front() & 0xFF;
  survey.has_commands = next == '*' || next == '#' ||
                        (next != std::istream::traits_type::eof() && reader.is_aof_preamble());
  return survey;
}

Status RdbImport::run(std::istream& dump, const Progress& progress) {
  RdbReader reader(kMostBytes);
  const Status read =
      read_dump(dump, reader, progress, [&](Event event, const RdbReader::Entry& entry) {
        if (entry.library) return Status();
        if (met_ >= options_.done) return take(event, entry);
        if (entry.is_last) counts_.done = ++met_;
        return Status();
      });
  if (read.ok()) return write_batch();
  if (large_key_ != LargeKey::kWriting) return read;
  return {read.code(), std::string(read.message()) + "; only a part of the key " +
                           reader.entry().description() + " may have arrived: delete it first"};
}

Status RdbImport::take(Event event, const RdbReader::Entry& entry) {
  if (!entry.is_first) return take_piece(event, entry);
  const bool goes = event != Event::kOther && !expired(entry, options_.now_ms);
  const bool full = batch_.size() >= kMostInBatch || batch_bytes_ >= kMaxBatchBytes;
  if (goes && (full || !entry.is_last || (!batch_.empty() && entry.database != database_))) {
    Status written = write_batch();
    if (!written.ok()) return written;
    if (options_.stops && options_.stops()) return Status::unavailable("interrupted");
  }
  if (!goes) ++(event == Event::kOther ? counts_.left_out : counts_.expired);
  if (!entry.is_last) return goes ? write_piece(entry) : Status();
  ++met_;
  if (!goes) return {};
  database_ = entry.database;
  const RespCommand& command = batch_.emplace_back(restore_command_of(entry, options_.replace));
  for (const std::string& word : command) batch_bytes_ += word.size();
  return {};
}

// Any but the first.
Status RdbImport::take_piece(Event event, const RdbReader::Entry& entry) {
  if (large_key_ == LargeKey::kWriting) {
    if (event == Event::kOther) ++counts_.left_out;
    Status written = event == Event::kOther ? drop_large_key(entry) : write_piece(entry);
    if (!written.ok()) return written;
  } else if (large_key_ == LargeKey::kKept) {
    if (event == Event::kOther) ++counts_.kept;
    Status counted = event == Event::kOther ? Status() : count_kept_piece(entry);
    if (!counted.ok()) return counted;
  }
  if (!entry.is_last) return {};
  large_key_ = LargeKey::kNone;
  ++met_;
  return write_batch();
}

Status RdbImport::write_piece(const RdbReader::Entry& entry) {
  large_key_ = LargeKey::kWriting;
  const Result<RespReply> reply = ask(entry.database, restore_command_of(entry, options_.replace));
  if (!reply.ok()) return reply.status();
  if (entry.is_first && reply->is_error("BUSYKEY")) {
    large_key_ = LargeKey::kKept;
    kept_elements_ = 0;
    return count_kept_piece(entry);
  }
  if (reply->is_error() || entry.is_last) count_reply(entry.key, *reply);
  if (!reply->is_error()) return {};
  if (!entry.is_first) return drop_large_key(entry);
  large_key_ = LargeKey::kNone;
  return {};
}

Status RdbImport::count_kept_piece(const RdbReader::Entry& entry) {
  // A field that expires may be gone from a whole copy too.
  kept_elements_ +=
      std::ranges::count(entry.value.elements, uint64_t{0}, &ValueElement::expires_at_ms) +
      std::ssize(entry.value.stream.entries);
  if (!entry.is_last) return {};
  const Result<RespReply> present =
      ask(entry.database, {length_command(entry.value.type), entry.key});
  if (!present.ok()) return present.status();
  if (!present->is_integer() || present->integer >= kept_elements_) {
    ++counts_.kept;
  } else if (++counts_.failed <= kMostFailures) {
    counts_.failures.push_back(quote_arg(entry.key) + ": it exists with only " +
                               std::to_string(present->integer) + " of " +
                               std::to_string(kept_elements_) +
                               " elements. If an import was killed, delete the key and import again");
  }
  return {};
}

Status RdbImport::drop_large_key(const RdbReader::Entry& entry) {
  const Result<RespReply> reply = ask(entry.database, {"DEL", entry.key});
  if (!reply.ok()) return reply.status();
  if (reply->is_error()) return Status::unavailable(reply->text);
  large_key_ = LargeKey::kNone;
  return {};
}

Result<RespReply> RdbImport::ask(uint32_t database, RespCommand command) {
  const Result<RespRouter*> server = databases_(database);
  if (!server.ok()) return server.status();
  std::vector<RespCommand> commands;
  commands.push_back(std::move(command));
  Result<std::vector<RespReply>> replies = (*server)->ask(commands);
  if (!replies.ok()) return replies.status();
  return std::move(replies->front());
}

// The expiry comes with the last piece, so that the key can't expire between two.
RespCommand restore_command_of(const RdbReader::Entry& entry, bool replaces) {
  const bool expires = entry.expires_at_ms && entry.is_last;
  const std::string expiry = std::to_string(expires ? *entry.expires_at_ms : 0);
  if (entry.value.type == ValueShape::kString) {
    RespCommand command = {"SET", entry.key, entry.value.text};
    if (expires) command.insert(command.end(), {"PXAT", expiry});
    if (!replaces) command.emplace_back("NX");
    return command;
  }
  if (entry.value.is_empty())  // the last piece
    return expires ? RespCommand{"PEXPIREAT", entry.key, expiry} : RespCommand{"TYPE", entry.key};
  RespCommand command = {"RESTORE", entry.key, expiry, encode_dump_value(entry.value), "ABSTTL"};
  if (!entry.is_first || replaces) command.emplace_back(entry.is_first ? "REPLACE" : "APPEND");
  return command;
}

void RdbImport::count_reply(const std::string& key, const RespReply& reply) {
  if (reply.is_nil() || reply.is_error("BUSYKEY")) {
    ++counts_.kept;
  } else if (!reply.is_error()) {
    ++counts_.written;
  } else if (++counts_.failed <= kMostFailures) {
    counts_.failures.push_back(quote_arg(key) + ": " + reply.text);
  }
}

Status RdbImport::write_batch() {
  const std::vector<RespCommand> batch = std::exchange(batch_, {});
  batch_bytes_ = 0;
  if (!batch.empty()) {
    const Result<RespRouter*> server = databases_(database_);
    if (!server.ok()) return server.status();
    const Result<std::vector<RespReply>> replies = (*server)->ask(batch);
    if (!replies.ok()) return replies.status();
    for (size_t i = 0; i < batch.size(); ++i) count_reply(batch[i][1], (*replies)[i]);
  }
  counts_.done = met_;
  return {};
}

}  // namespace syntropy
