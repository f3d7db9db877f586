#include "base/thread.h"

#include <gtest/gtest.h>

#include <cstddef>

namespace klamm {
namespace {

// Crashes with the default stack of musl or macOS.
TEST(Thread, HasRoomForAMegabyteOnItsStack) {
  std::size_t pages = 0;
  Thread thread([&pages] {
    volatile char bytes[1024 * 1024];
    for (std::size_t end = sizeof bytes; end != 0; end -= 4096) {
      bytes[end - 1] = 1;
      pages += static_cast<std::size_t>(bytes[end - 1]);
    }
  });
  thread.join();
  EXPECT_FALSE(thread.joinable());
  EXPECT_EQ(pages, 256U);
}

}  // namespace
}  // namespace klamm
