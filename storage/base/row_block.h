// RowBlock: a row or a local record in memory. A tick makes it, and then the row cache and the engine
// share it.
//
// The rule for readers: a block's value never changes while a reader holds a reference to it. A commit
// changes a block in place only if it is_private(), and otherwise puts a new block in its stead. So a
// reader takes no lock, and a commit waits for no reader.
//
// A *partial* block stands for a long value that differs from another block's by a few splices. It
// holds only these and the value's first bytes, and lives within one tick.
//
// A *ghost* stands for a stored string that a tick replaces without reading it
// (storage/keyspace/cache/ghost_rows.h). Its value is a string with that row's expiry and a payload that
// means nothing. It lives within one tick too.
//
// Thread safety: a committed block may be read, and its references copied, from any thread. Functions
// that need more say so.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cassert>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/base/row_digest.h"
#include "storage/base/splice.h"

namespace syntropy {

class RowRef;

/// An encoded row with its encoded key, counted by reference, in one allocation.
class RowBlock {
 public:
  /// A shorter value is copied and hashed more quickly than its splices are kept.
  static constexpr size_t kMinPartialBytes = 2048;
  /// A partial block holds so many of its value's first bytes. They tell the row's life (life.h).
  static constexpr size_t kLeadingBytes = 64;

  static RowRef make(uint64_t hash, std::string_view key, std::string_view value);
  /// The same with a value of so many bytes, which the caller writes to draft().
  static RowRef make_draft(uint64_t hash, std::string_view key, size_t value_bytes);
  /// A block of this key, with this value after the splices.
  RowRef make_spliced(Splices splices) const;
  /// The same as a partial block, which copies the added bytes. This block must outlive it.
  RowRef make_partial(Splices splices) const;

  /// What a ghost knows of its row's value.
  struct Original {
    RowDigest digest;
    size_t value_bytes = 0;  // at least half of the true number
  };
  /// `header`: an encoded string without a payload.
  static RowRef make_ghost(uint64_t hash, std::string_view key, std::string_view header,
                           const Original& original);

  uint64_t hash() const { return hash_; }
  std::string_view key() const { return {bytes(), key_bytes_}; }
  size_t value_bytes() const { return value_bytes_; }
  /// The block must not be partial.
  std::string_view value() const {
    assert(!is_partial());
    return {draft(), value_bytes_};
  }
  /// The value; of a partial block only its first kLeadingBytes.
  std::string_view leading_bytes() const {
    return {draft(), is_partial() ? std::min<size_t>(value_bytes_, kLeadingBytes) : value_bytes_};
  }
  /// The bytes of the value. For the tick that has made the block, until anybody else sees the block
  /// or its digest.
  char* draft() const { return const_cast<char*>(bytes()) + key_bytes_; }
  /// Asks the processor for the first bytes, all at once: for who will jump around in them.
  void prefetch() const {
    const size_t end = std::min<size_t>(key_bytes_ + value_bytes_, 1024);
    for (size_t at = 64; at < end; at += 64) prefetch_line(bytes() + at);
  }
  /// The same for what a long row keeps beside its value: the digest, the memo and the tag.
  void prefetch_trailer() const { prefetch_line(at(footprint() - sizeof(Trailer))); }
  /// What it takes of the heap: allocators round sizes up.
  size_t footprint() const {
    return is_partial() ? partial().footprint : footprint_of(key_bytes_, value_bytes_);
  }

  bool is_partial() const { return has(kPartial); }
  // Of a partial block.
  Splices splices() const { return partial().splices; }
  const RowBlock* spliced_block() const { return partial().base; }
  RowRef make_whole() const;

  bool is_ghost() const { return has(kGhost); }
  /// Of a ghost.
  Original original() const;

  // --- what is derived from the value --------------------------------------------------------------

  /// A long row keeps it once it was asked for: to go through all of the row again, when it is
  /// replaced, would take as long as to write the new one. For one thread at a time: who holds the
  /// keyspace's lock exclusively. A ghost gives its original's.
  RowDigest digest() const;
  /// Whether somebody has found that the payload is well-formed.
  bool was_checked() const { return has(kChecked); }
  void note_checked() const { set(kChecked, true); }
  /// A number that readers compute from the value, such as a HyperLogLog's estimate. nullopt: nobody
  /// has stored it since the value changed. A short value keeps none. The memo of a partial block is
  /// of the whole value, and goes with it into the block that takes that value.
  std::optional<uint64_t> memo() const;
  /// nullopt changes nothing.
  void set_memo(std::optional<uint64_t> number) const;

  // --- for the trees -------------------------------------------------------------------------------

  /// A number that stays with the block over changes in place. 0: none, as in a short or partial block.
  /// For who holds the keyspace's lock exclusively.
  uint64_t tag() const;
  /// The block is not partial, and has at least kMinPartialBytes.
  void set_tag(uint64_t tag) const;

  // --- for the row cache ---------------------------------------------------------------------------

  /// row_cache.h says what moves it on.
  enum class Cached : uint8_t { kNo, kShown, kHidden, kHiddenByKey };
  Cached cached() const { return cached_.load(); }
  void set_cached(Cached to) const { cached_.store(to, std::memory_order_release); }
  /// False, and no change, unless the block was kShown.
  bool leave_shown(Cached to) const {
    Cached from = Cached::kShown;
    return cached_.compare_exchange_strong(from, to);
  }
  /// A reference for a reader. Empty unless the block is kShown.
  RowRef share_if_shown();

  // --- for the engine's writer ---------------------------------------------------------------------

  /// The commit that has last written the block, and the key's number in that commit's segment of the
  /// log. The sequence is 0 if the block is a copy from a table, or has been replaced.
  uint64_t log_sequence() const { return uint64_t{log_sequence_high_} << 32 | log_sequence_low_; }
  uint32_t log_number() const { return log_number_; }
  void set_log_place(uint64_t sequence, uint32_t number) const;

  /// Whether `other` needs as much memory as this block, so that this block can take its value.
  bool fits(const RowBlock& other) const {
    return footprint() == footprint_of(key_bytes_, other.value_bytes_);
  }
  /// Whether only the engine, the row cache and one tick hold the block, and the cache hides it. The
  /// caller knows that those three hold it, and keeps the engine's readers away.
  bool is_private() const { return cached() == Cached::kHidden && refs_.load() == 3; }
  bool has_one_reference() const { return refs_.load() == 1; }
  /// Takes the value of `other`, which fits and which nobody else holds. Unless `other` is partial, it
  /// gets this block's old value. This block must be private.
  void take_value_of(const RowBlock& other) const;

 private:
  friend class RowRef;

  // A flag that two threads set at once may be lost. Then its work is done again.
  enum Flag : uint8_t {
    kPartial = 1,
    kChecked = 2,
    kHasDigest = 4,
    kHasMemo = 8,
    kHasTag = 16,
    kGhost = 32,
  };
  // At the end of the memory of a block with a long value. The flags say which fields are set.
  struct Trailer {
    RowDigest digest;
    uint64_t memo;
    uint64_t tag;
  };
  // Behind the leading bytes of a partial block. Its splices and their added bytes follow.
  struct Partial {
    const RowBlock* base;
    Splices splices;
    size_t footprint;
    mutable uint64_t memo;
  };
  // From here on XXH3 takes several times as long to begin.
  static constexpr size_t kLongValue = 241;

  RowBlock(uint64_t hash, size_t key_bytes, size_t value_bytes)
      : hash_(hash),
        key_bytes_(static_cast<uint32_t>(key_bytes)),
        value_bytes_(static_cast<uint32_t>(value_bytes)) {}

  static constexpr size_t round_up(size_t bytes, size_t step) {
    return (bytes + step - 1) & ~(step - 1);
  }
  static constexpr size_t footprint_of(size_t key_bytes, size_t value_bytes) {
    const size_t bytes = sizeof(RowBlock) + key_bytes + value_bytes +
                         (value_bytes >= kLongValue ? sizeof(Trailer) : 0);
    return round_up(bytes, std::max<size_t>(16, std::bit_floor(bytes - 1) / 4));
  }
  static constexpr size_t partial_offset(size_t key_bytes) {
    return round_up(sizeof(RowBlock) + key_bytes + kLeadingBytes, alignof(Partial));
  }

  const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }
  char* at(size_t offset) const {
    return const_cast<char*>(reinterpret_cast<const char*>(this)) + offset;
  }
  const Partial& partial() const {
    assert(is_partial());
    return *reinterpret_cast<const Partial*>(at(partial_offset(key_bytes_)));
  }
  Trailer* trailer() const;
  std::atomic_ref<uint64_t> memo_place() const;
  std::optional<RowDigest> kept_digest() const;
  void set_value_bytes(size_t value_bytes, std::optional<RowDigest> digest) const;
  bool has(Flag flag) const { return (flags_.load(std::memory_order_acquire) & flag) != 0; }
  void set(Flag flag, bool on) const {
    const uint8_t flags = flags_.load(std::memory_order_acquire);
    flags_.store(static_cast<uint8_t>(on ? flags | flag : flags & ~flag),
                 std::memory_order_release);
  }

  const uint64_t hash_;
  const uint32_t key_bytes_;
  mutable uint32_t value_bytes_;
  std::atomic<uint32_t> refs_{1};
  mutable uint32_t log_number_ = 0;
  mutable uint32_t log_sequence_low_ = 0;
  mutable uint16_t log_sequence_high_ = 0;
  mutable std::atomic<uint8_t> flags_{0};
  mutable std::atomic<Cached> cached_{Cached::kNo};
};

/// Owns one reference to a RowBlock, or none.
class RowRef {
 public:
  RowRef() = default;
  explicit RowRef(RowBlock* block) : block_(block) { retain(); }
  RowRef(const RowRef& other) : block_(other.block_) { retain(); }
  RowRef(RowRef&& other) noexcept : block_(std::exchange(other.block_, nullptr)) {}
  RowRef& operator=(RowRef other) noexcept {
    std::swap(block_, other.block_);
    return *this;
  }
  ~RowRef() { release(); }

  explicit operator bool() const { return block_ != nullptr; }
  const RowBlock* operator->() const { return block_; }
  const RowBlock* get() const { return block_; }

  /// Gives the reference away, to be taken back by adopt().
  RowBlock* detach() { return std::exchange(block_, nullptr); }
  static RowRef adopt(RowBlock* block) {
    RowRef row;
    row.block_ = block;
    return row;
  }

 private:
  void retain() {
    if (block_ != nullptr) block_->refs_.fetch_add(1, std::memory_order_relaxed);
  }
  void release() {
    if (block_ != nullptr && block_->refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) destroy();
  }
  void destroy();

  RowBlock* block_ = nullptr;
};

// The reference comes first, and a commit hides first. So either the reader sees that the block is
// hidden, or is_private() sees the reference.
inline RowRef RowBlock::share_if_shown() {
  refs_.fetch_add(1);
  RowRef row = RowRef::adopt(this);
  return cached() == Cached::kShown ? std::move(row) : RowRef();
}

}  // namespace syntropy
