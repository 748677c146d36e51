// The memtable that the engine gives RocksDB: storage/engine/rocks/memtable/memtable_list.h behind RocksDB's public
// interface.
//
// For files of storage/ only: RocksDB stays out of other headers.
//
// It needs allow_concurrent_memtable_write = false and BytewiseComparator. What is on disk doesn't
// depend on it.
#pragma once

#include <rocksdb/memtablerep.h>

#include <cstddef>
#include <memory>

namespace syntropy {

/// Up to `kept_bytes` of memory stay allocated when no memtable needs them.
std::shared_ptr<rocksdb::MemTableRepFactory> rocks_memtable_factory(size_t kept_bytes);

}  // namespace syntropy
