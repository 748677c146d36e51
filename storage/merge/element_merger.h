// ElementMerger: ValueMerger's way with a collection (storage/merge/value_merger.h has the rules).
// It first decides about every element, and then writes the changes.
//
// A standalone store takes the elements with their own versions if it can. Then both sides end with
// the same rows, and their trees prove it. A site always gives them copy versions: the
// other sites would drop an old element that the collection has seen, or that is below the purge watermark.
//
// Thread safety: as the tick, which has begun to write.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "storage/merge/value_merger.h"

namespace syntropy {

class ElementMerger {
 public:
  /// If `ours` has a value of another kind, that value is replaced. All arguments outlive this.
  ElementMerger(TickStore& store, CopyStamps& stamps, StoredKey& ours, RowKind kind);

  /// Once. The image is checked, and has a collection of that kind or only a deletion.
  ValueChange merge(const ValueImage& image);

 private:
  using Rows = std::map<std::string, std::string, std::less<>>;  // encoded rows by element name
  struct Expiry {
    Version version;  // original; zero: it was never set
    uint64_t at_ms = 0;
  };

  void decide(const Parts& parts, const ValueImage::Element& element, const KeyDeletion& of_theirs);
  void decide_deletion(const Parts& parts, const ValueImage& image);
  Expiry decide_expiry(const ValueImage& image) const;

  void begin_head(const PartSummary& left, const ValueImage& image);
  bool must_spread(const ValueImage& image) const;
  void clear_leftovers(const PartSummary& left);
  void set_versions(const ValueImage& image, Expiry expiry);
  Version to_store(Version original);
  ValueChange write_row();
  ValueChange write_parts();
  ValueChange write_tombstone();

  TickStore& store_;
  CopyStamps& stamps_;
  StoredKey& ours_;
  const RowKind kind_;
  const bool is_merged_;   // other sites merge the rows of this store
  const bool continues_;   // the key has a collection of that kind
  const bool was_spread_;  // and that has parts
  KeyDeletion deletion_;   // ours, if it bears on this collection
  CollectionHead head_;
  Version version_;      // of the new first row
  Rows kept_;            // of a collection in one row: what was there, as it is stored
  Rows changes_;         // with original versions until set_versions(), then as they are stored
  HlcStamp floor_ = 0;   // a copy version is above it
  bool copied_ = false;  // something has got a copy version
};

}  // namespace syntropy
