syntropy_test(
  rpc_tests
  SOURCES asio_transport_test.cc
          codec_test.cc
          frame_test.cc
          handshake_test.cc
          host_cache_test.cc
          hostile_peer_test.cc
          meet_log_test.cc
          memory_network_test.cc
          nets.cc
          node_login_test.cc
          stream_test.cc
          transport_test.cc
  LINK memory_network)
