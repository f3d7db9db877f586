// Tests the loop when memory runs out.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <new>
#include <string_view>

#include "loopback.h"
#include "net/asio_loop.h"
#include "net/watcher.h"
#include "support/process/allocations.h"

namespace klamm::net {
namespace {

using klamm::test::failAllocations;
using klamm::test::stopFailingAllocations;

/// Either scheduling a timer throws or the timer fires, but never both.
TEST(LoopAllocations, TimerFiresIfAndOnlyIfSchedulingSucceeded) {
  for (int good = 0; good < 6; ++good) {
    AsioLoop loop(systemClock());
    int rang = 0;
    bool given = true;
    // Stop through a second timer, so that the timer under test fires first even if the thread stalls.
    loop.schedule(loop.now() + Millis(20), [&] { loop.schedule(loop.now() + Millis(2), [&] { loop.stop(); }); });
    loop.post([&] {
      failAllocations(good);
      try {
        loop.schedule(loop.now() + Millis(1), [&] { ++rang; });
      } catch (const std::bad_alloc&) {
        given = false;
      }
      stopFailingAllocations();
    });
    loop.run();
    EXPECT_EQ(rang, given ? 1 : 0) << "after " << good << " allocations";
  }
}

struct Target final : WatchTarget {
  explicit Target(Loop& itsLoop) : loop(itsLoop) {}
  void onReadable() override {
    ++reads;
    loop.stop();
  }
  void onWritable() override { ++writes; }
  Loop& loop;
  int reads = 0;
  int writes = 0;
};

TEST(LoopAllocations, WaitingForReadinessDoesNotAllocate) {
  AsioLoop loop(systemClock());
  int sockets[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets), 0);
  Target target(loop);
  auto watcher = Watcher::watch(loop, sockets[0], target);
  ASSERT_TRUE(watcher);
  ASSERT_EQ(::write(sockets[1], "x", 1), 1);
  loop.post([&] {
    failAllocations(0, 1000);
    EXPECT_NO_THROW((*watcher)->wantWrite());
    EXPECT_NO_THROW((*watcher)->wantRead());
    stopFailingAllocations();
  });
  loop.run();
  EXPECT_EQ(target.reads, 1);
  watcher->reset();
  ::close(sockets[0]);
  ::close(sockets[1]);
}

TEST(LoopAllocations, ADescriptorThatCannotBeWatchedStaysOpen) {
  AsioLoop loop(systemClock());
  int sockets[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets), 0);
  Target target(loop);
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

/// Stops the loop when the first frame arrives or the connection closes.
struct FirstWord final : ConnectionHandler {
  explicit FirstWord(Loop& itsLoop) : loop(itsLoop) {}
  void onFrame(Connection&, Buffer) override { heard("frame"); }
  void onClosed(Connection&, const Error&) override { heard("closed"); }
  void heard(std::string_view word) {
    if (first.empty()) first = word;
    loop.stop();
  }
  Loop& loop;
  std::string_view first = {};
};

/// Fails each allocation between connecting and the first response once. The failure must be harmless, or be reported
/// immediately to the caller or the handler.
TEST(ConnectionAllocations, FailureNeverLeavesCallerWaiting) {
  Loopback net;
  const Endpoint at = net.listen([] {
    auto server = std::make_shared<Recorder>();
    server->echo = true;
    return server;
  });
  bool reached = true;
  for (int good = 0; reached; ++good) {
    ASSERT_LT(good, 1000);
    AsioLoop loop(systemClock());
    const auto transport = makeTransport(loop, {}, systemLookUp);
    const auto handler = std::make_shared<FirstWord>(loop);
    loop.schedule(loop.now() + std::chrono::seconds(10), [&] { handler->heard("nothing"); });
    const auto attempt = [](auto&& work) {
      try {
        work();
        return true;
      } catch (const std::bad_alloc&) {
        return false;
      }
    };
    failAllocations(good);
    const bool begun = attempt([&] {
      const auto connection = transport->connect(at, {}, loop.now() + kTestTimeout, handler);
      (void)connection->send(Parts(framed("hello")));
    });
    while (begun && !attempt([&] { loop.run(); })) {
    }
    reached = stopFailingAllocations();
    EXPECT_FALSE(begun && handler->first == "nothing") << "after " << good << " allocations";
  }
}

}  // namespace
}  // namespace klamm::net
