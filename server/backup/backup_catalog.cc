#include "server/backup/backup_catalog.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cassert>
#include <charconv>
#include <ctime>

#include "storage/log/backup_item.h"
#include "storage/migrate/backup_formats.h"

namespace syntropy {
namespace {

constexpr size_t kLongestChain = 64;  // a reader holds one block of each
constexpr uint64_t Backup::*kManifestNumbers[] = {
    &Backup::number, &Backup::id,     &Backup::parent_id, &Backup::time_ms,
    &Backup::keys,   &Backup::digest, &Backup::rows_bytes};

Result<RestorePoint> find_moment(const BackupCatalog& catalog, uint64_t time_ms) {
  uint64_t before = 0;
  uint64_t after = UINT64_MAX;
  std::string notes;
  for (auto at = catalog.rbegin(); at != catalog.rend(); ++at) {
    const Backup& backup = at->second;
    const Status chain = chain_of(catalog, backup).status();
    for (const Status& damage : {chain, backup.archive_damage, backup.archive_cut}) {
      if (!damage.ok() && notes.find(damage.message()) == notes.npos)
        notes += fmt::format("\n  {}", damage.message());
    }
    if (!chain.ok()) continue;
    if (time_ms < backup.time_ms) {
      after = std::min(after, backup.time_ms);
    } else if (time_ms > backup.last_ms()) {
      before = std::max(before, backup.last_ms());
    } else {
      return time_ms == backup.time_ms ? RestorePoint{&backup} : RestorePoint{&backup, time_ms};
    }
  }
  if (before != 0) notes += "\n  nearest moment before it: " + moment_text(before);
  if (after != UINT64_MAX) notes += "\n  nearest moment after it:  " + moment_text(after);
  return Status::not_found("no backup or archive covers " + moment_text(time_ms) + notes);
}

// Whether chain_of() fails only because files are missing or cut short.
bool lacks_files(const BackupCatalog& catalog, const Backup& backup) {
  const Backup* link = &backup;
  while (link->damage.ok() && link->parent_id != 0) {
    const auto parent = catalog.find(link->number - 1);
    if (parent == catalog.end()) return true;
    if (parent->second.damage.ok() && parent->second.id != link->parent_id) return false;
    link = &parent->second;
  }
  return link->is_incomplete;
}

Result<RestorePoint> find_newest(const BackupCatalog& catalog) {
  std::vector<std::string> shortfalls;
  const Backup* newest = nullptr;
  for (auto at = catalog.rbegin(); at != catalog.rend(); ++at) {
    const Backup& backup = at->second;
    Status usable = chain_of(catalog, backup).status();
    if (lacks_files(catalog, backup)) {
      if (newest == nullptr && std::ranges::count(shortfalls, usable.message()) == 0)
        shortfalls.emplace_back(usable.message());
      continue;
    }
    if (usable.ok()) usable = backup.archive_damage;
    if (!usable.ok() && newest == nullptr) return usable;
    if (!usable.ok()) break;
    if (!backup.archive_cut.ok()) shortfalls.emplace_back(backup.archive_cut.message());
    if (newest == nullptr || backup.last_ms() > newest->last_ms()) newest = &backup;
    // An archive goes on until the next backup is complete, so it may reach further than what a
    // copy has of the next archive. Otherwise numbers decide, because a clock may have been set back.
    const bool is_unsaved = backup.has_changes_file && backup.archived_ms == 0;
    if (backup.archive_cut.ok() && !is_unsaved) break;
  }
  if (newest == nullptr)
    return Status::corruption(
        fmt::format("no backup in the folder is complete: {}", fmt::join(shortfalls, "; ")));
  RestorePoint point{newest, {}, std::move(shortfalls)};
  if (newest->last_ms() > newest->time_ms) point.changes_until_ms = newest->last_ms();
  return point;
}

// Takes ".25" off the front, if there is a fraction.
int64_t take_fraction_ms(const char** text) {
  if (**text != '.') return 0;
  int64_t ms = 0;
  ++*text;
  for (int64_t unit = 100; **text >= '0' && **text <= '9'; unit /= 10)
    ms += unit * (*(*text)++ - '0');
  return ms;
}

// Negative: it is no date.
int64_t parse_date_ms(const char* text) {
  std::tm date{};
  const char* rest = ::strptime(text, "%Y-%m-%dT%H:%M:%S", &date);
  if (rest == nullptr) rest = ::strptime(text, "%Y-%m-%d %H:%M:%S", &date);
  if (rest == nullptr) return -1;
  const int day = date.tm_mday;
  const int64_t ms = ::timegm(&date) * 1000 + take_fraction_ms(&rest);
  if (date.tm_mday != day) return -1;  // such as 30 February
  if (std::string_view(rest) == " UTC") return ms;
  std::tm zone{};
  rest = ::strptime(rest, " %z", &zone);
  return rest != nullptr && *rest == '\0' ? ms - zone.tm_gmtoff * 1000 : -1;
}

}  // namespace

std::string encode_manifest(const Backup& backup) {
  assert(backup.format == kBackupFormat);
  std::string out(1, static_cast<char>(kBackupFormat));
  for (const auto field : kManifestNumbers) put_fixed64_le(&out, backup.*field);
  for (const BackupShard& shard : backup.shards) {
    put_sized_bytes(&out, shard.address);
    put_sized_bytes(&out, shard.items);
    shard.slots.encode(&out);
  }
  return out;
}

Result<Backup> decode_manifest(std::string_view bytes) {
  ByteReader in(bytes);
  Backup backup;
  if (in.read_u8(&backup.format) && (backup.format == 0 || backup.format > kBackupFormat))
    return Status::invalid_argument(
        fmt::format("format {} needs a newer version of syntropy", backup.format));
  for (const auto field : kManifestNumbers) in.read_fixed64_le(&(backup.*field));
  std::string_view address;
  std::string_view items;
  while (!in.at_end() && read_sized_bytes(&in, &address) && read_sized_bytes(&in, &items)) {
    const Result<SlotRanges> slots = SlotRanges::decode(&in);
    if (!slots.ok()) return slots.status();
    backup.shards.push_back({std::string(address), *slots, std::string(items)});
  }
  if (!in.ok() || !covers_each_slot_once(backup.shards))
    return Status::corruption("the manifest is malformed");
  return backup;
}

std::string encode_coverage(const Backup& backup) {
  assert(!backup_coverage_lacks_point(backup.format));
  std::string out;
  put_fixed64_le(&out, backup.changes_bytes);
  put_fixed64_le(&out, backup.archived_ms);
  put_log_point(backup.point.value_or(LogPoint()), &out);
  for (const ArchiveEvent& event : backup.events) {
    out.push_back(static_cast<char>(event.kind));
    put_varint64(&out, event.number);
    put_varint64(&out, event.time_ms);
    put_sized_bytes(&out, event.text);
  }
  return out;
}

bool decode_coverage(std::string_view bytes, Backup* backup) {
  ByteReader in(bytes);
  in.read_fixed64_le(&backup->changes_bytes);
  in.read_fixed64_le(&backup->archived_ms);
  LogPoint point;
  if (!backup_coverage_lacks_point(backup->format) && !read_log_point(&in, &point)) return false;
  if (point.lineage) backup->point = point;
  while (in.ok() && !in.at_end()) {
    ArchiveEvent event;
    uint8_t kind = 0;
    std::string_view text;
    if (!in.read_u8(&kind) || !in.read_varint64(&event.number) ||
        !in.read_varint64(&event.time_ms) || !read_sized_bytes(&in, &text))
      return false;
    event.kind = static_cast<ArchiveEvent::Kind>(kind);
    event.text = text;
    backup->events.push_back(std::move(event));
  }
  return in.ok();
}

uint64_t Backup::archive_bytes() const {
  uint64_t bytes = changes_bytes;
  for (const ArchivePart& part : parts) bytes += part.former_bytes;
  return bytes;
}

size_t Backup::shard_count() const {
  return static_cast<size_t>(
      std::ranges::count_if(shards, [](const BackupShard& shard) { return !shard.slots.empty(); }));
}

Result<ArchiveEvent> find_event(const BackupCatalog& catalog, std::string_view name) {
  const ArchiveEvent* found = nullptr;
  for (const auto& [number, backup] : catalog) {
    for (const ArchiveEvent& event : backup.events) {
      const bool is_newest = found == nullptr || event.time_ms > found->time_ms;
      if (name == "last" ? is_newest : name == fmt::format("{}.{}", number, event.number))
        found = &event;
    }
  }
  if (found != nullptr) return *found;
  return Status::not_found(
      name == "last"
          ? "the archives name no flush and no mass deletion; choose a moment with --at"
          : fmt::format("there is no event '{}'; 'syntropy backup list' names them", name));
}

Result<RestorePoint> choose_restore_point(const BackupCatalog& catalog,
                                          const RestoreChoice& choice) {
  if (choice.before) {
    const Result<ArchiveEvent> event = find_event(catalog, *choice.before);
    return event.ok() ? find_restore_point(catalog, {}, event->time_ms - 1) : event.status();
  }
  if (!choice.moment) return find_restore_point(catalog, choice.number, {});
  const Result<uint64_t> time_ms = parse_moment(*choice.moment);
  return time_ms.ok() ? find_restore_point(catalog, {}, *time_ms) : time_ms.status();
}

bool covers_each_slot_once(const std::vector<BackupShard>& shards) {
  SlotRanges covered;
  for (const BackupShard& shard : shards) {
    if (covered.intersects(shard.slots)) return false;
    covered.add(shard.slots);
  }
  return covered == SlotRanges::all();
}

Result<std::vector<const Backup*>> chain_of(const BackupCatalog& catalog, const Backup& backup) {
  std::vector<const Backup*> chain = {&backup};
  while (chain.back()->damage.ok() && chain.back()->parent_id != 0) {
    const Backup& child = *chain.back();
    const auto parent = catalog.find(child.number - 1);
    if (parent == catalog.end() ||
        (parent->second.damage.ok() && parent->second.id != child.parent_id)) {
      return Status::corruption(fmt::format("backup {} needs backup {}, which is missing",
                                            backup.number, child.number - 1));
    }
    chain.push_back(&parent->second);
  }
  if (!chain.back()->damage.ok()) return chain.back()->damage;
  return chain;
}

const Backup* next_parent(const BackupCatalog& catalog) {
  if (catalog.empty()) return nullptr;
  const auto chain = chain_of(catalog, catalog.rbegin()->second);
  if (!chain.ok() || chain->size() >= kLongestChain) return nullptr;
  uint64_t bytes = 0;
  for (const Backup* const backup : *chain) bytes += backup->rows_bytes;
  return bytes > 2 * chain->back()->rows_bytes ? nullptr : chain->front();
}

uint64_t first_needed(const BackupCatalog& catalog, uint64_t since_ms) {
  uint64_t first = 0;
  for (const auto& [number, backup] : catalog) {
    if (backup.time_ms > since_ms) break;
    if (backup.damage.ok() && backup.parent_id == 0) first = number;
  }
  return first;
}

Result<RestorePoint> find_restore_point(const BackupCatalog& catalog,
                                        std::optional<uint64_t> number,
                                        std::optional<uint64_t> time_ms) {
  if (catalog.empty()) return Status::not_found("the folder holds no backup");
  if (!number) return time_ms ? find_moment(catalog, *time_ms) : find_newest(catalog);
  if (!catalog.contains(*number))
    return Status::not_found(
        fmt::format("there is no backup {}; see 'syntropy backup list'", *number));
  const Backup& backup = catalog.at(*number);
  if (!backup.damage.ok()) return backup.damage;
  return RestorePoint{&backup};
}

Result<uint64_t> parse_moment(const std::string& text) {
  if (text.starts_with('@')) {
    uint32_t seconds = 0;
    std::from_chars_result read =
        std::from_chars(text.data() + 1, text.data() + text.size(), seconds);
    const int64_t ms = int64_t{seconds} * 1000 + take_fraction_ms(&read.ptr);
    if (read.ec == std::errc() && *read.ptr == '\0') return static_cast<uint64_t>(ms);
  } else if (const int64_t ms = parse_date_ms(text.c_str()); ms >= 0) {
    return static_cast<uint64_t>(ms);
  }
  return Status::invalid_argument("'" + text +
                                  "' is not a time with a zone. Write '2026-01-31 23:59:59 UTC', "
                                  "2026-01-31T23:59:59+01:00, or @ and Unix seconds");
}

}  // namespace syntropy
