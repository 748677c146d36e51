#include "server/network/admin_notes.h"

#include <algorithm>
#include <set>

#include "server/config/config_store.h"
#include "server/network/relay_notes.h"
#include "server/services/access/access_control.h"
#include "storage/base/clock.h"

namespace syntropy {

AdminNotes::Pause AdminNotes::pause() const {
  const uint64_t until_ms = server_.pause.until_ms();
  return {until_ms, until_ms != 0 && server_.pause.holds(until_ms - 1, /*is_write=*/false)};
}

// The dates of two members may differ, so the note tells the time that is left.
void AdminNotes::add_pause(uint64_t link, const Pause& pause) {
  const uint64_t left_ms = pause.first - std::min(pause.first, server_.clock.wall_ms());
  outbox_.add(link, lane_,
              {RelayMessage::Kind::kPause, 0, 0, encode_pause({left_ms, pause.second})});
}

void AdminNotes::send_changes() {
  if (!server_.forwards_requests) return;
  DenialLog& denials = server_.access->denials();
  const Pause present = pause();
  const bool is_pause_new = std::exchange(seen_pause_, present) != present;
  if (!is_pause_new && !denials.has_unsent()) return;
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  if (routing->leads_set()) {
    (void)denials.take_unsent();  // they are in the set's log already
    if (!is_pause_new) return;
    for (const StreamId link : server_.cluster->relay_links()->guests()) add_pause(link, present);
  } else if (routing->relay_link != 0 && denials.has_unsent()) {
    outbox_.add(routing->relay_link, lane_,
                {RelayMessage::Kind::kDenials, 0, 0, encode_denials(denials.take_unsent())});
  }
  outbox_.send();
}

void AdminNotes::update_members() {
  if (!server_.cluster->gate().routing()->leads_set()) return sent_logs_.clear();
  const std::set<StreamId> links = server_.cluster->relay_links()->guests();
  std::erase_if(sent_logs_, [&](const auto& entry) { return !links.contains(entry.first); });
  const DenialLog& denials = server_.access->denials();
  const uint64_t generation = denials.generation();
  for (const StreamId link : links) {
    const auto [sent, is_new] = sent_logs_.try_emplace(link, generation);
    if (is_new) add_pause(link, pause());
    if (std::exchange(sent->second, generation) == generation && !is_new) continue;
    outbox_.add(link, lane_,
                {RelayMessage::Kind::kDenialLog, 0, 0,
                 encode_denials(denials.newest(DenialLog::kMaxSharedEntries))});
  }
  outbox_.send();
}

void AdminNotes::receive(const RelayMessage& message) const {
  using Kind = RelayMessage::Kind;
  DenialLog& denials = server_.access->denials();
  if (message.kind == Kind::kDenials) {
    const size_t max_entries = server_.config.current()->security.acl_log_max_len;
    if (const auto entries = decode_denials(message.bytes)) {
      for (const DenialLog::Entry& entry : *entries) denials.add(entry, max_entries);
    }
    return;
  }
  // A late note of the former primary must not undo what this node has done as the primary.
  if (server_.cluster->gate().routing()->leads_set()) return;
  if (message.kind == Kind::kDenialLog) {
    if (const auto entries = decode_denials(message.bytes)) denials.replace(*entries);
  } else if (message.kind == Kind::kPause) {
    const std::optional<PauseNote> note = decode_pause(message.bytes);
    if (!note) return;
    server_.pause.unpause();
    if (note->left_ms == 0) return;
    const uint64_t now_ms = server_.clock.wall_ms();
    server_.pause.pause(now_ms, now_ms + note->left_ms,
                        note->holds_all ? PauseState::Mode::kAll : PauseState::Mode::kWrite);
  }
}

}  // namespace syntropy
