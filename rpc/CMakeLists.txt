# The classes that protoc makes of the schema: code of nobody's style, seen by codec.cc alone.
set(syntropy_generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${syntropy_generated})
add_custom_command(
  OUTPUT ${syntropy_generated}/syntropy.pb.cc ${syntropy_generated}/syntropy.pb.h
  COMMAND ${SYNTROPY_PROTOC} --cpp_out=${syntropy_generated} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}
          ${CMAKE_CURRENT_SOURCE_DIR}/syntropy.proto
  DEPENDS syntropy.proto
  COMMENT "Generating syntropy.pb.cc"
  VERBATIM)
syntropy_library(
  syntropy_rpc_schema
  SOURCES ${syntropy_generated}/syntropy.pb.cc ${syntropy_generated}/syntropy.pb.h
  LINK syntropy::protobuf)
target_include_directories(syntropy_rpc_schema SYSTEM PUBLIC ${syntropy_generated})

# Also for those who speak TLS and have no bus.
syntropy_library(syntropy_tls SOURCES tls_context.cc LINK syntropy_storage_base OpenSSL::SSL)

syntropy_library(syntropy_resolver SOURCES resolver.cc LINK syntropy_storage_base Threads::Threads)

syntropy_library(
  syntropy_rpc
  SOURCES asio_sockets.cc
          asio_transport.cc
          bus.cc
          bus_links.cc
          codec.cc
          codec_from_wire.cc
          codec_to_wire.cc
          crypto.cc
          frame.cc
          handshake.cc
          host_cache.cc
          link.cc
          meet_log.cc
          node_login.cc
          publication.cc
  LINK syntropy_membership
       syntropy_storage_base
       syntropy::xxhash
       Boost::headers
       syntropy_resolver
       syntropy_tls
       OpenSSL::Crypto
       Threads::Threads)
# Not for those who use the bus.
target_link_libraries(syntropy_rpc PRIVATE syntropy_rpc_schema)
syntropy_lump(syntropy_rpc 16)
syntropy_lump_apart(codec_from_wire.cc)
syntropy_lump_apart(codec_to_wire.cc)
