#include "storage/types/json/document_node.h"

#include <algorithm>
#include <cassert>
#include <unordered_map>
#include <utility>
#include <vector>

#include "storage/json/item_place.h"
#include "storage/json/json_printer.h"

namespace syntropy {
namespace {

std::string_view empty_text_of(JsonShape shape) {
  switch (shape) {
    case JsonShape::kNumber:
      return "0";
    case JsonShape::kArray:
      return "[]";
    case JsonShape::kObject:
      return "{}";
    case JsonShape::kOther:
      return "\"\"";
    case JsonShape::kAbsent:
      break;
  }
  return {};
}

void append_within_budget(std::string_view text, std::string* out) {
  RequestBudget& budget = RequestBudget::current();
  if (budget.take_pass(text.size()) && budget.take_bytes(text.size())) out->append(text);
}

// Before an item or a member. No value ends with an opening bracket.
void separate_child(std::string* out) {
  if (!out->ends_with('[') && !out->ends_with('{')) out->push_back(',');
}

}  // namespace

// A member that has elements at or below its path.
struct DocumentNode::ChangedMember {
  std::string name;
  RankRange ranks;
};

DocumentNode::DocumentNode(ElementTable& table) : table_(table) { open(table.all()); }

// `ranks`: of the elements at and below the child's path, if the caller knows them.
DocumentNode::DocumentNode(DocumentNode& parent, PathStep step, std::string_view parent_text,
                           std::optional<std::string_view> item_value,
                           std::optional<RankRange> ranks)
    : table_(parent.table_),
      parent_(&parent),
      path_(parent.path_),
      depth_(parent.depth_ + 1),
      place_bytes_(step.form == ElementForm::kItemStep ? step.name.size() : 0),
      text_(parent_text),
      set_by_(parent_text.empty() ? nullptr : parent.set_by_),
      item_value_(item_value),
      is_in_parent_text_(!parent_text.empty()) {
  constexpr uint64_t kStepsPerNode = 8;
  append_path_step(&path_, step);
  RequestBudget::current().take_steps(kStepsPerNode +
                                      (path_.size() / RequestBudget::kBytesPerStep));
  if (!ranks) {
    const RankRange siblings = parent.ranks_of(step.form);
    ranks = siblings.size() == 0
                ? siblings
                : table_.ranks(path_, element_name(path_, ElementForm::kEnd), siblings);
  }
  open(*ranks);
}

void DocumentNode::open(RankRange all) {
  find_bounds(all);
  if (text_.empty() && item_value_)
    text_ = has(ElementForm::kItemText) ? value_of(ElementForm::kItemText) : *item_value_;
  // Rule 1. A set beside a deletion is one that the deletion has not seen, so it stays.
  if (has(ElementForm::kSet)) {
    const SetElement set = decode_set_element(value_of(ElementForm::kSet));
    if (set.text.empty()) table_.fail_as_damaged();
    text_ = set.text;
    born_ = set.born;
    set_by_ = this;
  } else if (has(ElementForm::kDeletion)) {
    text_ = {};
  }
  const bool all_fit = (!has(ElementForm::kSum) || shape() == JsonShape::kNumber) &&
                       (!has(ElementForm::kItem) || shape() == JsonShape::kArray) &&
                       (!has(ElementForm::kMember) || shape() == JsonShape::kObject);
  if (!all_fit) settle_contest();
  if (text_.empty() && (parent_ == nullptr || place_bytes_ != 0)) text_ = "{}";  // rule 4
}

// It costs two lookups for each form that the path has.
void DocumentNode::find_bounds(RankRange all) {
  size_t next = 0;
  for (uint64_t rank = all.from; rank < all.to;) {
    const std::string_view name = table_.name_at(rank);
    const size_t form =
        name.size() > path_.size() ? static_cast<uint8_t>(name[path_.size()]) : SIZE_MAX;
    if (form < next || form >= static_cast<size_t>(ElementForm::kEnd) || depth_ > kMaxJsonNesting) {
      table_.fail_as_damaged();
      all.to = rank;
      break;
    }
    for (; next <= form; ++next) bounds_.at(next) = rank;
    if (name.size() == path_.size() + 1) {
      ++rank;
    } else if (next == static_cast<size_t>(ElementForm::kEnd)) {
      rank = all.to;
    } else {
      rank = table_.rank(element_name(path_, static_cast<ElementForm>(next)), {rank + 1, all.to});
    }
  }
  for (; next < bounds_.size(); ++next) bounds_.at(next) = all.to;
}

std::string_view DocumentNode::value_of(ElementForm form) const {
  return table_.value_at(ranks_of(form).from, element_name(path_, form));
}

// Rule 3. A deletion has no type, so it loses against any addition that it has not seen.
void DocumentNode::settle_contest() {
  HlcStamp latest = stamp_of_text();
  JsonShape winner = shape();
  for (const auto& [form, fitting] : {std::pair(ElementForm::kSum, JsonShape::kNumber),
                                      std::pair(ElementForm::kItem, JsonShape::kArray),
                                      std::pair(ElementForm::kMember, JsonShape::kObject)}) {
    const HlcStamp stamp = latest_write(form);
    if (stamp <= latest) continue;
    latest = stamp;
    winner = fitting;
  }
  contest_ = winner == shape() ? Contest::kOwnValue : Contest::kAdditions;
  if (contest_ == Contest::kOwnValue) return;
  text_ = empty_text_of(winner);
  set_by_ = nullptr;
}

// 0 if no set has the text.
HlcStamp DocumentNode::stamp_of_text() const {
  if (text_.empty() || set_by_ == nullptr) return 0;
  return table_.stamp_of(element_name(set_by_->path_, ElementForm::kSet));
}

// 0 if none of the elements adds a value.
HlcStamp DocumentNode::latest_write(ElementForm form) const {
  HlcStamp latest = 0;
  table_.walk_names(ranks_of(form), [&](std::string_view name, std::string_view) {
    if (adds_value(form_of_element(name).value_or(ElementForm::kEnd)))
      latest = std::max(latest, table_.stamp_of(name));
    return !RequestBudget::current().is_exceeded();
  });
  return latest;
}

StoredText& DocumentNode::stored_text() {
  if (stored_text_) return *stored_text_;
  const std::string_view empty = empty_text_of(shape());
  StoredText& text =
      stored_text_.emplace(table_.allow_pass(text_) ? text_ : empty, path_, table_.run_finder());
  if (text.run_count() == 0) return text;
  const RankRange runs =
      table_.ranks(numbered_name(path_, ElementForm::kRun, text.id(), 0),
                   numbered_name(path_, ElementForm::kRun, text.id(), text.run_count()),
                   ranks_of(ElementForm::kRun));
  if (runs.size() == text.run_count()) return text;
  // Rule 5.
  if (!table_.has_all_writes_up_to(stamp_of_text())) table_.note_missing_runs();
  return stored_text_.emplace(empty, path_, table_.run_finder());
}

void DocumentNode::check_stored_text() {
  if (stored_text_ && stored_text_->has_failed()) table_.fail_as_damaged();
}

std::string_view DocumentNode::place() const {
  return std::string_view(path_).substr(path_.size() - place_bytes_);
}

ItemOrder& DocumentNode::item_order() {
  assert(shape() == JsonShape::kArray);
  if (!item_order_) {
    item_order_.emplace(table_, path_, stored_text(), ranks_of(ElementForm::kItem),
                        ranks_of(ElementForm::kRemoval));
    check_stored_text();
  }
  return *item_order_;
}

uint64_t DocumentNode::size(uint64_t enough) {
  if (shape() == JsonShape::kArray) return item_order().size();
  if (shape() != JsonShape::kObject) return 0;
  StoredText& text = stored_text();
  RankRange rest = ranks_of(ElementForm::kMember);
  uint64_t count = text.size();
  uint64_t shown = 0;
  // Each element that is left can hide one member of the text at most.
  const auto is_enough = [&] {
    return std::max(shown, count - std::min(count, rest.size())) >= enough;
  };
  for (ChangedMember member; !is_enough() && take_changed_member(&rest, &member);) {
    const DocumentNode child(*this, {ElementForm::kMember, member.name},
                             text.member(quote_member_name(member.name)), {}, member.ranks);
    const uint64_t shows = child.shape() != JsonShape::kAbsent ? 1 : 0;
    shown += shows;
    count = count + shows - (child.is_in_parent_text() ? 1 : 0);
    // Only an object with many members is worth loading: a few members may hold most of the document.
    constexpr uint64_t kManyMembers = 64;
    if (shown == kManyMembers) table_.load(rest);
  }
  check_stored_text();
  return is_enough() ? enough : count;
}

// False: `rest`, which has ranks of the form kMember, is at its end.
bool DocumentNode::take_changed_member(RankRange* rest, ChangedMember* member) {
  if (rest->size() == 0 || !table_.ok()) return false;
  std::string_view name = table_.name_at(rest->from);
  name.remove_prefix(std::min(path_.size(), name.size()));
  const std::optional<PathStep> step = take_path_step(&name);
  if (!step) {
    table_.fail_as_damaged();
    return false;
  }
  member->name = step->name;
  std::string end = path_;
  append_member_step(&end, member->name);
  end.push_back(static_cast<char>(ElementForm::kEnd));
  member->ranks = {rest->from, table_.rank(end, {rest->from + 1, rest->to})};
  rest->from = member->ranks.to;
  return true;
}

std::unique_ptr<DocumentNode> DocumentNode::member(std::string_view name) {
  assert(shape() == JsonShape::kObject);
  const std::string_view text = stored_text().member(quote_member_name(name));
  check_stored_text();
  return std::unique_ptr<DocumentNode>(
      new DocumentNode(*this, {ElementForm::kMember, name}, text, {}));
}

std::unique_ptr<DocumentNode> DocumentNode::item(uint64_t index) {
  const ItemOrder::Item found = item_order().at(index);
  std::optional<std::string_view> value;
  if (found.rank) value = table_.value_at(*found.rank, item_name(path_, found.place));
  return std::unique_ptr<DocumentNode>(new DocumentNode(
      *this, {ElementForm::kItemStep, found.place}, text_of_item(found.place), value));
}

// Empty: the array's text has no item at that place.
std::string_view DocumentNode::text_of_item(std::string_view place) {
  StoredText& text = stored_text();
  const std::optional<TextItem> item = text_item_at(place);
  if (!item || item->id != text.id() || item->index >= text.size()) return {};
  const std::string_view found = text.item(item->index);
  check_stored_text();
  return found;
}

bool DocumentNode::has_full_sum() { return has(ElementForm::kSum) && apply_sum().is_full; }

DocumentNode::Sum DocumentNode::apply_sum() {
  Sum result{table_.parse(text_)};
  if (!result.number.is_number()) return result;
  const int64_t sum = table_.total_of(element_name(path_, ElementForm::kSum));
  result.is_full = sum >= kMaxJsonSum || sum <= -kMaxJsonSum;
  JsonValue& number = result.number;
  if (const std::optional<JsonInteger> integer = json_integer(number)) {
    // An increment that takes a number beyond INT64_MAX is written as a set. So only the increments of
    // several sites come to an end of the number's type.
    const JsonInteger highest = number.type() == JsonType::kUnsigned ? UINT64_MAX : INT64_MAX;
    const JsonInteger total = std::clamp<JsonInteger>(*integer + sum, INT64_MIN, highest);
    result.is_full = result.is_full || total != *integer + sum;
    number = json_of_integer(total);
  } else {
    number.content = static_cast<double>(json_number(number) + static_cast<long double>(sum));
  }
  return result;
}

// --- the whole value -----------------------------------------------------------------------------

std::string DocumentNode::json() {
  assert(shape() != JsonShape::kAbsent);
  table_.load(ranks(ElementForm::kItem));
  std::string out;
  print(&out);
  return out;
}

JsonValue DocumentNode::read() {
  if (ranks(ElementForm::kSum).size() == 0 && !has_references(text_)) return table_.parse(text_);
  return table_.parse(json());
}

void DocumentNode::print(std::string* out) {
  if (!table_.ok()) return;
  if (ranks(ElementForm::kSum).size() == 0 && !has_references(text_))
    return append_within_budget(text_, out);
  switch (shape()) {
    case JsonShape::kNumber:
      JsonPrinter(out).print(has(ElementForm::kSum) ? apply_sum().number : table_.parse(text_));
      break;
    case JsonShape::kArray:
      print_items(out);
      break;
    case JsonShape::kObject:
      print_members(out);
      break;
    case JsonShape::kOther:
    case JsonShape::kAbsent:
      append_within_budget(stored_text().scalar(), out);
  }
  check_stored_text();
}

void DocumentNode::print_items(std::string* out) {
  const ItemOrder& order = item_order();
  StoredText& text = stored_text();
  RankRange items = ranks_of(ElementForm::kItem);
  RankRange removals = order.removals();
  const auto next_item_goes_before = [&](uint64_t text_index) {
    return items.size() != 0 && table_.ok() &&
           count_text_items_before(order.place_at(items.from), text.id(), text.size()) <=
               text_index;
  };
  const auto print_items_before = [&](uint64_t text_index) {
    for (; next_item_goes_before(text_index); ++items.from) {
      const std::string place(order.place_at(items.from));
      separate_child(out);
      DocumentNode(*this, {ElementForm::kItemStep, place}, text_of_item(place),
                   table_.value_at(items.from, item_name(path_, place)))
          .print(out);
    }
  };
  const auto next_removal = [&] {
    return removals.size() != 0 ? number_in_name(table_.name_at(removals.from)) : UINT64_MAX;
  };
  const auto has_elements = [&](uint64_t from, uint64_t to) {
    const auto path_at = [&](uint64_t index) {
      std::string path = path_;
      append_path_step(
          &path, {ElementForm::kItemStep, text_place({text.id(), static_cast<uint32_t>(index)})});
      return path;
    };
    return has(ElementForm::kItemStep) &&
           table_.ranks(path_at(from), path_at(to), ranks_of(ElementForm::kItemStep)).size() != 0;
  };
  out->push_back('[');
  text.for_each_run([&](const StoredText::Items& run) {
    print_items_before(run.first);
    const uint64_t end = run.first + run.count;
    const bool has_changed_items = has_elements(run.first, end) || has_references(run.texts);
    if (run.count != 0 && !has_changed_items && next_removal() >= end &&
        !next_item_goes_before(end - 1)) {
      separate_child(out);
      return append_within_budget(run.texts, out);
    }
    std::string_view rest = run.texts;
    for (uint64_t index = run.first; index < end && table_.ok(); ++index) {
      const std::string_view item = take_text(&rest);
      print_items_before(index);
      if (next_removal() == index) {
        ++removals.from;
        continue;
      }
      separate_child(out);
      if (!has_changed_items) {
        append_within_budget(item, out);
        continue;
      }
      const std::string place = text_place({text.id(), static_cast<uint32_t>(index)});
      DocumentNode(*this, {ElementForm::kItemStep, place}, item, {}).print(out);
    }
  });
  print_items_before(UINT64_MAX);
  out->push_back(']');
}

// The members of the text keep their order, and the added ones follow in the order of their birth.
void DocumentNode::print_members(std::string* out) {
  struct Changed {
    ChangedMember member;
    std::string quoted_name;
    std::string_view text = {};  // in the object's text
    HlcStamp born = 0;
  };
  constexpr uint64_t kBytesPerChangedMember = 2 * sizeof(Changed);
  std::vector<Changed> changed;
  RankRange rest = ranks_of(ElementForm::kMember);
  for (ChangedMember member; take_changed_member(&rest, &member);) {
    RequestBudget::current().take_bytes(kBytesPerChangedMember + (2 * member.name.size()));
    changed.push_back({member, quote_member_name(member.name)});
  }
  const auto print_member = [&](std::string_view quoted_name, DocumentNode& value) {
    if (value.shape() == JsonShape::kAbsent) return;
    separate_child(out);
    append_within_budget(quoted_name, out);
    out->push_back(':');
    value.print(out);
  };
  const auto node_of = [this](const Changed& one) {
    return DocumentNode(*this, {ElementForm::kMember, one.member.name}, one.text, {},
                        one.member.ranks);
  };
  const std::vector<StoredText::Member> members = stored_text().members();
  std::unordered_map<std::string_view, Changed*> by_name;
  for (Changed& one : std::span(changed).first(members.empty() ? 0 : changed.size()))
    by_name.emplace(one.quoted_name, &one);
  out->push_back('{');
  for (const StoredText::Member& member : members) {
    if (const auto found = by_name.find(member.quoted_name); found != by_name.end()) {
      found->second->text = member.text;
      DocumentNode value = node_of(*found->second);
      if (value.born() == 0) print_member(member.quoted_name, value);
    } else if (has_references(member.text)) {  // whose runs are all missing
      const JsonValue name = table_.parse(member.quoted_name);
      if (name.type() == JsonType::kString)
        print_member(member.quoted_name, *this->member(*name.as<std::string>()));
    } else {
      separate_child(out);
      append_within_budget({member.quoted_name.begin(), member.text.end()}, out);
    }
  }
  for (Changed& one : changed) one.born = node_of(one).born();
  std::erase_if(changed, [](const Changed& one) { return one.born == 0 && !one.text.empty(); });
  std::ranges::stable_sort(changed, {}, &Changed::born);
  for (const Changed& one : changed) {
    DocumentNode value = node_of(one);
    print_member(one.quoted_name, value);
  }
  out->push_back('}');
}

}  // namespace syntropy
