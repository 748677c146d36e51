#include "tools/cli/follow/follow_state.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>
#include <xxhash.h>

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <thread>

#include "server/backup/local_store.h"
#include "server/config/rewrite.h"
#include "storage/engine/private_files.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr int kFollowStateFormat = 1;
constexpr uint64_t kHandoverMs = 60'000;

SlotRanges slots_of_state(const nlohmann::json& text) {
  const Result<SlotRanges> slots = SlotRanges::parse(text.get<std::string>());
  return slots.ok() ? *slots : SlotRanges();
}

// Throws if the JSON has another shape.
FollowCheckpoint checkpoint_of(const nlohmann::json& json) {
  FollowCheckpoint checkpoint;
  checkpoint.unchecked = slots_of_state(json.at("unchecked"));
  for (const nlohmann::json& stream : json.at("streams")) {
    checkpoint.streams.push_back({slots_of_state(stream.at("slots")),
                                  {stream.at("id"), stream.at("offset")},
                                  stream.at("db")});
  }
  for (const nlohmann::json& key : json.at("stale")) {
    const auto bytes = key.at("key").get<std::vector<uint8_t>>();
    checkpoint.stale.push_back({key.at("db"), {bytes.begin(), bytes.end()}});
  }
  return checkpoint;
}

}  // namespace

std::string FollowState::default_path(const std::string& name) {
  std::filesystem::path folder = ".";
  if (const char* const home = std::getenv("HOME"); home != nullptr && *home != '\0')
    folder = std::filesystem::path(home) / ".local/state/syntropy";
  if (const char* const state = std::getenv("XDG_STATE_HOME"); state != nullptr && *state != '\0')
    folder = std::filesystem::path(state) / "syntropy";
  return folder / fmt::format("follow-{:016x}.json", XXH3_64bits(name.data(), name.size()));
}

Result<FollowState> FollowState::open(std::string path, std::string name, bool takes_over) {
  FollowState state;
  state.path_ = std::move(path);
  state.name_ = std::move(name);
  // A failure shows when the lock is created.
  (void)create_private_folder(std::filesystem::path(state.path_).parent_path());
  const std::string lock = state.path_ + ".lock";
  const std::string request = state.path_ + ".handover";
  state.lock_ = Descriptor(::open(lock.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (state.lock_.get() < 0) return file_error("create", lock);
  const uint64_t deadline_ms = steady_ms() + (takes_over ? kHandoverMs : 0);
  Status locked;
  while (locked.ok() && ::flock(state.lock_.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return file_error("lock", lock);
    if (!takes_over || steady_ms() >= deadline_ms)
      locked = Status::unavailable("another 'syntropy follow' is running with " + state.path_);
    if (!takes_over) return locked;
    std::ofstream(request).flush();
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  std::error_code ignored;
  std::filesystem::remove(request, ignored);
  if (!locked.ok()) return locked;
  return state;
}

Result<std::optional<FollowCheckpoint>> FollowState::load() const {
  std::ifstream file(path_);
  if (!file && errno == ENOENT) return std::optional<FollowCheckpoint>();
  if (!file) return file_error("read", path_);
  try {
    const nlohmann::json json = nlohmann::json::parse(file);
    if (json.at("format") == kFollowStateFormat && json.at("move") == name_)
      return std::optional(checkpoint_of(json));
    return Status::invalid_argument(path_ + " is of another move, or of a newer version");
  } catch (const nlohmann::json::exception&) {
    return Status::invalid_argument(path_ + " is not a state of 'syntropy follow'");
  }
}

Status FollowState::save(const FollowCheckpoint& checkpoint) const {
  nlohmann::json json = {{"format", kFollowStateFormat},
                         {"move", name_},
                         {"unchecked", checkpoint.unchecked.text()},
                         {"streams", nlohmann::json::array()},
                         {"stale", nlohmann::json::array()}};
  for (const auto& [slots, place, db] : checkpoint.streams) {
    json["streams"].push_back(
        {{"slots", slots.text()}, {"id", place.id}, {"offset", place.offset}, {"db", db}});
  }
  for (const auto& [db, key] : checkpoint.stale)
    json["stale"].push_back({{"db", db}, {"key", std::vector<uint8_t>(key.begin(), key.end())}});
  const Status saved =
      replace_file(path_, json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  return saved.ok() ? saved : Status::io_error(fmt::format("{}: {}", path_, saved.message()));
}

Status FollowState::remove() const {
  if (::unlink(path_.c_str()) != 0 && errno != ENOENT) return file_error("remove", path_);
  (void)::unlink((path_ + ".lock").c_str());
  return {};
}

bool FollowState::is_asked_to_stop() const {
  return ::access((path_ + ".handover").c_str(), F_OK) == 0;
}

}  // namespace syntropy
