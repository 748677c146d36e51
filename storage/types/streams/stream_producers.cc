#include "storage/types/streams/stream_producers.h"

#include <cassert>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {

std::optional<EntryId> StreamProducers::find(std::string_view producer,
                                             std::string_view name) const {
  const std::optional<std::string_view> value = elements().find(message_name(producer, name));
  if (!value) return std::nullopt;
  const EntryId id = decode_message_id(*value);
  return is_forgotten(id, settings_, tick_.now_ms()) ? std::nullopt : std::optional(id);
}

void StreamProducers::count_duplicate() {
  ++settings_.duplicates;
  write();
}

void StreamProducers::stage_forgetting(RankRange produced, bool only_if_old) {
  for (const NamedValue& message : elements().copy(produced)) {
    const StreamName element(message.name);
    if (only_if_old && !is_forgotten(element.entry.id, settings_, tick_.now_ms())) continue;
    staged_[message.name].reset();
    // After a merge the name may stand for another entry.
    std::string by_name = message_name(element.group, message.value);
    if (elements().find(by_name) == encode_message_id(element.entry.id))
      staged_[std::move(by_name)].reset();
  }
}

void StreamProducers::remember(std::string_view producer, std::string_view name, EntryId id) {
  constexpr uint64_t kSwept = 4;
  assert(!name.empty());
  const RankRange all = ranks(StreamSection::kProduced);
  if (all.size() != 0) {
    SeededRandom place(id.ms + id.sequence + settings_.added);
    stage_forgetting(all.part(place.below(all.size()), kSwept), /*only_if_old=*/true);
  }
  const RankRange own = ranks(StreamSection::kProduced, producer);
  if (own.size() >= settings_.max_messages)
    stage_forgetting(own.part(0, own.size() + 1 - settings_.max_messages), /*only_if_old=*/false);
  staged_[message_name(producer, name)] = encode_message_id(id);
  staged_[entry_name(StreamSection::kProduced, producer, {id})] = name;
  ++settings_.added;
  write();
}

void StreamProducers::configure(uint64_t duration_s, uint64_t max_messages) {
  if (duration_s == settings_.duration_s && max_messages == settings_.max_messages) return;
  settings_.duration_s = duration_s;
  settings_.max_messages = max_messages;
  for (const StreamSection section : {StreamSection::kMessage, StreamSection::kProduced}) {
    for (std::string& name : elements().names(ranks(section))) staged_[std::move(name)].reset();
  }
  write();
}

void StreamProducers::write() {
  staged_[std::string(kStreamSettingsName)] = encode_deduplication(settings_);
  std::vector<ElementChange> changes;
  changes.reserve(staged_.size());
  for (const auto& [name, value] : staged_) {
    ElementChange& change = changes.emplace_back();
    change.name = name;
    if (value) {
      change.value = *value;
    } else {
      change.what = ElementChange::What::kRemove;
    }
  }
  if (!tick_.long_command().is_too_long())
    tick_.change_elements(db_, key_, RowKind::kStream, changes);
}

}  // namespace syntropy
