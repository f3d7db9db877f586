#include "async_log.h"

#include <gmock/gmock.h>

#include <csignal>
#include <stdexcept>
#include <vector>

#include "base/mutex.h"

namespace klamm::broker {
namespace {

using testing::HasSubstr;

/// A sink that blocks until the test releases it.
class BlockingSink {
 public:
  LogSink sink() {
    return [this](LogLevel, std::string_view line) {
      const MutexLock lock(mutex_);
      ++calls_;
      changed_.notifyAll();
      changed_.wait(mutex_, [this] { return open_; });
      lines_.emplace_back(line);
    };
  }
  void awaitCall() {
    const MutexLock lock(mutex_);
    changed_.wait(mutex_, [this] { return calls_ > 0; });
  }
  void open() {
    const MutexLock lock(mutex_);
    open_ = true;
    changed_.notifyAll();
  }
  std::vector<std::string> lines() {
    const MutexLock lock(mutex_);
    return lines_;
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  bool open_ = false;
  int calls_ = 0;
  std::vector<std::string> lines_;
};

TEST(AsyncLog, ContinuesAfterTheSinkThrows) {
  int calls = 0;
  const auto sink = [&](LogLevel, std::string_view) {
    ++calls;
    throw std::runtime_error("closed");
  };
  AsyncLog log(sink, AsyncLog::AtEnd::WaitForSink);
  for (const char* line : {"one", "two"}) log.write(LogLevel::Info, line);
  log.flush(std::chrono::seconds(30));
  EXPECT_EQ(calls, 2);
}

TEST(AsyncLog, ItsThreadTakesNoSignals) {
  sigset_t blocked = {};
  AsyncLog log([&](LogLevel, std::string_view) { ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked); },
               AsyncLog::AtEnd::WaitForSink);
  log.write(LogLevel::Info, "one");
  log.flush(std::chrono::seconds(30));
  EXPECT_EQ(sigismember(&blocked, SIGTERM), 1);
  EXPECT_EQ(sigismember(&blocked, SIGTTOU), 1) << "with stty tostop, a log line would suspend a node of klamm cluster";
}

TEST(AsyncLog, DeliversEveryLineInOrderBeforeDestruction) {
  BlockingSink blocking;
  blocking.open();
  {
    AsyncLog log(blocking.sink(), AsyncLog::AtEnd::WaitForSink);
    for (int i = 0; i < 100; ++i) log.write(LogLevel::Info, std::to_string(i));
  }
  const auto lines = blocking.lines();
  ASSERT_EQ(lines.size(), 100U);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(lines[static_cast<std::size_t>(i)], std::to_string(i));
}

TEST(AsyncLog, DropsTheOldestLinesInsteadOfBlockingOnAStuckSink) {
  BlockingSink blocking;
  {
    AsyncLog log(blocking.sink(), AsyncLog::AtEnd::WaitForSink);
    log.write(LogLevel::Info, "first");
    blocking.awaitCall();
    for (int i = 0; i < 2000; ++i) log.write(LogLevel::Info, std::string(1000, 'x') + std::to_string(i));
    blocking.open();
  }
  const auto lines = blocking.lines();
  ASSERT_LT(lines.size(), 1100U);
  EXPECT_EQ(lines[0], "first");
  EXPECT_THAT(lines[1], HasSubstr("log lines were dropped"));
  EXPECT_THAT(lines.back(), HasSubstr("x1999"));
}

TEST(AsyncLog, DestructorReturnsEvenIfTheSinkIsStuck) {
  static BlockingSink* const blocking =
      new BlockingSink;  // leaked on purpose: the blocked thread uses it until the process exits
  AsyncLog log(blocking->sink(), AsyncLog::AtEnd::LeaveSink);
  log.write(LogLevel::Info, "nobody reads this");
  blocking->awaitCall();
}

TEST(AsyncLog, EscapesControlCharactersAndTruncatesLongLines) {
  EXPECT_EQ(asOneLine("topic 'a\n[2026-01-01] error forged'"), "topic 'a\\n[2026-01-01] error forged'");
  EXPECT_EQ(asOneLine("\x1b[2J\r\x7f\xc2\x9b"), "\\x1b[2J\\x0d\\x7f\\u009b");
  EXPECT_EQ(asOneLine("gr\xc3\xbc\xc3\x9f"), "gr\xc3\xbc\xc3\x9f");
  EXPECT_EQ(asOneLine(std::string(100'000, 'x')).size(), 4096U);
}

}  // namespace
}  // namespace klamm::broker
