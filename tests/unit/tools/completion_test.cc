#include "completion.h"

#include <gtest/gtest.h>

#include "catalogue.h"
#include "manual.h"
#include "support/fixtures/complaint.h"

namespace klamm::tools {
namespace {

bool contains(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

TEST(Completion, CoversEveryDocumentedOptionInEveryShell) {
  const std::string bash = completionScript("bash");
  const std::string zsh = completionScript("zsh");
  const std::string fish = completionScript("fish");
  int options = 0;
  for (const Tool& tool : allTools()) {
    for (const Option& option : tool.command.options) {
      const std::string name(option.name);
      if (option.help.empty()) continue;
      ++options;
      EXPECT_TRUE(contains(bash, "--" + name)) << name;
      EXPECT_TRUE(contains(zsh, "'*--" + name + "['")) << name;
      EXPECT_TRUE(contains(fish, "-l " + name + " ")) << name;
    }
  }
  EXPECT_GT(options, 80);
}

TEST(Completion, KnowsShortOptions) {
  EXPECT_TRUE(contains(completionScript("bash"), "'topics'/-b "));
  EXPECT_TRUE(contains(completionScript("zsh"), "'*-b['"));
  EXPECT_TRUE(contains(completionScript("fish"), "-s b -l bootstrap-server -x"));
}

TEST(Manual, EveryBootstrapOptionHasTheLetterAndTheVariable) {
  for (const Tool& tool : allTools()) {
    for (const Option& option : tool.command.options) {
      if (option.name != "bootstrap-server") continue;
      EXPECT_EQ(parseArguments(tool.command, {"-b", "a:1"}).text("bootstrap-server"), "a:1") << tool.name;
      EXPECT_TRUE(contains(toolPage(tool), "KLAMM_BOOTSTRAP")) << tool.name;
    }
  }
}

TEST(Completion, OmitsHiddenOptions) {
  EXPECT_FALSE(contains(completionScript("bash"), "--partition-size-limit-per-response"));
  EXPECT_FALSE(contains(completionScript("fish"), "-l partition-size-limit-per-response"));
}

TEST(Completion, CompletesFileNamesForFileOptions) {
  EXPECT_TRUE(contains(completionScript("fish"), "-l command-config -r -F"));
  EXPECT_TRUE(contains(completionScript("fish"), "-l topic -x"));
  EXPECT_TRUE(contains(completionScript("bash"), "'topics'/--command-config"));
}

TEST(Completion, RejectsAnUnknownShellAndSuggestsTheNearest) {
  EXPECT_TRUE(test::complaint<UsageError>([] { return completionScript("fihs"); }).ends_with("Did you mean fish?"));
}

TEST(Manual, ThePageOfClusterHasTheOptionsOfClusterStart) {
  EXPECT_TRUE(contains(toolPage(*findTool("cluster")), "stop\\-on\\-eof"));
}

TEST(Manual, ContainsNoAccidentalRoffCommands) {
  for (const Tool& tool : allTools()) {
    const std::string page = toolPage(tool);
    EXPECT_TRUE(contains(page, ".SH EXAMPLES")) << tool.name;
    for (std::size_t at = page.find("\n."); at != std::string::npos; at = page.find("\n.", at + 1)) {
      const std::string word = page.substr(at + 2, 2);
      EXPECT_TRUE(word == "TH" || word == "SH" || word == "TP" || word == "B " || word == "BR" || word == "nf" ||
                  word == "fi" || word == "PP")
          << tool.name << ": ." << word;
    }
  }
  EXPECT_TRUE(contains(overviewPage(), ".B console\\-producer"));
}

}  // namespace
}  // namespace klamm::tools
