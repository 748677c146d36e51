#include "storage/keyspace/sites/site_state.h"

#include <algorithm>
#include <utility>

#include "storage/keyspace/stored_records.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

// Unset: the row is gone, or a tombstone.
std::optional<std::string_view> site_row_payload(std::string_view row) {
  const Result<RowView> decoded = decode_row(row);
  if (!decoded.ok() || decoded->kind != RowKind::kString) return std::nullopt;
  return decoded->payload;
}

// Whatever its date says, an awaited edge writes above the watermark that waits for it. Once it has
// loaded, it knows the watermark, and its values must begin with the same versions as at other sites.
HlcStamp floor_of_site(const SiteList* list, bool is_loading) {
  if (list == nullptr) return 0;
  const Site& own = list->own();
  const bool is_early = is_loading && own.is_awaited_edge() && own.scoped_ms == 0;
  return std::max(list->flushed, is_early ? hlc_stamp(own.seen_ms + 1, 0) : 0);
}

}  // namespace

Status SiteState::load(Engine& engine) {
  for (const std::string* const row_key : {&site_marks_row_key(), &site_list_row_key()}) {
    if (Status loaded = load_row(engine, *row_key); !loaded.ok()) return loaded;
  }
  return {};
}

Status SiteState::load_row(Engine& engine, const std::string& row_key) {
  const Result<std::optional<std::string>> row = read_record(engine, row_key);
  if (!row.ok()) return row.status();
  const std::string stored = row->value_or("");
  // With a tombstone, the site has left its group.
  const Result<RowView> dead = decode_row(stored);
  if (row->has_value() && !(dead.ok() && dead->kind == RowKind::kTombstone)) {
    const std::string_view payload = site_row_payload(stored).value_or("");
    Status sound = row_key == site_list_row_key() ? decode_site_list(payload).status()
                                                  : decode_site_marks(payload).status();
    if (!sound.ok()) return sound;
  }
  note_row(row_key, stored);
  return {};
}

void SiteState::note_row(std::string_view row_key, std::string_view row) {
  const std::optional<std::string_view> payload = site_row_payload(row);
  if (!watermarks_ && !payload) return;
  if (!watermarks_) watermarks_ = std::make_unique<Watermarks>();
  const std::lock_guard lock(mutex_);
  if (row_key == site_marks_row_key()) {
    marks_ = std::make_shared<SiteMarks>(payload ? *decode_site_marks(*payload) : SiteMarks());
    for (const SlotStamps::Run& run : marks_->watermark.runs()) {
      for (size_t slot = run.slots.first; slot <= run.slots.last; ++slot)
        (*watermarks_)[slot].store(run.stamp, std::memory_order_relaxed);
    }
    has_unloaded_ = !marks_->unloaded().empty();
    floor_ = floor_of_site(list_.get(), has_unloaded_);
    return;
  }
  list_ = payload ? std::make_shared<SiteList>(*decode_site_list(*payload)) : nullptr;
  is_edge_ = list_ && list_->own().is_edge();
  has_third_core_ = list_ && list_->has_third_core();
  number_ = list_ ? list_->own().number : 0;
  floor_ = floor_of_site(list_.get(), has_unloaded_);
  is_linked_.store(list_ != nullptr, std::memory_order_release);
}

std::shared_ptr<const SiteList> SiteState::list() const {
  const std::lock_guard lock(mutex_);
  return list_;
}

std::shared_ptr<const SiteMarks> SiteState::marks() const {
  const std::lock_guard lock(mutex_);
  return marks_;
}

// Under later prefixes the hub may have purged beyond this edge's clock.
bool SiteState::writes_before_loading() const {
  const std::shared_ptr<const SiteList> sites = is_edge() && is_loading() ? list() : nullptr;
  return sites && sites->own().is_awaited_edge() && sites->own().scoped_ms == 0;
}

bool SiteState::serves_before_loading(std::span<const std::string_view> keys) const {
  const std::shared_ptr<const SiteList> sites = writes_before_loading() ? list() : nullptr;
  return sites && !keys.empty() &&
         std::ranges::all_of(keys, [&scope = sites->own().scope](std::string_view key) {
           return scope.may_write(key) || !scope.may_read(key);
         });
}

Status SiteState::check_write(std::string_view row_key) const {
  const Result<RowKeyView> at = decode_row_key(row_key);
  const std::shared_ptr<const SiteList> sites = list();
  if (!at.ok() || at->db == kLibraryDb || !sites) return at.status();
  const Site& own = sites->own();
  if (!own.scope.may_read(at->key) || own.scope.may_write(at->key)) return {};
  return Status::invalid_argument("the edge '" + own.name +
                                  "' may only read this key: write it at the hub");
}

}  // namespace syntropy
