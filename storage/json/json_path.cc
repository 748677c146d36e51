#include "storage/json/json_path.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <format>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/json/json_parser.h"
#include "storage/json/json_printer.h"
#include "storage/json/json_syntax.h"

namespace syntropy {
namespace {

constexpr std::string_view kPathBlanks = " \t\r\n";

bool is_beyond_ascii(char c) { return static_cast<uint8_t>(c) >= 0x80; }

bool is_name_byte(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         is_beyond_ascii(c) || std::string_view("_-`~+#%$^/:").contains(c);
}

// How many bytes at the front of `text` are a name. A no-break space looks like the end of a name, so
// neither it nor another invisible character is part of one.
size_t count_name_bytes(std::string_view text) {
  const std::string_view name(text.begin(), std::ranges::find_if_not(text, is_name_byte));
  if (std::ranges::none_of(name, is_beyond_ascii)) return name.size();
  static const RE2 kInvisible(R"(([\p{Z}\p{C}]))");
  re2::StringPiece found;
  return RE2::PartialMatch(name, kInvisible, &found)
             ? static_cast<size_t>(found.data() - name.data())
             : name.size();
}

// Each function that returns false has set expected_, and has left at_ where the error is.
class PathParser {
 public:
  explicit PathParser(std::string_view text) : text_(text) {}

  /// Of a text that begins with "$".
  Status parse(std::vector<JsonSegment>* segments) {
    at_ = 1;
    if (parse_segments(segments)) {
      if (!segments->empty()) skip_blanks();
      if (at_ == text_.size()) return {};
      expected_ = "'.' or '['";
    }
    constexpr size_t kShownBytes = 32;
    std::string shown(text_.substr(at_, kShownBytes));
    while (!is_utf8(shown)) shown.pop_back();
    return Status::invalid_argument("JSON Path error at position " + std::to_string(at_ + 1) +
                                    ": expected " + std::string(expected_) + " before " +
                                    json_text({std::move(shown)}));
  }

  /// Whether a filter looks at the whole document.
  bool refers_to_root() const { return refers_to_root_; }

 private:
  bool fail(std::string_view expected) {
    expected_ = expected;
    return false;
  }

  bool fail_at(size_t position, std::string_view expected) {
    at_ = position;
    return fail(expected);
  }

  void skip_blanks() { at_ = std::min(text_.find_first_not_of(kPathBlanks, at_), text_.size()); }
  bool is_next(std::string_view word) const { return text_.substr(at_).starts_with(word); }
  bool is_quote_next() const { return is_next("'") || is_next("\""); }

  bool take(std::string_view word) {
    if (!is_next(word)) return false;
    at_ += word.size();
    return true;
  }

  bool take_token(std::string_view word) {
    skip_blanks();
    return take(word);
  }

  std::string_view take_up_to(size_t end) {
    const size_t begin = std::exchange(at_, std::min(end, text_.size()));
    return text_.substr(begin, at_ - begin);
  }

  template <class Parse>
  bool nested(const Parse& parse_inner) {
    if (depth_ == kMaxJsonNesting) return fail("at most 128 levels of brackets");
    ++depth_;
    const bool parsed = parse_inner();
    --depth_;
    return parsed;
  }

  // Takes the blanks before the segment, and no others.
  bool is_segment_next() {
    const size_t before = at_;
    skip_blanks();
    if (is_next(".") || is_next("[")) return true;
    at_ = before;
    return false;
  }

  bool parse_segments(std::vector<JsonSegment>* segments) {
    while (is_segment_next()) {
      JsonSegment& segment = segments->emplace_back();
      segment.descends = take("..");
      if (!segment.descends) take(".");
      if (take("[")) {
        if (!nested([&] { return parse_selectors(&segment.selectors); })) return false;
      } else if (take("*")) {
        segment.selectors.emplace_back();
      } else {
        const std::string_view name = take_up_to(at_ + count_name_bytes(text_.substr(at_)));
        if (name.empty()) return fail("a name, '*' or '['");
        segment.selectors.push_back({.kind = JsonSelector::Kind::kName, .name = std::string(name)});
      }
    }
    return true;
  }

  bool parse_selectors(std::vector<JsonSelector>* selectors) {
    do {
      if (!parse_selector(&selectors->emplace_back())) return false;
    } while (take_token(","));
    return take("]") || fail("',' or ']'");
  }

  bool parse_selector(JsonSelector* selector) {
    if (take_token("*")) return true;
    if (take("?")) {
      selector->kind = JsonSelector::Kind::kFilter;
      selector->filter = std::make_shared<JsonFilter>();
      return parse_any(selector->filter.get());
    }
    if (is_quote_next()) {
      selector->kind = JsonSelector::Kind::kName;
      return parse_string(&selector->name);
    }
    const std::optional<int64_t> first = take_integer();
    if (!take_token(":")) {
      selector->kind = JsonSelector::Kind::kIndex;
      selector->index = first.value_or(0);
      return first.has_value() || fail("a string, an index, a slice, '*' or '?'");
    }
    selector->kind = JsonSelector::Kind::kSlice;
    selector->slice_start = first;
    selector->slice_end = take_integer();
    if (take_token(":")) selector->slice_step = take_integer().value_or(1);
    return true;
  }

  // Unset, and nothing is taken: no integer of 64 bits follows, or it has a leading zero.
  std::optional<int64_t> take_integer() {
    skip_blanks();
    const std::string_view rest = text_.substr(at_);
    int64_t number = 0;
    const auto [end, error] = std::from_chars(rest.begin(), rest.end(), number);
    if (error != std::errc()) return std::nullopt;
    const std::string_view digits(rest.begin() + (rest.starts_with('-') ? 1 : 0), end);
    if (digits.size() > 1 && digits.starts_with('0')) return std::nullopt;
    at_ += static_cast<size_t>(end - rest.begin());
    return number;
  }

  bool parse_string(std::string* out) {
    const char quote = text_[at_++];
    while (at_ < text_.size() && text_[at_] != quote) {
      if (text_[at_] != '\\') {
        out->push_back(text_[at_++]);
      } else if (take(std::string{'\\', quote})) {
        out->push_back(quote);
      } else if (is_next("\\\"") || !take_json_escape(out)) {
        return fail("an escape of JSON (a backslash itself is written twice)");
      }
    }
    return take({&quote, 1}) || fail("a closing quote");
  }

  bool take_json_escape(std::string* out) {
    // The lengths of a letter, of a code unit, and of a pair of surrogates, each with its backslashes.
    for (const size_t bytes : {2U, 6U, 12U}) {
      const std::string quoted = std::format("\"{}\"", text_.substr(at_, bytes));
      if (!check_json_syntax(quoted).ok()) continue;
      const Result<JsonValue> character = parse_json(quoted);
      if (!character.ok()) return false;
      out->append(*character->as<std::string>());
      at_ += bytes;
      return true;
    }
    return false;
  }

  bool parse_any(JsonFilter* any) {
    any->kind = JsonFilter::Kind::kAny;
    do {
      JsonFilter& all = any->parts.emplace_back();
      all.kind = JsonFilter::Kind::kAll;
      do {
        if (!parse_test(&all.parts.emplace_back())) return false;
      } while (take_token("&&"));
    } while (take("||"));
    return true;
  }

  bool parse_test(JsonFilter* test) {
    using Kind = JsonFilter::Kind;
    if (take_token("!")) {
      test->kind = Kind::kNot;
      return nested([&] { return parse_test(&test->parts.emplace_back()); });
    }
    if (take("("))
      return nested([&] { return parse_any(test); }) && (take_token(")") || fail("')'"));
    if (take("match(")) return parse_pattern_call(Kind::kMatchFunction, test);
    if (take("search(")) return parse_pattern_call(Kind::kSearchFunction, test);
    if (!parse_operand(&test->left)) return false;
    // A sign comes before the shorter one that it begins with.
    constexpr auto kComparisons = std::to_array<std::pair<std::string_view, Kind>>({
        {"==", Kind::kEqual},
        {"!=", Kind::kNotEqual},
        {"<=", Kind::kLessOrEqual},
        {">=", Kind::kGreaterOrEqual},
        {"<", Kind::kLess},
        {">", Kind::kGreater},
        {"=~", Kind::kMatches},
    });
    for (const auto& [sign, kind] : kComparisons) {
      if (!take_token(sign)) continue;
      test->kind = kind;
      const size_t begin = at_;
      if (!parse_operand(&test->right)) return false;
      // In a string, \b is a backspace. Its writer has meant the boundary of a word.
      const auto* const pattern = test->right.literal.as<std::string>();
      const bool is_mistaken = kind == Kind::kMatches && pattern && pattern->contains('\b');
      return !is_mistaken || fail_at(begin, R"(\\b for the boundary of a word)");
    }
    return test->left.is_query() || fail("a comparison");
  }

  // Behind the opening parenthesis.
  bool parse_pattern_call(JsonFilter::Kind kind, JsonFilter* test) {
    test->kind = kind;
    return parse_single_value(&test->left) && (take_token(",") || fail("','")) &&
           parse_single_value(&test->right) && (take_token(")") || fail("')'"));
  }

  bool parse_single_value(JsonOperand* operand) {
    const size_t begin = at_;
    return parse_operand(operand) &&
           (is_singular(operand->segments) || fail_at(begin, "a path of only names and indexes"));
  }

  bool parse_query(JsonOperand* operand) {
    const size_t begin = at_;
    return parse_operand(operand) && (operand->is_query() || fail_at(begin, "'@' or '$'"));
  }

  // Behind the opening parenthesis.
  bool parse_value_call(JsonOperand::Source function, JsonOperand* call) {
    call->source = function;
    call->argument = std::make_shared<JsonOperand>();
    const auto parse_argument = [&] {
      return function == JsonOperand::Source::kLength ? parse_single_value(call->argument.get())
                                                      : parse_query(call->argument.get());
    };
    return nested(parse_argument) && (take_token(")") || fail("')'"));
  }

  bool parse_operand(JsonOperand* operand) {
    if (take_token("@")) {
      operand->source = JsonOperand::Source::kCurrent;
      return parse_segments(&operand->segments);
    }
    if (take("$")) {
      operand->source = JsonOperand::Source::kRoot;
      refers_to_root_ = true;
      return parse_segments(&operand->segments);
    }
    if (is_quote_next()) return parse_string(&operand->literal.content.emplace<std::string>());
    if (take("length(")) return parse_value_call(JsonOperand::Source::kLength, operand);
    if (take("count(")) return parse_value_call(JsonOperand::Source::kCount, operand);
    if (take("value(")) return parse_value_call(JsonOperand::Source::kValue, operand);
    const size_t begin = at_;
    Result<JsonValue> literal =
        parse_json(take_up_to(text_.find_first_not_of("0123456789+-.Eaeflnrstu", at_)));
    if (!literal.ok())
      return fail_at(begin, "'@', '$', a string, a number, true, false, null or a function");
    operand->literal = *std::move(literal);
    return true;
  }

  const std::string_view text_;
  size_t at_ = 0;
  size_t depth_ = 0;
  std::string_view expected_;
  bool refers_to_root_ = false;
};

bool afford_path(std::string_view text) {
  constexpr uint64_t kBytesPerPart = 512;
  const auto begins_part = [](char c) { return std::string_view(".[,?&|!(").contains(c); };
  const auto parts = static_cast<uint64_t>(1 + std::ranges::count_if(text, begins_part));
  RequestBudget& budget = RequestBudget::current();
  return budget.take_steps(text.size()) &&
         budget.take_bytes((3 * text.size()) + (kBytesPerPart * parts));
}

}  // namespace

bool is_singular(std::span<const JsonSegment> segments) {
  return std::ranges::all_of(segments, [](const JsonSegment& segment) {
    return segment.is_only(JsonSelector::Kind::kName) ||
           segment.is_only(JsonSelector::Kind::kIndex);
  });
}

Result<JsonPath> parse_json_path(std::string_view text) {
  if (text.size() > kMaxJsonPathBytes)
    return Status::invalid_argument("a JSON Path may have at most 65536 bytes");
  if (!is_utf8(text)) return Status::invalid_argument("the JSON Path is not valid UTF-8");
  if (!afford_path(text)) return RequestBudget::current().status();
  JsonPath path{std::string(text)};
  // "$ref" is the legacy path of a member.
  path.is_legacy = !text.starts_with('$') || (text.size() > 1 && is_name_byte(text[1]));
  if (text == ".") {
    path.text = "$";
  } else if (path.is_legacy) {
    path.text = (text.starts_with('.') ? "$" : "$.") + path.text;
  }
  PathParser parser(path.text);
  if (Status parsed = parser.parse(&path.segments); !parsed.ok()) return parsed;
  path.refers_to_root = parser.refers_to_root();
  return path;
}

void append_json_member(std::string* path, std::string_view name) {
  if (!name.empty() && count_name_bytes(name) == name.size()) {
    path->append(".").append(name);
    return;
  }
  path->append("['");
  for (const char c : name) {
    if (static_cast<uint8_t>(c) < ' ' || c == '\x7F') {
      path->append(std::format("\\u{:04x}", static_cast<int>(c)));
      continue;
    }
    if (c == '\'' || c == '\\') path->push_back('\\');
    path->push_back(c);
  }
  path->append("']");
}

}  // namespace syntropy
