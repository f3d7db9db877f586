#include "quick/layout.h"

#include <gmock/gmock.h>

namespace klamm::tools::quick {
namespace {

using testing::ElementsAre;

Block sampleTable() {
  return {"l-r",
          {{{"NAME"}, {"HIDDEN"}, {"LAG"}}, {{"注文注文注文注文"}, {}, {"7"}}, {{"a\x1b"}, {}, {"12345", Style::Red}}}};
}

TEST(QuickLayout, AlignsWideAndEscapedText) {
  EXPECT_THAT(layOut({sampleTable()}, {}),
              ElementsAre("NAME                LAG", "注文注文注文注文      7", "a\\x1b             12345"));
}

TEST(QuickLayout, ShortensNamesButNeverNumbers) {
  EXPECT_EQ(layOut({sampleTable()}, {.width = 17}).at(1), "注文…注文       7");
  EXPECT_EQ(layOut({sampleTable()}, {.width = 16}).at(2), "a\\x1b");
}

TEST(QuickLayout, ALongNameLosesItsMiddle) {
  const Block names{"l", {Row{Cell{"payments.settled.v1"}}, Row{Cell{"ééééééééééééé.v2"}}}};
  EXPECT_THAT(layOut({names}, {.width = 12}), ElementsAre("payme…led.v1", "ééééé…ééé.v2"));
}

TEST(QuickLayout, WrapsTextAndCutsTheTallestBlock) {
  const Blocks blocks{{"l", std::vector<Row>(9, Row{Cell{"x"}})}, {}, {"", {Row{Cell{"one two three"}}}}};
  EXPECT_THAT(layOut(blocks, {.width = 9, .height = 6}), ElementsAre("x", "x", "… 7 more", "", "one two", "  three"));
  for (std::size_t size = 1; size < 6; ++size) EXPECT_EQ(layOut(blocks, {size, size}).size(), size);
}

}  // namespace
}  // namespace klamm::tools::quick
