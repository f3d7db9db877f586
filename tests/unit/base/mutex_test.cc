#include "base/mutex.h"

#include <gtest/gtest.h>

#include <chrono>
#include <thread>

namespace klamm {
namespace {

TEST(CondVar, SleepsUntilADistantDeadline) {
  Mutex mutex;
  CondVar changed;
  bool isDone = false;
  const std::jthread finisher([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    const MutexLock lock(mutex);
    isDone = true;
    changed.notifyAll();
  });
  int checks = 0;
  const MutexLock lock(mutex);
  EXPECT_TRUE(changed.waitUntil(mutex, TimePoint::max(), [&] { return ++checks > 0 && isDone; }));
  EXPECT_LT(checks, 10);
}

}  // namespace
}  // namespace klamm
