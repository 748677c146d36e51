#include "storage/keyspace/large/part_directory.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

// On average. A page is written back whole for each name that comes or goes.
constexpr uint64_t kNamesPerPage = 12;
constexpr uint64_t kBytesPerPage = 1024;

uint32_t reversed(uint32_t bits) {
  bits = ((bits >> 1) & 0x55555555) | ((bits & 0x55555555) << 1);
  bits = ((bits >> 2) & 0x33333333) | ((bits & 0x33333333) << 2);
  bits = ((bits >> 4) & 0x0F0F0F0F) | ((bits & 0x0F0F0F0F) << 4);
  return std::byteswap(bits);
}

// The page that this one, which isn't the first, was split from.
uint64_t parent_of(uint64_t number) { return number - std::bit_floor(number); }

}  // namespace

uint32_t PartDirectory::position_of(std::string_view name) const {
  return static_cast<uint32_t>(XXH3_64bits_withSeed(name.data(), name.size(), summary_.seed));
}

// A page's number is the upper bits of its positions, read backwards.
uint64_t PartDirectory::page_at(uint32_t position) const {
  const uint64_t number = reversed(position) & (std::bit_ceil(summary_.pages) - 1);
  return number < summary_.pages ? number : parent_of(number);
}

std::string_view PartDirectory::key_of(uint64_t number) const {
  if (key_.empty()) key_ = directory_page_key(head_key_, owner_.kind);
  return renumber_record_key(&key_, number);
}

RowRef PartDirectory::load(uint64_t number) const {
  if (!rows_.is_frozen()) return rows_.record(key_of(number));
  if (!read_ahead_) read_ahead_ = std::make_unique<PageReadAhead>(rows_, std::string(key_of(0)));
  return read_ahead_->read(number, summary_.pages);
}

PartDirectory::Page PartDirectory::read(uint64_t number) const {
  Page page{load(number), {}};
  const std::optional<PartRecord> record =
      page.record ? decode_part_record(page.record->value()) : std::nullopt;
  ByteReader reader(record.value_or(PartRecord{}).body);
  page.names.reserve(2 * kNamesPerPage);
  uint32_t bytes = 0;
  std::string_view name;
  while (!reader.at_end() && reader.read_varint32(&bytes) && reader.read_bytes(bytes, &name)) {
    page.names.push_back(name);
  }
  if ((!record || !reader.ok()) && rows_.ok()) {
    rows_.fail_at(owner_.key, Status::corruption("the directory of a large value is damaged"));
  }
  return page;
}

PartDirectory::Page PartDirectory::read_on(uint64_t* position) const {
  const uint64_t from = std::exchange(*position, kEnd);
  if (summary_.pages == 0 || from >= kEnd) return {};
  const uint64_t number = page_at(static_cast<uint32_t>(from));
  const uint64_t all = std::bit_ceil(summary_.pages);
  const bool was_split = (number | all / 2) < summary_.pages;
  const uint64_t width = kEnd / all * (was_split ? 1 : 2);
  *position = from - from % width + width;
  Page page = read(number);
  if (from % width != 0) {
    std::erase_if(page.names, [&](std::string_view name) { return position_of(name) < from; });
  }
  return page;
}

// The caller holds the records that the names point into.
void PartDirectory::write(uint64_t number, const std::vector<std::string_view>& names) {
  size_t bytes = kPartRecordHeaderBytes;
  for (const std::string_view name : names) bytes += varint_size(name.size()) + name.size();
  ByteWriter record = rows_.draft_record(key_of(number), bytes);
  write_part_record(&record, {owner_.db, summary_.newest.stamp, {}});
  for (const std::string_view name : names) {
    record.write_varint(name.size());
    record.write_bytes(name);
  }
  summary_.stored_pages = std::max(summary_.stored_pages, number + 1);
}

void PartDirectory::change(const Page& page, const Splice& names) {
  const std::string header = encode_part_record({owner_.db, summary_.newest.stamp, {}});
  const Splice splices[] = {{0, header.size(), header}, names};
  rows_.splice_record(page.record, splices);
}

uint64_t PartDirectory::pages_wanted() const {
  const uint64_t full =
      std::max(summary_.listed / kNamesPerPage, summary_.name_bytes / kBytesPerPage);
  return std::min(full + 1, summary_.listed);
}

bool PartDirectory::add(std::string_view name) {
  const bool is_first = summary_.pages == 0;
  if (is_first) summary_.pages = 1;
  const uint64_t number = page_of(name);
  const Page page = is_first ? Page{} : read(number);
  if (std::find(page.names.begin(), page.names.end(), name) != page.names.end()) return false;
  if (page.record) {
    std::string added;
    put_varint64(&added, name.size());
    change(page, {page.record->value_bytes(), 0, added.append(name)});
  } else {
    write(number, {name});
  }
  ++summary_.listed;
  summary_.name_bytes += name.size();
  if (summary_.pages < pages_wanted()) split();
  return true;
}

bool PartDirectory::remove(std::string_view name) {
  if (summary_.pages == 0) return false;
  const Page page = read(page_of(name));
  const auto listed = std::ranges::find(page.names, name);
  if (listed == page.names.end()) return false;
  const auto offset = static_cast<size_t>(listed->data() - page.record->value().data());
  const size_t length_bytes = varint_size(name.size());
  change(page, {offset - length_bytes, length_bytes + name.size()});
  summary_.name_bytes -= name.size();
  if (--summary_.listed == 0) clear();
  while (summary_.pages > 2 * pages_wanted()) join();
  return true;
}

void PartDirectory::rebuild(std::span<const std::string_view> names, bool removes) {
  using Placed = std::pair<uint32_t, std::string_view>;  // a position, and a name
  std::vector<RowRef> records;
  std::vector<Placed> all;
  all.reserve(summary_.listed + names.size());
  for (uint64_t number = 0; number < summary_.pages && rows_.error().ok(); ++number) {
    Page page = read(number);
    for (const std::string_view name : page.names) all.emplace_back(position_of(name), name);
    records.push_back(std::move(page.record));
  }
  if (!rows_.ok()) return;
  const auto old_names = static_cast<ptrdiff_t>(all.size());
  for (const std::string_view name : names) all.emplace_back(position_of(name), name);
  const auto given = all.begin() + old_names;
  std::sort(all.begin(), given);
  std::sort(given, all.end());
  std::vector<Placed> kept;
  kept.reserve(removes ? summary_.listed : all.size());
  if (removes) {
    std::set_difference(all.begin(), given, given, all.end(), std::back_inserter(kept));
  } else {
    std::set_union(all.begin(), given, given, all.end(), std::back_inserter(kept));
  }
  clear();
  summary_.listed = kept.size();
  for (const Placed& placed : kept) summary_.name_bytes += placed.second.size();
  summary_.pages = pages_wanted();
  // A page holds one range of positions, so its names follow each other.
  std::vector<bool> is_written(summary_.pages);
  std::vector<std::string_view> page;
  for (auto at = kept.begin(); at != kept.end(); page.clear()) {
    const uint64_t number = page_at(at->first);
    for (; at != kept.end() && page_at(at->first) == number; ++at) page.push_back(at->second);
    write(number, page);
    is_written[number] = true;
  }
  for (uint64_t number = 0; number < summary_.pages; ++number) {
    if (!is_written[number]) write(number, {});
  }
}

void PartDirectory::split() {
  const uint64_t added = summary_.pages++;
  const Page parent = read(parent_of(added));
  std::vector<std::string_view> staying;
  std::vector<std::string_view> moving;
  for (const std::string_view name : parent.names) {
    (page_of(name) == added ? moving : staying).push_back(name);
  }
  write(parent_of(added), staying);
  write(added, moving);
}

void PartDirectory::join() {
  const uint64_t last = --summary_.pages;
  const Page moving = read(last);
  Page parent = read(parent_of(last));
  parent.names.insert(parent.names.end(), moving.names.begin(), moving.names.end());
  write(parent_of(last), parent.names);
}

void PartDirectory::clear() {
  summary_.listed = 0;
  summary_.name_bytes = 0;
  summary_.pages = 0;
}

void PartDirectory::trim(uint64_t most) {
  while (summary_.stored_pages > std::max(most, summary_.pages)) {
    rows_.set_record(key_of(--summary_.stored_pages), {});
  }
}

}  // namespace syntropy
