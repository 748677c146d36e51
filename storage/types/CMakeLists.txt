syntropy_library(
  syntropy_types
  SOURCES cardinality.cc
          collection_reader.cc
          element_writer.cc
          geo.cc
          hash.cc
          json/document_editor.cc
          json/document_node.cc
          json/document_reader.cc
          json/document_writes.cc
          json/element_table.cc
          json/item_order.cc
          lex_range.cc
          list.cc
          ordered_reader.cc
          ordered_value.cc
          set.cc
          sites/offline_work.cc
          sorted_set.cc
          algebra/sorted_set_algebra.cc
          spread_collection.cc
          stored_value.cc
          streams/stream.cc
          streams/stream_groups.cc
          streams/stream_import.cc
          streams/stream_nodes.cc
          streams/stream_producers.cc
          streams/stream_reader.cc
          string_reader.cc
          string_value.cc
          types.cc
          algebra/member_lookup.cc
          algebra/name_table.cc
          row_order.cc
          watched_rows.cc
  LINK syntropy_json syntropy_upkeep
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_types 12)
