#include "server/config/secrets.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/config/load.h"
#include "tests/server/config/temp_dir.h"

namespace syntropy {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string read(const std::string& path) {
  const auto secret = read_secret_file(path);
  return secret.ok() ? *secret : "error: " + std::string(secret.status().message());
}

TEST(SecretFile, HoldsOneLine) {
  const TempDir dir;
  EXPECT_EQ(read(dir.write("a", "hunter2")), "hunter2");
  EXPECT_EQ(read(dir.write("a", "hunter2\n")), "hunter2");
  EXPECT_EQ(read(dir.write("a", "\xef\xbb\xbfhunter2\r\n")), "hunter2");
  EXPECT_EQ(read(dir.write("a", " two words \n")), " two words ");
  EXPECT_EQ(read(dir.write("a", "\n")), "error: the file holds no secret");
  EXPECT_EQ(read(dir.write("a", "one\ntwo\n")), "error: the file holds more than one line");
  EXPECT_EQ(read(dir.write("a", std::string(70000, 'x'))),
            "error: the file is too long for a secret");
  EXPECT_EQ(read(dir.path("none")), "error: cannot read the file: No such file or directory");
  EXPECT_THAT(read(dir.path()), HasSubstr("error: cannot read the file: "));
}

TEST(SecretFile, StandsForItsOptionAndTheLaterLineCounts) {
  const TempDir dir;
  const std::string file = dir.write("secret", "from-file\n");
  const auto password = [&](const std::string& text) {
    const auto config = load_config_text(text, "/x.conf");
    return config.ok() ? config->security.require_pass : std::string(config.status().message());
  };
  EXPECT_EQ(password("requirepass a\nrequirepass-file " + file + "\n"), "from-file");
  EXPECT_EQ(password("requirepass-file " + file + "\nrequirepass a\n"), "a");
  EXPECT_EQ(password("requirepass a\nrequirepass-file \"\"\n"), "a");
  EXPECT_EQ(password("requirepass-file " + file + "\nrequirepass-file \"\"\n"), "");
  EXPECT_EQ(password("requirepass-file /nonexistent/x\n"),
            "/x.conf:1: 'requirepass-file /nonexistent/x': cannot read the file: No such file or "
            "directory");
  const auto cluster = load_config_text(
      "cluster-secret-file " + file + "\nmasterauth-file " + file + "\n", "/x.conf");
  ASSERT_TRUE(cluster.ok());
  EXPECT_EQ(cluster->cluster.secret, "from-file");
  EXPECT_EQ(cluster->replication.master_auth, "from-file");
}

std::vector<std::string> hidden(std::vector<std::string> arguments) {
  std::vector<char*> argv;
  for (std::string& argument : arguments) argv.push_back(argument.data());
  hide_secret_arguments(static_cast<int>(argv.size()), argv.data());
  return arguments;
}

TEST(SecretArguments, AreOverwrittenAndNothingElse) {
  EXPECT_THAT(hidden({"syntropyd", "a.conf", "--requirepass", "pw", "--port", "1"}),
              ElementsAre("syntropyd", "a.conf", "--requirepass", "**", "--port", "1"));
  EXPECT_THAT(hidden({"syntropyd", "--RequirePass", "--pw", "--masterauth pw", "--hz", "5"}),
              ElementsAre("syntropyd", "--RequirePass", "****", "--masterauth **", "--hz", "5"));
  EXPECT_THAT(hidden({"syntropyd", "--cluster-secret", "a", "b", "--requirepass"}),
              ElementsAre("syntropyd", "--cluster-secret", "*", "*", "--requirepass"));
  EXPECT_THAT(hidden({"syntropyd", "--requirepass-file", "/run/secret"}),
              ElementsAre("syntropyd", "--requirepass-file", "/run/secret"));
}

}  // namespace
}  // namespace syntropy
