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
// The memory of a block with a long value begins with what is derived from that value, so that the
// processor can fetch all of it together with the key:
//
//   memo | Annex | RowBlock | key | gap | value | spare bytes
//
// A new block has no gap. A change in place may slide a long value within the block, so that a push or a
// pop at the front of a list moves only the bytes before it. When such a value reaches an end of its
// block, it moves to the middle. It gets a larger block if that would leave it little room. So the cost
// of a queue follows its elements, and not its length.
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
#include "storage/base/splices/splice.h"

namespace syntropy {

class RowRef;

/// What a new block gets as its RowBlock::memo(). Bytes that exceed the room are left out altogether.
struct NewMemo {
  std::string_view bytes;
  size_t room = 0;
};

/// An encoded row with its encoded key, counted by reference, in one allocation.
class RowBlock {
 public:
  /// A shorter value is copied and hashed more quickly than its splices are kept.
  static constexpr size_t kMinPartialBytes = 2048;
  /// A partial block holds so many of its value's first bytes. They tell the row's life (life.h).
  static constexpr size_t kLeadingBytes = 64;
  /// A shorter value keeps neither its digest nor a memo. From here on XXH3 takes several times as long
  /// to begin.
  static constexpr size_t kMinAnnexedBytes = 241;
  static constexpr size_t kMaxMemoBytes = size_t{8} << 10;
  /// In a smaller block the value stays behind its key, and the processor fetches both at once.
  static constexpr size_t kMinSlidingFootprint = size_t{8} << 10;
  static constexpr size_t kAlignment = 16;

  /// `memo_room`, here and below: the new block's memo may take at least so many bytes, unless its value
  /// is short. At most kMaxMemoBytes.
  static RowRef make(uint64_t hash, std::string_view key, std::string_view value,
                     size_t memo_room = 0);
  /// The same with a value of so many bytes, which the caller writes to draft().
  static RowRef make_draft(uint64_t hash, std::string_view key, size_t value_bytes,
                           size_t memo_room = 0);
  /// A block of this key, with this value after the splices.
  RowRef make_spliced(Splices splices, NewMemo memo = {}) const;
  /// The same as a partial block, which copies the added bytes. It copies the memo too, unless that is
  /// the beginning of this block's own. This block must outlive it.
  RowRef make_partial(Splices splices, const NewMemo& memo = {}) const;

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
  [[gnu::always_inline]] std::string_view value() const {
    assert(!is_partial());
    return {draft(), value_bytes_};
  }
  /// The value; of a partial block only its first kLeadingBytes.
  std::string_view leading_bytes() const {
    return {draft(), is_partial() ? std::min<size_t>(value_bytes_, kLeadingBytes) : value_bytes_};
  }
  /// The bytes of the value. For the tick that has made the block, until anybody else sees the block
  /// or its digest.
  char* draft() const { return const_cast<char*>(bytes()) + key_bytes_ + gap(); }
  /// Asks the processor for the first bytes, all at once: for who will jump around in them.
  void prefetch() const {
    const char* const first = bytes() + gap();
    const size_t end = std::min<size_t>(key_bytes_ + value_bytes_, 1024);
    for (size_t at = 64; at < end; at += 64) prefetch_line(first + at);
  }
  /// What it takes of the heap: allocators round sizes up.
  size_t footprint() const {
    if (is_partial()) return partial().footprint;
    return has(kSlides) ? footprint_of_class(annex().size_class)
                        : footprint_of(front_bytes() + key_bytes_ + value_bytes_);
  }
  /// The part of the footprint that lies before the block's address.
  size_t front_bytes() const { return has_annex() ? sizeof(Annex) + annex().memo_room : 0; }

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
  /// Bytes that readers compute from the value (storage/keyspace/memo/row_memo.h). Empty: nobody has stored
  /// any since the value changed. The view is valid as long as the value is. The memo of a partial block
  /// is of the whole value, and goes with it into the block that takes that value.
  std::string_view memo() const {
    if (!has_annex()) return is_partial() ? partial().memo.bytes : std::string_view();
    return {memory(), annex().memo_bytes.load(std::memory_order_acquire) & kMemoSizeMask};
  }
  size_t memo_room() const {
    if (!has_annex()) return is_partial() ? partial().memo.room : 0;
    return annex().memo_room;
  }
  /// Appends to a memo of `known_bytes`. Nothing happens if the memo has another size, if another thread
  /// is appending, or if the room is too small. The block must not be partial.
  void extend_memo(size_t known_bytes, std::string_view added) const;
  /// Notes that a reader has gone through all of the value, and returns how many have since it changed.
  /// The count stops at 255, and is 0 in a short value. Readers at the same moment may count as one.
  uint8_t count_scan() const;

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

  /// Whether `other` needs about as much memory as this block, so that this block can take its value.
  /// If `other` is partial, this is its spliced_block().
  bool fits(const RowBlock& other) const {
    if (front_bytes() != front_bytes_of(other.value_bytes_, other.memo_room())) return false;
    if (!has(kSlides))
      return footprint() == footprint_of(front_bytes() + key_bytes_ + other.value_bytes_);
    return other.is_partial() ? has_room_for(other) : footprint() == other.footprint();
  }
  /// Whether the row cache hides the block, and only that cache, one tick and maybe the engine hold it.
  /// The caller knows whether the engine does, and keeps the engine's readers away.
  bool is_private(bool is_in_engine) const {
    return cached() == Cached::kHidden && refs_.load() == (is_in_engine ? 3U : 2U);
  }
  bool has_one_reference() const { return refs_.load() == 1; }
  /// Takes the value of `other`, which fits and which nobody else holds. Unless `other` is partial, it
  /// gets this block's old value. This block must be private, or have only the caller's reference.
  void take_value_of(const RowBlock& other) const;
  /// About how many bytes a block moves or copies for splices that shift some of its `value_bytes`.
  /// It is the mean of many such changes, and errs on the high side for those of a queue.
  static size_t moved_bytes(size_t value_bytes, Splices splices);

 private:
  friend class RowRef;

  // A flag that two threads set at once may be lost. Then its work is done again.
  enum Flag : uint8_t {
    kPartial = 1,
    kChecked = 2,
    kHasDigest = 4,
    kGhost = 16,
    kHasGap = 32,  // changes only with the value
    kSlides = 64,  // the block has an annex and kMinSlidingFootprint; never changes
  };
  struct alignas(kAlignment) Annex {
    RowDigest digest;  // with kHasDigest
    uint16_t memo_room = 0;
    std::atomic<uint16_t> memo_bytes{0};  // with kMemoGrows while a thread appends
    uint16_t gap = 0;                     // with kHasGap
    std::atomic<uint8_t> scans{0};
    uint8_t size_class = 0;  // of the footprint, with kSlides
  };
  static constexpr size_t kMemoGrows = 0x8000;
  static constexpr size_t kMemoSizeMask = kMemoGrows - 1;
  // Behind the leading bytes of a partial block. Its splices, their added bytes and its memo follow.
  struct Partial {
    const RowBlock* base;
    Splices splices;
    ptrdiff_t slide;  // slide_for() the splices in `base`
    size_t footprint;
    NewMemo memo;
  };

  RowBlock(uint64_t hash, size_t key_bytes, size_t value_bytes)
      : hash_(hash),
        key_bytes_(static_cast<uint32_t>(key_bytes)),
        value_bytes_(static_cast<uint32_t>(value_bytes)) {}

  static constexpr size_t round_up(size_t bytes, size_t step) {
    return (bytes + step - 1) & ~(step - 1);
  }
  // A memo gets whole lines of the processor's cache, so that a growing one seldom needs a new block.
  static constexpr size_t front_bytes_of(size_t value_bytes, size_t memo_room) {
    const size_t step = memo_room <= kAlignment ? kAlignment : kCacheLineBytes;
    return value_bytes < kMinAnnexedBytes ? 0 : sizeof(Annex) + round_up(memo_room, step);
  }
  static RowBlock* make_in(size_t footprint, size_t front_bytes, uint64_t hash,
                           std::string_view key, size_t value_bytes);
  // `other_bytes`: all but the RowBlock itself.
  static constexpr size_t footprint_of(size_t other_bytes) {
    const size_t bytes = sizeof(RowBlock) + other_bytes;
    return round_up(bytes, std::max<size_t>(16, std::bit_floor(bytes - 1) / 4));
  }
  // There are four classes from one power of two to the next.
  static constexpr size_t footprint_of_class(size_t size_class) {
    return (4 + size_class % 4) << (size_class / 4);
  }
  static constexpr uint8_t class_of_footprint(size_t footprint) {
    const size_t shift = std::bit_width(footprint) - 3;
    return static_cast<uint8_t>(4 * shift + (footprint >> shift) - 4);
  }
  static RowRef make_roomy(uint64_t hash, std::string_view key, size_t value_bytes,
                           size_t memo_room, size_t spare_bytes);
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
  char* memory() const { return at(0) - front_bytes(); }
  bool has_annex() const { return value_bytes_ >= kMinAnnexedBytes && !is_partial(); }
  Annex& annex() const { return *reinterpret_cast<Annex*>(at(0) - sizeof(Annex)); }
  size_t gap() const { return has(kHasGap) ? annex().gap : 0; }
  size_t value_room() const { return footprint() - front_bytes() - sizeof(RowBlock) - key_bytes_; }
  ptrdiff_t slide_for(Splices splices) const {
    return has(kSlides) ? cheapest_slide(value_bytes_, splices) : 0;
  }
  size_t spare_wanted(Splices splices, ptrdiff_t slide, size_t new_bytes) const;
  bool has_room_for(const RowBlock& other) const;
  size_t gap_after(ptrdiff_t slide, size_t new_bytes) const;
  void splice_value(Splices splices, size_t new_gap) const;
  void set_memo(std::string_view memo) const;
  void write_memo(size_t offset, std::string_view bytes) const;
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
  [[gnu::always_inline]] ~RowRef() { release(); }

  void swap(RowRef& other) noexcept { std::swap(block_, other.block_); }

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
  [[gnu::always_inline]] void release() {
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
