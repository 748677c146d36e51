// The checksum of RocksDB's log, CRC32C, computed with the processor's own instructions.
//
// Distributions build RocksDB for the oldest processors, so that it goes through tables byte by byte:
// 24 us for a block of the log of 32 KiB instead of 1 us, a seventh of the time of the thread that
// writes values of 1 KiB. A program that links syntropy_crc32c has RocksDB call this function instead
// of its own: the linker's --wrap, see CMakeLists.txt here. The values are the same.
//
// Thread safety: any thread.
#include <isa-l/crc.h>

#include <algorithm>
#include <climits>
#include <cstddef>
#include <cstdint>

namespace syntropy {

uint32_t extend_crc32c(uint32_t crc, const char* data,
                       size_t size) asm("__wrap__ZN7rocksdb6crc32c6ExtendEjPKcm");

// Of what `crc` is of, followed by `data`.
uint32_t extend_crc32c(uint32_t crc, const char* data, size_t size) {
  while (size > 0) {
    const size_t part = std::min<size_t>(size, INT_MAX);
    // It only reads, whatever its declaration says.
    auto* const bytes = reinterpret_cast<unsigned char*>(const_cast<char*>(data));
    crc = ~crc32_iscsi(bytes, static_cast<int>(part), ~crc);
    data += part;
    size -= part;
  }
  return crc;
}

}  // namespace syntropy
