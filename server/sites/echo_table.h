// EchoTable: which rows of the log have come from which site, so that they are not sent back.
//
// A row is named by its record's offset and by its hash as it was received. If a merge has stored other
// bytes, these have another hash, and go to all peers. The table reaches as far as the backlog. Without an entry, a row is
// sent once too often, and changes nothing.
//
// Thread safety: any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "storage/row/sites/site_list.h"
#include "storage/row/version.h"

namespace syntropy {

class EchoTable {
 public:
  struct Entry {
    uint64_t offset = 0;  // where the record begins
    SiteId origin = 0;
    WriterId origin_writer = 0;      // of the primary that has sent the rows
    bool is_sent_by_origin = false;  // to all core sites
    std::vector<uint64_t> hashes;    // hash_of_row(); ascending

    /// Whether the record's rows with those hashes are of no use to that primary of the peer. It may
    /// lack what another primary of its site has sent, and would then have no base for later deltas.
    bool spares(const Site& peer, WriterId primary) const {
      return peer.id == origin ? primary == origin_writer : is_sent_by_origin && !peer.is_edge();
    }
    bool has(uint64_t hash) const { return std::ranges::binary_search(hashes, hash); }
  };

  using Entries = std::deque<std::shared_ptr<const Entry>>;  // ascending by offset

  /// Before the commit, under the keyspace's lock. Forgets the records before `backlog_begin`.
  void add(Entry entry, uint64_t backlog_begin) {
    std::ranges::sort(entry.hashes);
    const std::lock_guard lock(mutex_);
    while (!entries_.empty() && entries_.back()->offset >= entry.offset) entries_.pop_back();
    while (!entries_.empty() && entries_.front()->offset < backlog_begin) entries_.pop_front();
    entries_.push_back(std::make_shared<Entry>(std::move(entry)));
  }

  /// Null: the record at that offset is no merge.
  std::shared_ptr<const Entry> find(uint64_t offset) const {
    const std::lock_guard lock(mutex_);
    const auto at = first_from(offset);
    return at != entries_.end() && (*at)->offset == offset ? *at : nullptr;
  }

  Entries between(uint64_t begin, uint64_t end) const {
    const std::lock_guard lock(mutex_);
    return {first_from(begin), first_from(end)};
  }

 private:
  Entries::const_iterator first_from(uint64_t offset) const {
    return std::ranges::lower_bound(entries_, offset, {},
                                    [](const auto& entry) { return entry->offset; });
  }

  mutable std::mutex mutex_;
  Entries entries_;
};

}  // namespace syntropy
