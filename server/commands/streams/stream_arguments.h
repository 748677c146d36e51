// What the commands on streams share: ids as arguments, entries as replies.
//
// Functions that take a Call reply with the error themselves.
//
// Thread safety: as handlers.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "server/execution/command.h"
#include "storage/types/streams/stream.h"

namespace syntropy {

inline constexpr std::string_view kInvalidStreamId =
    "ERR Invalid stream ID specified as stream command argument";

/// "ms-sequence", or "ms" with the sequence given here.
std::optional<EntryId> parse_entry_id(std::string_view text, uint64_t sequence = 0);
std::optional<EntryId> id_argument(Call& call, std::string_view text, uint64_t sequence = 0);
std::optional<std::vector<EntryId>> id_arguments(Call& call,
                                                 std::span<const std::string_view> texts);
/// Each end is an id, "(id" to leave it out, "-" or "+".
std::optional<IdRange> id_range_arguments(Call& call, std::string_view first,
                                          std::string_view last);

/// The group at the key, or kWrongType or NOGROUP. `context` ends the latter.
std::optional<StreamGroup> find_group(Call& call, const StreamReader& stream, std::string_view key,
                                      std::string_view group, std::string_view context = {});
/// The error of XGROUP and XINFO, whose third and fourth arguments are key and group.
void reply_no_group(Call& call);
void reply_subcommand_syntax(Call& call);

/// KEEPREF, DELREF or ACKED; nullopt: it is none of them.
std::optional<StreamReferences> references_named(std::string_view word);

/// Whether a consumer is made, and counts as seen, by a request that gives it no entry. That is so
/// from Redis 7.2 on. A redis-server that this node follows names each consumer that it makes.
bool notes_attempts(const Call& call);
/// At the time of the command.
StreamConsumer consumer_of(const Call& call, std::string_view group, std::string_view name);
/// Stream::touch_consumer(), with its event.
void touch_consumer(Call& call, Stream& stream, std::string_view key,
                    const StreamConsumer& consumer, bool is_active = false);

void reply_id(ReplyWriter& reply, EntryId id);
/// Of an entry's array: its id and its fields, which are empty if it was deleted.
void reply_id_and_fields(ReplyWriter& reply, EntryId id, std::string_view fields);
/// Replies with each entry that it gets: its id and its fields.
StreamReader::EntryVisitor entry_replier(ReplyWriter& reply);
/// StreamReader::walk() as an array.
void reply_entries(ReplyWriter& reply, const StreamReader& stream, IdRange ids, uint64_t count,
                   bool backwards = false);

}  // namespace syntropy
