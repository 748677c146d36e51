# The engine, its disk and the network in memory.
syntropy_library(memory_engine SOURCES memory_engine.cc memory_disk.cc memory_segments.cc
                                       logged_memory_engine.cc
                 LINK syntropy_engine)
syntropy_lump(memory_engine 8)
syntropy_library(memory_network SOURCES memory_network.cc memory_transport.cc LINK syntropy_rpc)
syntropy_lump(memory_network 8)

syntropy_library(feed_copy SOURCES feed_copy.cc LINK syntropy_feed syntropy_feed_reader)
