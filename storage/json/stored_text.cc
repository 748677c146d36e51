#include "storage/json/stored_text.h"

#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <format>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/json/document_elements.h"
#include "storage/json/item_place.h"
#include "storage/json/json_parser.h"
#include "storage/json/json_printer.h"

namespace syntropy {
namespace {

// Compact JSON has no control characters.
constexpr char kReferenceMark = '\1';
constexpr size_t kIdDigits = 16;
constexpr size_t kCountDigits = 8;
constexpr size_t kReferenceBytes = 2 + kIdDigits + (2 * kCountDigits);
// A lookup passes over the children of its run one by one, however short they are.
constexpr uint64_t kMaxChildrenPerRun = 256;

uint64_t hash_of_text(std::string_view text) { return XXH3_64bits(text.data(), text.size()); }

bool afford_scanning(std::string_view text) {
  constexpr uint64_t kScannedBytesPerStep = 32;
  return RequestBudget::current().take_steps(1 + (text.size() / kScannedBytesPerStep));
}

std::optional<uint64_t> number_of_digits(std::string_view digits, int base) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), number, base);
  return error == std::errc() && end == digits.end() ? std::optional(number) : std::nullopt;
}

// The path of a member or an item, from that of its parent on. Empty: the name is ill-formed.
std::string step_to_child(std::string_view quoted_name, TextItem item) {
  std::string step;
  if (quoted_name.empty()) {
    append_path_step(&step, {ElementForm::kItemStep, text_place(item)});
  } else if (const Result<JsonValue> name = parse_json(quoted_name);
             name.ok() && name->type() == JsonType::kString) {
    append_member_step(&step, *name->as<std::string>());
  }
  return step;
}

// Splits one long value. Its long children are split first, so it may then be short enough itself.
class Splitter {
 public:
  /// Takes the value off `texts`, as take_text() does. It passes over each byte about once, at any depth.
  static SplitText take(std::string_view* texts, size_t max_bytes) {
    if (texts->starts_with('[') || texts->starts_with('{'))
      return Splitter(max_bytes).take_container(texts);
    const std::string_view json = take_text(texts);
    if (!json.starts_with('"') || !RequestBudget::current().take_bytes(json.size()))
      return {std::string(json), {}};
    const uint64_t id = hash_of_text(json);
    SplitText split{reference('s', id, 0, 1), {}};
    split.runs.push_back({numbered_name({}, ElementForm::kRun, id, 0), std::string(json)});
    return split;
  }

 private:
  struct SplitChild {
    uint32_t position = 0;
    std::string_view quoted_name;  // empty: it is an item
    SplitText split;
  };

  explicit Splitter(size_t max_bytes) : max_bytes_(max_bytes) {}

  static std::string reference(char type, uint64_t id, uint64_t children, uint64_t runs) {
    return std::format("{}{}{:016x}{:08x}{:08x}", kReferenceMark, type, id, children, runs);
  }

  SplitText take_container(std::string_view* texts) {
    const std::string_view all = *texts;
    is_object_ = all.starts_with('{');
    texts->remove_prefix(1);
    while (!texts->empty() && !texts->starts_with(is_object_ ? '}' : ']')) {
      if (!take_child(texts)) return {};
    }
    const std::string_view json = all.substr(0, all.size() - texts->size() + 1);
    *texts = all.substr(json.size());
    if (texts->starts_with(',')) texts->remove_prefix(1);
    const bool has_runs = stored_bytes_ > max_bytes_;
    if (!has_runs) join_children();
    id_ = hash_of_text(has_runs ? json : result_.text);
    if (has_runs) {
      is_object_ ? add_runs_of_members() : add_runs_of_items();
      result_.text = reference(is_object_ ? 'o' : 'a', id_, size_, result_.runs.size());
    }
    adopt_runs_of_children();
    return std::move(result_);
  }

  // False: the budget is exceeded.
  bool take_child(std::string_view* texts) {
    const std::string_view name = is_object_ ? take_text(texts) : std::string_view();
    std::string_view window = texts->substr(0, max_bytes_ + 1);
    const size_t window_bytes = window.size();
    std::string_view text = take_text(&window);
    if (!afford_scanning(text) ||
        !RequestBudget::current().take_bytes((is_object_ ? 2 : 1) * sizeof(std::string_view)))
      return false;
    if (text.size() > max_bytes_) {
      SplitText child = take(texts, max_bytes_);
      text = split_children_.emplace_back(static_cast<uint32_t>(size_), name, std::move(child))
                 .split.text;
    } else {
      texts->remove_prefix(window_bytes - window.size());
    }
    if (is_object_) names_.push_back(name);
    texts_.push_back(text);
    stored_bytes_ += text.size() + 1 + (is_object_ ? name.size() + 1 : 0);
    ++size_;
    return true;
  }

  size_t run_bytes() const { return std::max<size_t>(max_bytes_ / 2, 1); }

  template <class Visit>
  void for_each_stored_child(const Visit& visit) const {
    for (uint32_t position = 0; position < size_; ++position)
      visit(position, is_object_ ? names_[position] : std::string_view(), texts_[position]);
  }

  void join_children() {
    std::string& out = result_.text;
    out.push_back(is_object_ ? '{' : '[');
    for_each_stored_child([&](uint32_t position, std::string_view name, std::string_view text) {
      if (position != 0) out.push_back(',');
      if (!name.empty()) out.append(name).push_back(':');
      out.append(text);
    });
    out.push_back(is_object_ ? '}' : ']');
  }

  std::string& add_run() {
    const auto number = static_cast<uint32_t>(result_.runs.size());
    return result_.runs.emplace_back(numbered_name({}, ElementForm::kRun, id_, number)).value;
  }

  void add_runs_of_items() {
    if (!RequestBudget::current().take_bytes(stored_bytes_)) return;
    std::string items;
    uint64_t count = 0;
    for_each_stored_child([&](uint32_t position, std::string_view, std::string_view text) {
      items.append(1, ',').append(text);
      ++count;
      if (items.size() < run_bytes() && count < kMaxChildrenPerRun && position + 1 < size_) return;
      add_run() = std::to_string(position + 1 - count) + ',' + std::to_string(count) + items;
      items.clear();
      count = 0;
    });
  }

  void add_runs_of_members() {
    constexpr size_t kBytesPerPosition = 8;
    const size_t bytes = stored_bytes_ + (kBytesPerPosition * size_);
    if (!RequestBudget::current().take_bytes(2 * bytes)) return;
    const size_t count =
        std::min(size_, 1 + std::max(bytes / run_bytes(), size_ / kMaxChildrenPerRun));
    while (result_.runs.size() < count) add_run();
    for_each_stored_child([&](uint32_t position, std::string_view name, std::string_view text) {
      std::string& run = result_.runs[hash_of_text(name) % count].value;
      if (!run.empty()) run.push_back(',');
      run.append(std::to_string(position)).append(1, ',').append(name).append(1, ':').append(text);
    });
  }

  // Each name repeats the whole path, so the names can be far larger than the text.
  void adopt_runs_of_children() {
    RequestBudget& budget = RequestBudget::current();
    for (SplitChild& child : split_children_) {
      const std::string step = step_to_child(child.quoted_name, {id_, child.position});
      for (SplitText::Run& run : child.split.runs) {
        if (!budget.take_pass(step.size() + run.name.size()) || !budget.take_bytes(step.size()))
          return;
        result_.runs.push_back({step + run.name, std::move(run.value)});
      }
    }
  }

  const size_t max_bytes_;
  bool is_object_ = false;
  std::deque<std::string_view> names_;
  std::deque<std::string_view> texts_;  // of the children, as they are stored
  std::deque<SplitChild> split_children_;
  size_t stored_bytes_ = 1;  // of the value with those texts
  uint64_t size_ = 0;
  uint64_t id_ = 0;
  SplitText result_;
};

bool expand_at_depth(std::string_view text, const std::string& path, size_t depth,
                     const StoredText::RunFinder& find_run, std::string* out) {
  if (!has_references(text)) {
    out->append(text);
    return !text.empty();
  }
  if (depth > kMaxJsonNesting) return false;
  StoredText value(text, path, find_run);
  bool is_whole = true;
  uint32_t position = 0;
  const auto add_child = [&](std::string_view quoted_name, std::string_view child) {
    if (position != 0) out->push_back(',');
    if (!quoted_name.empty()) out->append(quoted_name).push_back(':');
    const std::string child_path =
        has_references(child) ? path + step_to_child(quoted_name, {value.id(), position}) : "";
    is_whole = is_whole && expand_at_depth(child, child_path, depth + 1, find_run, out);
    ++position;
  };
  if (shape_of_text(text) == JsonShape::kObject) {
    out->push_back('{');
    for (const StoredText::Member& member : value.members())
      add_child(member.quoted_name, member.text);
    out->push_back('}');
  } else if (shape_of_text(text) == JsonShape::kArray) {
    out->push_back('[');
    value.for_each_run([&](const StoredText::Items& items) {
      std::string_view rest = items.texts;
      for (uint64_t left = items.count; left > 0 && is_whole; --left)
        add_child({}, take_text(&rest));
    });
    out->push_back(']');
  } else {
    out->append(value.scalar());
  }
  return is_whole && !value.has_failed();
}

}  // namespace

JsonShape shape_of_text(std::string_view text) {
  if (text.empty()) return JsonShape::kAbsent;
  if (text.starts_with('[') || text.starts_with("\1a")) return JsonShape::kArray;
  if (text.starts_with('{') || text.starts_with("\1o")) return JsonShape::kObject;
  const bool is_number = text.front() == '-' || (text.front() >= '0' && text.front() <= '9');
  return is_number ? JsonShape::kNumber : JsonShape::kOther;
}

bool is_reference(std::string_view text) { return text.starts_with(kReferenceMark); }

bool has_references(std::string_view text) { return text.contains(kReferenceMark); }

std::string describe_stored_text(std::string_view text) {
  std::string described;
  for (size_t mark = 0; (mark = text.find(kReferenceMark)) != std::string_view::npos;) {
    described.append(text.substr(0, mark)).append("...");
    text.remove_prefix(std::min(mark + kReferenceBytes, text.size()));
  }
  return described.append(text);
}

std::string quote_member_name(std::string_view name) { return json_text({std::string(name)}); }

std::string_view take_text(std::string_view* texts) {
  const std::string_view all = *texts;
  size_t depth = 0;
  size_t end = 0;
  for (; end < all.size(); ++end) {
    const char c = all[end];
    if (c == '"') {
      for (++end; end < all.size() && all[end] != '"'; ++end) {
        if (all[end] == '\\') ++end;
      }
    } else if (c == '[' || c == '{') {
      ++depth;
    } else if (c == ']' || c == '}') {
      if (depth-- != 0) continue;
      texts->remove_prefix(end);
      return all.substr(0, end);
    } else if (depth == 0 && (c == ',' || c == ':')) {
      break;
    }
  }
  texts->remove_prefix(std::min(end + 1, all.size()));
  return all.substr(0, end);
}

SplitText split_text(std::string json, size_t max_bytes) {
  if (json.size() <= max_bytes || RequestBudget::current().is_exceeded())
    return {std::move(json), {}};
  std::string_view rest = json;
  return Splitter::take(&rest, max_bytes);
}

bool expand_text(std::string_view text, std::string_view path,
                 const StoredText::RunFinder& find_run, std::string* out) {
  return expand_at_depth(text, std::string(path), 0, find_run, out);
}

// --- StoredText ----------------------------------------------------------------------------------

StoredText::StoredText(std::string_view text, std::string_view path, const RunFinder& find_run)
    : text_(text), find_run_(&find_run) {
  if (!is_reference(text)) return;
  constexpr int kBase = 16;
  std::optional<uint64_t> runs;
  if (text.size() == kReferenceBytes) {
    id_ = number_of_digits(text.substr(2, kIdDigits), kBase);
    size_ = number_of_digits(text.substr(2 + kIdDigits, kCountDigits), kBase);
    runs = number_of_digits(text.substr(2 + kIdDigits + kCountDigits), kBase);
  }
  if (id_ && size_ && runs.value_or(0) != 0) {
    run_count_ = static_cast<uint32_t>(*runs);
    path_ = path;
  } else {
    has_failed_ = true;
    text_ = "[]";
    size_ = 0;
  }
}

uint64_t StoredText::id() {
  if (!id_) id_ = hash_of_text(text_);
  return *id_;
}

uint64_t StoredText::size() {
  if (size_) return *size_;
  const bool is_array = shape_of_text(text_) == JsonShape::kArray;
  uint64_t texts = 0;
  std::string_view rest = afford_scanning(text_) ? inside() : std::string_view();
  for (; !rest.empty() && !has_failed_; ++texts) {
    const std::string_view text = take_child_text(&rest);
    if (is_array) passed_items_.push_back(text);
  }
  RequestBudget::current().take_bytes(passed_items_.size() * sizeof(std::string_view));
  size_ = is_array ? texts : texts / 2;
  later_items_.first = passed_items_.size();
  return *size_;
}

// take_text() of children that have no brackets around them.
std::string_view StoredText::take_child_text(std::string_view* texts) {
  const std::string_view text = take_text(texts);
  if (!text.empty()) return text;
  has_failed_ = true;
  *texts = {};
  return {};
}

std::string_view StoredText::scalar() { return run_count_ == 0 ? text_ : run(0); }

std::string_view StoredText::member(std::string_view quoted_name) {
  constexpr uint32_t kScansBeforeIndexing = 4;
  if (run_count_ == 0 && ++member_lookups_ > kScansBeforeIndexing) {
    constexpr uint64_t kBytesPerEntry = 64;
    if (member_lookups_ == kScansBeforeIndexing + 1 &&
        RequestBudget::current().take_bytes(kBytesPerEntry * size())) {
      for (const Member& member : members()) members_.emplace(member.quoted_name, member.text);
    }
    const auto found = members_.find(quoted_name);
    return found == members_.end() ? std::string_view() : found->second;
  }
  std::string_view rest = run_count_ == 0
                              ? inside()
                              : run(static_cast<uint32_t>(hash_of_text(quoted_name) % run_count_));
  if (!afford_scanning(rest)) return {};
  while (!rest.empty()) {
    if (run_count_ != 0) take_child_text(&rest);  // the position
    const bool is_wanted = take_child_text(&rest) == quoted_name;
    const std::string_view text = take_child_text(&rest);
    if (is_wanted) return text;
  }
  return {};
}

std::vector<StoredText::Member> StoredText::members() {
  std::vector<Member> found;
  std::vector<uint64_t> positions;
  for (uint32_t number = 0; number < std::max(run_count_, 1U) && !has_failed_; ++number) {
    std::string_view rest = run_count_ == 0 ? inside() : run(number);
    if (!afford_scanning(rest)) return {};
    while (!rest.empty()) {
      if (!RequestBudget::current().take_bytes(sizeof(Member))) return {};
      if (run_count_ != 0)
        positions.push_back(number_of_digits(take_child_text(&rest), 10).value_or(0));
      const std::string_view name = take_child_text(&rest);
      found.push_back({name, take_child_text(&rest)});
    }
  }
  if (run_count_ == 0) return found;
  // Each exchange puts one member at its position.
  has_failed_ = has_failed_ || found.size() != size();
  for (size_t i = 0; i < found.size() && !has_failed_;) {
    const uint64_t position = positions[i];
    if (position == i) {
      ++i;
    } else if (position >= found.size() || positions[position] == position) {
      has_failed_ = true;
    } else {
      std::swap(found[i], found[position]);
      std::swap(positions[i], positions[position]);
    }
  }
  return found;
}

std::string_view StoredText::item(uint64_t index) {
  if (index >= size() || index < first_item_ || index >= later_items_.first + later_items_.count)
    find_items(index);
  while (later_items_.first <= index && !later_items_.texts.empty()) {
    passed_items_.push_back(take_child_text(&later_items_.texts));
    ++later_items_.first;
    --later_items_.count;
  }
  if (index - first_item_ < passed_items_.size()) return passed_items_[index - first_item_];
  has_failed_ = true;
  return {};
}

// The first guess takes all runs for equally long, and the later ones that they are as long as the one at hand.
// Every third step halves the range, so uneven runs cost a logarithm of their number.
void StoredText::find_items(uint64_t index) {
  uint64_t low = 0;
  uint64_t high = std::max(run_count_, 1U);
  uint64_t guess = index * high / std::max<uint64_t>(size(), 1);
  Items items;
  for (size_t step = 1; low < high && !has_failed_; ++step) {
    const uint64_t number = step % 3 == 0 ? (low + high) / 2 : std::clamp(guess, low, high - 1);
    items = items_of_run(static_cast<uint32_t>(number));
    const uint64_t count = std::max<uint64_t>(items.count, 1);
    if (index < items.first) {
      high = number;
      guess = number - std::min(number, 1 + ((items.first - index - 1) / count));
    } else if (index - items.first >= items.count) {
      low = number + 1;
      guess = number + ((index - items.first) / count);
    } else {
      break;
    }
  }
  const bool is_found = low < high && afford_scanning(items.texts);
  later_items_ = is_found ? items : Items();
  first_item_ = later_items_.first;
  passed_items_.clear();
}

void StoredText::for_each_run(const std::function<void(const Items&)>& visit) {
  uint64_t count = 0;
  for (uint32_t number = 0; number < std::max(run_count_, 1U); ++number) {
    const Items items = items_of_run(number);
    has_failed_ = has_failed_ || items.first != count;
    if (has_failed_ || !afford_scanning(items.texts)) return;
    count += items.count;
    visit(items);
  }
  has_failed_ = count != size();
}

// A text without runs is its own only run.
StoredText::Items StoredText::items_of_run(uint32_t number) {
  if (run_count_ == 0) return {0, size(), inside()};
  std::string_view rest = run(number);
  const std::optional<uint64_t> first = number_of_digits(take_child_text(&rest), 10);
  const std::optional<uint64_t> count = number_of_digits(take_child_text(&rest), 10);
  if (first && count && *first <= size() && *count <= size()) return {*first, *count, rest};
  has_failed_ = true;
  return {};
}

std::string_view StoredText::run(uint32_t number) {
  const std::optional<std::string_view> found =
      (*find_run_)(numbered_name(path_, ElementForm::kRun, id(), number));
  has_failed_ = has_failed_ || !found;
  return found.value_or("");
}

}  // namespace syntropy
