#include "storage/keyspace/commit/row_logger.h"

#include "storage/row/local_keys.h"
#include "storage/row/sites/collection_delta.h"

namespace syntropy {
namespace {

constexpr size_t kItemOverhead = 48;  // bytes of an item beside its key and value, at most

void add_whole_row(const RowBlock& row, LogRecordBuilder& record) {
  if (!row.is_partial()) return record.add_row(row.key(), row.value());
  record.add_spliced_row(row.key(), row.spliced_block()->value(), row.splices());
}

// The writes that every other site has before a patch of this row arrives there. Empty: all writes.
// A link leaves out the rows of a third site, and the patch may overtake them. The list of sites can grow at
// any time, but a new site begins with a comparison.
IsKnownWrite writes_known_to_sites(const SharedState& shared, const RowBlock& row) {
  if (!shared.site.has_third_core()) return {};
  return [own = shared.versions.writer(),
          settled = shared.site.watermark(load_be<uint16_t>(row.key().data()))](Version write) {
    return write.writer == own || write.stamp <= settled;
  };
}

}  // namespace

void RowLogger::add_rows(const SortedRows& rows, LogRecordBuilder& record) {
  // The backlog keeps the record's memory, so its size is found first.
  record.reserve(write_patches(rows));
  auto patch = patches_.begin();
  std::string_view patch_bytes = patcher_.patches();
  for (size_t i = 0; i < rows.size(); ++i) {
    const Overlay::Entry& entry = *rows[i].second;
    if (patch != patches_.end() && patch->row == i) {
      record.add_patch(entry.current->key(), patch_bytes.substr(0, patch->bytes),
                       patch->whole_hash);
      patch_bytes.remove_prefix(patch++->bytes);
    } else if (!entry.removed() && !entry.unchanged()) {
      add_whole_row(*entry.current.get(), record);
    }
  }
  patcher_.clear();
}

// Returns about how many bytes the items of all rows will take.
size_t RowLogger::write_patches(const SortedRows& rows) {
  patches_.clear();
  min_saving_ = store_.shared().site_log.min_patch_saving();
  size_t bytes = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    const Overlay::Entry& entry = *rows[i].second;
    const RowBlock& row = *entry.current.get();
    uint64_t whole_hash = 0;
    const std::optional<size_t> patch =
        may_patch(entry) ? write_patch_of(entry, &whole_hash) : std::nullopt;
    if (patch) patches_.push_back({i, *patch, whole_hash});
    bytes += kItemOverhead + row.key().size() + patch.value_or(row.value_bytes());
  }
  return bytes;
}

bool RowLogger::may_patch(const Overlay::Entry& entry) const {
  const RowBlock& row = *entry.current.get();
  if (row.value_bytes() <= min_saving_ || !entry.base || entry.removed() || entry.unchanged())
    return false;
  // A site that merges a head into a row of elements writes their parts itself. So it may have
  // another base for an element.
  const bool is_element = has_subkey(row.key());
  return !is_element && store_.may_log_patch_of(*entry.base.get(), entry.db);
}

// Returns the size of the patch. nullopt: the row is to be logged whole.
std::optional<size_t> RowLogger::write_patch_of(const Overlay::Entry& entry, uint64_t* whole_hash) {
  const RowBlock& base = *entry.base.get();
  const RowBlock& row = *entry.current.get();
  const size_t max_bytes = row.value_bytes() - min_saving_;
  // Another site can't merge ranges of bytes.
  if (!takes_element_patch(row)) return std::nullopt;
  const RowRef made_whole = row.is_partial() ? row.make_whole() : RowRef();
  const std::string_view value = made_whole ? made_whole->value() : row.value();
  *whole_hash = hash_of_row(row.key(), value);
  return patcher_.add(base, row, max_bytes, [&](std::vector<ElementPair>* changes) {
    return extend_for_delta(*decode_row(value), writes_known_to_sites(store_.shared(), row),
                            changes);
  });
}

}  // namespace syntropy
