#include <algorithm>
#include <string>
#include <vector>

#include "server/migration/element_changes.h"
#include "storage/types/streams/stream_reader.h"

namespace syntropy {
namespace {

class StreamChanges {
 public:
  StreamChanges(Tick& tick, const StoredValue& value, const ChangedElements& changes,
                CommandWriter& out)
      : stream_(tick, value), key_(value.key), changes_(changes), out_(out) {}

  /// Whether commands can do it. They can't do all that a merge does.
  bool can_be_told() const {
    bool can = only_appends();
    each(StreamSection::kLate,
         [&](const StreamName&, const ChangedElement& late) { can &= !late.after; });
    each(StreamSection::kPending, [&](const StreamName& name, const ChangedElement& pending) {
      const bool has_entry = !pending.after || changes_.contains(entry_name(name.entry)) ||
                             !stream_.fields(name.entry).empty();
      can &= has_entry && stream_.length({name.entry.id, name.entry.id}) <= 1;
    });
    // Its elements may have come ahead of it.
    each(StreamSection::kGroup, [&](const StreamName& name, const ChangedElement& group) {
      can &= group.before || stream_.pending_count(name.group) +
                                     stream_.consumer_count(name.group) +
                                     stream_.late_count(name.group) ==
                                 0;
    });
    return can;
  }

  void write() {
    write_new_entries();
    write_groups();
    write_deliveries();
    write_removed_entries();
    const auto meta = changes_.find(kStreamMetaName);
    const bool is_plain_birth =
        meta != changes_.end() && !meta->second.before && counts_.added == counts_.length &&
        counts_.last_id == stream_.top_id() && counts_.max_deleted_id == EntryId{};
    if (meta == changes_.end() || is_plain_birth) return;
    out_.add({"XSETID", key_, counts_.last_id.text(), "ENTRIESADDED", std::to_string(counts_.added),
              "MAXDELETEDID", counts_.max_deleted_id.text()});
  }

 private:
  void each(StreamSection section,
            const std::function<void(const StreamName&, const ChangedElement&)>& visit) const {
    const auto first = static_cast<char>(section);
    for (auto at = changes_.lower_bound({&first, 1});
         at != changes_.end() && at->first.starts_with(first); ++at)
      visit(StreamName(at->first), at->second);
  }

  // Whether XADD takes the new entries, and XSETID the counts.
  bool only_appends() const {
    EntryId last_id = stream_.meta().last_id;  // at the replica
    bool is_new = false;
    each(StreamSection::kMeta, [&](const StreamName&, const ChangedElement& meta) {
      is_new = !meta.before;
      last_id = decode_stream_meta(meta.before.value_or(RowView{}).payload).last_id;
    });
    std::vector<EntryId> added;
    each(StreamSection::kEntry, [&](const StreamName& name, const ChangedElement& entry) {
      if (!entry.before) return added.push_back(name.entry.id);
      last_id = std::max(last_id, name.entry.id);
    });
    if (counts_.last_id < counts_.max_deleted_id) return false;
    if (added.empty()) return !is_new;
    return last_id < added.front() && stream_.length({added.front()}) == added.size() &&
           std::adjacent_find(added.begin(), added.end()) == added.end();
  }

  void write_new_entries() {
    std::vector<std::string_view> fields;
    each(StreamSection::kEntry, [&](const StreamName& name, const ChangedElement& entry) {
      if (entry.before) return;
      fields.clear();
      for_each_entry_field(entry.after->payload,
                           [&](std::string_view text) { fields.push_back(text); });
      out_.add({"XADD", key_, name.entry.id.text()}, fields);
    });
  }

  void write_groups() {
    each(StreamSection::kGroup, [&](const StreamName& name, const ChangedElement& group) {
      if (!group.after) return out_.add({"XGROUP", "DESTROY", key_, name.group});
      const StreamGroup state = decode_stream_group(group.after->payload);
      out_.add({"XGROUP", group.before ? "SETID" : "CREATE", key_, name.group, state.last_id.text(),
                "ENTRIESREAD", std::to_string(state.entries_read)});
    });
  }

  void write_deliveries() {
    const auto write_pending = [&](const StreamName& name, const ChangedElement& pending) {
      if (!stream_.group(name.group)) return;
      if (!pending.after) return out_.add({"XACK", key_, name.group, name.entry.id.text()});
      const StreamDelivery delivery = decode_delivery(pending.after->payload);
      out_.add({"XCLAIM", key_, name.group, delivery.consumer, "0", name.entry.id.text(), "TIME",
                std::to_string(delivery.time_ms), "RETRYCOUNT", std::to_string(delivery.count),
                "FORCE", "JUSTID"});
    };
    each(StreamSection::kLate, write_pending);
    each(StreamSection::kPending, write_pending);
    each(StreamSection::kConsumer, [&](const StreamName& name, const ChangedElement& consumer) {
      if ((consumer.before && consumer.after) || !stream_.group(name.group)) return;
      out_.add({"XGROUP", consumer.after ? "CREATECONSUMER" : "DELCONSUMER", key_, name.group,
                name.consumer});
    });
  }

  void write_removed_entries() {
    bool trims = false;
    each(StreamSection::kEntry, [&](const StreamName& name, const ChangedElement& entry) {
      if (entry.after) return;
      if (counts_.length != 0 && name.entry.id > counts_.first_id)
        return out_.extend("XDEL", key_, {name.entry.id.text()});
      trims = true;
    });
    if (trims) out_.add({"XTRIM", key_, "MAXLEN", std::to_string(counts_.length)});
  }

  const StreamReader stream_;
  const StreamCounts counts_ = stream_.counts();
  const std::string_view key_;
  const ChangedElements& changes_;
  CommandWriter& out_;
};

}  // namespace

bool write_stream_changes(Tick& tick, const StoredValue& stream, const ChangedElements& changes,
                          CommandWriter& out) {
  StreamChanges changed(tick, stream, changes, out);
  if (!changed.can_be_told()) return false;
  changed.write();
  return true;
}

}  // namespace syntropy
