syntropy_test(
  migration_tests
  SOURCES redis_follower_test.cc redis_upstream_test.cc scripted_redis.cc upstream_store_test.cc
          ../../support/test_services.cc
  LINK memory_engine syntropy_migration syntropy::jemalloc)
