// RespDocument: one JSON document of a server, read by JSON.GET. Dumps of equal documents may differ in their
// encoding, in the order of members, and in the digits of numbers.
//
// Its *leaves* are the values that contain no other. Two documents are equal if their leaves are.
//
// Thread safety: as the router.
#pragma once

#include <string>

#include "storage/json/json_value.h"
#include "tools/cli/compare/key_server.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

class RespDocument {
 public:
  /// Both arguments outlive this.
  RespDocument(RespRouter& router, const std::string& key) : router_(router), key_(key) {}

  // Errors: the router's, and kInvalidArgument if the server gives no document.
  Result<CollectionFacts> facts();
  /// KeyServer::elements(): the leaves, named by their paths.
  Status list(const ElementSink& sink);
  /// KeyServer::spell().
  Status spell(const std::string& name, const CommandSink& sink);

 private:
  Result<JsonValue> read();

  RespRouter& router_;
  const std::string& key_;
};

}  // namespace syntropy
