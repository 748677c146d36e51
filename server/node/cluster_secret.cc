#include "server/node/cluster_secret.h"

#include <algorithm>
#include <cassert>
#include <filesystem>
#include <future>
#include <set>
#include <utility>
#include <vector>

#include "server/cluster/broadcasts.h"
#include "server/cluster/cluster.h"
#include "server/config/load.h"
#include "server/config/rewrite.h"
#include "server/config/secrets.h"
#include "server/config/text_file.h"
#include "server/services/access/user.h"
#include "server/services/clients/client.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr std::string_view kOwnSecretFile = "/cluster-secret";
constexpr std::string_view kSecretChangesFile = "/cluster-secret-changes";
constexpr std::string_view kRotating = "rotating";
constexpr std::string_view kReplaced = "replaced";

Status secret_file_error(const std::string& path, std::string_view why) {
  return Status::io_error(fmt::format("{}: {}", path, why));
}

Status secret_is_option() {
  return Status::invalid_argument("the secret of this node is set by the option 'cluster-secret'");
}

Status check_secret(std::string_view secret) {
  constexpr size_t kMaxSecretBytes = 1024;
  if (secret.size() <= kMaxSecretBytes && is_one_word(secret)) return {};
  return Status::invalid_argument("a secret has at most 1024 bytes, and no white space");
}

// `redis-cli -x` sends a file as it was saved.
std::string_view trim_secret(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

std::string digest_of_key(const ClusterKey& key) { return sha256_hex(key.bytes()); }

// Empty: there is none.
Result<std::string> read_own_secret(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return std::string();
  Result<std::string> secret = read_secret_file(path);
  if (secret.ok()) return secret;
  return secret_file_error(path, secret.status().message());
}

// Empty text removes the file.
Status write_secret_file(const std::string& path, std::string_view text) {
  std::error_code error;
  if (text.empty()) std::filesystem::remove(path, error);
  if (error) return secret_file_error(path, error.message());
  const Status written = text.empty() ? Status() : replace_file(path, text);
  return written.ok() ? written : secret_file_error(path, written.message());
}

struct SecretProofs {
  std::set<NodeId> proved;           // with this node
  std::vector<std::string> missing;  // each other member, with the reason
};

// Asks all members at once, and waits for their answers.
SecretProofs ask_for_proofs(const ClusterKey& key, const ClusterSecret::Parts& parts) {
  SecretProofs proofs;
  std::vector<std::pair<Peer, std::future<Status>>> answers;
  proofs.proved.insert(parts.cluster.call([&](Cluster& cluster) {
    const NodeId self = cluster.gate().routing()->self;
    for (const MemberRecordPtr& member : cluster.membership().members()) {
      if (member->id == self) continue;
      const Peer peer = locate_member(cluster.membership(), member->id);
      const auto answer = std::make_shared<std::promise<Status>>();
      answers.emplace_back(peer, answer->get_future());
      parts.bus.probe(peer, key, [answer](const Status& status) { answer->set_value(status); });
    }
    return self;
  }));
  for (auto& [peer, answer] : answers) {
    if (const Status status = answer.get(); status.ok()) {
      proofs.proved.insert(peer.id);
    } else {
      proofs.missing.push_back(
          fmt::format("{} at {} ({})", peer.id.hex(), to_text(peer.address), status.message()));
    }
  }
  return proofs;
}

Status would_lock_out(const std::vector<std::string>& missing) {
  constexpr size_t kMaxNamed = 10;
  std::string named;
  for (size_t i = 0; i < std::min(missing.size(), kMaxNamed); ++i)
    named += (i == 0 ? "" : ", ") + missing[i];
  if (missing.size() > kMaxNamed) named += fmt::format(" and {} more", missing.size() - kMaxNamed);
  return Status::invalid_argument(fmt::format(
      "these members would be locked out, because they have not proved that secret: {}. Send them "
      "CLUSTER SECRET ROTATE, or use FINISH FORCE",
      named));
}

// A relay link that has left the bus ends by itself, once its node is suspected.
void close_other_nodes(const std::set<NodeId>& kept, const ClusterSecret::Parts& parts) {
  (void)parts.cluster.call([&](Cluster&) {
    parts.bus.close_all_but(kept, Status::unavailable("the node has not proved the new secret"));
    return true;
  });
  for (const std::shared_ptr<Client>& client : parts.clients.all()) {
    std::unique_lock lock(client->shared.mutex);
    const std::string node = client->shared.node;
    lock.unlock();
    if (node.empty() || kept.contains(*NodeId::from_bytes(node))) continue;
    if (client->request_close) client->request_close();
  }
}

}  // namespace

Result<std::unique_ptr<ClusterSecret>> ClusterSecret::open(const Config& config) {
  const bool is_option = !config.cluster.secret.empty();
  std::unique_ptr<ClusterSecret> secret(new ClusterSecret(config.storage.dir, is_option));
  const Result<std::string> given =
      is_option ? Result<std::string>(config.cluster.secret)
                : read_own_secret(secret->dir_ + std::string(kOwnSecretFile));
  if (!given.ok()) return given.status();
  if (const Status read = secret->read_changes(); !read.ok()) return read;
  secret->current_ = {*given, ClusterKey::derive(*given)};
  const auto successor = [&](bool is_finished) -> Secret {
    const auto found = secret->changes_.find(digest_of_key(secret->current_.key));
    if (found == secret->changes_.end() || found->second.is_finished != is_finished) return {};
    return {found->second.secret, ClusterKey::derive(found->second.secret)};
  };
  if (const Secret replacement = successor(/*is_finished=*/true); replacement.key) {
    secret->current_ = replacement;
    secret->was_given_old_secret_ = true;
  }
  secret->next_ = successor(/*is_finished=*/false);
  return secret;
}

Status ClusterSecret::read_changes() {
  const std::string path = dir_ + std::string(kSecretChangesFile);
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return {};
  const Result<std::string> text = read_config_file(path);
  if (!text.ok()) return secret_file_error(path, text.status().message());
  const std::vector<std::string_view> words = split_words(*text);
  for (size_t i = 0; i < words.size(); i += 3) {
    if (i + 2 >= words.size() || (words[i + 1] != kRotating && words[i + 1] != kReplaced)) {
      return secret_file_error(
          path, "the file is damaged. Give the node the cluster's secret, and delete the file");
    }
    changes_[std::string(words[i])] = {words[i + 1] == kReplaced, std::string(words[i + 2])};
  }
  return {};
}

Status ClusterSecret::store_changes(Changes changes) {
  if (changes.empty() && changes_.empty()) return {};
  std::string text;
  for (const auto& [digest, change] : changes) {
    text += fmt::format("{} {} {}\n", digest, change.is_finished ? kReplaced : kRotating,
                        change.secret);
  }
  // The file is never removed, because a removal might not survive a power loss.
  const Status written =
      write_secret_file(dir_ + std::string(kSecretChangesFile), text.empty() ? "\n" : text);
  if (written.ok()) changes_ = std::move(changes);
  return written;
}

Status ClusterSecret::store_own(std::string_view secret) const {
  return write_secret_file(dir_ + std::string(kOwnSecretFile), secret);
}

void ClusterSecret::put_keys(BusOptions* bus) const {
  const std::lock_guard lock(mutex_);
  bus->key = current_.key;
  bus->next_key = next_.key;
}

std::shared_ptr<const NodeLogin> ClusterSecret::make_login() const {
  const std::lock_guard lock(mutex_);
  return current_.key ? std::make_shared<NodeLogin>(current_.key, next_.key) : nullptr;
}

void ClusterSecret::log_open_steps() const {
  const std::lock_guard lock(mutex_);
  if (was_given_old_secret_) {
    logger().warn("cluster: {} still has a former secret. This node uses the new one; put it there",
                  is_option_ ? "the configuration" : dir_ + std::string(kOwnSecretFile));
  }
  if (next_.key) logger().warn("cluster: two secrets are accepted until CLUSTER SECRET FINISH");
}

// On the loop, while the caller of the change holds the lock.
void ClusterSecret::use_keys(const Parts& parts) const {
  assert(current_.key || !next_.key);
  parts.bus.set_keys(current_.key, next_.key);
  std::shared_ptr<const NodeLogin> login;
  if (const auto former = parts.cluster.node_login(); current_.key) {
    login = std::make_shared<NodeLogin>(former ? former->with_keys(current_.key, next_.key)
                                               : NodeLogin(current_.key, next_.key));
  }
  parts.cluster.set_node_login(std::move(login));
}

Result<std::string> ClusterSecret::shown() const {
  if (is_option_) return secret_is_option();
  const std::lock_guard lock(mutex_);
  return current_.text;
}

Status ClusterSecret::set(std::string_view secret, const Parts& parts) {
  if (is_option_) return secret_is_option();
  if (const Status checked = check_secret(secret); !checked.ok()) return checked;
  const ClusterKey key = ClusterKey::derive(secret);
  const std::lock_guard lock(mutex_);
  return parts.cluster.call([&](Cluster& cluster) -> Status {
    if (cluster.membership().members().size() > 1) {
      return Status::invalid_argument(
          "the secret can be set only on a node that knows no others. CLUSTER SECRET ROTATE "
          "changes it");
    }
    if (const Status stored = store_changes({}); !stored.ok()) return stored;
    if (const Status stored = store_own(secret); !stored.ok()) return stored;
    current_ = {std::string(secret), key};
    next_ = {};
    use_keys(parts);
    return {};
  });
}

Status ClusterSecret::rotate(std::string_view text, const Parts& parts) {
  const std::string secret(trim_secret(text));
  if (secret.empty()) return Status::invalid_argument("the new secret is empty");
  if (const Status checked = check_secret(secret); !checked.ok()) return checked;
  const std::lock_guard lock(mutex_);
  if (!current_.key) {
    return Status::invalid_argument(
        "this node has no secret to change. To begin using one, restart all nodes with "
        "'cluster-secret-file'");
  }
  if (secret == current_.text || secret == next_.text) return {};
  if (next_.key) {
    return Status::invalid_argument(
        "this node has two secrets already. Keep one of them with CLUSTER SECRET FINISH");
  }
  Changes changes = changes_;
  changes[digest_of_key(current_.key)] = {/*is_finished=*/false, secret};
  if (const Status stored = store_changes(std::move(changes)); !stored.ok()) return stored;
  next_ = {secret, ClusterKey::derive(secret)};
  logger().info("cluster: a second secret is accepted from now on");
  return parts.cluster.call([&](Cluster&) {
    use_keys(parts);
    return Status();
  });
}

// Every secret that was ever dropped leads straight to the kept one.
ClusterSecret::Changes ClusterSecret::changes_after_keeping(const Secret& kept) const {
  Changes changes = changes_;
  assert(changes.contains(digest_of_key(current_.key)));
  changes.erase(digest_of_key(kept.key));
  // A cancelled change alters nothing else. The old secret may be an option that is no word.
  if (kept.text == current_.text) return changes;
  for (auto& [digest, change] : changes) change = {/*is_finished=*/true, kept.text};
  return changes;
}

Status ClusterSecret::finish(std::string_view text, bool is_forced, const Parts& parts) {
  const std::string_view secret = trim_secret(text);
  const std::lock_guard lock(mutex_);
  const bool is_current = equal_in_constant_time(secret, current_.text);
  if (secret.empty() || (!is_current && !equal_in_constant_time(secret, next_.text))) {
    return Status::invalid_argument(
        "this node doesn't have that secret. Send it CLUSTER SECRET ROTATE first");
  }
  if (!next_.key) return {};
  const Secret kept = is_current ? current_ : next_;
  const SecretProofs proofs = ask_for_proofs(kept.key, parts);
  if (!proofs.missing.empty() && !is_forced) return would_lock_out(proofs.missing);
  if (const Status stored = store_changes(changes_after_keeping(kept)); !stored.ok()) return stored;
  // The change holds without this. The file is for people.
  if (const Status stored = is_option_ ? Status() : store_own(kept.text); !stored.ok())
    logger().warn("cluster: the former secret is still in {}", stored.message());
  current_ = kept;
  next_ = {};
  (void)parts.cluster.call([&](Cluster&) {
    use_keys(parts);
    return true;
  });
  close_other_nodes(proofs.proved, parts);
  logger().info("cluster: only the {} secret is accepted from now on", is_current ? "old" : "new");
  for (const std::string& member : proofs.missing)
    logger().warn("cluster: {} lacks the secret, and can no longer connect", member);
  return {};
}

}  // namespace syntropy
