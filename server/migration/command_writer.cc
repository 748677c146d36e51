#include "server/migration/command_writer.h"

#include "server/protocol/resp/reply.h"

namespace syntropy {

void CommandWriter::use(uint16_t db) {
  close_extended();
  db_ = db;
}

void CommandWriter::write(Words words, std::span<const std::string_view> more) {
  if (bytes_.size() > most_bytes_) return;
  ReplyWriter out(&bytes_, 2);
  if (std::exchange(selected_, db_) != db_) {
    out.array(2);
    out.bulk("SELECT");
    out.bulk(std::to_string(db_));
  }
  out.array(words.size() + more.size());
  for (const std::string_view word : words) out.bulk(word);
  for (const std::string_view word : more) out.bulk(word);
  ++commands_;
}

void CommandWriter::add(Words words, std::span<const std::string_view> more) {
  close_extended();
  write(words, more);
}

void CommandWriter::extend(std::string_view name, std::string_view key, Words arguments) {
  constexpr size_t kManyWords = 256;
  if (extended_.empty() || extended_.size() > kManyWords || extended_[0] != name ||
      extended_[1] != key) {
    close_extended();
    extended_ = {std::string(name), std::string(key)};
  }
  for (const std::string_view argument : arguments) extended_.emplace_back(argument);
}

void CommandWriter::close_extended() {
  if (!extended_.empty())
    write({}, std::vector<std::string_view>(extended_.begin(), extended_.end()));
  extended_.clear();
}

std::optional<std::string> CommandWriter::finish() {
  close_extended();
  if (commands_ > 1) bytes_.insert(0, "*1\r\n$5\r\nMULTI\r\n").append("*1\r\n$4\r\nEXEC\r\n");
  for (auto& [db, words] : last_) {
    db_ = db;
    extended_ = std::move(words);
    close_extended();
  }
  if (bytes_.size() > most_bytes_) return std::nullopt;
  return std::move(bytes_);
}

}  // namespace syntropy
