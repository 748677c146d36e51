syntropy_library(syntropy_config
  SOURCES
    bind_host.cc
    command_line.cc
    config.cc
    config_store.cc
    contradictions.cc
    glob.cc
    help.cc
    load.cc
    nearest.cc
    option_builders.cc
    option_table.cc
    option_table_access.cc
    option_table_cluster.cc
    option_table_redis.cc
    options.cc
    paths.cc
    rewrite.cc
    secrets.cc
    seeds.cc
    text_file.cc
    values.cc
  LINK syntropy_resolver syntropy_membership syntropy_protocol fmt::fmt)
syntropy_lump(syntropy_config 24)
syntropy_lump_apart(help.cc load.cc option_table.cc)
syntropy_lump_apart(option_table_cluster.cc)
syntropy_lump_apart(option_table_redis.cc)
syntropy_lump_apart(values.cc)
