# Following a redis-server, being followed by one, and reading its files.
syntropy_library(
  syntropy_migration
  SOURCES command_writer.cc commit_commands.cc list_changes.cc stream_changes.cc
          redis_follower.cc redis_upstream.cc upstream_store.cc
          aof_replay.cc redis_files.cc upstream_commands.cc upstream_scripts.cc
  LINK syntropy_commands syntropy_services syntropy_keyspace syntropy_protocol syntropy_config
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_migration 16)
