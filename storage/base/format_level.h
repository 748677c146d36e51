// FormatLevel: one number for the rows, log records and messages that a version of Syntropy writes and
// reads. A node announces it to its peers, and records it in its store (storage/migrate/store_migration.h).
// docs/internals/replication.md says when the number rises.
//
// Thread safety: values.
#pragma once

#include <cstdint>

namespace syntropy {

/// The numbers are gossiped and stored. Another node may announce any number.
enum class FormatLevel : uint32_t {};

/// The level of this version. The nodes of one set or cluster refuse a peer with a lower level, and a node
/// refuses a store with a higher one.
inline constexpr FormatLevel kFormatLevel{10};
/// The lowest level of another site that this version links with.
inline constexpr FormatLevel kMinSiteFormatLevel{9};

}  // namespace syntropy
