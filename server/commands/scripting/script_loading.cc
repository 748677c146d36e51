#include "server/commands/scripting/script_loading.h"

#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/keyspace/libraries.h"

namespace syntropy {
namespace {

constexpr uint64_t kLoadUs = 500'000;
// A library that was accepted once must load on a slower or busier node as well.
constexpr uint64_t kReloadUs = 20 * kLoadUs;

/// Code that is being loaded can't reach redis.call.
class Loading final : public ScriptHost {
 public:
  Loading(const ServerContext& server, bool is_first)
      : server_(server),
        is_first_(is_first),
        deadline_us_(server.clock.monotonic_us() + (is_first ? kLoadUs : kReloadUs)) {}

  /// Calls `load(Interpreter&, const ScriptTerms&)`.
  template <class Load>
  Status run(const Load& load) {
    // A library that is loaded again belongs to no request, though one may be waiting for it.
    const ScriptTerms terms{.host = *this,
                            .memory_limit = server_.config.current()->scripts.memory_limit,
                            .budget = is_first_ ? &RequestBudget::current() : nullptr};
    const ScriptEnd end = server_.scripting->interpreters.lend(
        [&](Interpreter& interpreter) { return load(interpreter, terms); });
    switch (end.kind) {
      case ScriptEnd::Kind::kDone:
        return {};
      case ScriptEnd::Kind::kStopped:
        return Status::unavailable("ERR Error registering functions: ERR FUNCTION LOAD timeout");
      case ScriptEnd::Kind::kOutOfMemory:
        return Status::unavailable(std::string(kScriptOutOfMemory));
      case ScriptEnd::Kind::kError:
        break;
    }
    return Status::invalid_argument(end.error);
  }

  Status load(const std::shared_ptr<Library>& library) {
    return run(
        [&](Interpreter& lua, const ScriptTerms& terms) { return lua.load(library, terms); });
  }

 private:
  bool call(std::span<const std::string_view>, int, std::string*) override { return false; }
  std::optional<bool> may_call(std::span<const std::string_view>) override { return false; }
  void log(ScriptLogLevel level, std::string_view message) override {
    if (is_first_) write_script_log(level, message);
  }
  bool goes_on() override { return server_.clock.monotonic_us() < deadline_us_; }

  const ServerContext& server_;
  const bool is_first_;
  const uint64_t deadline_us_;
};

Status as_reply(const Status& error) {
  return {error.code(), "ERR " + std::string(error.message())};
}

// If it fails, it stays in the list without functions, so that it can be replaced or deleted.
std::shared_ptr<const Library> reload(const ServerContext& server, const StoredLibrary& stored) {
  const auto library = std::make_shared<Library>(Library{stored.name, stored.code, {}});
  const Status loaded = Loading(server, /*is_first=*/false).load(library);
  if (!loaded.ok()) {
    logger().error("the library '{}' can't be loaded: {}", stored.name, loaded.message());
    library->functions.clear();
  }
  return library;
}

}  // namespace

Result<std::shared_ptr<const Script>> load_script(const ServerContext& server,
                                                  std::string_view code, bool pinned) {
  const Result<uint8_t> flags = parse_script_flags(code);
  if (!flags.ok()) return as_reply(flags.status());
  ScriptCache& cache = server.scripting->cache;
  const ScriptSha sha = sha1_hex(code);
  std::shared_ptr<const Script> script = cache.find(sha);
  if (script != nullptr && !pinned) return script;
  if (script == nullptr) {
    script = std::make_shared<Script>(Script{sha, std::string(code), *flags});
    const auto compile = [&](Interpreter& lua, const ScriptTerms& terms) {
      return lua.compile(script, terms);
    };
    const Status compiled = Loading(server, /*is_first=*/true).run(compile);
    if (!compiled.ok()) return compiled;
  }
  const size_t capacity_bytes = server.config.current()->scripts.cache_size;
  if (!cache.add(script, pinned, capacity_bytes) && pinned) {
    return Status::unavailable(
        "OOM The loaded scripts fill 'script-cache-size'. Raise it, or call SCRIPT FLUSH.");
  }
  return script;
}

Result<std::shared_ptr<const Library>> load_library(const Call& call, std::string_view code) {
  const Result<std::string> name = parse_library_name(code);
  if (!name.ok()) return as_reply(name.status());
  const auto library = std::make_shared<Library>(Library{*name, std::string(code), {}});
  const Status loaded = Loading(call.server, /*is_first=*/true).load(library);
  if (!loaded.ok()) return loaded;
  if (library->functions.empty()) return Status::invalid_argument("ERR No functions registered");
  return std::shared_ptr<const Library>(library);
}

std::shared_ptr<const LibrarySet> cached_libraries(const ServerContext& server) {
  std::shared_ptr<const LibrarySet> last = server.scripting->last_libraries();
  if (last->epoch % 2 != 0 || last->epoch != server.keyspace.library_epoch()) return nullptr;
  return last;
}

std::shared_ptr<const LibrarySet> current_libraries(const ServerContext& server, Tick& tick) {
  if (auto cached = cached_libraries(server)) return cached;
  const std::shared_ptr<const LibrarySet> last = server.scripting->last_libraries();
  const auto current = std::make_shared<LibrarySet>();
  current->epoch = server.keyspace.library_epoch();
  for (const StoredLibrary& stored : read_libraries(tick)) {
    const std::shared_ptr<const Library> known = last->find_library(stored.name);
    const bool is_same = known && known->code == stored.code && !known->functions.empty();
    // After a partition two libraries may have a function of one name. The newer one wins.
    (void)current->add(is_same ? known : reload(server, stored));
  }
  if (tick.error().ok()) server.scripting->set_last_libraries(current);
  return current;
}

Status store_libraries(Call& call, const LibrarySet& before, LibrarySet after) {
  Status written;
  for (const auto& [name, library] : before.libraries()) {
    if (written.ok() && !after.find_library(name)) written = write_library(call.tick, name, {});
  }
  for (const auto& [name, library] : after.libraries()) {
    if (written.ok() && before.find_library(name) != library) {
      written = write_library(call.tick, name, library->code);
    }
  }
  if (!written.ok()) return as_reply(written);
  call.tick.set_changes(1);
  after.epoch |= 1;
  call.server.scripting->set_last_libraries(std::make_shared<LibrarySet>(std::move(after)));
  return {};
}

void write_script_log(ScriptLogLevel level, std::string_view message) {
  constexpr size_t kMostBytes = 1024;
  constexpr std::array kLevels = {spdlog::level::debug, spdlog::level::debug, spdlog::level::info,
                                  spdlog::level::warn};
  logger().log(kLevels[static_cast<size_t>(level)], "a script logs: {}",
               message.substr(0, kMostBytes));
}

}  // namespace syntropy
