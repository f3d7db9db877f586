#include "base/time_text.h"

#include <gtest/gtest.h>

#include <utility>

namespace klamm {
namespace {

// The expected values come from java.time.Duration.parse.
TEST(ParseIsoDuration, AcceptsSignsAndADecimalComma) {
  const std::pair<const char*, std::int64_t> cases[] = {{"P1D", 86400000},
                                                        {"P1DT2H3M4.5S", 93784500},
                                                        {"pt1h", 3600000},
                                                        {"PT0S", 0},
                                                        {"-PT1S", -1000},
                                                        {"+PT1H", 3600000},
                                                        {"PT1,5S", 1500},
                                                        {"PT1.S", 1000},
                                                        {"-PT-1M+0.5S", 59500},
                                                        {"PT-0.5S", -500},
                                                        {"PT99999999999S", 99999999999000}};
  for (const auto& [text, millis] : cases) EXPECT_EQ(parseIsoDuration(text), Millis(millis)) << text;
  for (const char* bad : {"", "P", "PT", "1D", "P1W", "P1DT", "P1H", "PT1.5M", "PT1S1M", "+-PT1S", "PT0.0123456789S",
                          "P9223372036854775807D"})
    EXPECT_FALSE(parseIsoDuration(bad)) << bad;
  EXPECT_EQ(parseIsoDuration("PT" + std::string(1'000'000, '0') + "1S"), Millis(1000));
}

// The expected values come from org.apache.kafka.common.utils.Utils.getDateTime.
TEST(ParseDateTime, AcceptsATimeZoneAndDefaultsToUtc) {
  const auto parse = [](std::string_view text) { return parseDateTime(text, SubsecondDigits::Milliseconds); };
  EXPECT_EQ(parse("2026-12-18T16:30:00.000"), 1797611400000);
  EXPECT_EQ(parse("2026-12-18T16:30:00.5Z"), 1797611400005);
  EXPECT_EQ(parse("2026-12-18T16:30:00.000+05"), 1797593400000);
  EXPECT_EQ(parse("2026-12-18T16:30:00.000+05:30"), 1797591600000);
  EXPECT_EQ(parse("2026-12-18T11:30:00.000-05:00"), 1797611400000);
  for (const char* bad : {"", "2023-11-14", "yesterday", "2023-11-14 22:13:20", "2026-13-45T99:99:99.000",
                          "2026-02-30T00:00:00.000", "2026-12-18T24:00:00.000", "2026-12-18T16:30:60.000"})
    EXPECT_FALSE(parse(bad)) << bad;
}

TEST(ParseDateTime, ReadsAFractionOfASecondOutsideKafkasTools) {
  EXPECT_EQ(parseDateTime("2026-12-18T16:30:00.5+0530"), 1797591600500);
  EXPECT_EQ(parseDateTime("2026-12-18T16:30:00.123999"), 1797611400123);
}

}  // namespace
}  // namespace klamm
