#include "membership/slots/ownership.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

using Moving = std::vector<std::pair<uint16_t, NodeId>>;

constexpr uint8_t kStateFormat = 3;  // the bytes of format 2, written by version 2 or later
constexpr uint8_t kStateBeforeMoves = 1;

void put_moving(std::string* out, const Moving& moving) {
  put_varint64(out, moving.size());
  for (const auto& [slot, node] : moving) {
    put_fixed16_le(out, slot);
    out->append(node.bytes());
  }
}

bool read_id(ByteReader* reader, NodeId* id) {
  std::string_view bytes;
  if (!reader->read_bytes(NodeId::kBytes, &bytes)) return false;
  *id = *NodeId::from_bytes(bytes);
  return true;
}

bool read_moving(ByteReader* reader, Moving* moving) {
  uint64_t count = 0;
  if (!reader->read_varint64(&count) || count > kSlotCount) return false;
  for (uint64_t i = 0; i < count; ++i) {
    uint16_t slot = 0;
    NodeId node;
    if (!reader->read_fixed16_le(&slot) || !read_id(reader, &node)) return false;
    if (slot >= kSlotCount || (i > 0 && slot <= moving->back().first)) return false;
    moving->emplace_back(slot, node);
  }
  return true;
}

}  // namespace

std::string encode(const OwnershipState& state) {
  std::string out(1, static_cast<char>(kStateFormat));
  put_varint64(&out, state.current_epoch);
  put_varint64(&out, state.config_epoch);
  put_varint64(&out, state.last_vote_epoch);
  out.append(state.voted_for.bytes());
  out.append(state.voted_over.bytes());
  state.slots.encode(&out);
  put_moving(&out, state.left_migrating);
  put_moving(&out, state.left_importing);
  state.given.encode(&out);
  out.append(state.given_to.bytes());
  state.spare.encode(&out);
  return out;
}

Result<OwnershipState> decode_ownership_state(std::string_view bytes) {
  OwnershipState state;
  ByteReader reader(bytes);
  uint8_t format = 0;
  if (!reader.read_u8(&format) || format < kStateBeforeMoves || format > kStateFormat) {
    return Status::corruption("slot ownership: format " + std::to_string(format) + " is not known");
  }
  reader.read_varint64(&state.current_epoch);
  reader.read_varint64(&state.config_epoch);
  reader.read_varint64(&state.last_vote_epoch);
  const Status ill_formed = Status::corruption("slot ownership: ill-formed");
  if (!read_id(&reader, &state.voted_for) || !read_id(&reader, &state.voted_over)) {
    return ill_formed;
  }
  Result<SlotRanges> slots = SlotRanges::decode(&reader);
  if (!slots.ok()) return slots.status();
  state.slots = std::move(*slots);
  if (!read_moving(&reader, &state.left_migrating) || !read_moving(&reader, &state.left_importing)) {
    return ill_formed;
  }
  if (format != kStateBeforeMoves) {
    Result<SlotRanges> given = SlotRanges::decode(&reader);
    if (!given.ok()) return given.status();
    if (!read_id(&reader, &state.given_to)) return ill_formed;
    Result<SlotRanges> spare = SlotRanges::decode(&reader);
    if (!spare.ok()) return spare.status();
    state.given = std::move(*given);
    state.spare = std::move(*spare);
  }
  // A primary of version 1 could lose a slot without a move, and hand its keys over later. So it may have the
  // only copy of keys in any slot of another node. An entry without a node says that (SlotCustodian::claimed()).
  if (format != kStateFormat && !state.slots.empty()) state.left_importing = {{0, NodeId()}};
  const bool sound =
      state.slots.contains(state.given) && !state.slots.intersects(state.spare) && reader.at_end();
  return sound ? Result<OwnershipState>(std::move(state)) : ill_formed;
}

Ownership::Ownership(const NodeId& self, OwnershipState stored, SlotMap map)
    : self_(self), state_(std::move(stored)), map_(std::move(map)) {
  state_.current_epoch =
      std::max({state_.current_epoch, state_.config_epoch, state_.last_vote_epoch});
  observe_epoch(map_.max_epoch());
  apply_moves(map_.set_claim(self_, state_.config_epoch, state_.slots));
}

void Ownership::set_claim(const NodeId& member, const SlotsFact& fact, TimeMs until) {
  if (member == self_) return;
  observe_epoch(fact.epoch);
  const SlotClaim* const before = map_.claim_of(member);
  if (before != nullptr && !fact.slots.empty() && !fact.slots.contains(*before->slots)) {
    shedding_[member] = until;
  }
  std::vector<SlotMove> moves = map_.set_claim(member, fact.epoch, fact.slots);
  SlotRanges given_up;
  for (const SlotMove& move : moves) {
    if (!move.to) given_up.add(move.range);
  }
  if (!given_up.empty()) map_.linger(given_up, member, until);
  apply_moves(std::move(moves));
  if (fact.epoch == state_.config_epoch) may_collide_ = true;
}

void Ownership::restore_claim(const SlotsFact& fact, TimeMs until) {
  if (fact == claim() || fact.epoch < state_.config_epoch) return;
  observe_epoch(fact.epoch);
  state_.last_vote_epoch = std::max(state_.last_vote_epoch, state_.current_epoch);
  state_.voted_for = state_.voted_over = NodeId();
  state_.config_epoch = fact.epoch;
  const SlotRanges former = std::exchange(state_.slots, fact.slots);
  claim_changed();
  if (primary_) map_.linger(former, primary_, until);
}

void Ownership::remove(const NodeId& member) {
  if (member == self_) return;
  apply_moves(map_.remove(member));
}

void Ownership::observe_epoch(uint64_t epoch) {
  // Not a reason to store: what is lost at a restart is heard again, and what this node does on the
  // strength of an epoch is stored with it.
  state_.current_epoch = std::max(state_.current_epoch, epoch);
}

void Ownership::tick(TimeMs now) {
  std::erase_if(shedding_, [now](const auto& entry) { return entry.second <= now; });
  if (map_.expire_hints(now)) ready_.view_changed = true;
}

TimeMs Ownership::next_deadline() const {
  TimeMs next = map_.next_hint_expiry();
  for (const auto& [member, until] : shedding_) next = std::min(next, until);
  return next;
}

OwnershipReady Ownership::take_ready() {
  // Not before: all claims of a message count, so that one step is enough.
  if (std::exchange(may_collide_, false)) resolve_collision();
  // It had lost its last slot, and heard in the same message of a later claim of its own.
  if (!state_.slots.empty()) ready_.follow = NodeId();
  return std::exchange(ready_, {});
}

uint64_t Ownership::next_epoch() {
  assert(state_.current_epoch < UINT64_MAX - 1);
  ready_.persist = true;
  return state_.current_epoch += state_.current_epoch % 2 == 0 ? 1 : 2;
}

uint64_t Ownership::next_election_epoch() {
  assert(state_.current_epoch < UINT64_MAX - kElectionStep);
  ready_.persist = true;
  return state_.current_epoch += kElectionStep - state_.current_epoch % kElectionStep;
}

void Ownership::vote(uint64_t epoch, const NodeId& candidate, const NodeId& primary) {
  assert(epoch > state_.last_vote_epoch);
  observe_epoch(epoch);
  state_.last_vote_epoch = epoch;
  state_.voted_for = candidate;
  state_.voted_over = primary;
  ready_.persist = true;
}

void Ownership::vote_withdrawn() {
  state_.voted_over = NodeId();
  ready_.persist = true;
}

void Ownership::win(uint64_t epoch, const SlotRanges& slots) {
  observe_epoch(epoch);
  state_.config_epoch = epoch;
  state_.slots.add(slots);
  // As a replica it had what its primary had, whatever that was.
  if (std::exchange(primary_, NodeId())) state_.spare.clear();
  claim_changed();
}

bool Ownership::assume(const SlotRanges& served, const SlotRanges& given, const NodeId& given_to) {
  SlotRanges slots = served;
  slots.add(given);
  if (slots == state_.slots && given == state_.given) return false;
  // A new node keeps its epoch, so that CLUSTER SET-CONFIG-EPOCH may follow CLUSTER ADDSLOTS.
  const bool has_no_rival =
      state_.config_epoch == state_.current_epoch &&
      std::ranges::all_of(map_.claims(), [this](const SlotClaim& it) { return it.member == self_; });
  if (state_.given.intersects(served)) {
    (void)next_epoch();  // the target may have taken the slots under this one, unheard
    state_.config_epoch = next_epoch();
  } else if (!state_.slots.contains(slots) && !has_no_rival) {
    state_.config_epoch = next_epoch();
  }
  map_.drop_hints(slots);
  state_.slots = std::move(slots);
  state_.given = given;
  state_.given_to = given_to;
  ready_.view_changed = true;
  claim_changed();
  return true;
}

void Ownership::add_spare(const SlotRanges& slots) {
  state_.spare.add(slots.difference(state_.slots));
  ready_.persist = true;
}

void Ownership::remove_spare(const SlotRanges& slots) {
  state_.spare.remove(slots);
  ready_.persist = true;
}

void Ownership::hint(const SlotRanges& slots, const NodeId& owner, TimeMs until) {
  map_.hint(slots.difference(state_.slots), owner, until);
  ready_.view_changed = true;
}

void Ownership::forget_open_slots() {
  if (state_.left_migrating.empty() && state_.left_importing.empty()) return;
  state_.left_migrating.clear();
  state_.left_importing.clear();
  ready_.persist = ready_.view_changed = true;
}

Status Ownership::may_take_epoch() const {
  if (state_.given.empty()) return {};
  return Status::unavailable("slots " + state_.given.text() +
                             " are on their way to another node: try again when they have gone");
}

Status Ownership::set_config_epoch(uint64_t epoch, bool knows_others) {
  if (epoch == 0 || epoch > kMaxEpoch) return Status::invalid_argument("no such config epoch");
  if (knows_others) {
    return Status::invalid_argument("a config epoch can be set only while no other node is known");
  }
  if (state_.config_epoch != 0) {
    return Status::invalid_argument("the config epoch is set already");
  }
  observe_epoch(epoch);
  state_.config_epoch = epoch;
  claim_changed();
  return {};
}

std::optional<uint64_t> Ownership::bump_epoch() {
  const uint64_t highest = std::max(state_.current_epoch, map_.max_epoch());
  if (state_.config_epoch != 0 && state_.config_epoch == highest) return std::nullopt;
  observe_epoch(highest);
  state_.config_epoch = next_epoch();
  claim_changed();
  return state_.config_epoch;
}

void Ownership::claim_changed() {
  const SlotRanges gone = state_.given.difference(state_.slots);
  state_.given.remove(gone);
  if (state_.given.empty()) state_.given_to = NodeId();
  state_.spare.add(gone);
  state_.spare.remove(state_.slots);
  ready_.persist = true;
  ready_.publish = true;
  may_collide_ = true;
  apply_moves(map_.set_claim(self_, state_.config_epoch, state_.slots));
}

void Ownership::apply_moves(std::vector<SlotMove> moves) {
  const bool lost = map_.count_of(self_) != state_.slots.count();
  if (!moves.empty()) {
    ready_.view_changed = true;
    if (primary_) follow_winner(moves);
    ready_.moves.insert(ready_.moves.end(), moves.begin(), moves.end());
  }
  if (lost) yield_lost();
}

void Ownership::yield_lost() {
  const SlotRanges lost = state_.slots.difference(map_.slots_of(self_));
  if (lost.empty()) return;
  state_.slots.remove(lost);
  if (state_.slots.empty() && !primary_) {
    const uint16_t last = lost.ranges().back().last;
    follow(map_.owner_by_claims(last), lost.count());
  }
  claim_changed();
}

void Ownership::follow_winner(const std::vector<SlotMove>& moves) {
  if (map_.owns_slots(primary_)) return;
  NodeId winner;
  for (const SlotMove& move : moves) {
    if (move.from == primary_ && move.to && move.to != self_) winner = move.to;
  }
  uint32_t taken = 0;
  for (const SlotMove& move : moves) {
    if (move.from == primary_ && move.to == winner) taken += move.range.count();
  }
  if (winner) follow(winner, taken);
}

void Ownership::follow(const NodeId& winner, uint32_t taken) {
  // Whoever owned slots before took ours by migration; a failover gives exactly ours.
  if (migration_ || map_.count_of(winner) == taken) ready_.follow = winner;
}

void Ownership::resolve_collision() {
  if (state_.slots.empty() || !state_.given.empty()) return;
  uint64_t greater = 0;
  for (const SlotClaim& claim : map_.claims()) {
    if (claim.epoch == state_.config_epoch && claim.member > self_) ++greater;
  }
  if (greater == 0) return;
  for (uint64_t k = 0; k < greater; ++k) state_.config_epoch = next_epoch();
  claim_changed();
}

}  // namespace syntropy
