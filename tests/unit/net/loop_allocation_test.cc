// Tests the loop when memory runs out.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/asio_loop.h"
#include "net/watcher.h"
#include "support/process/allocations.h"

namespace klamm::net {
namespace {

using klamm::test::failAllocations;
using klamm::test::stopFailingAllocations;

/// A client must be able to close without memory.
TEST(LoopAllocations, PostingATaskDoesNotAllocate) {
  AsioLoop loop(systemClock());
  failAllocations(0, 1000);
  loop.post([&] { loop.stop(); });
  EXPECT_FALSE(stopFailingAllocations());
  loop.run();
}

/// A send() inside a callback survives a failed schedule(), and the producer still needs its timers.
TEST(LoopAllocations, AFailedScheduleLeavesTheOtherTimersRunning) {
  for (int good = 0; good < 6; ++good) {
    AsioLoop loop(systemClock());
    loop.post([&] {
      loop.schedule(loop.now() + Millis(5), [&] { loop.stop(); });
      failAllocations(good);
      try {
        loop.schedule(loop.now(), [] {});
      } catch (const std::bad_alloc&) {
      }
      stopFailingAllocations();
    });
    loop.run();  // hangs if the first timer was lost
  }
}

struct Target final : WatchTarget {
  void onReadable() override {}
  void onWritable() override {}
};

TEST(LoopAllocations, ADescriptorThatCannotBeWatchedStaysOpen) {
  AsioLoop loop(systemClock());
  int sockets[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, sockets), 0);
  for (const int socket : sockets) ::fcntl(socket, F_SETFL, O_NONBLOCK);
  Target target;
  bool watched = false;
  for (int good = 0; !watched; ++good) {
    ASSERT_LT(good, 100);
    failAllocations(good);
    EXPECT_NO_THROW(watched = Watcher::watch(loop, sockets[0], target).has_value());
    stopFailingAllocations();
    ASSERT_NE(::fcntl(sockets[0], F_GETFD), -1) << "after " << good << " allocations";
  }
  ::close(sockets[0]);
  ::close(sockets[1]);
}

}  // namespace
}  // namespace klamm::net
