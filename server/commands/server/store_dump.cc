#include "server/commands/server/store_dump.h"

#include <optional>
#include <utility>

#include "server/commands/common/values.h"
#include "server/protocol/rdb/rdb_json.h"
#include "server/protocol/rdb/rdb_stream.h"
#include "server/protocol/rdb/rdb_string.h"
#include "server/protocol/rdb/rdb_writer.h"
#include "storage/base/clock.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/row/local_keys.h"
#include "storage/types/streams/stream_reader.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

Status dump_not_taken() { return Status::unavailable("the client stopped reading"); }

// Writes keys, and hands the bytes on whenever there are enough.
class KeyDumper {
 public:
  KeyDumper(Tick& tick, RdbWriter& dump, RdbDialect dialect, const StoreDump::Sink& sink)
      : tick_(tick), dump_(dump), dialect_(dialect), sink_(sink) {}

  const Status& status() const { return status_; }

  void put(uint16_t database, const StoredValue& value) {
    database_ = database;
    const ValueType type = type_of(value.row.kind);
    switch (type.shape) {
      case ValueShape::kString:
        type.export_elements(tick_, value, [&](const ExportedElement& string) {
          dump_.put(database, value.key, string.value, expiry_of(value));
          return true;
        });
        break;
      case ValueShape::kJson:
        warn_once_of_documents();
        type.export_elements(tick_, value, [&](const ExportedElement& document) {
          append_rdb_json(dump_.begin(database, expiry_of(value), kRdbModuleValue, value.key),
                          document.value);
          return true;
        });
        break;
      case ValueShape::kStream:
        put_stream(type, value);
        break;
      case ValueShape::kHash:
      case ValueShape::kSet:
      case ValueShape::kList:
      case ValueShape::kSortedSet:
        put_elements(type, value);
    }
    hand_on();
  }

 private:
  static std::optional<uint64_t> expiry_of(const StoredValue& value) {
    const uint64_t expires_at_ms = key_expiry(value.row);
    return expires_at_ms == 0 ? std::nullopt : std::optional(expires_at_ms);
  }

  bool hand_on() {
    constexpr size_t kChunkBytes = size_t{64} << 10;
    if (status_.ok() && dump_.size() >= kChunkBytes && !sink_(dump_.take()))
      status_ = dump_not_taken();
    return status_.ok();
  }

  // The number of the elements, and their first expiry, stand before them.
  void put_elements(const ValueType& type, const StoredValue& value) {
    uint64_t count = 0;
    uint64_t first_expiry_ms = 0;
    if (is_ordered(value.row.kind)) {
      count = OrderedReader(tick_, value).size();
    } else {
      type.export_elements(tick_, value, [&](const ExportedElement& element) {
        ++count;
        const uint64_t expiry = element.expires_at_ms;
        if (expiry != 0 && (first_expiry_ms == 0 || expiry < first_expiry_ms))
          first_expiry_ms = expiry;
        return true;
      });
    }
    if (count == 0) return;
    const RdbElementWriter writer(type.shape, first_expiry_ms, dialect_);
    std::string* const out = dump_.begin(database_, expiry_of(value), writer.rdb_type(), value.key);
    writer.begin(out, count);
    type.export_elements(tick_, value, [&](const ExportedElement& element) {
      writer.add(out, element.copy());
      --count;
      return hand_on();
    });
    if (status_.ok() && count != 0)
      status_ = Status::corruption("a collection miscounts its elements: run 'syntropy verify'");
  }

  // Returns the number of nodes. `out` as in RdbStreamNodes.
  uint64_t put_nodes(const ValueType& type, const StoredValue& value, std::string* out) {
    RdbStreamNodes nodes(out);
    type.export_elements(tick_, value, [&](const ExportedElement& entry) {
      if (!hand_on()) return false;
      StreamContent::Entry copy{entry.id, {}};
      for_each_entry_field(entry.value,
                           [&](std::string_view text) { copy.fields.emplace_back(text); });
      nodes.add(std::move(copy));
      return true;
    });
    return nodes.finish();
  }

  void put_stream(const ValueType& type, const StoredValue& value) {
    std::string* const out = dump_.begin(database_, expiry_of(value), kRdbStream, value.key);
    append_rdb_length(out, put_nodes(type, value, nullptr));
    put_nodes(type, value, out);
    const StreamReader stream(tick_, value);
    const StreamCounts counts = stream.counts();
    append_rdb_stream_tail(out, stream.counts_and_groups(), counts.length, counts.first_id);
  }

  Tick& tick_;
  RdbWriter& dump_;
  const RdbDialect dialect_;
  const StoreDump::Sink& sink_;
  uint16_t database_ = 0;  // logical, of the key at hand
  Status status_;
};

}  // namespace

StoreDump::StoreDump(const ServerContext& server, uint64_t now_ms,
                     const std::function<void()>& at_that_moment)
    : server_(server),
      now_ms_(now_ms),
      written_s_(server.clock.wall_ms() / 1000),
      logical_(server.keyspace.databases()) {
  Keyspace& keyspace = server.keyspace;
  Result<FrozenRows> rows = freeze_whole_values(keyspace, [&] {
    if (at_that_moment) at_that_moment();
    for (uint32_t db = 0; db < keyspace.databases(); ++db)
      logical_[keyspace.physical_database(static_cast<uint16_t>(db))] = static_cast<uint16_t>(db);
  });
  status_ = rows.status();
  if (rows.ok()) rows_ = *std::move(rows);
}

Status StoreDump::for_each_key(Tick& tick,
                               const std::function<bool(const StoredValue&)>& visit) const {
  const auto row = server_.engine.iterate({}, std::string(kRowKeysEnd), rows_.snapshot.get());
  for (row->seek({}); row->valid(); row->next()) {
    const Result<RowKeyView> key = decode_row_key(row->key());
    const Result<RowView> value = decode_row(row->value());
    if (!key.ok() || !value.ok())
      return Status::corruption("a row can't be read: 'syntropy verify' tells which");
    if (!rows_.coverage.is_live(*key, *value, row->key(), now_ms_)) continue;
    if (Status checked = check_row(*key, *value); !checked.ok()) return checked;
    tick.next_in_command();
    const bool goes_on = visit({key->db, key->key, *value});
    if (!goes_on || !tick.error().ok()) return tick.error();
  }
  return row->status();
}

Result<StoreDump::ExpiringFields> StoreDump::expiring_fields(
    uint64_t max_bytes, const std::function<bool()>& goes_on) const {
  constexpr uint64_t kCommandBytes = 96;  // beside the key and the field
  if (!status_.ok()) return status_;
  Tick tick(server_.keyspace);
  tick.read_from(*rows_.snapshot, now_ms_);
  ExpiringFields found;
  uint64_t bytes = 0;
  bool is_wanted = true;
  const Status read = for_each_key(tick, [&](const StoredValue& value) {
    const uint64_t before = bytes;
    if (kind_entry(value.row.kind).elements_expire) {
      CollectionReader(tick, value).for_each([&](std::string_view name, const RowView& field) {
        if (field.expires_at_ms != 0) bytes += kCommandBytes + value.key.size() + name.size();
        is_wanted = is_wanted && goes_on();
      });
    }
    if (bytes != before) found.hashes.push_back({value.physical_db, std::string(value.key)});
    found.has_more = bytes > max_bytes;
    is_wanted = is_wanted && goes_on();
    return is_wanted && !found.has_more;
  });
  if (!read.ok()) return read;
  if (!is_wanted) return dump_not_taken();
  return found;
}

Status StoreDump::write(const Options& options, const Sink& sink) const {
  if (!status_.ok()) return status_;
  RdbWriter dump(written_s_, options.dialect);
  Tick tick(server_.keyspace);
  tick.read_from(*rows_.snapshot, now_ms_);
  if (options.with_functions) {
    for (const auto& library : read_libraries(tick)) dump.put_library(library.code);
  }
  Status written = tick.error();
  KeyDumper keys(tick, dump, options.dialect, sink);
  if (written.ok() && options.with_keys) {
    written = for_each_key(tick, [&](const StoredValue& value) {
      keys.put(logical_[value.physical_db], value);
      return keys.status().ok();
    });
  }
  if (written.ok()) written = keys.status();
  if (!written.ok()) return written;
  dump.finish();
  return sink(dump.take()) ? Status() : dump_not_taken();
}

}  // namespace syntropy
