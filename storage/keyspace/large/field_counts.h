// FieldCounts: statistics of hashes whose fields expire (storage/keyspace/field_expiry.h). They are only
// in memory, and nothing but INFO depends on them.
//
//   1. A hash counts while it is a key and has a field with an expiry that isn't drained. One part record
//      stands for such a hash, its *counting record*: a large hash's summary, or a small hash's last
//      expiry record.
//   2. After a start, a census walks the part records in steps, and counts the counting records.
//   3. A commit compares each hash that it may change before and after. It moves the counts only for
//      counting records that the census has passed.
//
// So the counts are too low until the census has ended, and exact from then on.
//
// A follower compares nothing. It repeats the census while such hashes may change, and shows the last result.
//
// Thread safety: any thread. The keyspace's lock comes before the mutex.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

namespace syntropy {

class TickStore;
struct SharedState;

class FieldCounts {
 public:
  /// Of one database.
  struct Hashes {
    uint64_t expiring = 0;  // have a field that expires
    /// Those of `expiring` that DatabaseCounts::expiring has too, though the key has no expiry: small
    /// hashes of which all fields expire.
    uint64_t without_key_expiry = 0;
  };
  /// Since the start, or since reset_stats().
  struct Expired {
    uint64_t fields = 0;
    uint64_t emptied_keys = 0;  // drained as keys, but only because their last field has expired
  };
  /// A hash that counts.
  struct CountedHash {
    std::string record_key;  // of its counting record
    uint16_t db = 0;         // physical
    bool without_key_expiry = false;

    bool operator==(const CountedHash&) const = default;
  };
  /// What one commit does.
  struct Changes {
    std::vector<uint16_t> flushed;  // physical databases
    std::vector<CountedHash> removed;
    std::vector<CountedHash> added;
    Expired expired;
    bool needs_census = false;  // the commit changes hashes that it doesn't name
  };

  explicit FieldCounts(uint32_t databases);

  Hashes hashes(uint16_t physical_db) const;
  Expired expired() const;
  /// A command has removed fields by giving them a time that has passed.
  void note_expired(uint64_t fields);
  void reset_stats();

  /// Before a commit, once its KeyCounts are measured. `hashes`: the result of index_field_expiry().
  /// May read the disk.
  Changes measure(TickStore& store, std::vector<std::string> hashes) const;
  /// The commit is written, and still holds the keyspace's lock.
  void publish(const Changes& changes);
  /// The store has discarded all rows. The caller holds the keyspace's lock.
  void clear();
  /// Any hash may have changed. The caller holds the keyspace's lock.
  void count_again();
  /// A follower has replayed commits. `changes_expiry`: one has changed the expiry record of a field.
  void note_replay(bool changes_expiry);

  /// One step of the census; nothing once that has ended. Reads the disk, and takes the keyspace's lock.
  /// What can't be read is left out.
  void count_some(SharedState& shared);

 private:
  /// False: no hash of the database counts, so a commit need not look for one.
  bool may_have_hashes(uint16_t physical_db) const;
  void add_named_hashes(TickStore& store, std::vector<std::string>* hashes) const;
  // These two need `mutex_`.
  void add(const CountedHash& counted);
  void remove(const CountedHash& counted);

  mutable std::mutex mutex_;    // guards all below
  std::vector<Hashes> hashes_;  // by physical database
  std::vector<Hashes> shown_;   // by a follower, until its census has ended; empty: hashes_ are
  bool has_counted_ = false;    // hashes_ may have a count above 0
  bool is_outdated_ = false;    // a follower has to repeat the census
  Expired expired_;
  std::string counted_to_;  // the census has passed the part records below this key
};

}  // namespace syntropy
