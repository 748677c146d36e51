// merge: the row that two replicas agree on after each has written its own.
//
// merge is commutative, associative and idempotent, so replicas that have seen the same rows, in
// any order and any number of times, hold the same bytes. It is the least upper bound in this
// order:
//
//   1. The greater version wins. But if the winner is a tombstone, an integer or a counter, it gets
//      those entries of a counter whose `since` is above its version (storage/row/counter.h).
//   2. At equal versions each row has a class, and the greater class wins:
//        bytes(b)    a row that is no counter; its class is its own encoded bytes. Ordered by the
//                    version of the expiry, then by the bytes.
//        counter(n)  a kCounter row with base n, or a kString row that writes the integer n: the
//                    counter with base n without entries. Above all bytes classes; ordered by n.
//      Honest writers never write two rows of the same version and different classes; the rule
//      makes sure that all replicas agree on one of them should it happen.
//   3. Within counter(n): per writer the entry with the greater `since`, then with the newer stamp,
//      then with the greater total; the expiry set at the greater version, or the later one when those are
//      equal ("never" counts as 0); the kCounter kind if either side has it.
//
// Entries with `since` are the exception to associativity, if a row of another type comes between.
// Linked sites send each other what a merge has changed, and so still end with the same bytes.
//
// Collections (storage/row/collection.h) of one kind are joined element by element. Of two rows of
// which one is a collection and the other isn't, or is of another kind, the greater version wins; at
// equal ones the greater kind. A collection that wins loses the elements that are as old as the other.
//
// A row with a history is joined with any other string, counter or tombstone: see sites/history.h. Its
// tombstone takes from a collection only what is as old as ValueHistory::collection_floor().
//
// At equal versions, long strings and joinable rows have their own rules: see long_string.h and
// joinable.h.
//
// A tombstone is a row like any other here. So is an expired row: expiry is a matter of reading
// (RowView::expired) and the same on all replicas, because the row says when.
//
// Thread safety: pure functions.
#pragma once

#include <string>

#include "storage/row/row.h"

namespace syntropy {

/// Appends the encoded merge of `a` and `b` to `out`, which neither may point into.
void merge(const RowView& a, const RowView& b, std::string* out);

}  // namespace syntropy
