# Taking backups and reading them, for `syntropy backup` and `backup-to`. Not part of libsyntropy.a.
add_library(
  syntropy_backup_files STATIC
  archive_events.cc
  archive_reach.cc
  archiver.cc
  backup_audit.cc
  backup_catalog.cc
  backup_cipher.cc
  backup_file.cc
  backup_folder.cc
  backup_reader.cc
  backup_run.cc
  local_store.cc
  row_copier.cc
  s3_client.cc
  s3_store.cc)
target_link_libraries(
  syntropy_backup_files
  PUBLIC syntropy_flags syntropy_services syntropy_keyspace syntropy::lzf syntropy::xxhash Boost::headers
         OpenSSL::Crypto CURL::libcurl)
syntropy_use_precompiled(syntropy_backup_files precompiled_common)
syntropy_lump(syntropy_backup_files 15)

add_library(syntropy_node_archiver STATIC folder_place.cc node_archiver.cc node_source.cc)
target_link_libraries(syntropy_node_archiver PUBLIC syntropy_backup_files syntropy_node_calls)
syntropy_use_precompiled(syntropy_node_archiver precompiled_logging)
syntropy_lump(syntropy_node_archiver 4)
