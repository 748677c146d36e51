#include "tests/server/cluster/shipping/engine_store.h"

#include <cassert>
#include <iterator>
#include <utility>
#include <vector>

#include "server/cluster/shipping/changed_keys.h"
#include "storage/base/text_coding.h"

namespace syntropy::shipping {
namespace {

// A snapshot is fetched in so many parts. The request for one is its number, as a byte.
constexpr char kSnapshotParts = 4;

class KeyTail final : public Tail {
 public:
  KeyTail(bool is_in_log, std::vector<std::string> keys)
      : is_in_log_(is_in_log), keys_(std::move(keys)) {}

  bool is_in_log() const override { return is_in_log_; }
  void add_difference(std::string_view key, bool is_here) override {
    if (is_here) keys_.emplace_back(key);
  }
  Result<std::optional<std::string>> next_batch() override {
    std::string batch;
    for (; !keys_.empty() && batch.size() < 200; keys_.pop_back()) put_text(&batch, keys_.back());
    return batch.empty() ? std::nullopt : std::optional(batch);
  }

 private:
  const bool is_in_log_;
  std::vector<std::string> keys_;
};

class WholeSource final : public SnapshotSource {
 public:
  WholeSource(LogPosition position, Records records)
      : position_(std::move(position)), records_(std::move(records)) {}

  const LogPosition& position() const override { return position_; }
  Result<std::string> answer(std::string_view request) override {
    std::string reply;
    int index = 0;
    for (const auto& [key, value] : records_) {
      if (index++ % kSnapshotParts != request.front()) continue;
      put_text(&reply, key);
      put_text(&reply, value);
    }
    return reply;
  }

 private:
  const LogPosition position_;
  const Records records_;
};

// Asks for the first part. Then it takes a step of its own, and asks for all other parts at once.
class WholeInstaller final : public SnapshotInstaller {
 public:
  /// With a listener it only lists the keys that differ.
  WholeInstaller(Engine& engine, LogPosition position, uint64_t committed,
                 SnapshotStore::RowListener listener,
                 std::function<void(const LogPosition&)> on_install)
      : engine_(engine),
        position_(std::move(position)),
        committed_(committed),
        listener_(std::move(listener)),
        on_install_(std::move(on_install)) {}

  Result<Step> begin() override { return Step{.requests = {std::string(1, '\0')}}; }

  Result<Step> receive(std::string_view reply) override {
    const bool is_first = parts_++ == 0;
    if (is_first && !listener_) {
      if (on_install_) on_install_(position_);
      if (Status begun = engine_.log()->begin_install(); !begun.ok()) return begun;
    }
    ByteReader reader(reply);
    for (std::string key; !reader.at_end() && read_text(&reader, &key);) {
      read_text(&reader, &received_[key]);
      if (Status stored = store({key, received_[key]}); !stored.ok()) return stored;
    }
    if (is_first) return listener_ ? resume() : Step{.is_busy = true};
    if (parts_ < kSnapshotParts) return Step{.records = received_.size()};
    if (Status ended = finish(); !ended.ok()) return ended;
    return Step{.is_done = true, .records = received_.size()};
  }

  Result<Step> resume() override {
    Step step;
    for (char part = 1; part < kSnapshotParts; ++part) step.requests.emplace_back(1, part);
    return step;
  }

 private:
  Status store(const TableRecord& record) {
    return listener_ ? Status() : engine_.log()->write_to_tables({&record, 1});
  }

  Status finish() {
    for (const auto& [key, value] : records_of(engine_)) {
      const auto theirs = received_.find(key);
      if (theirs != received_.end() && theirs->second == value) continue;
      if (listener_) listener_(key, /*is_here=*/true);
      if (Status erased = store({key, std::nullopt}); !erased.ok()) return erased;
    }
    return listener_
               ? Status()
               : engine_.log()->finish_install(position_.history, position_.offset, committed_);
  }

  Engine& engine_;
  const LogPosition position_;
  const uint64_t committed_;
  const SnapshotStore::RowListener listener_;
  const std::function<void(const LogPosition&)> on_install_;
  int parts_ = 0;  // that have come
  Records received_;
};

}  // namespace

Records records_of(Engine& engine) {
  Records records;
  const std::unique_ptr<EngineIterator> at = engine.iterate({}, {}, nullptr);
  for (at->seek({}); at->valid(); at->next()) {
    if (!is_engine_record(at->key())) records.emplace(at->key(), at->value());
  }
  assert(at->status().ok());
  return records;
}

Result<std::unique_ptr<Tail>> EngineStore::open_tail(const History& /*primary*/,
                                                     std::optional<uint64_t> common) {
  if (!on_set_aside || state().is_installing) return std::unique_ptr<Tail>();
  if (Status shown = log().apply_uncommitted(); !shown.ok()) return shown;
  const Result<ChangedKeys> changed =
      common ? keys_changed_from(log(), *common) : Result<ChangedKeys>(Status::not_found("no log"));
  std::vector<std::string> keys;
  for (const auto& [key, time_ms] : changed.ok() ? *changed : ChangedKeys()) {
    std::string value;
    if (engine_.get(key, ReadTier::kDisk, &value).ok()) keys.push_back(key);
  }
  return std::unique_ptr<Tail>(std::make_unique<KeyTail>(changed.ok(), std::move(keys)));
}

Fingerprint EngineStore::fingerprint() {
  if (state().is_installing) return {};
  std::string all;
  for (const auto& [key, value] : records_of(engine_)) {
    put_text(&all, key);
    put_text(&all, value);
  }
  return {state().applied, std::hash<std::string>()(all)};
}

Status EngineStore::set_aside(std::string_view batch) {
  Status kept = engine_.health();
  ByteReader reader(batch);
  for (std::string key; kept.ok() && !reader.at_end() && read_text(&reader, &key);)
    kept = on_set_aside(key);
  return kept;
}

Result<std::unique_ptr<SnapshotSource>> WholeSnapshots::freeze() {
  const Result<LogPoint> point = engine_.log()->begin_segment();
  if (!point.ok()) return point.status();
  LogPosition position = engine_.log()->position();
  position.offset = point->offset;
  Records records = records_of(engine_);
  if (on_freeze) on_freeze(position, records);
  return std::unique_ptr<SnapshotSource>(
      std::make_unique<WholeSource>(std::move(position), std::move(records)));
}

std::unique_ptr<SnapshotInstaller> WholeSnapshots::install(const LogPosition& position,
                                                           uint64_t committed) {
  return std::make_unique<WholeInstaller>(engine_, position, committed, nullptr, on_install);
}

std::unique_ptr<SnapshotInstaller> WholeSnapshots::list_differences(const LogPosition& position,
                                                                    RowListener listener) {
  return std::make_unique<WholeInstaller>(engine_, position, 0, std::move(listener), nullptr);
}

}  // namespace syntropy::shipping
