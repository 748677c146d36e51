#include "storage/json/json_path.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "storage/json/json_parser.h"

namespace syntropy {
namespace {

constexpr std::string_view kNameDelimiters = " .[]()<>=!&|,'\"*?@";

// Each function that returns false has set expected_, and has left at_ where the error is.
class PathParser {
 public:
  explicit PathParser(std::string_view text) : text_(text) {}

  /// Of a text that begins with "$".
  Status parse(std::vector<JsonSegment>* segments) {
    at_ = 1;
    if (parse_segments(segments)) {
      skip_blanks();
      if (at_ == text_.size()) return {};
      expected_ = "'.' or '['";
    }
    constexpr size_t kShownBytes = 32;
    return Status::invalid_argument("JSON Path error at position " + std::to_string(at_ + 1) +
                                    ": expected " + std::string(expected_) + " before \"" +
                                    std::string(text_.substr(at_, kShownBytes)) + "\"");
  }

  /// Whether a filter looks at the whole document.
  bool refers_to_root() const { return refers_to_root_; }

 private:
  bool fail(std::string_view expected) {
    expected_ = expected;
    return false;
  }

  void skip_blanks() { at_ = std::min(text_.find_first_not_of(' ', at_), text_.size()); }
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

  bool parse_segments(std::vector<JsonSegment>* segments) {
    while (is_next(".") || is_next("[")) {
      JsonSegment& segment = segments->emplace_back();
      segment.descends = take("..");
      if (!segment.descends) take(".");
      if (take("[")) {
        if (!nested([&] { return parse_selectors(&segment.selectors); })) return false;
      } else if (take("*")) {
        segment.selectors.emplace_back();
      } else {
        const std::string_view name = take_up_to(text_.find_first_of(kNameDelimiters, at_));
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
    const bool has_index = take_integer(&selector->index);
    if (!take_token(":")) {
      selector->kind = JsonSelector::Kind::kIndex;
      return has_index || fail("a string, an index, a slice, '*' or '?'");
    }
    selector->kind = JsonSelector::Kind::kSlice;
    take_integer(&selector->slice_end);
    if (take_token(":")) take_integer(&selector->slice_step);
    return selector->slice_step > 0 || fail("a positive step");
  }

  bool take_integer(int64_t* number) {
    skip_blanks();
    const std::string_view rest = text_.substr(at_);
    const auto [end, error] = std::from_chars(rest.begin(), rest.end(), *number);
    if (error == std::errc()) at_ += static_cast<size_t>(end - rest.begin());
    return error == std::errc();
  }

  bool parse_string(std::string* out) {
    const char quote = text_[at_++];
    for (; at_ < text_.size() && text_[at_] != quote; ++at_) {
      const bool escapes = is_next("\\\\") || is_next(std::string{'\\', quote});
      out->push_back(text_[escapes ? ++at_ : at_]);
    }
    return take({&quote, 1}) || fail("a closing quote");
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
      return parse_operand(&test->right);
    }
    return true;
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
    const size_t begin = at_;
    Result<JsonValue> literal = parse_json(take_up_to(text_.find_first_of(" []{()<>=!&|,\"", at_)));
    if (!literal.ok()) {
      at_ = begin;
      return fail("'@', '$', a string, a number, true, false or null");
    }
    operand->literal = *std::move(literal);
    return true;
  }

  const std::string_view text_;
  size_t at_ = 0;
  size_t depth_ = 0;
  std::string_view expected_;
  bool refers_to_root_ = false;
};

}  // namespace

bool JsonPath::is_static() const {
  return std::ranges::all_of(segments, [](const JsonSegment& segment) {
    return segment.is_only(JsonSelector::Kind::kName) ||
           segment.is_only(JsonSelector::Kind::kIndex);
  });
}

Result<JsonPath> parse_json_path(std::string_view text) {
  if (text.size() > kMaxJsonPathBytes)
    return Status::invalid_argument("a JSON Path may have at most 65536 bytes");
  if (!is_utf8(text)) return Status::invalid_argument("the JSON Path is not valid UTF-8");
  JsonPath path{std::string(text)};
  path.is_legacy = text != "$" && !text.starts_with("$.") && !text.starts_with("$[");
  if (text == ".") {
    path.text = "$";
  } else if (path.is_legacy) {
    path.text = (text.starts_with('.') ? "$" : "$.") + path.text;
  }
  PathParser parser(path.text);
  if (Status parsed = parser.parse(&path.segments); !parsed.ok()) return parsed;
  for (const JsonSegment& segment : path.segments) {
    if (parser.refers_to_root() || !segment.is_only(JsonSelector::Kind::kName)) break;
    path.focus.push_back(segment.selectors.front().name);
  }
  return path;
}

void append_json_member(std::string* path, std::string_view name) {
  if (!name.empty() && name.find_first_of(kNameDelimiters) == std::string_view::npos) {
    path->append(".").append(name);
    return;
  }
  path->append("['");
  for (const char c : name) {
    if (c == '\'' || c == '\\') path->push_back('\\');
    path->push_back(c);
  }
  path->append("']");
}

}  // namespace syntropy
