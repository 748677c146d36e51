#include "rpc/asio_transport.h"

#include <openssl/ssl.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <thread>
#include <utility>

#include "rpc/asio_sockets.h"
#include "storage/base/thread_role.h"

namespace syntropy {
namespace {

namespace asio = boost::asio;
using AsioTls = std::unique_ptr<asio::ssl::context>;  // null: no TLS

Result<AsioTls> make_tls(const TlsFiles& files) {
  if (!files.any()) return AsioTls();
  const bool only_dials = files.is_one_sided && files.certificate.empty();
  if ((!only_dials && (files.certificate.empty() || files.key.empty())) || files.authority.empty()) {
    return Status::invalid_argument(
        "TLS between nodes takes all of cluster-tls-cert-file, cluster-tls-key-file and "
        "cluster-tls-ca-cert-file");
  }
  TlsSettings settings = files.algorithms;
  settings.identity = {files.certificate, files.key, files.key_password};
  settings.ca_cert_file = files.authority;
  settings.ca_cert_dir.clear();
  settings.trusts_system = false;
  settings.check = files.is_one_sided ? PeerCheck::kOptional : PeerCheck::kYes;
  const Result<TlsContext> loaded =
      TlsContext::load(settings, only_dials ? TlsContext::Side::kClient : TlsContext::Side::kBus);
  if (!loaded.ok()) return loaded.status();
  ::SSL_CTX_up_ref(loaded->native());  // Asio frees its own reference
  return std::make_unique<asio::ssl::context>(loaded->native());
}

}  // namespace

class AsioTransport::Loop {
 public:
  Loop(AsioTls tls, uint64_t unacknowledged_ms)
      : context(1),
        work(context.get_executor()),
        sockets(context, std::move(tls), unacknowledged_ms) {}

  asio::io_context context;
  asio::executor_work_guard<asio::io_context::executor_type> work;
  AsioSockets sockets;
  std::thread thread;
};

Result<std::unique_ptr<AsioTransport>> AsioTransport::make(const BusOptions& options,
                                                           const TlsFiles& tls) {
  Result<AsioTls> context = make_tls(tls);
  if (!context.ok()) return context.status();
  auto loop = std::make_unique<Loop>(std::move(*context), options.limits.unacknowledged_ms);
  loop->sockets.allow_plain(tls.is_optional);
  return std::unique_ptr<AsioTransport>(new AsioTransport(options, std::move(loop)));
}

AsioTransport::AsioTransport(const BusOptions& options, std::unique_ptr<Loop> loop)
    : Bus(options, loop->sockets), loop_(std::move(loop)) {}

AsioTransport::~AsioTransport() { stop(); }

Status AsioTransport::reload_tls(const TlsFiles& tls) {
  const auto context = std::make_shared<Result<AsioTls>>(make_tls(tls));
  if (!context->ok()) return context->status();
  post([this, allows = tls.is_optional] { loop_->sockets.allow_plain(allows); });
  if (**context) post([this, context] { loop_->sockets.set_tls(std::move(**context)); });
  return Status();
}

void AsioTransport::confine_to_loopback(bool confines) {
  post([this, confines] { loop_->sockets.confine_to_loopback(confines); });
}

Status AsioTransport::listen(const PeerAddress& address) { return loop_->sockets.listen(address); }
uint16_t AsioTransport::port() const { return loop_->sockets.port(); }

Status AsioTransport::start(TransportHandler& handler) {
  serve(handler);
  loop_->sockets.begin(*this);
  try {
    loop_->thread = std::thread([this] {
      name_this_thread("bus");
      loop_->context.run();
    });
  } catch (const std::system_error& error) {
    return Status::unavailable(std::string("cannot start the thread of the bus: ") + error.what());
  }
  return Status();
}

void AsioTransport::stop() {
  if (!loop_->thread.joinable()) return;
  asio::post(loop_->context, [this] {
    close_all();
    loop_->sockets.end();
    loop_->context.stop();
  });
  loop_->thread.join();
}

void AsioTransport::post(std::function<void()> job) { asio::post(loop_->context, std::move(job)); }

}  // namespace syntropy
