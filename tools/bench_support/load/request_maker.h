// RequestMaker: turns templates of commands into requests. Does no I/O.
//
// A template is a command's words, with spaces between them. These placeholders are filled in:
//   {k}  a key's number, in 12 digits          {n}  a random number of 9 digits
//   {f}  an element's number, in 12 digits     {v}  a value that compresses to about half
//   {i}  an element's number without leading zeros; it must be a whole word
// The words from a "[" to the end are repeated `batch` times: "HSET h:{k} [ f:{f} {v}".
// A " ; " separates commands that are sent together: "MULTI ; INCR c:{k} ; EXEC".
//
// The same templates and shape always give the same requests.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

/// How the numbers of keys and elements are chosen.
enum class KeyOrder : uint8_t {
  kUniform,
  kSkewed,  // keys by Zipf's law with exponent 1, the popular ones scattered; elements uniform
  kSerial,  // the keys in turn; each round through the keys takes the next `batch` elements
};

struct RequestShape {
  uint64_t keys = 1;
  uint64_t elements = 1;  // of each key
  size_t value_bytes = 100;
  size_t batch = 1;
  KeyOrder order = KeyOrder::kUniform;
  uint64_t seed = 0;
};

class RequestMaker {
 public:
  /// kInvalidArgument: there is no template, or one is empty or has an unknown placeholder.
  static Result<RequestMaker> create(const std::vector<std::string>& templates,
                                     const RequestShape& shape);

  /// Appends the requests of one template, and returns their number. Each template has the same chance.
  size_t append_next(std::string* out);

 private:
  enum class Placeholder : uint8_t { kNone, kKey, kBatchKey, kElement, kIndex, kNumber, kValue };
  /// Bytes of the request that never change, and the placeholder that follows them.
  struct Piece {
    std::string text = {};
    Placeholder placeholder = Placeholder::kNone;
    size_t repetition = 0;  // of the words after "[", from 0
  };
  using Pieces = std::vector<Piece>;
  struct Template {
    Pieces pieces = Pieces(1);
    size_t requests = 0;
  };

  explicit RequestMaker(const RequestShape& shape) : shape_(shape), random_state_(shape.seed) {}
  Status add_command(std::string_view text, Pieces* pieces);
  Status add_word(std::string_view word, Placeholder key, size_t repetition, Pieces* pieces);
  void make_value_pool();

  uint64_t random();
  uint64_t key(uint64_t serial);
  uint64_t element(size_t repetition);

  RequestShape shape_;
  uint64_t random_state_;
  uint64_t made_ = 0;  // how often a template was used
  std::vector<Template> templates_;
  std::string value_pool_;  // values are cut from it; empty if no template has {v}
};

}  // namespace syntropy
