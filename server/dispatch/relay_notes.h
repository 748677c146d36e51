// The notes of a relay link (relay_message.h), by which the administration of a replica set covers all its
// members. A reader ignores what follows the fields that it knows.
//
//   report  := id:varint flags:varint age_ms:varint idle_ms:varint uncovered_ms:varint command:text
//   denials := count:varint (reason:u8 at_ms:varint created_ms:varint count:varint id:varint text*4)*
//   pause   := left_ms:varint all:u8
//
// Thread safety: values. The functions that take a client say where they run.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/services/access/denial_log.h"
#include "server/services/clients/client.h"

namespace syntropy {

/// What a member knows of a client, and the client's guest can't see in the requests.
struct GuestReport {
  uint64_t id = 0;  // public_id()
  uint64_t flags = 0;
  uint64_t age_ms = 0;
  uint64_t idle_ms = 0;
  uint64_t uncovered_ms = 0;  // for so long, a CLIENT KILL may have missed the client
  std::string command;        // the last one that has run at the member; empty: none
};

/// GuestReport::flags. Any thread.
uint64_t report_flags(const Client& client);
/// The times are monotonic. Any thread.
std::string encode_report(const Client& client, uint64_t covered_ms, uint64_t now_ms);
/// Nullopt if the bytes are ill-formed.
std::optional<GuestReport> decode_report(std::string_view bytes);
/// Takes what never changes, for a guest that isn't registered yet.
void introduce_guest(const GuestReport& report, uint64_t now_ms, Client& guest);
/// Takes what changes. Any thread.
void update_guest(const GuestReport& report, uint64_t now_ms, Client& guest);

std::string encode_denials(std::span<const DenialLog::Entry> entries);
/// Nullopt if the bytes are ill-formed.
std::optional<std::vector<DenialLog::Entry>> decode_denials(std::string_view bytes);

struct PauseNote {
  uint64_t left_ms = 0;  // 0: there is no pause
  bool holds_all = false;
};

std::string encode_pause(const PauseNote& pause);
/// Nullopt if the bytes are ill-formed.
std::optional<PauseNote> decode_pause(std::string_view bytes);

}  // namespace syntropy
