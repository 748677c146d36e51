// CollectionWriter: changes the collection at a key. storage/row/collection_edit.h says what becomes of
// the elements; this says under which terms, and writes them to the row or to parts.
//
// Thread safety: as the tick, which holds the keyspace's lock exclusively.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/keyspace/large/spreading_rule.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection_edit.h"
#include "storage/row/part.h"

namespace syntropy {

/// The index of the checked row in `block`. None unless it is a collection that has room for one.
ElementIndex index_of_collection(const RowBlock& block, const RowView& row);

/// Changes the collection in the place's row, by the splices of a RowTaker (collection_edit.h). `after` is
/// the shape of the new row. `index` is of the old row, or none.
void splice_collection(TickStore& store, RowPlace& at, Splices splices,
                       const CollectionShape& after, const ElementIndex& index);

class CollectionWriter {
 public:
  /// `at`: the known place of the key's first row. All arguments must outlive this.
  CollectionWriter(TickStore& store, RowPlace& at, std::string_view key, RowKind kind);

  /// Tick::change_elements().
  size_t change(std::span<ElementChange> changes);
  /// Tick::put_elements(). False, and nothing is written, if no element is alive.
  bool replace(std::span<ElementChange> elements, uint64_t expires_at_ms);

  // At a site with histories, for a key whose first row is of this kind (has_own_row()).
  /// Removes the elements one by one, so that those which other sites add meanwhile stay. Also those of a
  /// collection that has expired, because another site may have replaced that expiry.
  void clear();
  /// Records that the key's own expiry has passed. False, and nothing is written, if it has not.
  bool let_lapse();
  /// Whether the place has a checked collection of this kind, dead or alive, that no flush has killed.
  bool has_own_row() { return own_row().has_value(); }

  /// Spreads the checked collection that lies in the place's row. Its elements keep their versions. The
  /// head gets `version`, which is above the row's, and says when the collection was spread.
  void spread_row(Version version);

  // For a spool. They write only the head, and return the version that its elements are to have.
  /// Begins a spread collection without elements, whatever was at the key.
  Version replace_head(uint64_t expires_at_ms);
  /// Notes a change of the live, spread collection at the key.
  Version renew_head();

 private:
  std::optional<RowView> own_row();
  std::optional<RowView> continued_row();
  void rewrite(const std::string& row);
  Version continue_head(uint64_t expires_at_ms);
  size_t change_parts(const RowView& present, std::span<ElementChange> changes);
  void spread(RowView row, Version min_version = {});

  TickStore& store_;
  RowPlace& at_;
  const PartOwner owner_;
  EditTerms terms_;
};

}  // namespace syntropy
