#include "storage/keyspace/format_gate.h"

#include <memory>
#include <utility>

#include "storage/row/collection.h"
#include "storage/row/feeds/feed_rows.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/row/part.h"
#include "storage/row/row.h"
#include "storage/row/sites/site_list.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

bool has_expiry_versions(const RowView& row) {
  if (!kind_entry(row.kind).elements_expire) return row.has_expiry_version();
  if (!has_expiring_elements(row)) return false;
  const Result<CollectionView> view = parse_collection(row);
  ElementReader reader(view.ok() ? view->elements : std::string_view());
  for (ElementView element; reader.next(&element);) {
    if (element.row().has_expiry_version()) return true;
  }
  return false;
}

Status write_held_level(Engine& engine, FormatLevel level) {
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  batch->put(format_level_record_key(), encode_u64(static_cast<uint64_t>(level)));
  return engine.write(*batch);
}

}  // namespace

FormatLevel format_level_of_row(std::string_view row_key, std::string_view row) {
  if (is_library_row(row_key)) {
    if (feed_row_of(row_key)) return FormatLevel::kDocuments;
    if (row_key == site_marks_row_key()) {
      const Result<SiteMarks> marks = decode_site_marks(decode_row(row)->payload);
      if (marks.ok() && marks->has_histories) return FormatLevel::kHistories;
    }
    if (is_site_row(row_key)) return FormatLevel::kSites;
    return holds_code(row_key) ? FormatLevel::kAllTypes : FormatLevel::kTerms;
  }
  const FormatLevel of_kind = kind_entry(kind_of_value(row_key, row)).level;
  if (of_kind > FormatLevel::kHistories) return of_kind;  // and no form of a row needs more
  const Result<RowView> decoded = decode_row(row);
  if (decoded.ok() && has_histories(*decoded)) return FormatLevel::kHistories;
  if (is_stream_in_row(row)) return FormatLevel::kPatches;
  if (has_expiry_versions(*decoded)) return FormatLevel::kTerms;
  if (!has_subkey(row_key) || kind_of_owner(row_key) != RowKind::kStream) return of_kind;
  return stream_element_level(name_of(*decode_row_key(row_key)), *decoded);
}

Status FormatGate::load(Engine& engine, FormatLevel min_level) {
  std::string record;
  Status read = engine.get(format_level_record_key(), ReadTier::kDisk, &record);
  if (read.is(StatusCode::kNotFound)) {
    held_ = min_level;
    return {};
  }
  if (!read.ok()) return read;
  const Result<uint64_t> level = decode_u64(record);
  if (!level.ok()) return level.status();
  if (*level > static_cast<uint64_t>(kNewestFormatLevel)) {
    return Status::invalid_argument("the store holds data of format level " +
                                    std::to_string(*level) +
                                    ", which a newer version wrote: start that version");
  }
  held_ = std::max(min_level, static_cast<FormatLevel>(*level));
  return {};
}

void FormatGate::set_limit(FormatLevel level, std::string reader) {
  const std::lock_guard lock(mutex_);
  reader_ = std::move(reader);
  limit_ = level;
}

void FormatGate::set_site_limit(FormatLevel level, std::string_view site) {
  const std::lock_guard lock(mutex_);
  site_ = site;
  // Up to this level, a site writes an older form for as long as a peer needs it.
  site_limit_ = std::max(level, FormatLevel::kHistories);
}

Status FormatGate::check(FormatLevel level) const {
  const std::lock_guard lock(mutex_);
  if (level > held() && level > site_limit_) {
    return Status::invalid_argument("this write needs a format that the site '" + site_ +
                                    "' can't read: upgrade all its nodes");
  }
  if (allows(level)) return {};
  return Status::invalid_argument("this write needs a format that node " + reader_ +
                                  " can't read: upgrade that node, or remove it from the cluster");
}

void FormatGate::hold(Engine& engine, FormatLevel level) {
  if (level > held() && write_held_level(engine, level).ok()) held_ = level;
}

Status FormatGate::forget(Engine& engine) {
  Status written = write_held_level(engine, FormatLevel::kStrings);
  if (written.ok()) held_ = FormatLevel::kStrings;
  return written;
}

}  // namespace syntropy
