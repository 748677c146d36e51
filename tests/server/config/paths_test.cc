#include "server/config/paths.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "server/config/load.h"
#include "tests/server/config/temp_dir.h"

namespace syntropy {
namespace {

class RelativePath : public ::testing::Test {
 protected:
  RelativePath() {
    std::filesystem::current_path(here_.path());
    config_.storage.dir = here_.path("data");
  }
  ~RelativePath() override { std::filesystem::current_path(before_); }

  const std::filesystem::path before_ = std::filesystem::current_path();
  const TempDir here_;
  Config config_;
};

TEST_F(RelativePath, StartsAtDir) {
  EXPECT_EQ(locate_file(config_, "a.log"), here_.path("data/a.log"));
  EXPECT_EQ(locate_file(config_, "./a.log"), here_.path("data/a.log"));
  EXPECT_EQ(locate_file(config_, "/a.log"), "/a.log");
  EXPECT_EQ(locate_file(config_, ""), "");
}

TEST_F(RelativePath, StaysWhereAnEarlierVersionHadTheFileOrItsFolder) {
  here_.write("users.acl", "");
  std::filesystem::create_directory(here_.path("run"));
  EXPECT_EQ(locate_file(config_, "users.acl"), "users.acl");
  EXPECT_EQ(locate_file(config_, "run/a.sock"), "run/a.sock");
  EXPECT_EQ(locate_file(config_, "data/a.sock"), "data/a.sock");
  std::filesystem::create_directories(here_.path("data/run"));
  EXPECT_EQ(locate_file(config_, "run/a.sock"), here_.path("data/run/a.sock"));
}

TEST_F(RelativePath, OfIncludesAndCertificatesIsFoundInDir) {
  std::filesystem::create_directory(here_.path("data"));
  here_.write("data/more.conf", "requirepass pw\ntls-cert-file a.pem\ntls-key-file none.pem\n");
  here_.write("data/a.pem", "");
  const Result<Config> config = load_config_text("dir data\ninclude m*.conf\n", "/x.conf");
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->security.require_pass, "pw");
  EXPECT_EQ(config->tls.server.identity.cert_file, here_.path("data/a.pem"));
  EXPECT_EQ(config->tls.server.identity.key_file, "none.pem");
}

}  // namespace
}  // namespace syntropy
