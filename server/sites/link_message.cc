#include "server/sites/link_message.h"

#include <algorithm>
#include <concepts>
#include <tuple>
#include <type_traits>
#include <utility>

#include "storage/base/text_coding.h"

namespace syntropy {
namespace {

// The fields of each message and of its parts, for writing and for reading.
template <class T, class Of>
concept Is = std::same_as<std::remove_const_t<T>, Of>;

auto fields(Is<SlotAddress> auto& m) { return std::tie(m.slots, m.address); }
auto fields(Is<SiteMarks> auto& m) { return std::tie(m.has, m.watermark); }
auto fields(Is<SiteMark> auto& m) { return std::tie(m.sent, m.received, m.has); }
auto fields(Is<SiteRow> auto& m) { return std::tie(m.key, m.value, m.whole_hash); }
auto fields(Is<LinkHello> auto& m) {
  return std::tie(m.version, m.from, m.to, m.wall_ms, m.slots, m.marks, m.list, m.owners);
}
auto fields(Is<LinkRefusal> auto& m) { return std::tie(m.kind, m.text, m.owners, m.renewal); }
auto fields(Is<LinkFollow> auto& m) {
  return std::tie(m.round, m.from, m.is_check, m.writer, m.clock);
}
auto fields(Is<LinkStart> auto& m) {
  return std::tie(m.round, m.point, m.compares, m.clock, m.marks);
}
auto fields(Is<LinkAsk> auto& m) { return std::tie(m.round, m.requests); }
auto fields(Is<LinkAnswer> auto& m) { return std::tie(m.round, m.replies); }
auto fields(Is<LinkCompared> auto& m) { return std::tie(m.round, m.differences); }
auto fields(Is<LinkRows> auto& m) {
  return std::tie(m.round, m.offset, m.clock, m.poll, m.wall_ms, m.rows, m.epoch, m.writer);
}
auto fields(Is<LinkMark> auto& m) { return std::tie(m.round, m.mark); }
auto fields(Is<LinkAck> auto& m) { return std::tie(m.round, m.merged, m.held, m.offset); }
auto fields(Is<LinkRestart> auto& m) { return std::tie(m.round); }
auto fields(Is<LinkPing> auto& m) {
  return std::tie(m.wall_ms, m.poll, m.level, m.edge_level, m.has_histories, m.evicts);
}
auto fields(Is<LinkPublish> auto& m) { return std::tie(m.channel, m.message, m.to_shard); }
auto fields(Is<LinkUses> auto& m) { return std::tie(m.hashes); }
auto fields(Is<LinkLost> auto& m) { return std::tie(m.rows); }
auto fields(Is<LinkLeave> auto& /*m*/) { return std::tie(); }

template <class T>
concept HasFields = requires(T& value) {
  fields(value);
};

class FieldWriter {
 public:
  explicit FieldWriter(std::string* out) : out_(out) {}

  void put(uint64_t number) { put_varint64(out_, number); }
  void put(RefusalKind kind) { put(static_cast<uint64_t>(kind)); }
  void put(FormatLevel level) { put(static_cast<uint64_t>(level)); }
  void put(const std::string& text) { put_text(out_, text); }
  void put(const SlotRanges& slots) { slots.encode(out_); }
  void put(const SlotStamps& stamps) { stamps.encode(out_); }
  void put(const LogPoint& point) { put_log_point(point, out_); }
  void put(const std::optional<LogPoint>& point) {
    put(point ? 1U : 0U);
    if (point) put(*point);
  }
  template <class T>
  void put(const std::vector<T>& list) {
    put(list.size());
    for (const T& item : list) put(item);
  }
  void put(const HasFields auto& value) {
    std::apply([this](const auto&... field) { (this->put(field), ...); }, fields(value));
  }

 private:
  std::string* out_;
};

class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : reader_(bytes) {}

  bool read(uint64_t& number) { return reader_.read_varint64(&number); }
  bool read(bool& flag) { return read_small(flag, true); }
  bool read(RefusalKind& kind) { return read_small(kind, RefusalKind::kOutdated); }
  bool read(FormatLevel& level) { return read_small(level, FormatLevel{UINT32_MAX}); }
  // The heartbeat of a peer that is too old is shorter. It must reach SiteLink, which says what to do.
  bool read(LinkPing& ping) {
    ping.level = FormatLevel{0};
    if (!read(ping.wall_ms) || !read(ping.poll)) return false;
    if (!reader_.at_end() && !read(ping.level)) return false;
    return ping.level < kMinSiteFormatLevel ||
           (read(ping.edge_level) && read(ping.has_histories) && read(ping.evicts));
  }
  bool read(std::string& text) { return read_text(&reader_, &text); }
  bool read(SlotStamps& stamps) { return stamps.decode(&reader_); }
  bool read(LogPoint& point) { return read_log_point(&reader_, &point); }
  bool read(SlotRanges& slots) {
    Result<SlotRanges> decoded = SlotRanges::decode(&reader_);
    if (decoded.ok()) slots = std::move(*decoded);
    return decoded.ok();
  }
  bool read(std::optional<LogPoint>& point) {
    bool is_set = false;
    return read(is_set) && (!is_set || read(point.emplace()));
  }
  bool read(std::vector<std::string>& texts) { return read_list(texts, kMaxLinkRequests); }
  bool read(std::vector<SlotAddress>& owners) { return read_list(owners, kSlotCount); }
  bool read(std::vector<SiteRow>& rows) { return read_list(rows, kMaxLinkRows); }
  bool read(HasFields auto& value) {
    return std::apply([this](auto&... field) { return (this->read(field) && ...); }, fields(value));
  }

 private:
  template <class T>
  bool read_small(T& value, T max) {
    uint64_t number = 0;
    if (!read(number) || number > static_cast<uint64_t>(max)) return false;
    value = static_cast<T>(number);
    return true;
  }

  // Memory grows with what was read, not with the count that is claimed.
  template <class T>
  bool read_list(std::vector<T>& list, size_t max_count) {
    uint64_t count = 0;
    bool is_sound = read(count) && count <= max_count;
    while (is_sound && list.size() < count) is_sound = read(list.emplace_back());
    return is_sound;
  }

  ByteReader reader_;
};

template <size_t kIndex = 0>
Result<LinkMessage> decode_alternative(size_t index, std::string_view bytes) {
  if constexpr (kIndex < std::variant_size_v<LinkMessage>) {
    if (index != kIndex) return decode_alternative<kIndex + 1>(index, bytes);
    std::variant_alternative_t<kIndex, LinkMessage> message;
    if (FieldReader(bytes).read(message)) return LinkMessage(std::move(message));
  }
  return Status::corruption("a message of another site is ill-formed");
}

}  // namespace

std::string printable(std::string_view text) {
  std::string shown(text.substr(0, kMaxSiteTextBytes));
  std::ranges::replace_if(
      shown, [](char c) { return c < ' ' || c > '~'; }, '?');
  return shown;
}

std::string encode_link_message(const LinkMessage& message) {
  std::string bytes(1, static_cast<char>(message.index()));
  std::visit([&bytes](const auto& known) { FieldWriter(&bytes).put(known); }, message);
  return bytes;
}

Result<LinkMessage> decode_link_message(std::string_view bytes) {
  if (bytes.empty()) return Status::corruption("a message of another site is empty");
  return decode_alternative(static_cast<uint8_t>(bytes.front()), bytes.substr(1));
}

}  // namespace syntropy
