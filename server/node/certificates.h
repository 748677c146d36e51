// What the options of TLS mean for each kind of connection.
//
// Thread safety: any thread.
#pragma once

#include "rpc/asio_transport.h"
#include "server/config/config.h"
#include "server/system/tls.h"

namespace syntropy {

/// Reads the files that are in use. kInvalidArgument names the file or option.
Result<TlsContexts::Set> load_certificates(const TlsConfig& tls);

/// Empty if the bus has no TLS.
TlsFiles bus_certificates(const Config& config);

/// Changes when a file of the certificates or keys in use is written or replaced.
std::string certificate_files_state(const Config& config);
/// The Unix time at which the first of this node's own certificates expires. 0: it has none.
int64_t first_expiry_s(const Config& config);

}  // namespace syntropy
