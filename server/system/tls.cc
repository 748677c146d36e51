#include "server/system/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

namespace syntropy {
namespace {

Status closed_by_peer() { return Status::unavailable("it closed the connection"); }

Result<size_t> socket_outcome(ssize_t bytes) {
  if (bytes > 0) return static_cast<size_t>(bytes);
  if (bytes == 0) return closed_by_peer();
  if (errno == EAGAIN || errno == EINTR) return size_t{0};
  return Status::unavailable(std::strerror(errno));
}

}  // namespace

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
  tls_->session.reset(SSL_new(tls.native()));
  SSL* const session = tls_->session.get();
  BIO* const bio = session == nullptr ? nullptr : BIO_new(kMethod);
  if (bio == nullptr) {
    tls_->failure = Status::unavailable(openssl_error());
    return;
  }
  BIO_set_data(bio, tls_.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(session, bio, bio);
  (tls.side() == TlsContext::Side::kServer ? SSL_set_accept_state : SSL_set_connect_state)(session);
  if (!host.empty() && X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host.c_str()) != 1) {
    SSL_set_tlsext_host_name(session, host.c_str());
    if (SSL_set1_host(session, host.c_str()) != 1) {
      tls_->failure =
          Status::invalid_argument("cannot use the host name '" + host + "': " + openssl_error());
    }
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
