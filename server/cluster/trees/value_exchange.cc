#include "server/cluster/trees/value_exchange.h"

#include <xxhash.h>

#include "storage/base/coding.h"
#include "storage/base/slot.h"
#include "storage/base/text_coding.h"

namespace syntropy {
namespace {

enum class ValueRequest : uint8_t { kDatabases = 1, kKeys, kDigests, kRead, kMerge };

// A reply ends behind the value that passes one of these.
constexpr uint64_t kReplyBytes = uint64_t{4} << 20;
constexpr uint64_t kReplyRows = 20'000;
constexpr uint64_t kKeysPerPage = 1000;
constexpr uint64_t kMaxListItems = uint64_t{1}
                                   << 22;  // the longest string has a quarter as many pieces

void put_flags(std::string* out, std::initializer_list<bool> flags) {
  uint64_t bits = 0;
  unsigned place = 0;
  for (const bool flag : flags) bits |= uint64_t{flag} << place++;
  put_varint64(out, bits);
}

// After the first thing that is ill-formed, all reads give zero or nothing.
class MessageReader {
 public:
  explicit MessageReader(std::string_view bytes) : reader_(bytes) {}

  uint64_t number(uint64_t max = UINT64_MAX) {
    uint64_t value = 0;
    ok_ = ok_ && reader_.read_varint64(&value) && value <= max;
    return ok_ ? value : 0;
  }
  uint16_t database() { return static_cast<uint16_t>(number(UINT16_MAX)); }
  std::string text() {
    std::string_view bytes;
    ok_ = reader_.read_bytes(number(), &bytes) && ok_;
    return std::string(bytes);
  }
  void flags(std::initializer_list<bool*> flags) {
    const uint64_t bits = number();
    unsigned place = 0;
    for (bool* const flag : flags) *flag = (bits >> place++ & 1) != 0;
  }
  /// A count, and that many items.
  template <class Read>
  auto list(const Read& read) {
    std::vector<decltype(read())> items;
    for (uint64_t count = number(kMaxListItems); count != 0 && ok_; --count)
      items.push_back(read());
    return items;
  }
  bool ok() const { return ok_; }
  bool is_done() const { return ok_ && reader_.at_end(); }

 private:
  ByteReader reader_;
  bool ok_ = true;
};

Status bad_message() { return Status::corruption("a message of the value exchange is ill-formed"); }

std::string begin_request(ValueRequest kind) { return {static_cast<char>(kind)}; }

std::string encode_queries(ValueRequest kind, std::span<const ValueQuery> queries) {
  std::string out = begin_request(kind);
  put_varint64(&out, queries.size());
  for (const ValueQuery& query : queries) {
    put_varint64(&out, query.db);
    put_text(&out, query.key);
    put_varint64(&out, query.cursor);
    put_varint64(&out, query.max_elements);
    put_flags(&out, {query.subkeys.has_value()});
    if (!query.subkeys) continue;
    put_varint64(&out, query.subkeys->size());
    for (const std::string& subkey : *query.subkeys) put_text(&out, subkey);
  }
  return out;
}

ValueQuery decode_query(MessageReader& in) {
  ValueQuery query;
  query.db = in.database();
  query.key = in.text();
  query.cursor = in.number(PartDirectory::kEnd - 1);
  query.max_elements = in.number(query.max_elements);
  if (in.number(1) != 0) query.subkeys = in.list([&] { return in.text(); });
  return query;
}

void encode_image(const ValueImage& image, std::string* out) {
  put_varint64(out, image.db);
  put_text(out, image.key);
  put_text(out, image.first);
  const KeyDeletion& deletion = image.deletion;
  put_flags(out, {image.is_live, image.is_broken, image.is_partial, deletion.is_general});
  for (const uint64_t number :
       {deletion.up_to, deletion.writer, deletion.node, image.next, image.elements.size()}) {
    put_varint64(out, number);
  }
  for (const ValueImage::Element& element : image.elements) {
    put_text(out, element.name);
    put_text(out, element.row);
  }
}

ValueImage decode_image(MessageReader& in) {
  ValueImage image;
  image.db = in.database();
  image.key = in.text();
  image.first = in.text();
  KeyDeletion& deletion = image.deletion;
  in.flags({&image.is_live, &image.is_broken, &image.is_partial, &deletion.is_general});
  for (uint64_t* const number : {&deletion.up_to, &deletion.writer, &deletion.node, &image.next}) {
    *number = in.number();
  }
  image.elements = in.list([&] { return ValueImage::Element{in.text(), in.text()}; });
  return image;
}

uint64_t shape_of(const ValueImage& image) {
  if (!image.is_live) return 0;
  const RowView first = *decode_row(image.first);
  if (!has_parts(first)) return 0;
  std::string facts(1, static_cast<char>(first.kind));
  put_version(&facts, part_floor(first, first.kind));
  return XXH3_64bits(facts.data(), facts.size()) | 1;
}

void encode_digest(const ValueImage& image, std::string* out) {
  const bool is_deleted = !image.is_live && (image.deletion.is_general || !image.elements.empty());
  const bool is_blank = image.first.empty() && image.deletion.up_to == 0;
  put_flags(out, {image.is_live, image.is_broken, image.is_partial, is_deleted, is_blank});
  for (const uint64_t number : {shape_of(image), image.digest, image.next}) {
    put_varint64(out, number);
  }
}

ValueDigest decode_digest(MessageReader& in) {
  ValueDigest digest;
  in.flags({&digest.is_live, &digest.is_broken, &digest.is_partial, &digest.is_deleted,
            &digest.is_blank});
  for (uint64_t* const number : {&digest.shape, &digest.sum, &digest.next}) *number = in.number();
  return digest;
}

std::string counted(uint64_t count, std::string_view items) {
  std::string reply;
  put_varint64(&reply, count);
  return reply.append(items);
}

std::string serve_databases(const Keyspace& keyspace) {
  std::string reply;
  put_varint64(&reply, keyspace.databases());
  for (uint32_t db = 0; db < keyspace.databases(); ++db) {
    put_varint64(&reply, keyspace.physical_database(static_cast<uint16_t>(db)));
  }
  return reply;
}

Result<std::string> serve_keys(Keyspace& keyspace, MessageReader& in) {
  const uint16_t db = in.database();
  const uint64_t cursor = in.number((uint64_t{kSlotCount} << 32) - 1);
  if (!in.is_done() || db >= keyspace.databases()) return bad_message();
  Tick tick(keyspace);
  tick.begin_command(keyspace.clock().wall_ms(), ReadTier::kDisk);
  uint64_t count = 0;
  std::string keys;
  const ScanPosition from{static_cast<uint16_t>(cursor >> 32), static_cast<uint32_t>(cursor)};
  const auto next = tick.scan(db, from, kKeysPerPage, [&](std::string_view key, const RowView&) {
    ++count;
    put_text(&keys, key);
    return true;
  });
  if (!next.ok()) return next.status();
  std::string reply;
  put_varint64(&reply, *next ? uint64_t{(*next)->slot} << 32 | (*next)->hash : 0);
  return reply + counted(count, keys);
}

Result<std::string> serve_queries(Keyspace& keyspace, MessageReader& in,
                                  void (*encode)(const ValueImage&, std::string*)) {
  Tick tick(keyspace);
  std::string items;
  uint64_t answered = 0;
  uint64_t rows = 0;
  uint64_t bytes = 0;
  for (const uint64_t count = in.number();
       answered < count && rows < kReplyRows && bytes < kReplyBytes; ++answered) {
    const ValueQuery query = decode_query(in);
    if (!in.ok()) return bad_message();
    const Result<ValueImage> image = read_image(tick, query, keyspace.clock().wall_ms());
    if (!image.ok()) return image.status();
    encode(*image, &items);
    rows += 1 + image->elements.size();
    bytes += image->key.size() + image->first.size();
    for (const ValueImage::Element& element : image->elements) {
      bytes += element.name.size() + element.row.size();
    }
  }
  if (!in.ok()) return bad_message();
  return counted(answered, items);
}

Result<std::string> serve_merge(Keyspace& keyspace, MessageReader& in,
                                const std::function<Status()>& merged) {
  std::string changes;
  {
    Tick tick(keyspace);
    tick.begin_write();
    ValueMerger merger(tick);
    for (uint64_t count = in.number(); count != 0; --count) {
      const ValueImage image = decode_image(in);
      if (!in.ok()) break;
      tick.begin_command(keyspace.clock().wall_ms(), ReadTier::kDisk);
      const Result<ValueChange> change = merger.merge(image);
      if (!change.ok()) return change.status();
      changes.push_back(static_cast<char>(*change));
    }
    if (!in.is_done()) return bad_message();
    const Status committed = tick.commit();
    if (!committed.ok()) return committed;
  }
  const Status durable = merged();
  if (!durable.ok()) return durable;
  return counted(changes.size(), changes);
}

// A reply that is a list of `min` to `max` items.
template <class Item>
Result<std::vector<Item>> decode_list(const Result<std::string>& reply, size_t min, size_t max,
                                      Item (*decode)(MessageReader&)) {
  if (!reply.ok()) return reply.status();
  MessageReader in(*reply);
  std::vector<Item> items = in.list([&] { return decode(in); });
  if (!in.is_done() || items.size() < min || items.size() > max) return bad_message();
  return items;
}

}  // namespace

Result<std::string> serve_values(Keyspace& keyspace, std::string_view request,
                                 const std::function<Status()>& merged) {
  MessageReader in(request);
  switch (static_cast<ValueRequest>(in.number(UINT8_MAX))) {
    case ValueRequest::kDatabases:
      return serve_databases(keyspace);
    case ValueRequest::kKeys:
      return serve_keys(keyspace, in);
    case ValueRequest::kDigests:
      return serve_queries(keyspace, in, encode_digest);
    case ValueRequest::kRead:
      return serve_queries(keyspace, in, encode_image);
    case ValueRequest::kMerge:
      return serve_merge(keyspace, in, merged);
  }
  return bad_message();
}

Result<std::vector<uint16_t>> ValueClient::databases() {
  return decode_list<uint16_t>(call_(begin_request(ValueRequest::kDatabases)), 1, UINT16_MAX + 1,
                               [](MessageReader& in) { return in.database(); });
}

Result<std::vector<std::string>> ValueClient::keys(uint16_t db, uint64_t* cursor) {
  std::string request = begin_request(ValueRequest::kKeys);
  put_varint64(&request, db);
  put_varint64(&request, *cursor);
  const Result<std::string> reply = call_(request);
  if (!reply.ok()) return reply.status();
  MessageReader in(*reply);
  *cursor = in.number();
  std::vector<std::string> keys = in.list([&] { return in.text(); });
  if (!in.is_done()) return bad_message();
  return keys;
}

Result<std::vector<ValueDigest>> ValueClient::digests(std::span<const ValueQuery> queries) {
  return decode_list(call_(encode_queries(ValueRequest::kDigests, queries)), 1, queries.size(),
                     decode_digest);
}

Result<std::vector<ValueImage>> ValueClient::read(std::span<const ValueQuery> queries) {
  return decode_list(call_(encode_queries(ValueRequest::kRead, queries)), 1, queries.size(),
                     decode_image);
}

Result<std::vector<ValueChange>> ValueClient::merge(std::span<const ValueImage> images) {
  std::string request = begin_request(ValueRequest::kMerge);
  put_varint64(&request, images.size());
  for (const ValueImage& image : images) encode_image(image, &request);
  return decode_list<ValueChange>(
      call_(request), images.size(), images.size(), [](MessageReader& in) {
        return static_cast<ValueChange>(in.number(static_cast<uint8_t>(ValueChange::kNoDatabase)));
      });
}

}  // namespace syntropy
