#include "tools/cli/node_stream.h"

namespace syntropy {

Result<NodeStream> NodeStream::open(int socket, const TlsOptions& tls, const std::string& host,
                                    double timeout_s) {
  TlsSettings settings;
  settings.identity = {tls.cert, tls.key, {}};
  settings.ca_cert_file = tls.ca_cert;
  settings.trusts_system = tls.ca_cert.empty();
  settings.check = tls.insecure ? PeerCheck::kNo : PeerCheck::kYes;
  const Result<TlsContext> context =
      tls.enabled ? TlsContext::load(settings, TlsContext::Side::kClient) : TlsContext();
  if (!context.ok()) return context.status();
  NodeStream opened;
  opened.stream_ = SocketStream(socket, *context, host);
  while (true) {
    const Result<bool> complete = opened.stream_.handshake();
    if (!complete.ok()) return complete.status();
    if (*complete) return opened;
    if (const Status waited = opened.wait(false, timeout_s); !waited.ok()) return waited;
  }
}

Status NodeStream::wait(bool to_write, double timeout_s) {
  if (to_write && !stream_.is_full()) return {};
  if (stream_.wait(static_cast<int>(timeout_s * 1000), /*or_input=*/true)) return {};
  return Status::unavailable("timed out");
}

}  // namespace syntropy
