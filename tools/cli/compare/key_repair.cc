#include "tools/cli/compare/key_repair.h"

#include <array>

namespace syntropy {
namespace {

using Kind = Difference::Kind;

constexpr size_t kMaxFailuresTold = 10;

}  // namespace

Mending mending_of(Kind kind, const RepairOptions& options) {
  const Direction direction = options.direction;
  switch (kind) {
    case Kind::kMissingThere:
      if (direction != Direction::kPull) return Mending::kCopyToB;
      return options.erase ? Mending::kEraseAtA : Mending::kLeave;
    case Kind::kMissingHere:
      if (direction != Direction::kPush) return Mending::kCopyToA;
      return options.erase ? Mending::kEraseAtB : Mending::kLeave;
    case Kind::kDifferent:
      if (direction == Direction::kPush) return Mending::kCopyToB;
      if (direction == Direction::kPull) return Mending::kCopyToA;
      return Mending::kLeave;
    case Kind::kUnsupported:
    case Kind::kChanging:
      return Mending::kLeave;
  }
  return Mending::kLeave;
}

Status KeyRepair::mend(std::span<const Difference> differences) {
  std::array<std::vector<std::string>, 5> keys;  // by Mending
  for (const Difference& difference : differences) {
    const Mending mending = mending_of(difference.kind, options_);
    told_(mending, difference);
    keys[static_cast<size_t>(mending)].push_back(difference.key);
  }
  const auto of = [&](Mending mending) -> const std::vector<std::string>& {
    return keys[static_cast<size_t>(mending)];
  };
  counts_.left += of(Mending::kLeave).size();
  if (options_.dry_run) {
    counts_.copied_to_a += of(Mending::kCopyToA).size();
    counts_.copied_to_b += of(Mending::kCopyToB).size();
    counts_.erased_at_a += of(Mending::kEraseAtA).size();
    counts_.erased_at_b += of(Mending::kEraseAtB).size();
    return {};
  }
  Status status = copy(b_, a_, of(Mending::kCopyToA), &counts_.copied_to_a);
  if (status.ok()) status = copy(a_, b_, of(Mending::kCopyToB), &counts_.copied_to_b);
  if (status.ok()) status = erase(a_, b_, of(Mending::kEraseAtA), &counts_.erased_at_a);
  if (status.ok()) status = erase(b_, a_, of(Mending::kEraseAtB), &counts_.erased_at_b);
  return status;
}

Status KeyRepair::copy(KeyServer& from, KeyServer& to, const std::vector<std::string>& keys,
                       uint64_t* copied) {
  if (keys.empty()) return {};
  const Result<std::vector<KeyOutline>> states = from.look(keys);
  if (!states.ok()) return states.status();
  const std::span<const KeyOutline> all(*states);
  for (size_t begin = 0, end = 0; begin < keys.size(); begin = end) {
    end = fetch_end(all, begin);
    const Status status = copy_some(from, to, Keys(keys).subspan(begin, end - begin),
                                    all.subspan(begin, end - begin), copied);
    if (!status.ok()) return status;
  }
  return {};
}

Status KeyRepair::copy_some(KeyServer& from, KeyServer& to, Keys keys,
                            std::span<const KeyOutline> states, uint64_t* copied) {
  Result<std::vector<std::optional<KeyCopy>>> read = from.copies(keys, states);
  if (!read.ok()) return read.status();
  std::vector<KeyCopy> copies;
  for (std::optional<KeyCopy>& copy : *read) {
    if (copy) {
      copies.push_back(std::move(*copy));
    } else {
      ++counts_.left;
    }
  }
  // In both directions nobody's key is replaced, not even one that came a moment ago.
  const bool only_absent = options_.direction == Direction::kBoth;
  const auto failures = to.write(copies, only_absent);
  if (!failures.ok()) return failures.status();
  for (size_t i = 0; i < copies.size(); ++i) {
    Result<std::string> failure = (*failures)[i];
    // Whatever the words of the refusal are, ordinary commands may serve.
    if (!failure->empty()) failure = to.rebuild(copies[i], from, only_absent);
    if (!failure.ok()) return failure.status();
    if (failure->empty()) {
      ++*copied;
    } else {
      const bool was_sent = !copies[i].value.empty() && *failure != (*failures)[i];
      counts_.note_failure(copies[i].key, was_sent ? (*failures)[i] + "; " + *failure : *failure);
    }
  }
  return {};
}

Status KeyRepair::erase(KeyServer& at, KeyServer& other, const std::vector<std::string>& keys,
                        uint64_t* erased) {
  if (keys.empty()) return {};
  const Result<std::vector<bool>> there = other.exist(keys);
  if (!there.ok()) return there.status();
  std::vector<std::string> lacking;
  for (size_t i = 0; i < keys.size(); ++i) {
    if ((*there)[i]) {
      ++counts_.left;
    } else {
      lacking.push_back(keys[i]);
    }
  }
  const auto failures = at.erase(lacking);
  if (!failures.ok()) return failures.status();
  for (size_t i = 0; i < lacking.size(); ++i) {
    if ((*failures)[i].empty()) {
      ++*erased;
    } else {
      counts_.note_failure(lacking[i], (*failures)[i]);
    }
  }
  return {};
}

void RepairCounts::add(const RepairCounts& more, const std::string& place) {
  copied_to_a += more.copied_to_a;
  copied_to_b += more.copied_to_b;
  erased_at_a += more.erased_at_a;
  erased_at_b += more.erased_at_b;
  by_version += more.by_version;
  left += more.left;
  withheld_from_a += more.withheld_from_a;
  withheld_from_b += more.withheld_from_b;
  failed += more.failed;
  for (const std::string& failure : more.failures) {
    if (failures.size() == kMaxFailuresTold) break;
    failures.push_back(place.empty() ? failure : failure + " (" + place + ")");
  }
}

void RepairCounts::note_failure(const std::string& key, const std::string& why) {
  ++failed;
  if (failures.size() < kMaxFailuresTold) failures.push_back(key + ": " + why);
}

}  // namespace syntropy
