#include "tools/cli/compare/text_server.h"

namespace syntropy {
namespace {

Status no_collection() { return Status::invalid_argument("a text is no collection"); }

}  // namespace

Result<KeyPage> TextServer::scan(const std::string& /*from*/) {
  const Result<Texts> texts = load_();
  if (!texts.ok()) return texts.status();
  KeyPage page;
  for (const auto& [name, text] : *texts) page.keys.push_back(name);
  return page;
}

Result<std::vector<std::optional<std::string>>> TextServer::values(Keys keys) {
  std::vector<std::optional<std::string>> found;
  if (keys.empty()) return found;
  const Result<Texts> texts = load_();
  if (!texts.ok()) return texts.status();
  for (const std::string& key : keys) {
    found.push_back(texts->contains(key) ? std::optional(texts->at(key)) : std::nullopt);
  }
  return found;
}

Result<std::vector<bool>> TextServer::exist(Keys keys) {
  const auto texts = values(keys);
  if (!texts.ok()) return texts.status();
  std::vector<bool> found;
  for (const std::optional<std::string>& text : *texts) found.push_back(text.has_value());
  return found;
}

Result<std::vector<KeyOutline>> TextServer::look(Keys keys) {
  const auto texts = values(keys);
  if (!texts.ok()) return texts.status();
  std::vector<KeyOutline> states;
  for (const std::optional<std::string>& text : *texts) {
    states.push_back(text ? KeyOutline{KeyOutline::Form::kString, text->size()} : KeyOutline{});
  }
  return states;
}

Result<std::vector<KeyContents>> TextServer::contents(Keys /*keys*/,
                                                      std::span<const KeyOutline> /*states*/) {
  return no_collection();
}

Result<FactsOfEach> TextServer::facts(Keys /*keys*/, std::span<const KeyOutline> /*states*/) {
  return no_collection();
}

Status TextServer::spell(const KeyCopy& /*copy*/, const std::string& /*name*/,
                         const CommandSink& /*sink*/) {
  return no_collection();
}

Result<std::vector<std::optional<KeyCopy>>> TextServer::copies(Keys keys,
                                                               std::span<const KeyOutline> states) {
  auto texts = values(keys);
  if (!texts.ok()) return texts.status();
  std::vector<std::optional<KeyCopy>> copies(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    std::optional<std::string>& text = (*texts)[i];
    if (text) copies[i] = KeyCopy{keys[i], states[i], std::move(*text)};
  }
  return copies;
}

Result<std::vector<std::string>> TextServer::write(std::span<const KeyCopy> keys,
                                                   bool /*only_absent*/) {
  std::vector<std::string> failures;
  for (const KeyCopy& copy : keys) {
    Result<std::string> failure = store_(copy.key, copy.value);
    if (!failure.ok()) return failure.status();
    failures.push_back(std::move(*failure));
  }
  return failures;
}

Result<std::string> TextServer::rebuild(const KeyCopy& copy, KeyServer& /*from*/,
                                        bool /*only_absent*/) {
  return store_(copy.key, copy.value);
}

Result<std::vector<std::string>> TextServer::erase(Keys keys) {
  std::vector<std::string> failures;
  for (const std::string& key : keys) {
    Result<std::string> failure = store_(key, std::nullopt);
    if (!failure.ok()) return failure.status();
    failures.push_back(std::move(*failure));
  }
  return failures;
}

}  // namespace syntropy
