// FeedItem: an entry of a feed as a reader gets it, and its line of JSON. docs/feed.md lists the members.
//
// Thread safety: values and pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/resp/reply_reader.h"
#include "storage/base/entry_id.h"

namespace syntropy {

struct FeedItem {
  EntryId id;
  EntryId previous;  // the id of the entry that was the last one when this one was added
  std::string version;
  std::vector<std::string> fields;  // names and values in turn
};

/// Unset: the text is not two numbers around a dash.
std::optional<EntryId> parse_full_entry_id(std::string_view text);
/// Of an element of XRANGE's reply. Unset: it is no entry of a feed.
std::optional<FeedItem> parse_feed_item(const RespReply& entry);

/// With its newline. If a text of the entry is not UTF-8, all keys, names and values are in base64.
std::string feed_line(const FeedItem& item);
/// Says that the entries behind `after` were trimmed, up to the one before `next`.
std::string gap_line(EntryId after, const FeedItem& next, std::string_view node);

}  // namespace syntropy
