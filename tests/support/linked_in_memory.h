// Makes a store write and merge as a linked site does, for tests that exchange its rows by hand.
#pragma once

#include <string>

#include "storage/keyspace/keyspace.h"
#include "storage/row/sites/site_list.h"

namespace syntropy::testing {

/// The keyspace keeps its dead rows (KeyspaceOptions::is_site). No row is written, so the link ends with the keyspace. A later call may raise the
/// `watermark` of all slots.
inline void link_in_memory(Keyspace& keyspace, HlcStamp watermark = 0) {
  const auto note = [&](const std::string& row_key, const std::string& payload) {
    std::string row;
    encode_row({RowKind::kString, {1, 1}, 0, payload}, &row);
    keyspace.shared().site.note_row(row_key, row);
  };
  const SiteList list{.self = 1,
                      .sites = {{.id = 1, .name = "site", .standing = SiteStanding::kActive}}};
  note(site_marks_row_key(),
       encode_site_marks({SlotStamps(SiteMarks::kLoaded), SlotStamps(watermark)}));
  note(site_list_row_key(), encode_site_list(list));
}

}  // namespace syntropy::testing
