#include "tools/bench_support/load/request_maker.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <ranges>
#include <sstream>

#include "server/protocol/resp/reply.h"

namespace syntropy {
namespace {

constexpr size_t kNameDigits = 12;
constexpr size_t kNumberDigits = 9;
constexpr uint64_t kMinNumber = 100'000'000;
constexpr size_t kPlaceholderBytes = 3;
// Far larger than a block that a store compresses, so that no value helps to compress another.
constexpr size_t kValueStarts = size_t{8} << 20;
constexpr size_t kRunBytes = 25;                    // of random text, which then stands twice
constexpr uint64_t kScatterPrime = 2'147'483'647U;  // maps ranks to keys one to one

void append_digits(std::string* out, uint64_t number, size_t count) {
  char digits[kNameDigits];
  for (size_t i = count; i > 0; --i, number /= 10) {
    digits[i - 1] = static_cast<char>('0' + number % 10);
  }
  out->append(digits, count);
}

}  // namespace

Result<RequestMaker> RequestMaker::create(const std::vector<std::string>& templates,
                                          const RequestShape& shape) {
  assert(shape.keys > 0 && shape.elements > 0 && shape.batch > 0);
  if (templates.empty()) return Status::invalid_argument("there is no command");
  RequestMaker maker(shape);
  for (const std::string& text : templates) {
    Template& made = maker.templates_.emplace_back();
    for (const auto command : std::views::split(text, std::string_view(" ; "))) {
      if (Status added = maker.add_command(std::string_view(command), &made.pieces); !added.ok())
        return added;
      ++made.requests;
    }
    if (made.requests == 0) return Status::invalid_argument("a command has no name");
  }
  return maker;
}

Status RequestMaker::add_command(std::string_view text, Pieces* pieces) {
  std::istringstream stream((std::string(text)));
  std::vector<std::string> words(std::istream_iterator<std::string>(stream), {});
  const auto bracket = std::find(words.begin(), words.end(), "[");
  const std::vector<std::string> repeated(bracket + (bracket == words.end() ? 0 : 1), words.end());
  words.erase(bracket, words.end());
  if (words.empty()) return Status::invalid_argument("a command has no name");

  ReplyWriter(&pieces->back().text, 2).array(words.size() + repeated.size() * shape_.batch);
  for (const std::string& word : words) {
    if (Status added = add_word(word, Placeholder::kKey, 0, pieces); !added.ok()) return added;
  }
  for (size_t repetition = 0; repetition < shape_.batch; ++repetition) {
    for (const std::string& word : repeated) {
      Status added = add_word(word, Placeholder::kBatchKey, repetition, pieces);
      if (!added.ok()) return added;
    }
  }
  return {};
}

Status RequestMaker::add_word(std::string_view word, Placeholder key, size_t repetition,
                              Pieces* pieces) {
  const auto end_piece = [&](Placeholder placeholder) {
    pieces->back().placeholder = placeholder;
    pieces->back().repetition = repetition;
    pieces->emplace_back();
  };
  if (word == "{i}") {
    end_piece(Placeholder::kIndex);
    return {};
  }
  // All other placeholders have a fixed width, so the word's length is known now.
  const size_t first_piece = pieces->size() - 1;
  const size_t header_at = pieces->back().text.size();
  size_t bytes = 0;
  while (!word.empty()) {
    const std::string_view name = word.substr(0, kPlaceholderBytes);
    if (name.size() < kPlaceholderBytes || name.front() != '{' || name.back() != '}') {
      pieces->back().text += word.front();
      ++bytes;
      word.remove_prefix(1);
      continue;
    }
    if (name == "{k}" || name == "{f}") {
      end_piece(name == "{k}" ? key : Placeholder::kElement);
      bytes += kNameDigits;
    } else if (name == "{n}") {
      end_piece(Placeholder::kNumber);
      bytes += kNumberDigits;
    } else if (name == "{v}") {
      end_piece(Placeholder::kValue);
      bytes += shape_.value_bytes;
      make_value_pool();
    } else {
      return Status::invalid_argument(std::string(name) + " is no placeholder within a word");
    }
    word.remove_prefix(kPlaceholderBytes);
  }
  (*pieces)[first_piece].text.insert(header_at, "$" + std::to_string(bytes) + "\r\n");
  pieces->back().text += "\r\n";
  return {};
}

void RequestMaker::make_value_pool() {
  constexpr uint64_t kPrintable = '~' - '!' + 1;
  std::string run(kRunBytes, ' ');
  while (value_pool_.size() < kValueStarts + shape_.value_bytes) {
    for (char& byte : run) byte = static_cast<char>('!' + random() % kPrintable);
    value_pool_.append(run).append(run);
  }
}

/// SplitMix64 (Steele, Lea and Flood, 2014).
uint64_t RequestMaker::random() {
  uint64_t bits = random_state_ += 0x9e3779b97f4a7c15;
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
  return bits ^ (bits >> 31);
}

uint64_t RequestMaker::key(uint64_t serial) {
  switch (shape_.order) {
    case KeyOrder::kUniform:
      return random() % shape_.keys;
    case KeyOrder::kSkewed: {
      const double share = std::ldexp(static_cast<double>(random()), -64);
      const auto rank = static_cast<uint64_t>(std::pow(static_cast<double>(shape_.keys), share));
      return rank * kScatterPrime % shape_.keys;
    }
    case KeyOrder::kSerial:
      break;
  }
  return serial % shape_.keys;
}

uint64_t RequestMaker::element(size_t repetition) {
  if (shape_.order != KeyOrder::kSerial) return random() % shape_.elements;
  return (made_ / shape_.keys * shape_.batch + repetition) % shape_.elements;
}

size_t RequestMaker::append_next(std::string* out) {
  const Template& chosen = templates_[templates_.size() == 1 ? 0 : random() % templates_.size()];
  for (const Piece& piece : chosen.pieces) {
    out->append(piece.text);
    switch (piece.placeholder) {
      case Placeholder::kNone:
        break;
      case Placeholder::kKey:
        append_digits(out, key(made_), kNameDigits);
        break;
      case Placeholder::kBatchKey:
        append_digits(out, key(made_ * shape_.batch + piece.repetition), kNameDigits);
        break;
      case Placeholder::kElement:
        append_digits(out, element(piece.repetition), kNameDigits);
        break;
      case Placeholder::kIndex:
        ReplyWriter(out, 2).bulk(std::to_string(element(piece.repetition)));
        break;
      case Placeholder::kNumber:
        append_digits(out, kMinNumber + random() % (9 * kMinNumber), kNumberDigits);
        break;
      case Placeholder::kValue:
        out->append(value_pool_, random() % kValueStarts, shape_.value_bytes);
        break;
    }
  }
  ++made_;
  return chosen.requests;
}

}  // namespace syntropy
