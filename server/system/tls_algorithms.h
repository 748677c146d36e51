// The one place that applies tls-protocols, tls-ciphers and tls-ciphersuites, also to a context of
// OpenSSL that is no TlsContext, such as that of the bus. Defined in tls.cc.
//
// Thread safety: any thread, on a context that is not in use yet.
#pragma once

#include "server/system/tls.h"

namespace syntropy {

/// kInvalidArgument names the setting that can't be used.
Status choose_algorithms(ssl_ctx_st* context, const TlsSettings& settings);

}  // namespace syntropy
