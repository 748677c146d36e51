// RespKeyServer: a KeyServer over the Redis protocol: Redis, Valkey, Kvrocks, Syntropy, alone or as
// a cluster.
//
// Uses SCAN, EXISTS, PEXPIRETIME (PTTL where there is none), STRLEN, GET, TYPE, MEMORY USAGE, DUMP; to
// write, SET, RESTORE and DEL. Where dumps don't serve, it uses a RespCollection and a StagedCopy.
//
// Thread safety: as a KeyServer's.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "storage/base/clock.h"
#include "tools/cli/compare/key_server.h"
#include "tools/cli/compare/staged_copy.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

/// Which keys a walk yields.
struct ScanOptions {
  std::string match;    // a glob pattern; empty: all keys
  size_t batch = 1000;  // keys of a page, about
};

class RespKeyServer final : public KeyServer {
 public:
  /// Connects and finds out what the server can. The errors of RespRouter::open(). `clock` outlives
  /// the server.
  static Result<std::unique_ptr<RespKeyServer>> open(const NodeAddress& address, uint32_t database,
                                                     const ScanOptions& scan, const Clock& clock);

  bool has_type(const std::string& type) const override { return !lacks_.contains(type); }
  bool has_exact_expiry() const override { return has_exact_expiry_; }
  Result<KeyPage> scan(const std::string& from) override;
  Result<std::vector<bool>> exist(Keys keys) override;
  Result<std::vector<KeyOutline>> look(Keys keys) override;
  Result<std::vector<std::optional<std::string>>> values(Keys keys) override;
  Result<std::vector<KeyContents>> contents(Keys keys, std::span<const KeyOutline> states) override;
  Result<FactsOfEach> facts(Keys keys, std::span<const KeyOutline> states) override;
  Status elements(const std::string& key, const KeyOutline& state,
                  const ElementSink& sink) override;
  Result<std::vector<std::optional<KeyCopy>>> copies(Keys keys,
                                                     std::span<const KeyOutline> states) override;
  Result<std::vector<std::string>> write(std::span<const KeyCopy> keys, bool only_absent) override;
  Status spell(const KeyCopy& copy, const std::string& name, const CommandSink& sink) override;
  Result<std::string> rebuild(const KeyCopy& copy, KeyServer& from, bool only_absent) override;
  Result<std::vector<std::string>> erase(Keys keys) override;
  WireTraffic traffic() const override;

  /// For what isn't about keys (tools/cli/compare/server_survey.h).
  RespRouter& router() { return router_; }

 private:
  RespKeyServer(RespRouter router, const NodeAddress& address, uint32_t database,
                const ScanOptions& scan, const Clock& clock)
      : router_(std::move(router)),
        address_(address),
        database_(database),
        name_(address.text()),
        scan_(scan),
        clock_(clock) {}

  Status find_abilities();
  Status tell_types(Keys keys, std::span<const RespReply> lengths, std::vector<KeyOutline>* states);
  Status tell_sizes(Keys keys, std::vector<KeyOutline>* states);
  Status learn_limits();
  Status open_patient_router();
  Status build(StagedCopy& staged, const KeyCopy& copy, KeyServer& from);
  RespCommand expiry_command(const std::string& key) const;
  /// Of the answer to expiry_command(): Unix time, -1 never, -2 no such key.
  int64_t expiry_of(const RespReply& reply) const;
  RespCommand write_command(const KeyCopy& copy, bool only_absent) const;
  Status refused(const RespCommand& command, const RespReply& reply) const;
  /// As the router's, but any error reply is an error, unless the key has changed its type.
  Result<std::vector<RespReply>> ask(const std::vector<RespCommand>& commands);

  RespRouter router_;
  const NodeAddress address_;
  const uint32_t database_;
  std::string name_;  // for messages
  ScanOptions scan_;
  const Clock& clock_;
  std::set<std::string> lacks_;  // types
  bool has_exact_expiry_ = false;
  bool has_field_expiry_ = false;
  std::optional<ServerLimits> limits_;  // asked for before the first large write
  // For rebuild(): to rename a large value takes longer than a reply usually may.
  std::optional<RespRouter> patient_router_;
  bool is_cluster_ = false;  // known with patient_router_
};

}  // namespace syntropy
