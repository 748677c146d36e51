// Keeps docs/problems.md and the kinds in docs/monitoring/alerts.yml equal to kProblemKinds. After a change of
// that table, run it with SYNTROPY_REWRITE_GOLDENS=1.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "server/services/health/problems.h"

namespace syntropy {
namespace {

std::string_view rule_name(AlertRule rule) {
  constexpr std::string_view kNames[] = {"SyntropyRequestsRefused", "SyntropyWritesLost",
                                         "SyntropyLastCopy",        "SyntropyNeedsAttention",
                                         "SyntropySiteApart",       "SyntropySiteHoldsPurge",
                                         "SyntropyNodeDown",        ""};
  return kNames[static_cast<size_t>(rule)];
}

// Of the text that follows `place`, and then `begin`, up to `end`.
void expect_part(const std::string& file, std::string_view place, std::string_view begin,
                 std::string_view end, const std::string& expected) {
  const std::string path = SYNTROPY_SOURCE_DIR "/docs/" + file;
  std::ostringstream read;
  read << std::ifstream(path).rdbuf();
  std::string text = read.str();
  const size_t found = text.find(begin, text.find(place));
  ASSERT_NE(found, std::string::npos) << place;
  const size_t from = found + begin.size();
  const size_t size = text.find(end, from) - from;
  if (std::getenv("SYNTROPY_REWRITE_GOLDENS") == nullptr) {
    EXPECT_EQ(text.substr(from, size), expected) << place;
    return;
  }
  std::ofstream(path) << text.replace(from, size, expected);
}

TEST(ProblemPages, TheManualListsEveryKind) {
  std::string table = "\n| kind | level | meaning | alert |\n|---|---|---|---|\n";
  for (const ProblemKind& kind : kProblemKinds) {
    table += fmt::format("| `{}` | {} | {} | {} |\n", kind.name, severity_name(kind.usual_level),
                         kind.meaning, rule_name(kind.alert));
  }
  expect_part("problems.md", "<!-- problems: begin", "-->\n", "<!-- problems: end", table + "\n");
}

TEST(ProblemPages, EveryKindThatNeedsAttentionIsInItsAlertRule) {
  for (const AlertRule rule :
       {AlertRule::kRefusal, AlertRule::kDataLoss, AlertRule::kLastCopy, AlertRule::kAttention,
        AlertRule::kSiteApart, AlertRule::kHeldPurge}) {
    std::string kinds;
    for (const ProblemKind& kind : kProblemKinds) {
      if (kind.alert == rule) kinds += fmt::format("{}{}", kinds.empty() ? "" : "|", kind.name);
    }
    expect_part("monitoring/alerts.yml", fmt::format("alert: {}\n", rule_name(rule)), "kind=~\"",
                "\"", kinds);
  }
}

}  // namespace
}  // namespace syntropy
