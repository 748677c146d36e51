// The value exchange: how `syntropy compare` and `repair` read and merge whole values
// (storage/merge/value_image.h), once a reconcile session has named the keys whose rows differ.
// serve_values() is the store's end, and ValueClient the tool's. Neither end keeps any state.
//
//   request := 1:u8                          ─> count physical*      the databases, as clients number them
//            | 2:u8 db cursor                ─> next count key*      some live keys; cursor and next: 0 at the ends
//            | 3:u8 count query*             ─> count digest*        of the first queries, at least one
//            | 4:u8 count query*             ─> count image*         the same
//            | 5:u8 count image*             ─> count change*        merged in one commit; ValueChange
//   query   := db key cursor max_elements has_subkeys (count subkey*)?
//   digest  := flags shape sum next
//   image   := db key first flags deleted_up_to writer node next count (name row)*
//
// Numbers are varints. A text is its length and its bytes.
//
// Thread safety: serve_values() on any thread that may read the disk; a client on one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/merge/value_merger.h"

namespace syntropy {

/// The reply to a request. `merged` makes a commit durable. kCorruption: it is no request.
/// kUnavailable: the node follows another one. Otherwise the errors of the store.
Result<std::string> serve_values(Keyspace& keyspace, std::string_view request,
                                 const std::function<Status()>& merged);

/// A page of a ValueImage, without its content.
struct ValueDigest {
  bool is_live = false;
  bool is_broken = false;
  bool is_partial = false;
  bool is_deleted = false;  // it isn't live, and a general deletion says so
  bool is_blank = true;     // the image would change nothing anywhere
  /// Not 0: a large value. Where two sides have the same shape, equal parts mean the same on both.
  uint64_t shape = 0;
  uint64_t sum = 0;   // ValueImage::digest
  uint64_t next = 0;  // as in ValueImage
};

/// Every call has the errors of `call`, and kCorruption if the reply is ill-formed.
class ValueClient {
 public:
  /// Carries a request to serve_values(), and its reply back.
  using Call = std::function<Result<std::string>(const std::string& request)>;
  explicit ValueClient(Call call) : call_(std::move(call)) {}

  /// The physical number of each database.
  Result<std::vector<uint16_t>> databases();
  /// The next keys of a walk. `*cursor` is 0 at first, and again at the end.
  Result<std::vector<std::string>> keys(uint16_t db, uint64_t* cursor);
  /// These two answer the first queries: at least one, and as many as fit into a reply.
  Result<std::vector<ValueDigest>> digests(std::span<const ValueQuery> queries);
  Result<std::vector<ValueImage>> read(std::span<const ValueQuery> queries);
  /// What each image has changed.
  Result<std::vector<ValueChange>> merge(std::span<const ValueImage> images);

 private:
  const Call call_;
};

}  // namespace syntropy
