// TextServer: a few named texts, shown as string keys, so that a Comparison and a KeyRepair serve them
// too. They are a server's libraries of functions, or the nothing in a database that a server lacks.
//
// Thread safety: as a KeyServer's.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/compare/key_server.h"

namespace syntropy {

class TextServer final : public KeyServer {
 public:
  using Texts = std::map<std::string, std::string>;
  /// All texts as they are now.
  using Load = std::function<Result<Texts>()>;
  /// Writes a text, or deletes it if there is none. Returns why that was refused; empty: it wasn't.
  using Store = std::function<Result<std::string>(const std::string& name,
                                                  const std::optional<std::string>& text)>;

  TextServer(Load load, Store store) : load_(std::move(load)), store_(std::move(store)) {}

  bool has_type(const std::string& /*type*/) const override { return true; }
  bool has_exact_expiry() const override { return true; }
  Result<KeyPage> scan(const std::string& from) override;
  Result<std::vector<bool>> exist(Keys keys) override;
  Result<std::vector<KeyOutline>> look(Keys keys) override;
  Result<std::vector<std::optional<std::string>>> values(Keys keys) override;
  Result<std::vector<KeyContents>> contents(Keys keys, std::span<const KeyOutline> states) override;
  Result<FactsOfEach> facts(Keys keys, std::span<const KeyOutline> states) override;
  Result<std::vector<std::optional<KeyCopy>>> copies(Keys keys,
                                                     std::span<const KeyOutline> states) override;
  Status spell(const KeyCopy& copy, const std::string& name, const CommandSink& sink) override;
  Result<std::vector<std::string>> write(std::span<const KeyCopy> keys, bool only_absent) override;
  Result<std::string> rebuild(const KeyCopy& copy, KeyServer& from, bool only_absent) override;
  Result<std::vector<std::string>> erase(Keys keys) override;
  WireTraffic traffic() const override { return {}; }

 private:
  const Load load_;
  const Store store_;
};

}  // namespace syntropy
