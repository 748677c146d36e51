// DocumentQuery: what the JSON commands share. It parses a path, reads the part of a document that the path
// needs, selects its values, and writes their changes.
//
// A function that returns false or nothing has replied with an error, and has changed nothing. If the request's
// budget is exceeded, the command only has to end soon: its reply is replaced, and its writes are rolled back.
//
// Thread safety: as the call.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/execution/command.h"
#include "storage/json/json_parser.h"
#include "storage/json/json_printer.h"
#include "storage/types/json/document_editor.h"

namespace syntropy {

inline constexpr std::string_view kNoDocument =
    "ERR could not perform this operation on a key that doesn't exist";

/// The argument at `index`, or the legacy path of the root if there is none.
std::string_view path_or_root(const Call& call, size_t index);
std::optional<JsonPath> path_argument(Call& call, std::string_view text);
std::optional<JsonValue> json_argument(Call& call, std::string_view text);

/// "ERR Path does not exist", and " or " with `alternative` unless that is empty.
std::string missing_path_error(std::string_view alternative = {});
/// DocumentReader::select() of the whole path, so that a long selection doesn't hold up the other clients.
std::optional<JsonMatches> select_matches(Call& call, DocumentReader& reader, const JsonPath& path,
                                          DocumentReader::Extent extent);

class DocumentQuery {
 public:
  /// The results of an operation, one for each match. JsonType::kNone: the match has another type.
  using Results = std::vector<JsonValue>;
  /// Changes a match and sets `result`, or leaves both alone.
  using Change = std::function<Result<JsonEdit>(JsonValue& value, JsonValue* result)>;

  /// `event`: the keyspace event of a change, as a literal. Empty: the name of the command.
  DocumentQuery(Call& call, std::string_view key, std::string_view event = {})
      : call_(call), key_(key), event_(event.empty() ? call.spec.name : event) {}

  /// Parses the path and finds the key, which may be absent.
  bool open(std::string_view path);
  const JsonPath& path() const { return path_; }
  bool exists() const { return reader_.has_value(); }

  /// Selects in the document, which exists().
  bool select(DocumentReader::Extent extent = DocumentReader::Extent::kSurface);
  /// open() and select(). An absent key is an error.
  bool open_and_select(std::string_view path);
  /// Drops the last segment of the path, and selects again.
  bool select_parents();
  const JsonMatches& matches() const { return matches_; }
  /// Of a document that exists().
  DocumentReader& reader() { return *reader_; }

  /// Sets the root of the document, which exists(), without reading it. It also sends the keyspace event.
  bool replace(const JsonValue& root);
  /// Whether the budget allows so many copies of `value`. A command asks before it makes them.
  bool may_copy(const JsonValue& value, size_t copies);
  /// DocumentEditor::edit(), and the keyspace event if anything has changed.
  bool edit(const JsonMatches& targets, const DocumentEditor::Operation& operation);
  /// edit() of all matches. With a legacy path, one must give a result; `mismatch` ends the error otherwise.
  std::optional<Results> change_each(std::string_view mismatch, const Change& change);
  /// Replies with the last result for a legacy path, and otherwise with all. Strings are replied as they are.
  void reply_results(const Results& results);

 private:
  size_t max_text_bytes() const;

  Call& call_;
  const std::string_view key_;
  const std::string_view event_;
  JsonPath path_;
  std::optional<DocumentReader> reader_;
  JsonMatches matches_;
};

/// The last one that is not JsonType::kNone. Null: there is none.
const JsonValue* last_result(const DocumentQuery::Results& results);

/// An entry for a command whose first argument is its one key.
constexpr CommandSpec json_spec(std::string_view name, int arity, uint32_t flags,
                                CommandHandler handler, std::string_view syntax,
                                std::string_view summary) {
  return {.name = name,
          .arity = arity,
          .flags = flags,
          .keys = {1, 1, 1, (flags & kWrite) != 0 ? "RW access update" : "RO access"},
          .handler = handler,
          .since = "8.0.0",
          .summary = summary,
          .complexity =
              "O(N + log M) where N is the size of the values that the path selects or searches, "
              "and M that of the document.",
          .syntax = syntax};
}

}  // namespace syntropy
