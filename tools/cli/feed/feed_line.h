// FeedItem: an entry of a feed as a reader gets it, and its line of JSON. docs/feed.md lists the members.
//
// Thread safety: values and pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/request_writer.h"
#include "storage/base/entry_id.h"

namespace syntropy {

struct FeedItem {
  /// Stands for the stream's last entries, up to `last`, if those were removed. No later entry shows that
  /// gap yet. It has no fields and no line.
  static FeedItem removed_up_to(EntryId last) { return {last, last, {}, {}}; }

  /// Empty: the entry has no field of that name.
  std::string_view field(std::string_view name) const;

  EntryId id;
  EntryId previous;  // the id of the entry that was the last one when this one was added
  std::string version;
  std::vector<std::string> fields;  // names and values in turn
};

/// Unset: the text is not two numbers around a dash.
std::optional<EntryId> parse_full_entry_id(std::string_view text);
/// Of an element of XRANGE's reply. Unset: it is no entry of a feed.
std::optional<FeedItem> parse_feed_item(const RespReply& entry);

/// Sends a command that reads one key. The reply is nil if the key has another type.
using KeyReader = std::function<Result<RespReply>(const RespCommand&)>;
/// Puts the key's present values in the place of those that were too long for the entry. A value that is
/// gone by now stays marked, and so does the element of a list, which no command finds by its name.
/// Errors are those of `read`.
Status fill_long_values(const KeyReader& read, FeedItem* item);

/// With its newline. If a text of the entry is not UTF-8, all keys, names and values are in base64.
std::string feed_line(const FeedItem& item);
/// Says that the entries behind `after` were trimmed, up to the one before `next`.
std::string gap_line(EntryId after, const FeedItem& next, std::string_view node);
/// Says that the node's feed is not the one that the reader has read, but was made anew or restored.
std::string replaced_feed_line(std::string_view node);
/// Asks the reader to confirm the lines so far, which are from the feed of that id.
std::string checkpoint_line(std::string_view feed_id);

}  // namespace syntropy
