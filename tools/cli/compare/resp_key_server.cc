#include "tools/cli/compare/resp_key_server.h"

#include <algorithm>

#include "storage/base/text.h"
#include "storage/base/value_content.h"
#include "tools/cli/compare/resp_collection.h"
#include "tools/cli/compare/resp_document.h"
#include "tools/cli/compare/server_survey.h"

namespace syntropy {
namespace {

/// Only asked about, to see which commands are there.
constexpr char kProbeKey[] = "syntropy:compare:probe";

/// A DUMP ends with 2 bytes of version and 8 of checksum, which differ between versions of a
/// server.
constexpr size_t kDumpFooterBytes = 10;

constexpr int64_t kNoKey = -2;

bool is_unknown_command(const RespReply& reply) {
  return reply.is_error() && reply.text.find("unknown command") != std::string::npos;
}

/// No server has a lower limit for a request.
constexpr size_t kSafeRequestBytes = size_t{512} << 10;
constexpr double kPatientTimeoutS = 600;

/// Kvrocks puts other words before it.
bool is_wrong_type(const RespReply& reply) {
  return reply.is_error() && reply.text.find("WRONGTYPE") != std::string::npos;
}

/// Whether its dump may be too large for one request, or hold up the server for seconds.
bool is_huge(const KeyOutline& state) {
  return !count_command(state.type).empty() &&
         (state.memory_bytes > (uint64_t{256} << 20) || state.elements > 4'000'000);
}

Status unreadable(const std::string& type) {
  if (type == "hyperloglog") {
    return Status::invalid_argument(
        "the server has no command that reads a hyperloglog: add its elements again with PFADD");
  }
  if (type == "bitmap") {
    return Status::invalid_argument(
        "the server refuses GET of this bitmap: raise its max-bitmap-to-string-mb");
  }
  return Status::invalid_argument("a " + type + " can only be read by DUMP");
}

std::vector<RespCommand> command_per_key(const std::string& name, Keys keys) {
  std::vector<RespCommand> commands;
  for (const std::string& key : keys) commands.push_back({name, key});
  return commands;
}

}  // namespace

Result<std::unique_ptr<RespKeyServer>> RespKeyServer::open(const NodeAddress& address,
                                                           uint32_t database,
                                                           const ScanOptions& scan,
                                                           const Clock& clock) {
  Result<RespRouter> router = RespRouter::open(address, database);
  if (!router.ok()) return router.status();
  std::unique_ptr<RespKeyServer> server(
      new RespKeyServer(std::move(*router), address, database, scan, clock));
  const Status found = server->find_abilities();
  if (!found.ok()) return found;
  return server;
}

Status RespKeyServer::find_abilities() {
  constexpr std::pair<const char*, std::string_view> kTypes[] = {
      {"HLEN", "hash"},  {"SCARD", "set"},   {"LLEN", "list"},
      {"ZCARD", "zset"}, {"XLEN", "stream"}, {"JSON.TYPE", kJsonTypeName}};
  std::vector<RespCommand> probes = {{"EXISTS", kProbeKey}, {"PEXPIRETIME", kProbeKey}};
  for (const auto& [command, type] : kTypes) probes.push_back({command, kProbeKey});
  probes.push_back({"HPEXPIRETIME", kProbeKey, "FIELDS", "1", "field"});
  const Result<std::vector<RespReply>> replies = router_.ask(probes);
  if (!replies.ok()) return replies.status();
  // What else is wrong, a password that is missing above all, shows here.
  if (!(*replies)[0].is_integer()) return refused(probes[0], (*replies)[0]);
  has_exact_expiry_ = (*replies)[1].is_integer();
  // If the user may not ask, fields may expire all the same, and reading a hash must fail.
  has_field_expiry_ = !replies->back().is_error("ERR");
  for (size_t i = 0; i < std::size(kTypes); ++i) {
    if (is_unknown_command((*replies)[2 + i])) lacks_.emplace(kTypes[i].second);
  }
  return {};
}

Status RespKeyServer::refused(const RespCommand& command, const RespReply& reply) const {
  return Status::unavailable(
      name_ + " answers " + command[0] +
      (reply.is_error() ? " with: " + reply.text : " in an unexpected format"));
}

Result<std::vector<RespReply>> RespKeyServer::ask(const std::vector<RespCommand>& commands) {
  Result<std::vector<RespReply>> replies = router_.ask(commands);
  if (!replies.ok()) return replies;
  for (size_t i = 0; i < commands.size(); ++i) {
    const RespReply& reply = (*replies)[i];
    if (reply.is_error() && !is_wrong_type(reply)) return refused(commands[i], reply);
  }
  return replies;
}

Result<KeyPage> RespKeyServer::scan(const std::string& from) {
  // "node:cursor"
  size_t node = 0;
  std::string cursor = "0";
  if (!from.empty()) {
    const size_t colon = from.find(':');
    node = leading_number<size_t>(from);
    cursor = from.substr(colon + 1);
  }
  RespCommand command = {"SCAN", cursor, "COUNT", std::to_string(scan_.batch)};
  if (!scan_.match.empty()) command.insert(command.end(), {"MATCH", scan_.match});
  Result<RespReply> reply = router_.ask_node(node, command);
  if (!reply.ok()) return reply.status();
  if (reply->elements.size() != 2 || !reply->elements[1].is_array()) {
    return refused(command, *reply);
  }
  KeyPage page;
  page.keys.reserve(reply->elements[1].elements.size());
  for (RespReply& key : reply->elements[1].elements) page.keys.push_back(std::move(key.text));
  std::erase_if(page.keys, [](const std::string& key) { return key.ends_with(kStagingSuffix); });
  const std::string& next = reply->elements[0].text;
  if (next != "0") {
    page.next = std::to_string(node) + ":" + next;
  } else if (node + 1 < router_.node_count()) {
    page.next = std::to_string(node + 1) + ":0";
  } else {
    const Status unmoved = router_.check_slots();
    if (!unmoved.ok()) return unmoved;
  }
  return page;
}

Result<std::vector<bool>> RespKeyServer::exist(Keys keys) {
  const Result<std::vector<RespReply>> replies = ask(command_per_key("EXISTS", keys));
  if (!replies.ok()) return replies.status();
  std::vector<bool> found;
  for (const RespReply& reply : *replies) found.push_back(reply.integer > 0);
  return found;
}

RespCommand RespKeyServer::expiry_command(const std::string& key) const {
  return {has_exact_expiry_ ? "PEXPIRETIME" : "PTTL", key};
}

int64_t RespKeyServer::expiry_of(const RespReply& reply) const {
  if (reply.integer < 0 || has_exact_expiry_) return reply.integer;
  return static_cast<int64_t>(clock_.wall_ms()) + reply.integer;
}

Result<std::vector<KeyOutline>> RespKeyServer::look(Keys keys) {
  std::vector<RespCommand> commands;
  commands.reserve(keys.size() * 2);
  for (const std::string& key : keys) {
    commands.push_back(expiry_command(key));
    commands.push_back({"STRLEN", key});
  }
  Result<std::vector<RespReply>> replies = router_.ask(commands);
  if (!replies.ok()) return replies.status();
  std::vector<KeyOutline> states(keys.size());
  std::vector<RespReply> lengths(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!(*replies)[2 * i].is_integer()) return refused(commands[2 * i], (*replies)[2 * i]);
    const int64_t expiry = expiry_of((*replies)[2 * i]);
    if (expiry == kNoKey) continue;
    lengths[i] = std::move((*replies)[2 * i + 1]);
    states[i].expires_at_ms = expiry;
    states[i].form = lengths[i].is_integer() ? KeyOutline::Form::kString : KeyOutline::Form::kOther;
    states[i].length = static_cast<uint64_t>(lengths[i].integer);
  }
  Status told = tell_types(keys, lengths, &states);
  if (told.ok()) told = tell_sizes(keys, &states);
  if (!told.ok()) return told;
  return states;
}

// TYPE decides what a refusal of STRLEN means.
Status RespKeyServer::tell_types(Keys keys, std::span<const RespReply> lengths,
                                 std::vector<KeyOutline>* states) {
  std::vector<RespCommand> commands;
  std::vector<size_t> others;
  for (size_t i = 0; i < keys.size(); ++i) {
    if ((*states)[i].form != KeyOutline::Form::kOther) continue;
    commands.push_back({"TYPE", keys[i]});
    others.push_back(i);
  }
  Result<std::vector<RespReply>> replies = ask(commands);
  if (!replies.ok()) return replies.status();
  for (size_t n = 0; n < others.size(); ++n) {
    const size_t i = others[n];
    KeyOutline& state = (*states)[i];
    state.type = std::move((*replies)[n].text);
    if (state.type == "none") state = {};
    if (state.type == "string" && !is_wrong_type(lengths[i]))
      return refused({"STRLEN"}, lengths[i]);
    if (state.type != "string" && state.type != "bitmap") continue;
    // It has just become a string. Or it is a bitmap of Kvrocks, which only GET shows as a string.
    const Result<std::vector<RespReply>> value = router_.ask({{"GET", keys[i]}});
    if (!value.ok()) return value.status();
    if (!value->front().is_text()) continue;
    state = {KeyOutline::Form::kString, value->front().text.size(), state.expires_at_ms};
  }
  return {};
}

Status RespKeyServer::tell_sizes(Keys keys, std::vector<KeyOutline>* states) {
  std::vector<RespCommand> commands;
  std::vector<uint64_t*> figures;
  for (size_t i = 0; i < keys.size(); ++i) {
    KeyOutline& state = (*states)[i];
    if (count_command(state.type).empty()) continue;
    commands.push_back({std::string(count_command(state.type)), keys[i]});
    commands.push_back({"MEMORY", "USAGE", keys[i]});
    figures.insert(figures.end(), {&state.elements, &state.memory_bytes});
  }
  const Result<std::vector<RespReply>> replies = router_.ask(commands);
  if (!replies.ok()) return replies.status();
  for (size_t i = 0; i < figures.size(); ++i) {
    *figures[i] = static_cast<uint64_t>(std::max<int64_t>((*replies)[i].integer, 0));
  }
  return {};
}

Result<std::vector<std::optional<std::string>>> RespKeyServer::values(Keys keys) {
  Result<std::vector<RespReply>> replies = ask(command_per_key("GET", keys));
  if (!replies.ok()) return replies.status();
  std::vector<std::optional<std::string>> values(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    if ((*replies)[i].is_text()) values[i] = std::move((*replies)[i].text);
  }
  return values;
}

Result<std::vector<KeyContents>> RespKeyServer::contents(Keys keys,
                                                         std::span<const KeyOutline> states) {
  std::vector<RespCommand> commands;
  for (size_t i = 0; i < keys.size(); ++i) {
    commands.push_back({"TYPE", keys[i]});
    if (!is_huge(states[i])) commands.push_back({"DUMP", keys[i]});
  }
  Result<std::vector<RespReply>> replies = router_.ask(commands);
  if (!replies.ok()) return replies.status();
  std::vector<KeyContents> contents(keys.size());
  auto reply = replies->begin();
  for (size_t i = 0; i < keys.size(); ++i) {
    const RespReply& type = *reply++;
    if (!type.is_text()) return refused({"TYPE"}, type);
    contents[i].type = type.text;
    if (is_huge(states[i])) continue;
    RespReply& dump = *reply++;
    // DUMP is not everywhere; then the elements decide.
    if (!dump.is_text() || dump.text.size() <= kDumpFooterBytes) continue;
    dump.text.resize(dump.text.size() - kDumpFooterBytes);
    contents[i].payload = std::move(dump.text);
  }
  return contents;
}

Result<FactsOfEach> RespKeyServer::facts(Keys keys, std::span<const KeyOutline> states) {
  FactsOfEach each;
  std::vector<RespCollection> collections;
  std::vector<size_t> indexes;  // of `collections` in `keys`
  for (size_t i = 0; i < keys.size(); ++i) {
    each.emplace_back(unreadable(states[i].type));
    if (states[i].type == kJsonTypeName) {
      each.back() = RespDocument(router_, keys[i]).facts();
      const Status read = each.back().status();
      if (!read.ok() && !read.is(StatusCode::kInvalidArgument)) return read;
    }
    if (count_command(states[i].type).empty()) continue;
    collections.emplace_back(router_, keys[i], states[i], has_field_expiry_);
    indexes.push_back(i);
  }
  Result<FactsOfEach> read = RespCollection::facts_of_each(collections);
  if (!read.ok()) return read;
  for (size_t i = 0; i < indexes.size(); ++i) each[indexes[i]] = std::move((*read)[i]);
  return each;
}

Status RespKeyServer::elements(const std::string& key, const KeyOutline& state,
                               const ElementSink& sink) {
  if (state.type == kJsonTypeName) return RespDocument(router_, key).list(sink);
  if (count_command(state.type).empty()) return unreadable(state.type);
  return RespCollection(router_, key, state, has_field_expiry_).list(sink);
}

Status RespKeyServer::spell(const KeyCopy& copy, const std::string& name, const CommandSink& sink) {
  if (copy.state.form == KeyOutline::Form::kOther) {
    if (copy.state.type == kJsonTypeName) return RespDocument(router_, copy.key).spell(name, sink);
    if (count_command(copy.state.type).empty()) return unreadable(copy.state.type);
    return RespCollection(router_, copy.key, copy.state, has_field_expiry_).spell(name, sink);
  }
  Status status;
  for (size_t sent = 0; status.ok() && (sent == 0 || sent < copy.value.size());
       sent += kSafeRequestBytes) {
    status = sink({{"APPEND", name, copy.value.substr(sent, kSafeRequestBytes)}}, Need::kRequired);
  }
  return status;
}

Result<std::vector<std::optional<KeyCopy>>> RespKeyServer::copies(
    Keys keys, std::span<const KeyOutline> states) {
  std::vector<RespCommand> commands;
  for (size_t i = 0; i < keys.size(); ++i) {
    const bool is_string = states[i].form == KeyOutline::Form::kString;
    if (!is_huge(states[i])) commands.push_back({is_string ? "GET" : "DUMP", keys[i]});
    commands.push_back(expiry_command(keys[i]));
  }
  Result<std::vector<RespReply>> replies = router_.ask(commands);
  if (!replies.ok()) return replies.status();
  std::vector<std::optional<KeyCopy>> copies(keys.size());
  auto reply = replies->begin();
  for (size_t i = 0; i < keys.size(); ++i) {
    RespReply value = is_huge(states[i]) ? RespReply() : std::move(*reply++);
    const RespReply& expiry = *reply++;
    if (!expiry.is_integer()) return refused(expiry_command(keys[i]), expiry);
    const bool is_string = states[i].form == KeyOutline::Form::kString;
    if (is_string && value.is_error() && !is_wrong_type(value)) return refused({"GET"}, value);
    // An old expiry must not be put on a new value.
    const bool changed = has_exact_expiry_ && expiry_of(expiry) != states[i].expires_at_ms;
    const bool is_gone = expiry.integer == kNoKey || states[i].form == KeyOutline::Form::kAbsent;
    if (changed || is_gone || (is_string && !value.is_text())) continue;
    copies[i] = KeyCopy{keys[i], states[i], value.is_text() ? std::move(value.text) : ""};
  }
  return copies;
}

RespCommand RespKeyServer::write_command(const KeyCopy& copy, bool only_absent) const {
  const bool expires = copy.state.expires_at_ms >= 0;
  // Whoever has PEXPIRETIME (7.0) has PXAT (6.2) and ABSTTL (5.0).
  const int64_t left_ms =
      std::max<int64_t>(copy.state.expires_at_ms - static_cast<int64_t>(clock_.wall_ms()), 1);
  const std::string expiry =
      expires ? std::to_string(has_exact_expiry_ ? copy.state.expires_at_ms : left_ms) : "0";
  if (copy.state.form == KeyOutline::Form::kString) {
    RespCommand command = {"SET", copy.key, copy.value};
    if (expires) command.insert(command.end(), {has_exact_expiry_ ? "PXAT" : "PX", expiry});
    if (only_absent) command.push_back("NX");
    return command;
  }
  RespCommand command = {"RESTORE", copy.key, expiry, copy.value};
  if (!only_absent) command.push_back("REPLACE");
  if (expires && has_exact_expiry_) command.push_back("ABSTTL");
  return command;
}

Result<std::vector<std::string>> RespKeyServer::write(std::span<const KeyCopy> keys,
                                                      bool only_absent) {
  std::vector<RespCommand> commands;
  std::vector<std::string> failures(keys.size());
  std::vector<std::string*> sent;  // their failures
  for (size_t i = 0; i < keys.size(); ++i) {
    const KeyCopy& copy = keys[i];
    const Status learned = copy.value.size() > kSafeRequestBytes ? learn_limits() : Status();
    if (!learned.ok()) return learned;
    RespCommand command = write_command(copy, only_absent);
    if (copy.state.form == KeyOutline::Form::kOther && copy.value.empty()) {
      failures[i] = "there is no dump of it";
    } else if (limits_ && limits_->is_exceeded_by(command)) {
      failures[i] = "it is larger than proto-max-bulk-len or client-query-buffer-limit of " + name_;
    } else {
      commands.push_back(std::move(command));
      sent.push_back(&failures[i]);
    }
  }
  Result<std::vector<RespReply>> replies = router_.ask(commands);
  if (!replies.ok()) return replies.status();
  for (size_t i = 0; i < sent.size(); ++i) {
    RespReply& reply = (*replies)[i];
    if (only_absent && (reply.is_nil() || reply.is_error("BUSYKEY"))) {
      *sent[i] = "the key was written at the target meanwhile";
    } else if (reply.is_error()) {
      *sent[i] = std::move(reply.text);
    }
  }
  return failures;
}

Status RespKeyServer::learn_limits() {
  if (limits_) return {};
  const Result<ServerLimits> limits = request_limits(router_);
  if (limits.ok()) limits_ = *limits;
  return limits.status();
}

Status RespKeyServer::open_patient_router() {
  if (patient_router_) return {};
  const Result<bool> in_cluster = is_cluster(router_);
  if (!in_cluster.ok()) return in_cluster.status();
  is_cluster_ = *in_cluster;
  NodeAddress address = address_;
  address.timeout_s = std::max(address.timeout_s, kPatientTimeoutS);
  Result<RespRouter> router = RespRouter::open(address, database_);
  if (!router.ok()) return router.status();
  patient_router_.emplace(std::move(*router));
  return learn_limits();
}

Result<std::string> RespKeyServer::rebuild(const KeyCopy& copy, KeyServer& from, bool only_absent) {
  Status status = open_patient_router();
  if (!status.ok()) return status;
  StagedCopy staged(*patient_router_, copy.key, *limits_, is_cluster_);
  status = staged.discard();
  if (status.ok()) status = build(staged, copy, from);
  if (status.ok()) status = staged.publish(copy.state.expires_at_ms, only_absent);
  if (status.ok()) return std::string();
  if (!status.is(StatusCode::kInvalidArgument)) return status;
  (void)staged.discard();  // else it expires
  return std::string(status.message());
}

Status RespKeyServer::build(StagedCopy& staged, const KeyCopy& copy, KeyServer& from) {
  const std::string& name = staged.staging_key();
  const Status built = from.spell(copy, name, [&](std::vector<RespCommand> commands, Need need) {
    return staged.run(std::move(commands), need);
  });
  if (!built.ok()) return built;
  std::string differs;
  if (copy.state.form == KeyOutline::Form::kString) {
    const Result<std::vector<RespReply>> length = ask({{"STRLEN", name}});
    if (!length.ok()) return length.status();
    if (static_cast<size_t>(length->front().integer) != copy.value.size()) differs = "length";
  } else {
    const auto facts_at = [&](KeyServer& server,
                              const std::string& key) -> Result<CollectionFacts> {
      Result<FactsOfEach> each = server.facts({&key, 1}, {&copy.state, 1});
      if (!each.ok()) return each.status();
      return std::move(each->front());
    };
    const Result<CollectionFacts> original = facts_at(from, copy.key);
    if (!original.ok()) return original.status();
    const Result<CollectionFacts> arrived = facts_at(*this, name);
    if (!arrived.ok()) return arrived.status();
    differs = what_differs(*original, *arrived, 0);
  }
  if (differs.empty()) return {};
  return Status::invalid_argument(
      "the copy differs in its " + differs +
      ", so it was dropped; if the key was written meanwhile, run again");
}

WireTraffic RespKeyServer::traffic() const {
  const WireTraffic usual = router_.traffic();
  const WireTraffic patient = patient_router_ ? patient_router_->traffic() : WireTraffic();
  return {usual.bytes + patient.bytes, usual.round_trips + patient.round_trips};
}

Result<std::vector<std::string>> RespKeyServer::erase(Keys keys) {
  Result<std::vector<RespReply>> replies = router_.ask(command_per_key("DEL", keys));
  if (!replies.ok()) return replies.status();
  std::vector<std::string> failures(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    if ((*replies)[i].is_error()) failures[i] = std::move((*replies)[i].text);
  }
  return failures;
}

}  // namespace syntropy
