#include "base/fork_guard.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <thread>

namespace klamm {
namespace {

/// Returns whether a forked child finds the flag set.
bool isSetInChild(const auto& flag) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(flag ? 1 : 0);
  int status = 0;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  return WEXITSTATUS(status) == 1;
}

TEST(ForkGuard, KeepsAChildFromInheritingAHeldLock) {
  std::atomic<bool> isLocked = false;
  std::atomic<bool> hasStarted = false;
  std::thread holder([&] {
    const ForkGuard noFork;
    isLocked = true;
    hasStarted = true;
    for (int i = 0; i < 200'000; ++i) const ForkGuard nested;  // takes longer than a fork needs to start
    isLocked = false;
  });
  while (!hasStarted) std::this_thread::yield();
  EXPECT_FALSE(isSetInChild(isLocked));
  holder.join();
}

TEST(ForkGuard, OverlappingGuardsDoNotStarveAFork) {
  std::atomic<int> entries = 0;
  std::atomic<int> locks = 0;
  std::atomic<bool> isOver = false;
  const auto holdUntilRelieved = [&] {
    while (!isOver) {
      const ForkGuard noFork;
      ++locks;
      const int entry = ++entries;
      const auto limit = std::chrono::steady_clock::now() + std::chrono::milliseconds(100);
      while (entries == entry && std::chrono::steady_clock::now() < limit) std::this_thread::yield();
      --locks;
    }
  };
  std::thread first(holdUntilRelieved);
  std::thread second(holdUntilRelieved);
  while (entries < 2) std::this_thread::yield();
  EXPECT_FALSE(isSetInChild(locks));
  isOver = true;
  first.join();
  second.join();
}

TEST(ForkGuard, DoesNotDelayAForkForever) {
  const ForkGuard stuck;
  EXPECT_TRUE(isSetInChild(true));
}

}  // namespace
}  // namespace klamm
