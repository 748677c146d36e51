// RdbReader: reads a Redis dump (an RDB file, or the stream of a full synchronization) as it comes,
// and yields its keys.
//
//   file     = magic *opcode %xFF crc                versions below 5 have no crc
//   magic    = "REDIS" 4DIGIT / "VALKEY" 3DIGIT      the version: 1 to 14 / 80
//   opcode   = %xFA string string                    something about the file
//            / %xFB length length                    sizes of the database's tables
//            / %xFE length                           the database of what follows
//            / %xF5 string                           a library of functions
//            / %xF7 length length length module      what a module keeps beside keys
//            / %xF4 length length length             a slot, and the sizes of its tables
//            / %xF3 length *(4byte module)           what modules keep with the next key
//            / *expiry type string value             a key; the string is its name
//   expiry   = %xFD seconds:32bit / %xFC milliseconds:64bit      Unix time, little endian
//            / %xF8 length                           seconds since it was used
//            / %xF9 byte                             how often it was used
//   string, length, crc: as in server/protocol/rdb/rdb_string.h; the crc is of all before it, 0: not told
//
// Values of the types in server/protocol/rdb/rdb_value.h are yielded. A large collection comes in pieces of a
// few MiB, so memory doesn't grow with it. Values of other types are passed over, whatever their size,
// by their shapes (rdb_shapes.h).
//
// Thread safety: none.
// Source: files of Redis 6.2 to 8.8 and of Valkey 9.1 (tests/e2e/dumps).
#pragma once

#include <boost/crc.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/rdb/rdb_value.h"
#include "storage/base/status.h"

namespace syntropy {

class RdbReader {
 public:
  enum class Event : uint8_t {
    kMore,    // feed() it more
    kValue,   // a key with its value, or with a piece of it: entry()
    kScript,  // Redis 6 tells its replicas of its scripts: entry().value.text
    kOther,   // a key of another type, or what isn't a key: entry().type names it
    kEnd,     // the file is complete, and its checksum is right
  };

  struct Entry {
    uint32_t database = 0;
    std::string key;                       // empty for functions and what modules keep
    ValueContent value;                    // of kValue
    std::optional<int64_t> expires_at_ms;  // Unix time
    std::string type;                      // "string", "list", "functions"
    std::string module;                    // kOther: the name of the module's type, if it has one
    /// False: earlier pieces of the value came just before. Of a stream, the last piece has the groups
    /// and the counts. If an element is too large, kOther comes in the place of the remaining pieces.
    bool is_first = true;
    bool is_last = true;                   // false: more pieces follow
    std::optional<std::string> library;    // kOther of the type "functions": its code

    /// For people: '"cart" in database 3 (array)'.
    std::string description() const;
  };

  static constexpr uint64_t kPieceBytes = uint64_t{8} << 20;

  /// A key above `most_bytes` is refused. A value with a string or an element above it is passed over,
  /// and its type says so. `piece_bytes`: about the memory that a piece takes when it is unpacked.
  explicit RdbReader(uint64_t most_bytes, uint64_t piece_bytes = kPieceBytes)
      : most_bytes_(most_bytes), piece_bytes_(piece_bytes) {}

  void feed(std::string_view bytes) { buffer_.append(bytes); }
  /// kCorruption, naming the byte of the file, when it isn't one, or damaged, or has a value whose
  /// size nobody can tell; kInvalidArgument when a newer server wrote it, or one that was taking over
  /// slots, whose keys may not be whole.
  Result<Event> next();
  /// Of the event that next() gave last.
  const Entry& entry() const { return entry_; }

  /// The database in which a replica's stream of commands goes on behind the dump (`repl-stream-db`).
  uint32_t stream_database() const { return stream_database_; }
  /// Whether the file says that it is the beginning of an AOF.
  bool is_aof_preamble() const { return is_aof_preamble_; }

  /// Bytes of the file that were read.
  uint64_t position() const { return position_; }
  /// Bytes that came behind the end of the file.
  std::string_view rest() const { return std::string_view(buffer_).substr(at_); }

 private:
  enum class State : uint8_t {
    kMagic,
    kOpcode,
    kAuxName,
    kAuxValue,
    kKey,
    kValue,
    kPass,
    kChecksum,
    kEnd
  };
  // A shape, or a part of it, that is passed over so many times: see rdb_shapes.h.
  struct Pass {
    std::string_view shape;
    size_t at = 0;
    uint64_t times = 1;
    bool can_be_cut = false;  // these are the elements or nodes with which a value begins
  };
  // What is known of a string before its bytes.
  struct Head {
    size_t bytes = 0;   // of the head itself
    uint64_t body = 0;  // bytes that follow
    uint64_t plain = 0;  // bytes when it is unpacked
  };
  // What is passed over, if it is wanted after all.
  struct Kept {
    std::string bytes;
    uint64_t weight = 0;  // about the bytes of memory that it takes when it is unpacked
    // Of a value that begins with a list of elements or nodes, at which it can be cut:
    std::optional<std::string> front;  // what stands before their number, which isn't in `bytes`
    uint64_t items = 0;                // whole ones in `bytes`
  };

  std::string_view available() const { return std::string_view(buffer_).substr(at_); }
  void consume(size_t bytes);
  Status damaged(const std::string& what) const;

  // Each false when more bytes are needed; an error is in failure_.
  bool peek_length(std::string_view bytes, size_t* size, uint64_t* length);
  bool peek_string(std::string_view bytes, Head* head);
  bool take_length(uint64_t* length);
  bool take_string(std::string* out);
  bool take_fixed(size_t width, uint64_t* value);
  bool take_magic();
  bool take_opcode();
  bool take_aux_name();
  bool take_aux_value();
  bool take_key();
  bool take_value();
  bool take_checksum();
  bool pass();
  bool pass_string();
  bool pass_list();
  void end_item();
  void end_pass();
  void begin_module(uint64_t id);
  bool pass_module();
  bool pass_array();
  bool pass_array_element();
  void yield_kept(bool is_last);
  void give_up_keeping(const std::string& why);
  void pass_over(std::string_view shape, std::string_view name);

  const uint64_t most_bytes_;
  const uint64_t piece_bytes_;
  std::string buffer_;
  size_t at_ = 0;  // in the buffer
  uint64_t position_ = 0;
  boost::crc_optimal<64, 0xAD93D23594C935A9, 0, 0, true, true> crc_;
  Status failure_;

  State state_ = State::kMagic;
  unsigned version_ = 0;
  bool valkey_ = false;
  uint8_t type_ = 0;
  uint64_t skip_ = 0;  // bytes to be passed over before anything else
  std::vector<Pass> passes_;
  std::optional<Kept> kept_;
  bool has_yielded_piece_ = false;  // of the key at hand
  std::string aux_name_;
  uint32_t stream_database_ = 0;
  bool is_aof_preamble_ = false;
  std::optional<Event> event_;
  uint32_t database_ = 0;
  std::optional<int64_t> expires_at_ms_;  // of the next key
  Entry entry_;
};

}  // namespace syntropy
