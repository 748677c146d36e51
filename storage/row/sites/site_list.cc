#include "storage/row/sites/site_list.h"

#include <algorithm>
#include <cctype>
#include <tuple>
#include <utility>

#include "storage/base/last_stamp.h"
#include "storage/base/text_coding.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

constexpr uint8_t kSiteRowFormat = 1;

bool has_prefix(const std::vector<std::string>& prefixes, std::string_view key) {
  return std::ranges::any_of(prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

SlotRanges slots_of_prefixes(const std::vector<std::string>& prefixes) {
  SlotRanges slots;
  for (const std::string& prefix : prefixes) {
    if (hash_part(prefix).size() == prefix.size()) return SlotRanges::all();
    slots.add(SlotRange{slot_of(prefix), slot_of(prefix)});
  }
  return slots;
}

void put_texts(std::string* out, const std::vector<std::string>& texts) {
  put_varint64(out, texts.size());
  for (const std::string& text : texts) put_text(out, text);
}

bool read_texts(ByteReader* reader, size_t max_count, std::vector<std::string>* texts) {
  uint32_t count = 0;
  if (!reader->read_varint32(&count) || count > max_count) return false;
  texts->resize(count);
  return std::ranges::all_of(*texts, [reader](std::string& text) {
    return read_text(reader, &text) && text.size() <= kMaxSiteTextBytes;
  });
}

void put_site(std::string* out, const Site& site) {
  put_fixed64_le(out, site.id);
  put_text(out, site.name);
  put_fixed64_le(out, site.hub);
  put_varint32(out, site.number);
  out->push_back(static_cast<char>(site.standing));
  put_fixed64_le(out, site.nonce);
  put_varint32(out, site.databases);
  out->push_back(site.is_standalone ? 1 : 0);
  put_varint64(out, site.scoped_ms);
  put_texts(out, site.scope.reads);
  put_texts(out, site.scope.writes);
  put_varint64(out, site.addressed_ms);
  put_texts(out, site.addresses);
  put_varint64(out, site.secret_ms);
  put_fixed64_le(out, site.secret_check);
  put_varint64(out, site.seen_ms);
  put_varint64(out, site.paused_ms);
  out->push_back(site.is_paused ? 1 : 0);
}

bool read_site(ByteReader* reader, Site* site) {
  uint8_t standing = 0;
  uint8_t standalone = 0;
  uint8_t paused = 0;
  const bool is_whole =
      reader->read_fixed64_le(&site->id) && read_text(reader, &site->name) &&
      reader->read_fixed64_le(&site->hub) && reader->read_varint32(&site->number) &&
      reader->read_u8(&standing) && reader->read_fixed64_le(&site->nonce) &&
      reader->read_varint32(&site->databases) && reader->read_u8(&standalone) &&
      reader->read_varint64(&site->scoped_ms) &&
      read_texts(reader, kMaxSitePrefixes, &site->scope.reads) &&
      read_texts(reader, kMaxSitePrefixes, &site->scope.writes) &&
      reader->read_varint64(&site->addressed_ms) &&
      read_texts(reader, kMaxSiteAddresses, &site->addresses) &&
      reader->read_varint64(&site->secret_ms) && reader->read_fixed64_le(&site->secret_check) &&
      reader->read_varint64(&site->seen_ms) && reader->read_varint64(&site->paused_ms) &&
      reader->read_u8(&paused);
  site->standing = static_cast<SiteStanding>(standing);
  site->is_standalone = standalone != 0;
  site->is_paused = paused != 0;
  return is_whole && is_site_name(site->name) && site->standing <= SiteStanding::kRetired &&
         standalone <= 1 && paused <= 1 && site->databases <= kLibraryDb;
}

constexpr std::string_view kHasHistories = "\1";

std::string site_row_key(std::string_view name) {
  std::string row_key;
  encode_row_key(kLibraryDb, (std::string(kLibraryPrefix) + '\0').append(name), {}, &row_key);
  return row_key;
}

bool are_times(const SlotStamps& stamps) {
  return std::ranges::all_of(stamps.runs(),
                             [](const SlotStamps::Run& run) { return run.stamp <= kLastStamp; });
}

}  // namespace

bool is_site_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
  };
  return !name.empty() && name.size() <= kMaxSiteNameBytes && std::ranges::all_of(name, is_allowed);
}

bool KeyScope::may_read(std::string_view key) const {
  return has_prefix(reads, key) || may_write(key);
}

bool KeyScope::may_write(std::string_view key) const { return has_prefix(writes, key); }

SlotRanges KeyScope::read_slots() const {
  SlotRanges slots = slots_of_prefixes(reads);
  slots.add(write_slots());
  return slots;
}

SlotRanges KeyScope::write_slots() const { return slots_of_prefixes(writes); }

const Site* SiteList::find(SiteId id) const {
  const auto at = std::ranges::lower_bound(sites, id, {}, &Site::id);
  return at != sites.end() && at->id == id ? &*at : nullptr;
}

Site* SiteList::find(SiteId id) {
  const auto at = std::ranges::lower_bound(sites, id, {}, &Site::id);
  return at != sites.end() && at->id == id ? &*at : nullptr;
}

const Site* SiteList::named(std::string_view name) const {
  const Site* found = nullptr;
  for (const Site& site : sites) {
    if (site.name == name && (found == nullptr || found->is_retired())) found = &site;
  }
  return found;
}

bool SiteList::is_peer(const Site& site) const {
  if (site.id == self || !site.is_active()) return false;
  return site.hub == self || !own().is_retired();
}

std::vector<const Site*> SiteList::peers() const {
  std::vector<const Site*> found;
  for (const Site& site : sites) {
    if (is_peer(site)) found.push_back(&site);
  }
  return found;
}

bool SiteList::has_third_core() const {
  return std::ranges::count(peers(), false, &Site::is_edge) > 1;
}

// A retired site counts too: it may have been active at a site that this one never heard that from.
uint64_t SiteList::digest() const {
  constexpr uint64_t kOddMultiplier = 0x9E3779B97F4A7C15;
  uint64_t digest = own().scoped_ms;
  for (const Site& site : sites) {
    if (site.is_edge() || site.standing == SiteStanding::kInvited) continue;
    digest = (digest ^ (site.id + static_cast<uint64_t>(site.standing))) * kOddMultiplier;
  }
  return digest;
}

void SiteList::join(const Site& site, bool is_own_view) {
  auto at = std::ranges::lower_bound(sites, site.id, {}, &Site::id);
  if (at == sites.end() || at->id != site.id)
    at = sites.insert(at, {site.id, site.name, site.hub, site.number});
  const bool is_used_twice = at->nonce != 0 && site.nonce != 0 && at->nonce != site.nonce;
  at->standing = is_used_twice ? SiteStanding::kRetired : std::max(at->standing, site.standing);
  at->nonce = std::max(at->nonce, site.nonce);
  at->databases = std::max(at->databases, site.databases);
  at->is_standalone = at->is_standalone || site.is_standalone;
  if (std::tie(site.scoped_ms, site.scope) > std::tie(at->scoped_ms, at->scope))
    std::tie(at->scoped_ms, at->scope) = std::tie(site.scoped_ms, site.scope);
  std::tie(at->secret_ms, at->secret_check) =
      std::max(std::pair(at->secret_ms, at->secret_check), {site.secret_ms, site.secret_check});
  if (std::tie(site.addressed_ms, site.addresses) > std::tie(at->addressed_ms, at->addresses)) {
    at->addressed_ms = site.addressed_ms;
    at->addresses = site.addresses;
  }
  if (!is_own_view) return;
  at->seen_ms = std::max(at->seen_ms, site.seen_ms);
  if (std::tie(site.paused_ms, site.is_paused) > std::tie(at->paused_ms, at->is_paused)) {
    at->paused_ms = site.paused_ms;
    at->is_paused = site.is_paused;
  }
}

void SiteList::join(const SiteList& other) {
  flushed = std::max(flushed, other.flushed);
  if (other.self == self && authority.empty()) authority = other.authority;
  if (other.self == self && std::tie(other.keyed_ms, other.keys) > std::tie(keyed_ms, keys))
    std::tie(keyed_ms, keys) = std::tie(other.keyed_ms, other.keys);
  for (const Site& site : other.sites) {
    if (other.self == self || !site.is_edge()) join(site, other.self == self);
  }
}

std::string encode_site_list(const SiteList& list) {
  std::string bytes(1, static_cast<char>(kSiteRowFormat));
  put_fixed64_le(&bytes, list.self);
  put_texts(&bytes, list.keys);
  put_varint64(&bytes, list.keyed_ms);
  put_text(&bytes, list.authority);
  put_varint64(&bytes, list.flushed);
  put_varint64(&bytes, list.sites.size());
  for (const Site& site : list.sites) put_site(&bytes, site);
  return bytes;
}

Result<SiteList> decode_site_list(std::string_view bytes) {
  ByteReader reader(bytes);
  SiteList list;
  uint8_t format = 0;
  uint64_t count = 0;
  bool is_sound = bytes.size() <= kMaxSiteListBytes && reader.read_u8(&format) &&
                  format == kSiteRowFormat && reader.read_fixed64_le(&list.self) &&
                  read_texts(&reader, kMaxSiteKeys, &list.keys) &&
                  reader.read_varint64(&list.keyed_ms) && read_text(&reader, &list.authority) &&
                  reader.read_varint64(&list.flushed) && reader.read_varint64(&count);
  for (SiteId last = 0; is_sound && list.sites.size() < count; last = list.sites.back().id)
    is_sound = read_site(&reader, &list.sites.emplace_back()) && list.sites.back().id > last;
  if (is_sound && reader.at_end() && list.find(list.self) != nullptr && list.flushed < kLastStamp)
    return list;
  return Status::corruption("the list of sites is ill-formed, or of a newer version");
}

std::string encode_site_marks(const SiteMarks& marks) {
  std::string bytes(1, static_cast<char>(kSiteRowFormat));
  marks.has.encode(&bytes);
  marks.watermark.encode(&bytes);
  bytes.append(kHasHistories);
  return bytes;
}

Result<SiteMarks> decode_site_marks(std::string_view bytes) {
  ByteReader reader(bytes);
  SiteMarks marks;
  uint8_t format = 0;
  if (reader.read_u8(&format) && format == kSiteRowFormat && marks.has.decode(&reader) &&
      marks.watermark.decode(&reader) && (reader.at_end() || reader.rest() == kHasHistories) &&
      are_times(marks.has) && are_times(marks.watermark)) {
    return marks;
  }
  return Status::corruption("the marks of a site are ill-formed, or of a newer version");
}

const std::string& site_list_row_key() {
  static const std::string kRowKey = site_row_key("sites");
  return kRowKey;
}

const std::string& site_marks_row_key() {
  static const std::string kRowKey = site_row_key("marks");
  return kRowKey;
}

}  // namespace syntropy
