#include "server/system/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "server/system/tls_algorithms.h"

namespace syntropy {
namespace {

// The oldest error that OpenSSL has noted on this thread. Forgets the others.
std::string openssl_error() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(code)) return std::strerror(ERR_GET_REASON(code));
  const char* const reason = code == 0 ? nullptr : ERR_reason_error_string(code);
  return reason == nullptr ? "unknown TLS error" : reason;
}

Status unusable(const std::string& what, const std::string& name) {
  return Status::invalid_argument("cannot use the " + what + " '" + name + "': " + openssl_error());
}

Status load_identity(SSL_CTX* context, TlsIdentity own) {
  if (SSL_CTX_use_certificate_chain_file(context, own.cert_file.c_str()) != 1)
    return unusable("certificate", own.cert_file);
  SSL_CTX_set_default_passwd_cb_userdata(context, own.key_password.data());
  const bool fits =
      SSL_CTX_use_PrivateKey_file(context, own.key_file.c_str(), SSL_FILETYPE_PEM) == 1 &&
      SSL_CTX_check_private_key(context) == 1;
  SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
  return fits ? Status() : unusable("key", own.key_file);
}

Status load_authorities(SSL_CTX* context, const TlsSettings& settings) {
  if (settings.trusts_system) SSL_CTX_set_default_verify_paths(context);
  if (!settings.ca_cert_file.empty() &&
      SSL_CTX_load_verify_file(context, settings.ca_cert_file.c_str()) != 1)
    return unusable("CA certificates of", settings.ca_cert_file);
  if (!settings.ca_cert_dir.empty() &&
      SSL_CTX_load_verify_dir(context, settings.ca_cert_dir.c_str()) != 1)
    return unusable("CA certificates of", settings.ca_cert_dir);
  const int required = settings.check == PeerCheck::kYes ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  SSL_CTX_set_verify(
      context, settings.check == PeerCheck::kNo ? SSL_VERIFY_NONE : SSL_VERIFY_PEER | required,
      nullptr);
  return {};
}

Status closed_by_peer() { return Status::unavailable("it closed the connection"); }

Result<size_t> socket_outcome(ssize_t bytes) {
  if (bytes > 0) return static_cast<size_t>(bytes);
  if (bytes == 0) return closed_by_peer();
  if (errno == EAGAIN || errno == EINTR) return size_t{0};
  return Status::unavailable(std::strerror(errno));
}

}  // namespace

Status choose_algorithms(SSL_CTX* context, const TlsSettings& settings) {
  const auto allows = [&](const char* name) {
    return settings.protocols.empty() || ::strcasestr(settings.protocols.c_str(), name) != nullptr;
  };
  if (!allows("TLSv1.2") && !allows("TLSv1.3"))
    return Status::invalid_argument("'tls-protocols' must name TLSv1.2 or TLSv1.3");
  SSL_CTX_set_min_proto_version(context, allows("TLSv1.2") ? TLS1_2_VERSION : TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context, allows("TLSv1.3") ? TLS1_3_VERSION : TLS1_2_VERSION);
  if (!settings.ciphers.empty() && SSL_CTX_set_cipher_list(context, settings.ciphers.c_str()) != 1)
    return unusable("ciphers", settings.ciphers);
  if (!settings.ciphersuites.empty() &&
      SSL_CTX_set_ciphersuites(context, settings.ciphersuites.c_str()) != 1)
    return unusable("cipher suites", settings.ciphersuites);
  if (settings.prefer_server_ciphers) SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_dh_auto(context, 1);
  return {};
}

Result<TlsContext> TlsContext::load(const TlsSettings& settings, Side side) {
  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  if (context == nullptr) return Status::unavailable(openssl_error());
  TlsContext made;
  made.context_.reset(context, SSL_CTX_free);
  made.side_ = side;
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_read_ahead(context, 1);
  constexpr unsigned char kSessionContext[] = "syntropy";  // without one, resumption fails
  SSL_CTX_set_session_id_context(context, kSessionContext, sizeof(kSessionContext));
  Status loaded = choose_algorithms(context, settings);
  if (loaded.ok()) loaded = load_authorities(context, settings);
  if (loaded.ok() && (side == Side::kServer || settings.identity != TlsIdentity{}))
    loaded = load_identity(context, settings.identity);
  if (!loaded.ok()) return loaded;
  return made;
}

// OpenSSL reaches the socket through a plain stream. So it is known when a read has emptied the socket, which saves a system call for each request.
struct SocketStream::Tls {
  SocketStream plain;
  std::unique_ptr<SSL, decltype(&SSL_free)> session{nullptr, SSL_free};
  Status failure;
  bool blocked = false;  // the last use of the socket moved nothing
  bool drained = false;
  bool established = false;

  int note(BIO* bio, const Result<size_t>& moved, int direction, size_t* bytes) {
    BIO_clear_retry_flags(bio);
    *bytes = moved.ok() ? *moved : 0;
    blocked = moved.ok() && *bytes == 0;
    if (blocked) BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
    if (!moved.ok()) failure = moved.status();
    return *bytes == 0 ? 0 : 1;
  }

  static BIO_METHOD* make_method() {
    BIO_METHOD* const method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "SocketStream");
    BIO_meth_set_read_ex(method, [](BIO* bio, char* room, size_t size, size_t* bytes) {
      Tls& self = *static_cast<Tls*>(BIO_get_data(bio));
      const int result = self.note(bio, self.plain.read_some({room, size}), BIO_FLAGS_READ, bytes);
      self.drained = *bytes < size;
      return result;
    });
    BIO_meth_set_write_ex(method, [](BIO* bio, const char* data, size_t size, size_t* bytes) {
      Tls& self = *static_cast<Tls*>(BIO_get_data(bio));
      return self.note(bio, self.plain.write_some({data, size}), BIO_FLAGS_WRITE, bytes);
    });
    BIO_meth_set_ctrl(
        method, [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
    return method;
  }

  /// After a call of OpenSSL that did nothing: ok if it only has to wait.
  Status diagnose() {
    if (ERR_peek_error() != 0) {
      const bool distrusts =
          ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_CERTIFICATE_VERIFY_FAILED;
      const std::string why =
          (SSL_in_init(session.get()) != 0 ? "the TLS handshake failed: " : "TLS failed: ") +
          openssl_error();
      failure = Status::unavailable(
          !distrusts ? why
                     : std::string("its certificate is not trusted: ") +
                           X509_verify_cert_error_string(SSL_get_verify_result(session.get())));
    } else if (failure.ok() && !blocked) {
      failure = closed_by_peer();
    }
    blocked = false;
    return failure;
  }
};

SocketStream::SocketStream(int socket, const TlsContext& tls, const std::string& host)
    : socket_(socket) {
  if (!tls) return;
  static const BIO_METHOD* const kMethod = Tls::make_method();
  tls_ = std::make_unique<Tls>();
  tls_->plain.socket_ = socket;
  tls_->session.reset(SSL_new(tls.context_.get()));
  SSL* const session = tls_->session.get();
  BIO* const bio = session == nullptr ? nullptr : BIO_new(kMethod);
  if (bio == nullptr) {
    tls_->failure = Status::unavailable(openssl_error());
    return;
  }
  BIO_set_data(bio, tls_.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(session, bio, bio);
  (tls.side_ == TlsContext::Side::kServer ? SSL_set_accept_state : SSL_set_connect_state)(session);
  if (!host.empty() && X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host.c_str()) != 1) {
    SSL_set_tlsext_host_name(session, host.c_str());
    if (SSL_set1_host(session, host.c_str()) != 1) tls_->failure = unusable("host name", host);
  }
  ERR_clear_error();
}

SocketStream::SocketStream(SocketStream&&) noexcept = default;
SocketStream& SocketStream::operator=(SocketStream&&) noexcept = default;
SocketStream::~SocketStream() = default;

Result<size_t> SocketStream::read_some(std::span<char> room) {
  if (!tls_) return socket_outcome(::recv(socket_, room.data(), room.size(), MSG_DONTWAIT));
  if (!tls_->failure.ok()) return tls_->failure;
  SSL* const session = tls_->session.get();
  size_t total = 0;
  tls_->drained = false;
  while (total < room.size() && (!tls_->drained || SSL_has_pending(session) != 0)) {
    size_t bytes = 0;
    if (SSL_read_ex(session, room.data() + total, room.size() - total, &bytes) != 1) {
      if (tls_->diagnose().ok()) break;
      if (total == 0) return tls_->failure;
      ::shutdown(socket_, SHUT_RD);  // so that the caller is woken to read the error
      break;
    }
    total += bytes;
  }
  tls_->established |= SSL_is_init_finished(session) != 0;
  return total;
}

Result<size_t> SocketStream::write_some(std::string_view bytes) {
  if (bytes.empty()) return size_t{0};
  if (!tls_) {
    const ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    is_full_ = sent < static_cast<ssize_t>(bytes.size());
    return socket_outcome(sent);
  }
  size_t total = 0;
  while (total < bytes.size() && tls_->failure.ok()) {
    size_t taken = 0;
    if (SSL_write_ex(tls_->session.get(), bytes.data() + total, bytes.size() - total, &taken) ==
        1) {
      total += taken;
    } else if (tls_->diagnose().ok()) {
      break;
    }
  }
  if (!tls_->failure.ok()) return tls_->failure;
  return total;
}

Result<bool> SocketStream::handshake() {
  if (!tls_ || (tls_->failure.ok() && SSL_do_handshake(tls_->session.get()) == 1)) return true;
  if (!tls_->diagnose().ok()) return tls_->failure;
  return false;
}

void SocketStream::finish() {
  if (!tls_ || !tls_->failure.ok()) return;
  SSL_shutdown(tls_->session.get());
  ERR_clear_error();
}

bool SocketStream::wait(int timeout_ms, bool or_input) const {
  pollfd wanted{socket_, static_cast<short>(is_full() ? POLLOUT | (or_input ? POLLIN : 0) : POLLIN),
                0};
  return ::poll(&wanted, 1, timeout_ms) != 0;
}

bool SocketStream::is_established() const { return !tls_ || tls_->established; }

bool SocketStream::is_full() const { return tls_ ? tls_->plain.is_full_ : is_full_; }

}  // namespace syntropy
