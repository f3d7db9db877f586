#include "async_log.h"

#include <deque>
#include <utility>

#include "base/format.h"
#include "base/mutex.h"
#include "base/peer_text.h"
#include "base/process.h"

namespace klamm::broker {
namespace {

constexpr std::size_t kMaxPerLine = 4096;
constexpr std::size_t kMaxBacklog = std::size_t{1} << 20;

/// Terminals also treat U+0080 to U+009F as control characters. In UTF-8 these are 0xC2 followed by a byte below 0xA0.
[[nodiscard]] bool isControl(std::string_view text, std::size_t at) noexcept {
  const auto byte = static_cast<unsigned char>(text[at]);
  if (byte == 0xC2) return at + 1 < text.size() && static_cast<unsigned char>(text[at + 1]) < 0xA0;
  return byte < 0x20 || byte == 0x7F;
}

struct Line {
  LogLevel level = LogLevel::Info;
  std::string text = {};
};

}  // namespace

std::string asOneLine(std::string_view text) {
  const std::string line = shortened(text, kMaxPerLine);
  std::string out;
  out.reserve(line.size());
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (!isControl(line, i)) {
      out += line[i];
      continue;
    }
    const auto byte = static_cast<unsigned char>(line[i]);
    if (byte == '\n') {
      out += "\\n";
    } else if (byte == 0xC2) {
      ++i;
      out += formatted("\\u00{:02x}", static_cast<unsigned char>(line[i]));
    } else {
      out += formatted("\\x{:02x}", byte);
    }
  }
  return out;
}

/// Shared with the thread, which may outlive the log.
struct AsyncLog::State {
  explicit State(LogSink target) : sink(std::move(target)) {}

  void deliver(LogLevel level, std::string_view line) const {
    try {
      sink(level, line);
    } catch (...) {  // there is nowhere to report it
    }
  }

  void run() {
    for (;;) {
      Line taken;
      std::uint64_t omittedBefore = 0;
      {
        const MutexLock lock(mutex);
        working = false;
        changed.notifyAll();
        changed.wait(mutex, [this]() KLAMM_REQUIRES(mutex) { return stopping || !lines.empty(); });
        if (lines.empty()) break;
        // Take one line at a time, so that an overflow always drops the oldest line that the sink has not seen.
        taken = std::move(lines.front());
        lines.pop_front();
        bytes -= taken.text.size();
        omittedBefore = std::exchange(omitted, 0);
        working = true;
      }
      if (omittedBefore != 0)
        deliver(LogLevel::Warn, formatted("{} log lines were dropped: the log output is too slow", omittedBefore));
      deliver(taken.level, taken.text);
    }
    const MutexLock lock(mutex);
    ended = true;
    changed.notifyAll();
  }

  const LogSink sink;
  Mutex mutex;
  CondVar changed;
  std::deque<Line> lines KLAMM_GUARDED_BY(mutex);
  std::size_t bytes KLAMM_GUARDED_BY(mutex) = 0;
  std::uint64_t omitted KLAMM_GUARDED_BY(mutex) = 0;
  bool working KLAMM_GUARDED_BY(mutex) = false;  ///< the sink is processing a line
  bool stopping KLAMM_GUARDED_BY(mutex) = false;
  bool ended KLAMM_GUARDED_BY(mutex) = false;
  Thread thread;
};

AsyncLog::AsyncLog(LogSink sink, AtEnd atEnd) : state_(std::make_shared<State>(std::move(sink))), atEnd_(atEnd) {
  state_->thread = startThread([state = state_] { state->run(); });
}

AsyncLog::~AsyncLog() {
  flush();
  State& state = *state_;
  bool ended = false;
  {
    const MutexLock lock(state.mutex);
    state.lines.clear();
    state.stopping = true;
    state.changed.notifyAll();
    // If the sink is idle, the thread ends immediately.
    ended = state.ended || !state.working;
  }
  if (ended || atEnd_ == AtEnd::WaitForSink)
    state.thread.join();
  else
    state.thread.detach();
}

void AsyncLog::write(LogLevel level, std::string_view line) {
  Line made{level, asOneLine(line)};
  State& state = *state_;
  const MutexLock lock(state.mutex);
  state.bytes += made.text.size();
  state.lines.push_back(std::move(made));
  while (state.bytes > kMaxBacklog) {
    state.bytes -= state.lines.front().text.size();
    state.lines.pop_front();
    ++state.omitted;
  }
  if (!state.working) state.changed.notifyAll();
}

void AsyncLog::flush(Duration atMost) {
  State& state = *state_;
  const auto deadline = systemClock().now() + atMost;
  const MutexLock lock(state.mutex);
  (void)state.changed.waitUntil(
      state.mutex, deadline, [&state]() KLAMM_REQUIRES(state.mutex) { return state.lines.empty() && !state.working; });
}

}  // namespace klamm::broker
