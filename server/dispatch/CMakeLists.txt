# From what a client sends to its reply, without its socket.
syntropy_library(
  syntropy_dispatch
  SOURCES dispatcher.cc
          command_runner.cc
          resolve.cc
          pipeline.cc
          session.cc
          blocked_clients.cc
          copy_reader.cc
          forwarder.cc
          rehearsal.cc
          script_runner.cc
          series_runner.cc
          spool_runner.cc
          spooled_command.cc
          transaction_copies.cc
          relay.cc
          relay_message.cc
          resumption.cc
          ties.cc
  LINK syntropy_commands syntropy_proxy syntropy_routing syntropy_services syntropy_keyspace
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_dispatch 15)
# These five files are the way of every request. In one lump, their calls are inlined.
syntropy_lump_apart(dispatcher.cc command_runner.cc resolve.cc pipeline.cc session.cc)
