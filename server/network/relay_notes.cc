#include "server/network/relay_notes.h"

#include <algorithm>

#include "server/commands/table.h"
#include "storage/base/coding.h"
#include "storage/base/text_coding.h"

namespace syntropy {
namespace {

// The numbers are part of the wire format.
enum ReportFlag : uint8_t {
  kUsesSetPort = 1,
  kUsesTcp = 2,
  kUsesTls = 4,
  kUsesUnixSocket = 8,
  kReadsCopy = 16,
  kTakesRedirects = 32,
  kListensAtMember = 64,
  kIsReplicaAtMember = 128,
};

uint64_t less_or_zero(uint64_t from_ms, uint64_t ms) { return from_ms - std::min(from_ms, ms); }

}  // namespace

uint64_t report_flags(const Client& client) {
  const ClientShared& shared = client.shared;
  const auto flag = [](bool holds, ReportFlag value) { return holds ? uint64_t{value} : 0; };
  return flag(client.uses_set_port, kUsesSetPort) | flag(client.uses_tls.has_value(), kUsesTcp) |
         flag(client.uses_tls.value_or(false), kUsesTls) |
         flag(shared.unix_socket, kUsesUnixSocket) | flag(shared.readonly, kReadsCopy) |
         flag(shared.takes_redirects, kTakesRedirects) |
         flag(shows_as_subscriber(client), kListensAtMember) |
         flag(shows_as_replica(client), kIsReplicaAtMember);
}

std::string encode_report(const Client& client, uint64_t covered_ms, uint64_t now_ms) {
  std::string out;
  put_varint64(&out, public_id(client));
  put_varint64(&out, report_flags(client));
  for (const uint64_t then_ms :
       {client.connected_ms, client.shared.last_active_ms.load(), covered_ms}) {
    put_varint64(&out, less_or_zero(now_ms, then_ms));
  }
  const CommandSpec* const command = client.shared.last_command;
  put_text(&out, command != nullptr ? full_name(*command) : "");
  return out;
}

std::optional<GuestReport> decode_report(std::string_view bytes) {
  ByteReader reader(bytes);
  GuestReport report;
  for (uint64_t* const field :
       {&report.id, &report.flags, &report.age_ms, &report.idle_ms, &report.uncovered_ms}) {
    if (!reader.read_varint64(field)) return std::nullopt;
  }
  return read_text(&reader, &report.command) ? std::optional(report) : std::nullopt;
}

void introduce_guest(const GuestReport& report, uint64_t now_ms, Client& guest) {
  guest.set_wide_id = report.id;
  guest.connected_ms = less_or_zero(now_ms, report.age_ms);
  guest.uses_set_port = (report.flags & kUsesSetPort) != 0;
  if ((report.flags & kUsesTcp) != 0) guest.uses_tls = (report.flags & kUsesTls) != 0;
  guest.shared.unix_socket = (report.flags & kUsesUnixSocket) != 0;
  update_guest(report, now_ms, guest);
}

void update_guest(const GuestReport& report, uint64_t now_ms, Client& guest) {
  ClientShared& shared = guest.shared;
  shared.readonly = (report.flags & kReadsCopy) != 0;
  shared.takes_redirects = (report.flags & kTakesRedirects) != 0;
  shared.listens_at_member = (report.flags & kListensAtMember) != 0;
  shared.replica_at_member = (report.flags & kIsReplicaAtMember) != 0;
  shared.last_active_ms = less_or_zero(now_ms, report.idle_ms);
  if (const CommandSpec* const command = find_full_name(report.command))
    shared.last_command = command;
}

std::string encode_denials(std::span<const DenialLog::Entry> entries) {
  std::string out;
  put_varint64(&out, entries.size());
  for (const DenialLog::Entry& entry : entries) {
    out.push_back(static_cast<char>(entry.reason));
    for (const uint64_t number : {entry.at_ms, entry.created_ms, entry.count, entry.id})
      put_varint64(&out, number);
    for (const auto* const text : {&entry.context, &entry.object, &entry.user, &entry.client})
      put_text(&out, *text);
  }
  return out;
}

std::optional<std::vector<DenialLog::Entry>> decode_denials(std::string_view bytes) {
  ByteReader reader(bytes);
  uint64_t count = 0;
  if (!reader.read_varint64(&count) || count > DenialLog::kMaxSharedEntries) return std::nullopt;
  std::vector<DenialLog::Entry> entries(count);
  for (DenialLog::Entry& entry : entries) {
    uint8_t reason = 0;
    if (!reader.read_u8(&reason) || reason > static_cast<uint8_t>(Denial::Reason::kAuth))
      return std::nullopt;
    entry.reason = static_cast<Denial::Reason>(reason);
    for (uint64_t* const number : {&entry.at_ms, &entry.created_ms, &entry.count, &entry.id}) {
      if (!reader.read_varint64(number)) return std::nullopt;
    }
    for (auto* const text : {&entry.context, &entry.object, &entry.user, &entry.client}) {
      if (!read_text(&reader, text)) return std::nullopt;
    }
  }
  return entries;
}

std::string encode_pause(const PauseNote& pause) {
  std::string out;
  put_varint64(&out, pause.left_ms);
  out.push_back(pause.holds_all ? 1 : 0);
  return out;
}

std::optional<PauseNote> decode_pause(std::string_view bytes) {
  ByteReader reader(bytes);
  uint64_t left_ms = 0;
  uint8_t holds_all = 0;
  if (!reader.read_varint64(&left_ms) || !reader.read_u8(&holds_all)) return std::nullopt;
  return PauseNote{left_ms, holds_all != 0};
}

}  // namespace syntropy
