// Both forms of the platform layer must pass these tests. The suite unit.base.portable selects the portable one.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <optional>
#include <thread>

#include "base/buffer_chain.h"
#include "base/platform/children.h"
#include "base/platform/event.h"
#include "base/platform/sockets.h"
#include "base/ready_signal.h"

#ifdef __linux__
#include <sys/epoll.h>
#else
#include <sys/event.h>
#endif

namespace klamm::platform {
namespace {

using namespace std::chrono_literals;

constexpr int kLongMillis = 30'000;

bool isReadable(int descriptor, int millis = 0) {
  pollfd watched{descriptor, POLLIN, 0};
  return ::poll(&watched, 1, millis) == 1;
}

TEST(Platform, TheEnvironmentSelectsTheForm) {
  const Event event;
  const ReadySignal ready;
  const bool isPortable = std::getenv("KLAMM_PORTABLE") != nullptr;
  for (const int descriptor : {event.descriptor(), ready.descriptor()}) {
    struct stat info{};
    ASSERT_EQ(::fstat(descriptor, &info), 0);
    EXPECT_EQ(S_ISFIFO(info.st_mode), isPortable);
  }
  EXPECT_EQ(bootId().empty(), isPortable);
}

TEST(Platform, DescriptorsCloseOnExec) {
  const Event event;
  const FileHandle socket(openSocket(AF_INET));
  const FileHandle file(openAnonymousFile("test"));
  for (const int descriptor : {event.descriptor(), socket.descriptor(), file.descriptor()})
    EXPECT_EQ(::fcntl(descriptor, F_GETFD), FD_CLOEXEC);
}

TEST(Platform, MoreSignalsThanAPipeHoldsCoalesce) {
  Event event;
  errno = EDOM;
  for (int i = 0; i < 20'000; ++i) event.signal();
  EXPECT_EQ(errno, EDOM);
  EXPECT_TRUE(event.consume());
  EXPECT_FALSE(event.consume());
}

TEST(Platform, EachReadyTimeReplacesThePreviousOne) {
  ReadySignal ready;
  ready.setReadyAt(ReadySignal::kNow);
  EXPECT_TRUE(isReadable(ready.descriptor(), kLongMillis));
  ready.setReadyAt(systemClock().now() + 1h);
  EXPECT_FALSE(isReadable(ready.descriptor(), 20));
  const TimePoint soon = systemClock().now() + 20ms;
  ready.setReadyAt(soon);
  EXPECT_TRUE(isReadable(ready.descriptor(), kLongMillis));
  EXPECT_GE(systemClock().now(), soon);
  ready.setReadyAt(systemClock().now() + 10ms);
  ready.setReadyAt(ReadySignal::kNever);
  EXPECT_FALSE(isReadable(ready.descriptor(), 50));
}

TEST(Platform, EachReadyTimeCausesANewEdge) {
  ReadySignal ready;
#ifdef __linux__
  const FileHandle loop(::epoll_create1(0));
  epoll_event event{EPOLLIN | EPOLLET, {}};
  ASSERT_EQ(::epoll_ctl(loop.descriptor(), EPOLL_CTL_ADD, ready.descriptor(), &event), 0);
  const auto nextEdge = [&] { return ::epoll_wait(loop.descriptor(), &event, 1, kLongMillis); };
#else
  const FileHandle loop(::kqueue());
  struct kevent event{};
  EV_SET(&event, ready.descriptor(), EVFILT_READ, EV_ADD | EV_CLEAR, 0, 0, nullptr);
  ASSERT_EQ(::kevent(loop.descriptor(), &event, 1, nullptr, 0, nullptr), 0);
  const timespec timeout{kLongMillis / 1000, 0};
  const auto nextEdge = [&] { return ::kevent(loop.descriptor(), nullptr, 0, &event, 1, &timeout); };
#endif
  for (int i = 0; i < 3; ++i) {
    ready.setReadyAt(ReadySignal::kNow);
    ASSERT_EQ(nextEdge(), 1);
  }
}

TEST(Platform, AForkedChildCanDestroyAReadySignal) {
  std::optional<ReadySignal> ready(std::in_place);
  const pid_t child = ::fork();
  if (child == 0) {
    ready.reset();
    ::_exit(0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  ready->setReadyAt(systemClock().now() + 1ms);
  EXPECT_TRUE(isReadable(ready->descriptor(), kLongMillis));
}

TEST(Platform, AClosedPeerIsDetectedAndRaisesNoSigpipe) {
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const FileHandle socket(ends[0]);
  char byte = 'x';
  ASSERT_EQ(::write(ends[1], &byte, 1), 1);
  EXPECT_FALSE(hasPeerEnded(ends[0]));
  ASSERT_EQ(::recv(ends[0], &byte, 1, MSG_DONTWAIT), 1);
  ::shutdown(ends[1], SHUT_WR);
  EXPECT_TRUE(hasPeerEnded(ends[0]));
  ::close(ends[1]);
  std::signal(SIGPIPE, SIG_DFL);
  const WithoutSigpipe held;
  EXPECT_EQ(::write(ends[0], &byte, 1), -1);
}

TEST(Platform, ATiedChildEndsWhenItsParentIsKilled) {
  int output[2];
  ASSERT_EQ(openPipe(output), 0);
  const FileHandle reader(output[0]);
  const pid_t parent = ::fork();
  ASSERT_GE(parent, 0);
  if (parent == 0) {
    if (forkTiedChild(SIGTERM) == 0) {
      ::dup2(output[1], STDOUT_FILENO);
      ::execl("/bin/sh", "sh", "-c", "echo; exec sleep 100", nullptr);
    }
    std::this_thread::sleep_for(100s);
    ::_exit(1);
  }
  ::close(output[1]);
  char newline = 0;
  EXPECT_EQ(::read(output[0], &newline, 1), 1);
  ::kill(parent, SIGKILL);
  EXPECT_TRUE(isReadable(output[0], kLongMillis)) << "the child still holds its output open";
  ::waitpid(parent, nullptr, 0);
}

}  // namespace
}  // namespace klamm::platform
