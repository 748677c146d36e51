// When a field of a hash expires, clients that cache, watch or listen must learn of it.
//
// A field of a large hash has an expiry record as every part has (part_expiry.h). A small hash is one row,
// which doesn't change when a field expires. It has one such record, under its own row key, for each time
// at which fields of it expire. That record only causes the event, and goes when it is drained.
//
// Thread safety: as the tick, which holds the keyspace's lock exclusively.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/tick_store.h"

namespace syntropy {

/// KeyEvent::client of the events that are noted here. derive_key_changes() sets it to 0.
inline constexpr uint64_t kExpiryClient = UINT64_MAX;

/// When the fields of a small hash expire or have expired: ascending, each time once. Empty for any
/// other row.
std::vector<uint64_t> field_expiry_times(const RowView& row);
/// One time for each field of a small hash that expires or has expired, in any order.
std::vector<uint64_t> all_field_expiry_times(const RowView& row);

/// Whether the row is a small hash that dies with its last field, and not by the expiry of its key.
bool dies_with_last_field(const RowView& row);

/// Before a commit: keeps the records of the small hashes that the tick has written in step. Returns
/// the row keys of the written hashes that may have fields that expire, before or after.
std::vector<std::string> index_field_expiry(TickStore& store);

/// The watermark has moved over the record of a small hash.
void drain_small_hash(TickStore& store, uint64_t expires_at_ms, std::string_view row_key);

/// Notes the event "hexpired" for the key, and "del" if `was_last`.
void note_field_expired(TickStore& store, uint16_t physical_db, std::string_view key,
                        bool was_last);

/// A number that falls when a field of the live row expires; 0 for what is no hash. Draining
/// doesn't change the result. The keyspace's lock may be shared.
uint64_t count_fields_left(TickStore& store, uint16_t physical_db, std::string_view key,
                           const RowView& row);

}  // namespace syntropy
