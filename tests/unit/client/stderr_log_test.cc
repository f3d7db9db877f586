#include "client/logging/stderr_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/producer.h>
#include <sys/wait.h>
#include <unistd.h>

#include <thread>

#include "support/process/captured_stderr.h"

namespace klamm::client {
namespace {

using namespace std::chrono_literals;

TEST(RepeatFilter, PrintsALineOnceAMinuteAndCountsTheRest) {
  RepeatFilter filter;
  const TimePoint now = TimePoint(1h);
  EXPECT_EQ(filter.pass("a", now), "a");
  EXPECT_EQ(filter.pass("a", now + 1s), "");
  EXPECT_EQ(filter.pass("b", now + 1s), "b");
  EXPECT_EQ(filter.pass("a", now + 59s), "");
  EXPECT_EQ(filter.pass("a", now + 1min), "a (repeated 2 more times)");
  EXPECT_EQ(filter.pass("a", now + 3min), "a");
}

TEST(StderrLog, ALineHasTheTimeTheLevelAndTheClientId) {
  const test::CapturedStderr captured;
  Config config{{"bootstrap.servers", "127.0.0.1:1"}, {"max.block.ms", 0}};
  Producer<int, int>{config}.send({.topic = "unnamed"}, nullptr);
  Producer<int, int>(config.set("client.id", "shop").set("lingr.ms", 1)).close();
  const std::string time = "klamm: [0-9-]{10}T[0-9:.]{12}Z ";
  EXPECT_THAT(captured.text(), testing::ContainsRegex(time + "error: producer-[0-9]+: [^\n]*unnamed"));
  EXPECT_THAT(captured.text(), testing::ContainsRegex(time + "warn: shop: [^\n]*lingr.ms"));
}

TEST(StderrLog, AChildCanLogIfItWasForkedDuringABlockedWrite) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const int original = ::dup(STDERR_FILENO);
  ::dup2(ends[1], STDERR_FILENO);
  std::thread writer([] { writeToStderr(LogLevel::Warn, std::string(2'000'000, 'x')); });
  char first = 0;
  EXPECT_EQ(::read(ends[0], &first, 1), 1);
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(10);
    ::dup2(original, STDERR_FILENO);
    writeToStderr(LogLevel::Warn, "from the child");
    ::_exit(0);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  for (char rest[4096]; first != '\n';) first = rest[::read(ends[0], rest, sizeof(rest)) - 1];
  writer.join();
  ::dup2(original, STDERR_FILENO);
  for (const int descriptor : {ends[0], ends[1], original}) ::close(descriptor);
  EXPECT_EQ(status, 0);
}

TEST(LogVariable, NamesALevelInAnyCase) {
  EXPECT_EQ(parseLogLevel("DEBUG"), LogLevel::Debug);
  EXPECT_EQ(parseLogLevel("info"), LogLevel::Info);
  EXPECT_EQ(parseLogLevel("Warning"), LogLevel::Warn);
  EXPECT_EQ(parseLogLevel("error"), LogLevel::Error);
  EXPECT_EQ(parseLogLevel("1"), std::nullopt);
}

}  // namespace
}  // namespace klamm::client
