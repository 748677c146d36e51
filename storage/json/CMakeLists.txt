syntropy_library(
  syntropy_json
  SOURCES cbor_reader.cc document_elements.cc item_place.cc json_floats.cc json_parser.cc json_path.cc
          json_pattern.cc json_printer.cc json_selection.cc json_syntax.cc json_value.cc
          stored_text.cc
  LINK syntropy_storage_base syntropy::json_libraries syntropy::xxhash Boost::headers)
syntropy_lump(syntropy_json 12)
