#include "server/backup/backup_folder.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <cassert>
#include <filesystem>
#include <set>

#include "server/backup/archive_reach.h"
#include "server/backup/local_store.h"
#include "server/backup/s3_store.h"
#include "server/config/secrets.h"
#include "storage/base/random.h"
#include "storage/base/text.h"
#include "storage/log/backup_item.h"
#include "storage/migrate/backup_formats.h"

namespace syntropy {
namespace {

constexpr std::string_view kBackupFilePrefix = "backup-";
constexpr char kUnsharedFile[] = "backup.unshared";

Result<std::string> read_backup_key(const std::string& path) {
  Result<std::string> secret = read_secret_file(path);
  if (secret.ok()) boost::algorithm::trim(*secret);
  if (secret.ok() && secret->size() >= BackupCipher::kMinSecretBytes) return secret;
  return Status::invalid_argument(
      fmt::format("{}: {}. Make a key with: openssl rand -hex 32", path,
                  secret.ok() ? "a key has at least 32 characters" : secret.status().message()));
}

// What the names of all files of that number begin with.
std::string prefix_of_number(uint64_t number) {
  return fmt::format("{}{:06}.", kBackupFilePrefix, number);
}

// What the names of the backup's files begin with, except that of its manifest.
std::string prefix_of_backup(const Backup& backup) {
  const std::string prefix = prefix_of_number(backup.number);
  return backup_names_lack_id(backup.format) ? prefix
                                             : fmt::format("{}{:016x}.", prefix, backup.id);
}

// Whether a backup has a file of that name beside its manifest. A user's own files are none.
bool is_data_file(std::string_view name) {
  constexpr std::string_view kKinds[] = {"coverage", "users", "changes", "rows", "part"};
  constexpr size_t kIdDigits = 16;
  name.remove_prefix(name.find('.') + 1);
  if (name.find('.') == kIdDigits && parse_number<uint64_t>(name.substr(0, kIdDigits), 16))
    name.remove_prefix(kIdDigits + 1);
  if (name.ends_with(".new")) name.remove_suffix(std::string_view(".new").size());
  const size_t dash = name.find('-');
  if (dash != name.npos && parse_number<uint64_t>(name.substr(dash + 1), 16))
    name = name.substr(0, dash);
  return std::ranges::count(kKinds, name) != 0;
}

// "changes" for the first part of an archive, and "changes-ID" for the others.
std::string name_in_part(std::string_view kind, const Backup& backup, size_t part) {
  return part == 0 ? std::string(kind) : fmt::format("{}-{:016x}", kind, backup.parts[part - 1].id);
}

uint64_t id_of_part(const Backup& backup, size_t part) {
  return part == 0 ? backup.id : backup.parts[part - 1].id;
}

uint64_t new_file_id() { return SeededRandom(system_seed()).next() | 1; }

// 0: it is no file of a backup.
uint64_t number_of_file(const std::string& name) {
  if (!name.starts_with(kBackupFilePrefix)) return 0;
  return leading_number<uint32_t>(name.substr(kBackupFilePrefix.size()));
}

}  // namespace

bool BackupLocation::is_url() const {
  const size_t slash = folder.find('/');
  return slash != std::string::npos && folder.substr(0, slash).ends_with(':');
}

Result<std::unique_ptr<BackupStore>> BackupLocation::make_store() const {
  if (!is_url()) return make_local_store(folder, writer);
  if (folder.starts_with("s3://")) return make_s3_store(folder, s3_endpoint, writer);
  return Status::invalid_argument(fmt::format(
      "'{}' is neither a folder nor s3://BUCKET/FOLDER. For the bucket of another service, write "
      "s3:// and set AWS_ENDPOINT_URL_S3. For a folder of that name, begin it with ./",
      folder));
}

BlockFile BackupFolder::manifest_file(uint64_t number) const {
  return {store_.get(), cipher_.get(), prefix_of_number(number) + "manifest", 0};
}

BlockFile BackupFolder::file(const Backup& backup, std::string_view kind, uint64_t seed) const {
  return {store_.get(), cipher_.get(), prefix_of_backup(backup).append(kind), seed};
}

BlockFile BackupFolder::changes_file(const Backup& backup, size_t part) const {
  return file(backup, name_in_part("changes", backup, part), ~id_of_part(backup, part));
}

// Of the newest part.
BlockFile BackupFolder::coverage_file(const Backup& backup) const {
  const size_t part = backup.parts.size();
  return file(backup, name_in_part("coverage", backup, part), id_of_part(backup, part));
}

BlockFile BackupFolder::part_file(const Backup& backup, size_t part) const {
  return file(backup, fmt::format("part-{:06}", part), backup.id + 1 + part);
}

Status BackupFolder::check(const BackupLocation& location) {
  const Status usable = location.make_store().status();
  return usable.ok() && !location.key_file.empty() ? read_backup_key(location.key_file).status()
                                                   : usable;
}

Result<BackupFolder> BackupFolder::open(const BackupLocation& location) {
  Result<BackupFolder> folder = load(location, Use::kRead);
  if (!folder.ok()) return folder;
  for (auto& [number, backup] : folder->catalog_) {
    if (!backup.damage.ok() || !backup.archive_damage.ok()) continue;
    Status measured = folder->drop_unreachable_parts(&backup);
    if (measured.ok()) measured = measure_archive(folder->changes_file(backup), &backup);
    if (!measured.ok()) return measured;
  }
  return folder;
}

Result<BackupFolder> BackupFolder::open_for_writing(const BackupLocation& location) {
  return load(location, Use::kWrite);
}

Result<Backup> BackupFolder::read_newest(const BackupLocation& location, uint64_t time_ms) {
  const auto unless_unknown = [](const Status& why) {
    return why.is(StatusCode::kIoError) ? why : Status::corruption(std::string(why.message()));
  };
  std::error_code error;
  if (!location.is_url() && !std::filesystem::exists(location.folder, error) && !error)
    return Status::corruption(location.folder + " does not exist");
  Result<BackupFolder> folder = load(location, Use::kReadNewest);
  if (!folder.ok()) return unless_unknown(folder.status());
  Backup& newest = folder->catalog_.rbegin()->second;
  for (const Status& damage : {newest.damage, newest.archive_damage, newest.archive_cut}) {
    if (!damage.ok()) return unless_unknown(damage);
  }
  if (newest.last_ms() >= time_ms) return std::move(newest);
  return Status::corruption(
      fmt::format("the backups in {} end at {}, but the archive has reached {}", location.folder,
                  moment_text(newest.last_ms()), moment_text(time_ms)));
}

Status BackupFolder::set_shared(const BackupLocation& location, bool is_shared) {
  const Result<std::unique_ptr<BackupStore>> store = location.make_store();
  if (!store.ok()) return store.status();
  if (is_shared) return (*store)->remove(kUnsharedFile);
  return (*store)->replace(kUnsharedFile, "Not all members of the set see this folder.\n");
}

Status BackupFolder::check_shared() const {
  if (!is_unshared_) return {};
  return Status::invalid_argument(fmt::format(
      "not all members of the set see {}, so later writes may be in the folder of another member",
      store_->path_of({})));
}

std::vector<NeededFile> BackupFolder::needed_files(const Backup& backup, bool with_coverage) const {
  const uint64_t number = backup.number;
  std::vector<NeededFile> files = {{manifest_file(number), {}, number, true},
                                   {rows_file(backup), backup.rows_bytes, number, true}};
  if (backup.has_users_file) files.push_back({users_file(backup), {}, number});
  if (with_coverage) files.push_back({coverage_file(backup), {}, number});
  for (size_t part = 0; part <= backup.parts.size(); ++part) {
    if (part != 0) files.push_back({part_file(backup, part), {}, number});
    if (backup.part_bytes(part) != 0)
      files.push_back({changes_file(backup, part), backup.part_bytes(part), number});
  }
  return files;
}

Result<BackupFolder> BackupFolder::load(const BackupLocation& location, Use use) {
  const bool writes = use == Use::kWrite;
  Result<std::unique_ptr<BackupStore>> store = location.make_store();
  if (!store.ok()) return store.status();
  BackupFolder folder;
  folder.store_ = std::move(*store);
  if (Status locked = writes ? folder.store_->lock() : Status(); !locked.ok()) return locked;
  const Result<std::vector<std::string>> names = folder.store_->list();
  if (!names.ok()) return names.status();
  const std::set<std::string> listed(names->begin(), names->end());
  folder.is_unshared_ = listed.contains(kUnsharedFile);
  std::vector<uint64_t> numbers;
  for (const std::string& name : listed) {
    const uint64_t number = number_of_file(name);
    if (name == folder.manifest_file(number).name) numbers.push_back(number);
  }
  if (numbers.empty() && !writes) return Status::not_found(location.folder + " holds no backup");
  if (Status keyed = folder.load_cipher(location.key_file, numbers.empty()); !keyed.ok())
    return keyed;
  if (use == Use::kReadNewest) numbers = {std::ranges::max(numbers)};
  for (const uint64_t number : numbers) {
    folder.add_to_catalog(number);
    Backup& backup = folder.catalog_.at(number);
    backup.has_users_file = listed.contains(folder.users_file(backup).name);
  }
  return folder;
}

Status BackupFolder::load_cipher(const std::string& key_file, bool is_new) {
  Result<std::string> header = store_->read(kCipherHeaderFile);
  const bool is_plain = header.status().is(StatusCode::kNotFound);
  if (!header.ok() && !is_plain) return header.status();
  if (key_file.empty()) {
    return is_plain ? Status()
                    : Status::invalid_argument(store_->path_of({}) +
                                               " is encrypted: give its --encryption-key-file");
  }
  if (is_plain && !is_new) {
    return Status::invalid_argument(
        fmt::format("{} has backups, and no file {}. If they are not encrypted, leave the key out, "
                    "or use a new folder",
                    store_->path_of({}), kCipherHeaderFile));
  }
  const Result<std::string> secret = read_backup_key(key_file);
  if (!secret.ok()) return secret.status();
  if (is_plain) {
    header = BackupCipher::new_header(*secret);
    const Status written = header.ok() ? store_->add(kCipherHeaderFile, *header) : header.status();
    if (!written.ok()) return written;
  }
  const Result<BackupCipher> cipher = BackupCipher::open(*secret, *header);
  if (!cipher.ok()) {
    return Status::invalid_argument(
        fmt::format("{}: {}", store_->path_of(kCipherHeaderFile), cipher.status().message()));
  }
  cipher_ = std::make_unique<BackupCipher>(*cipher);
  cipher_header_ = *std::move(header);
  return {};
}

void BackupFolder::add_to_catalog(uint64_t number) {
  Result<Backup> read = read_backup(number);
  Backup& backup = catalog_[number];
  backup.number = number;
  backup.damage = read.status();
  if (!read.ok()) {
    backup.is_incomplete = lacks_first_block(manifest_file(number));
    return;
  }
  backup = std::move(*read);
  read_parts(&backup);
  read_coverage(&backup);
  const Status rows = BlockReader::open(rows_file(backup), backup.rows_bytes).status();
  backup.is_incomplete = rows.is(StatusCode::kCorruption);
  if (backup.is_incomplete) backup.damage = rows;
}

Result<Backup> BackupFolder::read_backup(uint64_t number) const {
  const Result<std::string> bytes = read_block_file(manifest_file(number));
  if (!bytes.ok()) return bytes.status();
  const std::string manifest = manifest_file(number).path();
  Result<Backup> backup = decode_manifest(*bytes);
  if (!backup.ok())
    return Status(backup.status().code(),
                  fmt::format("{}: {}", manifest, backup.status().message()));
  if (backup->number != number)
    return Status::corruption(fmt::format("{} belongs to backup {}", manifest, backup->number));
  return backup;
}

void BackupFolder::read_parts(Backup* backup) const {
  while (true) {
    const BlockFile record = part_file(*backup, backup->parts.size() + 1);
    if (store_->read(record.name).status().is(StatusCode::kNotFound)) return;
    const Result<std::string> bytes = read_block_file(record);
    ByteReader in(bytes.ok() ? std::string_view(*bytes) : std::string_view());
    ArchivePart part;
    if (in.read_fixed64_le(&part.id) && in.read_fixed64_le(&part.former_bytes)) {
      backup->parts.push_back(part);
    } else if (lacks_first_block(record)) {
      backup->archive_cut = Status::corruption(record.path() + " is cut short");
      return;
    } else {
      backup->archive_damage =
          bytes.ok() ? Status::corruption(record.path() + " is malformed") : bytes.status();
      return;
    }
  }
}

// A copy of a folder that was in use may have a part, and not all changes before it.
Status BackupFolder::drop_unreachable_parts(Backup* backup) const {
  for (size_t part = 0; part < backup->parts.size(); ++part) {
    const uint64_t bytes = backup->part_bytes(part);
    Status whole =
        bytes == 0 ? Status() : BlockReader::open(changes_file(*backup, part), bytes).status();
    if (whole.is(StatusCode::kIoError)) return whole;
    if (whole.ok()) continue;
    backup->parts.resize(part);
    static_cast<ArchiveCoverage&>(*backup) = {};
    read_coverage(backup);
    backup->archive_cut = whole;
  }
  return {};
}

void BackupFolder::read_coverage(Backup* backup) const {
  const BlockFile coverage = coverage_file(*backup);
  const Result<std::string> bytes = read_block_file(coverage);
  if (bytes.ok()) {
    if (!decode_coverage(*bytes, backup))
      backup->archive_damage = Status::corruption(coverage.path() + " is malformed");
  } else if (lacks_first_block(coverage)) {
    backup->archive_cut = Status::corruption(coverage.path() + " is missing or cut short");
  } else {
    backup->archive_damage = bytes.status();
  }
}

Result<std::vector<std::string>> BackupFolder::read_users(const Backup& backup) const {
  const BlockFile users = users_file(backup);
  if (store_->read(users.name).status().is(StatusCode::kNotFound))
    return Status::not_found(fmt::format("backup {} has no users", backup.number));
  const Result<std::string> bytes = read_block_file(users);
  if (!bytes.ok()) return bytes.status();
  std::vector<std::string> lines;
  for (ByteReader in(*bytes); !in.at_end();) {
    std::string_view line;
    if (!read_sized_bytes(&in, &line)) return Status::corruption(users.path() + " is malformed");
    lines.emplace_back(line);
  }
  return lines;
}

Status BackupFolder::write_users(const Backup& backup,
                                 const std::vector<std::string>& users) const {
  std::string bytes;
  for (const std::string& line : users) put_sized_bytes(&bytes, line);
  return bytes.empty() ? Status() : replace_block_file(users_file(backup), bytes);
}

Result<Backup> BackupFolder::begin(uint64_t min_number) {
  Backup backup;
  backup.number = std::max(next_number(), min_number);
  backup.id = new_file_id();
  // The files of this number may be those of a writer that has stalled, and will yet add its manifest.
  if (store_->has_expiring_lock()) return backup;
  const Status removed = remove(backup.number);
  return removed.ok() ? Result<Backup>(std::move(backup)) : removed;
}

Status BackupFolder::discard(const Backup& backup) {
  assert(!catalog_.contains(backup.number));
  if (!store_->has_expiring_lock()) return remove(backup.number);
  // The manifest may have arrived in spite of the error, and the next writer may build on it.
  if (backup.id == offered_id_) return {};
  return remove_files(prefix_of_backup(backup));
}

Status BackupFolder::add(const Backup& backup) {
  // This also makes the names of its other files durable.
  if (Status covered = write_coverage(backup); !covered.ok()) return covered;
  offered_id_ = backup.id;
  const BlockFile manifest = manifest_file(backup.number);
  if (Status added = add_block_file(manifest, encode_manifest(backup)); !added.ok()) return added;
  catalog_[backup.number] = backup;
  // No other attempt at this number can succeed now. What stays here goes with the backup.
  (void)remove_files(prefix_of_number(backup.number), prefix_of_backup(backup));
  return {};
}

Status BackupFolder::write_coverage(const Backup& backup) const {
  return replace_block_file(coverage_file(backup), encode_coverage(backup));
}

Status BackupFolder::set_coverage(uint64_t number, const ArchiveCoverage& coverage) {
  Backup& backup = catalog_.at(number);
  static_cast<ArchiveCoverage&>(backup) = coverage;
  return write_coverage(backup);
}

Result<BlockWriter> BackupFolder::add_part(uint64_t number) {
  Backup backup = catalog_.at(number);
  assert(backup.point.has_value());
  const ArchivePart part{new_file_id(), std::exchange(backup.changes_bytes, 0)};
  backup.parts.push_back(part);
  std::string record;
  put_fixed64_le(&record, part.id);
  put_fixed64_le(&record, part.former_bytes);
  Result<BlockWriter> changes = BlockWriter::create(changes_file(backup));
  Status added = changes.ok() ? write_coverage(backup) : changes.status();
  if (added.ok()) added = add_block_file(part_file(backup, backup.parts.size()), record);
  if (!added.ok()) return added;
  catalog_[number] = std::move(backup);
  return changes;
}

Status BackupFolder::remove(uint64_t number) {
  Status removed = store_->remove(manifest_file(number).name);
  if (removed.ok()) removed = remove_files(prefix_of_number(number));
  if (removed.ok()) catalog_.erase(number);
  return removed;
}

// Removes no manifest. An empty `kept_prefix` keeps nothing.
Status BackupFolder::remove_files(const std::string& prefix, const std::string& kept_prefix) {
  const Result<std::vector<std::string>> names = store_->list_all(prefix);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const bool is_kept = !kept_prefix.empty() && name.starts_with(kept_prefix);
    if (is_kept || !is_data_file(name)) continue;
    if (Status removed = store_->remove(name); !removed.ok()) return removed;
  }
  return {};
}

// Newest first, so that a crash leaves no backup without its parent.
Result<uint64_t> BackupFolder::remove_before(uint64_t number) {
  uint64_t count = 0;
  for (; catalog_.lower_bound(number) != catalog_.begin(); ++count) {
    const Status removed = remove(std::prev(catalog_.lower_bound(number))->first);
    if (!removed.ok()) return removed;
  }
  if (count == 0) return count;
  // The files of a backup that has lost its manifest have stayed until now, as the manifest might have returned.
  const Result<std::vector<std::string>> names = store_->list();
  if (!names.ok()) return names.status();
  std::set<uint64_t> orphans;
  for (const std::string& name : *names) {
    if (is_data_file(name) && number_of_file(name) < number) orphans.insert(number_of_file(name));
  }
  orphans.erase(0);
  for (const uint64_t orphan : orphans) {
    if (Status removed = remove(orphan); !removed.ok()) return removed;
  }
  return count;
}

}  // namespace syntropy
