#include "server/cluster/settings/shared_settings.h"

#include <cassert>

namespace syntropy {

void SharedSettings::update(const std::function<bool()>& change) {
  {
    const std::lock_guard lock(mutex_);
    if (!change()) return;
    assert(applied_version_ <= version_ && stored_version_ <= version_);
    ++revision_;
  }
  if (listener_) listener_();
}

SharedSettings::State SharedSettings::state() const {
  const std::lock_guard lock(mutex_);
  return {.version = version_,
          .digest = digest_,
          .is_founded = table_.is_founded(),
          .is_applied = applied_version_ == version_,
          .is_stored = stored_version_ == version_,
          .wants_founding = is_founding_requested_ && !table_.is_founded()};
}

std::pair<SettingTable, uint64_t> SharedSettings::snapshot() const {
  const std::lock_guard lock(mutex_);
  return {table_, version_};
}

uint64_t SharedSettings::merge(const SettingTable& settings) {
  uint64_t version = 0;
  update([&] {
    const bool has_changed = table_.merge(settings);
    if (has_changed) {
      digest_ = hmac_sha256("settings", {table_.encode()});
      ++version_;
    }
    version = version_;
    return has_changed;
  });
  return version;
}

uint64_t SharedSettings::publish(const SettingTable& changes) {
  const uint64_t version = merge(changes);
  update([&] { return unsent_.merge(changes); });
  return version;
}

SettingTable SharedSettings::take_unsent() {
  const std::lock_guard lock(mutex_);
  return std::exchange(unsent_, {});
}

void SharedSettings::request_founding() {
  update([&] { return !std::exchange(is_founding_requested_, true); });
}

void SharedSettings::note_applied(uint64_t version) {
  update([&] { return std::exchange(applied_version_, version) != version; });
}

void SharedSettings::note_stored(uint64_t version) {
  update([&] { return std::exchange(stored_version_, version) != version; });
}

}  // namespace syntropy
