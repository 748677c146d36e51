#include "storage/engine/own/own_records.h"

#include <algorithm>
#include <cassert>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "storage/engine/own/migrate/stored_own_records.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

// 0: there is none.
Result<uint64_t> read_own_anchor(Engine& tables) {
  std::string bytes;
  const Status read = tables.get(own_anchor_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return uint64_t{0};
  if (!read.ok()) return read;
  const Result<uint64_t> serial = decode_u64(bytes);
  return serial.ok() ? serial : Status::corruption("the store's record 'own-anchor' is ill-formed");
}

Status refuse_own_file(const std::string& path, std::string_view fault) {
  return Status::corruption(
      path + " " + std::string(fault) +
      ". It holds this node's identity and votes. Restore the directory from a snapshot, or run "
      "'syntropy salvage' on it, which keeps the data and what is left of that file");
}

}  // namespace

// --- start ---------------------------------------------------------------------------------------

Status OwnRecords::open(Engine& store, Mode mode) {
  const std::lock_guard lock(write_mutex_);
  Status loaded = load(store, mode);
  if (mode == Mode::kReadOnly) {
    damage_ = std::move(loaded);
    return {};
  }
  is_read_only_ = !loaded.ok();
  return loaded;
}

Status OwnRecords::load(Engine& store, Mode mode) {
  const Result<uint64_t> anchor = read_own_anchor(tables_);
  if (!anchor.ok() && mode != Mode::kSalvage) return anchor.status();
  anchor_serial_ = anchor.ok() ? *anchor : 0;
  last_serial_ = std::max(anchor_serial_, decode_own_mark(file_.read_mark()));
  if (anchor_serial_ == 0 || mode == Mode::kSalvage) return rebuild(store, mode);

  const Result<std::string> bytes = file_.read();
  if (bytes.status().is(StatusCode::kNotFound)) return refuse_own_file(file_.path(), "is missing");
  if (!bytes.ok()) return bytes.status();
  DecodedOwnFile decoded = decode_own_file(*bytes);
  if (decoded.is_damaged) return refuse_own_file(file_.path(), "is damaged");
  if (decoded.image.serial < last_serial_)
    return refuse_own_file(file_.path(), "is damaged, or older than the rest of the store");
  image_ = std::move(decoded.image);
  last_serial_ = image_.serial;
  // The last entry may be in the page cache alone, and the node is about to rely on it.
  return mode == Mode::kReadOnly ? Status() : file_.sync();
}

// The store is new, of an older version, or being salvaged.
Status OwnRecords::rebuild(Engine& store, Mode mode) {
  Result<OwnImage> stored = read_stored_own_records(store);
  if (!stored.ok()) return stored.status();
  const std::unique_ptr<EngineBatch> batch = tables_.new_batch();
  for (const auto& [name, value] : stored->records) batch->erase(meta_key(name));
  image_ = *std::move(stored);
  if (mode == Mode::kReadOnly) return {};
  if (mode == Mode::kSalvage) {
    // The loss of a table file can take the anchor, and bring records back that were moved long ago.
    const Result<std::string> bytes = file_.read();
    DecodedOwnFile left = decode_own_file(bytes.ok() ? *bytes : std::string());
    if (left.image.serial != 0) image_ = std::move(left.image);
    last_serial_ = std::max(last_serial_, image_.serial);
  } else if (batch->empty()) {
    return {};  // the first write makes the file
  }
  Status done = batch->empty() ? Status() : store.flush();
  if (done.ok()) done = store_entry({});
  return done.ok() ? create_anchor(*batch) : done;
}

// --- reading and writing ---------------------------------------------------------------------------

Result<std::optional<std::string>> OwnRecords::get(std::string_view name) const {
  const std::lock_guard lock(records_mutex_);
  if (!damage_.ok()) return damage_;
  const auto found = image_.records.find(name);
  return found == image_.records.end() ? std::nullopt : std::optional(found->second);
}

Status OwnRecords::write(std::span<const OwnChange> changes) {
  const std::lock_guard lock(write_mutex_);
  if (is_read_only_) return Status::unavailable("the store is open only for reading");
  // With the anchor first, no record is shown that a start would ignore.
  if (anchor_serial_ == 0) {
    Status begun = store_entry({});
    if (begun.ok()) begun = create_anchor(*tables_.new_batch());
    if (!begun.ok()) return begun;
  }
  std::vector<OwnChange> news;
  for (const OwnChange& change : changes) {
    if (image_.is_changed_by(change)) news.push_back(change);
  }
  return news.empty() && !is_in_doubt_ ? Status() : store_entry(news);
}

Status OwnRecords::store_entry(std::span<const OwnChange> changes) {
  const uint64_t serial = ++last_serial_;
  assert(serial > image_.serial && serial > anchor_serial_);
  std::string bytes = encode_own_entry(serial, changes);
  const bool appends = bytes.size() <= room_bytes_;
  assert(!appends || (serial == image_.serial + 1 && !is_in_doubt_));
  if (!appends) {
    OwnImage next{serial, image_.records};
    next.apply(changes);
    bytes = encode_own_file(next);
  }

  const auto began = std::chrono::steady_clock::now();
  timer_.begin(bytes.size());
  Status stored = appends ? file_.append(bytes) : file_.replace(bytes);
  if (stored.ok()) file_.write_mark(encode_own_mark(serial));
  timer_.end();
  last_sync_ms_ = static_cast<uint64_t>((std::chrono::steady_clock::now() - began) /
                                        std::chrono::milliseconds(1));
  has_last_sync_ = true;
  ++syncs_;

  is_in_doubt_ = !stored.ok();
  if (is_in_doubt_) {
    room_bytes_ = 0;  // a failed sync is never tried again in place
    return stored;
  }
  room_bytes_ =
      appends ? room_bytes_ - bytes.size() : std::max<uint64_t>(kMaxAppendedBytes, bytes.size());
  const std::lock_guard lock(records_mutex_);
  image_.apply(changes);
  image_.serial = serial;
  return {};
}

// --- the anchor ------------------------------------------------------------------------------------

// `batch` is one of the tables, and is written with the anchor.
Status OwnRecords::create_anchor(EngineBatch& batch) {
  assert(image_.serial != 0);
  batch.put(own_anchor_record_key(), encode_u64(image_.serial));
  Status done = tables_.write(batch);
  if (done.ok()) done = tables_.sync();
  if (done.ok()) anchor_serial_ = image_.serial;
  return done;
}

Status OwnRecords::update_anchor() {
  const std::lock_guard lock(write_mutex_);
  if (is_read_only_ || anchor_serial_ == 0 || anchor_serial_ == image_.serial) return {};
  const std::unique_ptr<EngineBatch> batch = tables_.new_batch();
  batch->put(own_anchor_record_key(), encode_u64(image_.serial));
  return tables_.write(*batch);
}

Status OwnRecords::copy_to(const std::string& dir) const {
  std::unique_lock lock(records_mutex_);
  if (!damage_.ok() || image_.serial == 0) return damage_;
  const std::string bytes = encode_own_file(image_);
  lock.unlock();
  return file_.copy(bytes, dir);
}

// A witness syncs only this file, and its peers must learn of its slow disk all the same.
DiskActivity OwnRecords::add_activity(DiskActivity of_log) const {
  if (seen_log_syncs_.exchange(of_log.syncs) != of_log.syncs) has_last_sync_ = false;
  return {.waiting_ms = std::max(of_log.waiting_ms, timer_.waiting_ms()),
          .syncs = of_log.syncs + syncs_,
          .last_sync_ms = has_last_sync_ ? last_sync_ms_.load() : of_log.last_sync_ms};
}

}  // namespace syntropy
