#include "storage/engine/logged/layered_reader.h"

#include <utility>

#include "storage/engine/logged/dirty_iterator.h"

namespace syntropy {
namespace {

struct LoggedSnapshot final : EngineSnapshot {
  bool has(const RowBlock& current) const override { return view->has(current); }

  std::unique_ptr<EngineSnapshot> stored;
  std::shared_ptr<const DirtySet::View> view;
};

// `read_stored` puts the tables' value into `*value`.
template <class ReadStored>
Status read_value(const DirtyValue& dirty, std::string* value, const ReadStored& read_stored) {
  // Absent keys are common, and making a Status allocates.
  thread_local const Status kErased = Status::not_found("no such key");
  if (!dirty.row) {
    if (Status read = read_stored(); !read.ok()) return read;
  } else if (*dirty.row) {
    value->assign((*dirty.row)->value());
  } else {
    return kErased;
  }
  dirty.apply_chains(value);
  return {};
}

}  // namespace

Status LayeredReader::get(std::string_view key, ReadTier tier, std::string* value) {
  return read_value(dirty_.find(key), value, [&] { return tables_.get(key, tier, value); });
}

Status LayeredReader::get_at(const EngineSnapshot& snapshot, std::string_view key,
                             std::string* value) {
  const auto& taken = static_cast<const LoggedSnapshot&>(snapshot);
  return read_value(taken.view->find(key), value,
                    [&] { return tables_.get_at(*taken.stored, key, value); });
}

std::unique_ptr<EngineSnapshot> LayeredReader::snapshot() {
  auto snapshot = std::make_unique<LoggedSnapshot>();
  snapshot->view = dirty_.view([&] { snapshot->stored = tables_.snapshot(); });
  return snapshot;
}

std::unique_ptr<EngineIterator> LayeredReader::iterate(std::string lower, std::string upper,
                                                       const EngineSnapshot* snapshot) {
  std::shared_ptr<const DirtySet::View> view;
  std::unique_ptr<EngineIterator> stored;
  if (const auto* const taken = static_cast<const LoggedSnapshot*>(snapshot)) {
    view = taken->view;
    stored = tables_.iterate(lower, upper, taken->stored.get());
  } else {
    view = dirty_.view([&] { stored = tables_.iterate(lower, upper, nullptr); });
  }
  return std::make_unique<DirtyIterator>(std::move(view), std::move(stored), std::move(lower),
                                         std::move(upper));
}

Status LayeredReader::read_dirty(uint64_t segment, uint32_t number, std::string* key,
                                 std::optional<std::string>* value) {
  const auto gone = [] { return Status::not_found("the segment has no such dirty key"); };
  const std::optional<DirtyValue> dirty = dirty_.find_in(segment, number, key);
  if (!dirty) return gone();
  value->reset();
  if (dirty->row && !*dirty->row) return {};
  std::string& bytes = value->emplace(dirty->row ? (*dirty->row)->value() : std::string_view());
  if (!dirty->row) {
    const Status read = tables_.get(*key, ReadTier::kDisk, &bytes);
    // Once the segment is written back, the tables may have the value of a later one.
    if (!dirty_.find_in(segment, number, key)) return gone();
    if (read.is(StatusCode::kNotFound))
      return Status::corruption("a patch chain has lost its base");
    if (!read.ok()) return read;
  }
  // A chain fits no value if a write-back has stored its outcome already. But a read around damage may also
  // have found an older value below the base.
  if (!dirty->apply_chains(&bytes) && ReadAroundDamage::active() &&
      !tables_.damaged_files().empty())
    return Status::corruption("a patch chain has lost its base");
  return {};
}

}  // namespace syntropy
