#include "common/terminal.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <ctime>
#include <exception>
#include <thread>

#include "base/format.h"
#include "common/styled_text.h"

namespace klamm::tools {
namespace {

std::atomic<int> stopSignal{0};
std::atomic<std::int64_t> stoppedAt{0};
std::atomic<platform::Event*> stopEvent{nullptr};
std::atomic<StopSignal::Wake> wakeFunction{nullptr};
std::atomic<void*> wakeContext{nullptr};
std::atomic<int> lostOutputError{0};

constexpr std::int64_t kMillisBetweenSignals = 1000;  // `timeout` and process groups send a signal twice at once

/// Async-signal-safe.
std::int64_t monotonicMillis() noexcept {
  timespec now = {};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return std::int64_t{now.tv_sec} * 1000 + now.tv_nsec / 1'000'000;
}

void onSignal(int number) {
  const int savedErrno = errno;
  if (stopSignal.load() != 0) {
    if (monotonicMillis() - stoppedAt.load() > kMillisBetweenSignals) {
      std::signal(number, SIG_DFL);
      ::raise(number);  // takes effect when this handler returns
    }
  } else {
    stoppedAt.store(monotonicMillis());
    stopSignal.store(number);
    if (platform::Event* event = stopEvent.load()) event->signal();
    if (const auto wake = wakeFunction.load()) wake(wakeContext.load());
  }
  errno = savedErrno;
}

void handle(void (*handler)(int)) noexcept {
  struct sigaction action = {};
  action.sa_handler = handler;
  sigemptyset(&action.sa_mask);
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
}

bool isWritable(int descriptor, int millis) noexcept {
  pollfd output{descriptor, POLLOUT, 0};
  return ::poll(&output, 1, millis) > 0;
}

/// Returns the number of bytes written, and sets errno after a short write. After a signal, waits only one more second
/// for a stalled reader.
std::size_t writeAll(int descriptor, std::string_view text) noexcept {
  constexpr int lastChance = 1000;
  std::size_t taken = 0;
  while (taken < text.size()) {
    const bool stopping = stopSignal.load() != 0;
    if (stopping && !isWritable(descriptor, lastChance)) {
      errno = EPIPE;
      break;
    }
    // A pipe that is writable takes PIPE_BUF bytes without blocking.
    const std::size_t left = text.size() - taken;
    const ssize_t written =
        ::write(descriptor, text.data() + taken, stopping ? std::min<std::size_t>(left, PIPE_BUF) : left);
    if (written >= 0)
      taken += static_cast<std::size_t>(written);
    else if (errno == EAGAIN)
      static_cast<void>(isWritable(descriptor, -1));
    else if (errno != EINTR)
      break;
  }
  return taken;
}

/// Like writeAll(), but records failures of standard output for main() to report.
std::size_t writeOutput(int descriptor, std::string_view text) noexcept {
  const std::size_t taken = writeAll(descriptor, text);
  const int error = errno;
  if (taken < text.size() && descriptor == 1 && error != EPIPE && error != EBADF) lostOutputError.store(error);
  return taken;
}

void sayRaw(std::string_view text) noexcept { static_cast<void>(writeAll(2, text)); }

}  // namespace

void secureDescriptors() noexcept {
  for (int descriptor = 0; descriptor <= 2; ++descriptor) {
    if (::fcntl(descriptor, F_GETFD) >= 0 || errno != EBADF) continue;
    // open() returns this descriptor, the lowest free one. Standard output is read-only, so that writes fail.
    static_cast<void>(::open("/dev/null", descriptor == 2 ? O_WRONLY : O_RDONLY));
  }
}

void Output::flush() {
  if (!buffer_.empty()) writeOut({buffer_.data(), buffer_.size()});
  buffer_.clear();
}

void Output::writeOut(std::string_view text) {
  flushed_ += text.size();
  if (failed_) return;
  const std::size_t taken = writeOutput(descriptor_, text);
  written_ += taken;
  failed_ = taken < text.size();
}

void print(std::string_view text) noexcept { static_cast<void>(writeOutput(1, text)); }

int lostOutput() noexcept { return lostOutputError.load(); }

bool isTerminal(int descriptor) noexcept { return ::isatty(descriptor) == 1; }

std::size_t terminalWidth() noexcept {
  winsize size = {};
  if (::ioctl(1, TIOCGWINSZ, &size) == 0 && size.ws_col >= 40) return size.ws_col;
  return 100;
}

// Messages quote names and errors that come from the cluster. A log file may reach a terminal later.
void say(std::string_view line) noexcept { sayRaw(printableLines(line) + "\n"); }

void reportError(std::string_view line) noexcept {
  sayRaw(styled("error:", usesColor(2) ? Style::Red : Style::Plain) + " " + printable(line) + "\n");
}

Progress::Progress(std::string_view verb, bool usesOutput)
    : verb_(verb),
      enabled_(isTerminal(2) && !(usesOutput && isTerminal(1))),
      started_(std::chrono::steady_clock::now()),
      last_(started_) {}

Progress::~Progress() {
  if (shown_) sayRaw("\r\033[K");
}

void Progress::show() {
  const auto now = std::chrono::steady_clock::now();
  if (now - last_ < std::chrono::milliseconds(200)) return;
  last_ = now;
  shown_ = true;
  const double seconds = std::chrono::duration<double>(now - started_).count();
  const auto bytes = static_cast<double>(bytes_);
  sayRaw(
      formatted("\r\033[K{} records {}, {:.1f} MB, {:.1f} MB/s", records_, verb_, bytes / 1e6, bytes / 1e6 / seconds));
}

StopSignal::StopSignal(Wake wake, void* context) {
  stopSignal.store(0);
  stopEvent.store(&event_);
  wakeContext.store(context);
  wakeFunction.store(wake);
  handle(onSignal);
}

StopSignal::~StopSignal() {
  handle(SIG_DFL);
  wakeFunction.store(nullptr);
  stopEvent.store(nullptr);
}

int StopSignal::stopped() const noexcept { return stopSignal.load(); }

void StopSignal::wait() const noexcept {
  for (pollfd signal{descriptor(), POLLIN, 0}; stopped() == 0;) (void)::poll(&signal, 1, -1);
}

void runUntilStopped(const StopSignal& stop, const std::function<void()>& work,
                     const std::function<void()>& interrupt) {
  platform::Event finished;
  std::exception_ptr failure;
  std::thread worker([&] {
    try {
      work();
    } catch (...) {
      failure = std::current_exception();
    }
    finished.signal();
  });
  pollfd events[] = {{finished.descriptor(), POLLIN, 0}, {stop.descriptor(), POLLIN, 0}};
  while (::poll(events, 2, -1) < 0 && errno == EINTR) {
  }
  try {
    if (stop.stopped() != 0) interrupt();
  } catch (const std::exception& error) {
    reportError(error.what());
  }
  worker.join();
  if (failure) std::rethrow_exception(failure);
}

}  // namespace klamm::tools
