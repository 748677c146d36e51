// CommandWriter: collects the commands by which a redis-server repeats one commit.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace syntropy {

class CommandWriter {
 public:
  using Words = std::initializer_list<std::string_view>;

  /// Arguments as of ReplicaFeed::Translator. `selected` must outlive this.
  CommandWriter(std::optional<uint16_t>* selected, uint64_t most_bytes)
      : selected_(*selected), most_bytes_(most_bytes) {}

  /// The database of the commands that follow.
  void use(uint16_t db);
  void add(Words words, std::span<const std::string_view> more = {});
  /// Adds arguments to the last command if that has this name and key, and isn't long yet.
  void extend(std::string_view name, std::string_view key, Words arguments);
  /// Goes behind the transaction, which a replica that doesn't know the command would drop as a whole.
  void add_last(Words words) {
    last_.emplace_back(db_, std::vector<std::string>(words.begin(), words.end()));
  }

  /// Several commands stand between MULTI and EXEC. nullopt: they have too many bytes.
  std::optional<std::string> finish();

 private:
  void write(Words words, std::span<const std::string_view> more);
  void close_extended();

  std::optional<uint16_t>& selected_;
  const uint64_t most_bytes_;
  uint16_t db_ = 0;
  std::string bytes_;
  size_t commands_ = 0;
  std::vector<std::string> extended_;
  std::vector<std::pair<uint16_t, std::vector<std::string>>> last_;
};

}  // namespace syntropy
