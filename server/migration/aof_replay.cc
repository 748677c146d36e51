#include "server/migration/aof_replay.h"

#include <fmt/format.h>

#include <charconv>
#include <fstream>
#include <vector>

#include "server/config/text_file.h"
#include "server/protocol/rdb/rdb_reader.h"
#include "server/protocol/resp/parser.h"

namespace syntropy {
namespace {

constexpr std::string_view kAofLineEnd = "\r\n";

/// What stands where the first command of `bytes` needs a CR LF; empty if all its line ends are
/// right as far as `bytes` go. The request parser skips line ends unseen, or waits for a CR, as Redis
/// does with clients. So a whole file could pass for one truncated command.
std::string_view wrong_line_end(std::string_view bytes) {
  std::string_view wrong;
  const auto take_line_end = [&] {
    const std::string_view end = bytes.substr(0, kAofLineEnd.size());
    // A crash can leave zeros in the place of the last bytes.
    if (!kAofLineEnd.starts_with(end) && end.back() != '\0') wrong = end;
    bytes.remove_prefix(end.size());
    return end == kAofLineEnd;
  };
  const auto take_header = [&](uint64_t* number) {
    if (bytes.empty()) return false;
    const auto [end, error] =
        std::from_chars(bytes.data() + 1, bytes.data() + bytes.size(), *number);
    bytes.remove_prefix(static_cast<size_t>(end - bytes.data()));
    return take_line_end() && error == std::errc();
  };
  uint64_t arguments = 0;
  if (!take_header(&arguments)) return wrong;
  for (uint64_t length = 0; arguments != 0; --arguments) {
    if (!take_header(&length) || length > bytes.size()) break;
    bytes.remove_prefix(length);
    if (!take_line_end()) break;
  }
  return wrong;
}

class AofFile {
 public:
  /// `on_read` is told of each read, and ends the replay with false.
  AofFile(const std::filesystem::path& path, UpstreamStore& store,
          std::function<bool(uint64_t bytes)> on_read)
      : file_(path, std::ios::binary), store_(store), on_read_(std::move(on_read)) {}

  Result<AofEnd> replay() {
    if (!file_.is_open()) return Status::io_error("it can't be read");
    Status done = read_more();
    if (input_.starts_with(kByteOrderMark)) input_.erase(0, position_ = kByteOrderMark.size());
    if (done.ok() && (input_.starts_with('R') || input_.starts_with('V'))) done = replay_dump();
    if (done.ok()) done = store_.end_copy();
    whole_to_ = position_;
    while (done.ok()) {
      done = replay_commands();
      if (!done.ok() || is_at_end_) break;
      done = read_more();
    }
    if (!done.ok()) return done;
    const uint64_t left = position_ + input_.size() - whole_to_;
    if (left == 0) return AofEnd{};
    return AofEnd{fmt::format("it ends within a {}, which begins at byte {} and has {} bytes",
                              store_.at_rest() ? "command" : "transaction", whole_to_, left)};
  }

 private:
  Status read_more() {
    constexpr size_t kChunkBytes = size_t{1} << 18;
    const size_t before = input_.size();
    input_.resize(before + kChunkBytes);
    file_.read(input_.data() + before, kChunkBytes);
    const auto got = static_cast<size_t>(file_.gcount());
    input_.resize(before + got);
    is_at_end_ = got == 0;
    if (file_.bad()) return Status::io_error("it can't be read");
    return on_read_(got) ? Status() : Status::unavailable("interrupted");
  }

  Status replay_dump() {
    RdbReader dump(static_cast<uint64_t>(RequestLimits().max_bulk_bytes));
    while (true) {
      dump.feed(std::exchange(input_, {}));
      const Result<RdbReader::Event> event = dump.next();
      if (!event.ok()) return event.status();
      if (*event == RdbReader::Event::kEnd) break;
      Status done =
          *event == RdbReader::Event::kMore ? read_more() : store_.take(*event, dump.entry());
      if (!done.ok()) return done;
      if (is_at_end_) {
        return Status::corruption(
            fmt::format("the dump ends at byte {}, in the middle", dump.position()));
      }
    }
    input_ = dump.rest();
    position_ += dump.position();
    return {};
  }

  Status damaged(std::string_view what) const {
    return Status::corruption(
        fmt::format("at byte {}: {}. 'redis-check-aof --fix' cuts a file off where it is damaged",
                    position_, what));
  }

  // Line ends within values were probably converted too, so the file is not read with other ends.
  Status refuse_line_end(std::string_view end) const {
    if (!end.starts_with('\n') && !end.starts_with('\r'))
      return damaged("a line of this command doesn't end where it must");
    return Status::corruption(fmt::format(
        "at byte {}: a line ends in {}, but the line ends of an AOF are CRLF. An editor or a "
        "transfer in text mode has changed the file: import the original",
        position_, end.starts_with('\n') ? "LF" : "CR"));
  }

  // All that are whole in input_.
  Status replay_commands() {
    std::string_view rest = input_;
    std::vector<std::string_view> command;
    while (!rest.empty()) {
      size_t consumed = 0;
      if (rest.front() == '#') {
        const size_t end = rest.substr(0, RequestParser::kMaxLineBytes).find('\n');
        const std::string_view line = rest.substr(0, end);
        if (const size_t cr = line.find('\r'); cr != line.npos && cr + 1 != line.size())
          return refuse_line_end(line.substr(cr));
        if (end == std::string_view::npos && rest.size() < RequestParser::kMaxLineBytes) break;
        if (end == std::string_view::npos) return damaged("an annotation doesn't end");
        consumed = end + 1;
      } else {
        // The parser would take any other line for an inline command, and skip an empty array.
        if (rest.front() != '*' || (rest.size() > 1 && (rest[1] < '1' || rest[1] > '9')))
          return damaged("this is neither a command of an AOF nor an RDB file");
        if (const std::string_view end = wrong_line_end(rest); !end.empty())
          return refuse_line_end(end);
        const ParseResult parsed = parser_.parse(rest, &consumed, &command);
        if (parsed == ParseResult::kError) return damaged(parser_.message());
        if (parsed == ParseResult::kNeedMore) break;
        if (Status applied = apply(command); !applied.ok()) return applied;
      }
      rest.remove_prefix(consumed);
      position_ += consumed;
      if (store_.at_rest()) whole_to_ = position_;
    }
    input_.erase(0, input_.size() - rest.size());
    return {};
  }

  Status apply(std::span<const std::string_view> command) {
    Status done = store_.apply(command);
    if (done.ok() && store_.is_large()) done = store_.commit();
    if (done.ok()) return done;
    return {done.code(), fmt::format("at byte {}: {}", position_, done.message())};
  }

  std::ifstream file_;
  UpstreamStore& store_;
  const std::function<bool(uint64_t bytes)> on_read_;
  std::string input_;      // read, and not replayed yet
  uint64_t position_ = 0;  // of input_ in the file
  uint64_t whole_to_ = 0;  // all before this byte is replayed
  bool is_at_end_ = false;
  RequestParser parser_;
};

}  // namespace

Result<AofEnd> replay_aof(std::span<const std::filesystem::path> files, UpstreamStore& store,
                          const std::function<bool(uint64_t bytes)>& progress) {
  uint64_t bytes = 0;
  AofEnd end;
  for (const std::filesystem::path& path : files) {
    const Result<AofEnd> replayed =
        AofFile(path, store, [&](uint64_t more) { return progress(bytes += more); }).replay();
    if (!replayed.ok()) {
      return Status(replayed.status().code(),
                    fmt::format("{}: {}", path.string(), replayed.status().message()));
    }
    if (replayed->truncation.empty()) continue;
    end.truncation = path.string() + ": " + replayed->truncation;
    if (&path != &files.back())
      return Status::corruption(end.truncation + ", though more files follow");
  }
  if (Status committed = store.commit(); !committed.ok()) return committed;
  return end;
}

}  // namespace syntropy
