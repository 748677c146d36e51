// The options of users and of TLS.
#include "server/config/option_builders.h"

namespace syntropy {
namespace {

// The rules are checked when the commands are known (server/services/access).
Option user_option() {
  Option option;
  option.argument = "<name> <rule> ...";
  option.many_arguments = true;
  option.file_only = true;
  option.set = [](Config& config, const Option::Arguments& words) {
    config.security.users.push_back(words);
    return Status();
  };
  option.get = [](const Config&) { return std::string(); };
  option.lines = [](const Config& config) { return config.security.users; };
  return option;
}

void add_user_options(TableBuilder& table) {
  table.add("user", TableBuilder::kSensitive,
            "A user and its rules, as in ACL SETUSER. Use one line for each user.", user_option());
  table.add("aclfile", TableBuilder::kAtStart,
            "File of users, for ACL LOAD and ACL SAVE. Use it instead of 'user' lines.",
            string_option(SYNTROPY_FIELD(std::string, security.acl_file), "<path>"));
  table.add("acllog-max-len", TableBuilder::kChangeable, "Maximum number of entries in ACL LOG.",
            integer_option(SYNTROPY_FIELD(std::int64_t, security.acl_log_max_len), "entries", 0,
                           INT64_MAX));
  table.add("acl-pubsub-default", TableBuilder::kChangeable,
            "Whether a new user may use all channels or none.",
            enum_option(SYNTROPY_FIELD(int, security.acl_all_channels),
                        {{"allchannels", 1}, {"resetchannels", 0}}));
}

void add_certificate_options(TableBuilder& table) {
  table.add("tls-cert-file", TableBuilder::kChangeable, "This node's certificate, with its chain.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.identity.cert_file), "<path>"));
  table.add("tls-key-file", TableBuilder::kChangeable, "The private key of tls-cert-file.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.identity.key_file), "<path>"));
  table.add(
      "tls-key-file-pass", TableBuilder::kChangeable | TableBuilder::kSensitive,
      "The password of tls-key-file, if it is encrypted.",
      string_option(SYNTROPY_FIELD(std::string, tls.server.identity.key_password), "<password>"));
  table.add("tls-client-cert-file", TableBuilder::kChangeable,
            "Certificate for outgoing connections. If empty, tls-cert-file is used.",
            string_option(SYNTROPY_FIELD(std::string, tls.client.cert_file), "<path>"));
  table.add("tls-client-key-file", TableBuilder::kChangeable,
            "The private key of tls-client-cert-file.",
            string_option(SYNTROPY_FIELD(std::string, tls.client.key_file), "<path>"));
  table.add("tls-client-key-file-pass", TableBuilder::kChangeable | TableBuilder::kSensitive,
            "The password of tls-client-key-file, if it is encrypted.",
            string_option(SYNTROPY_FIELD(std::string, tls.client.key_password), "<password>"));
  table.add("tls-ca-cert-file", TableBuilder::kChangeable, "File of the authorities to trust.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.ca_cert_file), "<path>"));
  table.add("tls-ca-cert-dir", TableBuilder::kChangeable,
            "Folder of the authorities to trust, prepared by 'openssl rehash'.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.ca_cert_dir), "<path>"));
  table.add("tls-auth-clients", TableBuilder::kChangeable,
            "Whether a TLS client must show a certificate.",
            enum_option(SYNTROPY_FIELD(int, tls.server.check),
                        {{"no", static_cast<int>(PeerCheck::kNo)},
                         {"yes", static_cast<int>(PeerCheck::kYes)},
                         {"optional", static_cast<int>(PeerCheck::kOptional)}}));
}

}  // namespace

void add_access_options(TableBuilder& table) {
  add_user_options(table);
  table.add("tls-port", TableBuilder::kChangeable, "TCP port for TLS clients; 0 is none.",
            integer_option(SYNTROPY_FIELD(std::int64_t, tls.port), "port", 0, 65535));
  table.add("tls-only", TableBuilder::kAtStart,
            "Use TLS on every TCP connection. Closes 'port', and implies tls-cluster and "
            "tls-replication.",
            bool_option(SYNTROPY_FIELD(bool, tls.only)));
  table.add("tls-cluster", TableBuilder::kChangeable,
            "Use TLS between nodes, on proxy-port and replica-set-port, and for MIGRATE. Clients "
            "are redirected to tls-port.",
            bool_option(SYNTROPY_FIELD(bool, tls.cluster)));
  table.add("tls-replication", TableBuilder::kChangeable, "Use TLS for REPLICAOF.",
            bool_option(SYNTROPY_FIELD(bool, tls.replication)));
  table.add("cluster-announce-tls-port", TableBuilder::kChangeable,
            "With tls-cluster, the port to which clients are redirected; 0 is tls-port.",
            integer_option(SYNTROPY_FIELD(std::int64_t, tls.announce_port), "port", 0, 65535));
  add_certificate_options(table);
  table.add("tls-protocols", TableBuilder::kChangeable,
            "TLSv1.2, TLSv1.3 or both. If empty, both are allowed.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.protocols), "<versions>"));
  table.add("tls-ciphers", TableBuilder::kChangeable, "Ciphers for TLS 1.2, in OpenSSL's notation.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.ciphers), "<list>"));
  table.add("tls-ciphersuites", TableBuilder::kChangeable,
            "Cipher suites for TLS 1.3, in OpenSSL's notation.",
            string_option(SYNTROPY_FIELD(std::string, tls.server.ciphersuites), "<list>"));
  table.add("tls-prefer-server-ciphers", TableBuilder::kChangeable,
            "Choose a cipher in this node's order, not in the client's.",
            bool_option(SYNTROPY_FIELD(bool, tls.server.prefer_server_ciphers)));
}

}  // namespace syntropy
