#pragma once
// Output that tolerates closed pipes and full disks, progress lines, and signal handling.

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/platform/event.h"

namespace klamm::tools {

/// Opens /dev/null for each closed descriptor from 0 to 2, so that no file or socket takes its place. Call it first. A
/// closed standard input then reads as empty, and writes to a closed standard output fail.
void secureDescriptors() noexcept;

/// Buffers writes to standard output. After a failed write (`| head`, a full disk) all further output is dropped and
/// failed() is true; the process must ignore SIGPIPE. Threading: one thread.
class Output {
 public:
  explicit Output(int descriptor = 1) : descriptor_(descriptor) { buffer_.reserve(kCapacity); }
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;
  ~Output() { flush(); }

  void write(std::string_view text) {
    if (buffer_.size() + text.size() > kCapacity) flush();
    if (text.size() > kCapacity)
      writeOut(text);
    else
      buffer_.insert(buffer_.end(), text.begin(), text.end());
  }
  void flush();
  [[nodiscard]] bool failed() const noexcept { return failed_; }
  /// Returns the number of bytes passed to write().
  [[nodiscard]] std::uint64_t position() const noexcept { return flushed_ + buffer_.size(); }
  /// Returns how many of those bytes were written successfully.
  [[nodiscard]] std::uint64_t written() const noexcept { return written_; }

 private:
  static constexpr std::size_t kCapacity = 256 * 1024;
  void writeOut(std::string_view text);

  int descriptor_;
  bool failed_ = false;
  std::uint64_t flushed_ = 0;
  std::uint64_t written_ = 0;
  std::vector<char> buffer_;
};

/// Writes text to standard output at once. Never throws; see lostOutput(). Threading: any thread.
void print(std::string_view text) noexcept;
/// Returns the error that caused output to be lost, or 0. A closed pipe or closed standard output does not count,
/// because nothing is reading the output.
[[nodiscard]] int lostOutput() noexcept;

[[nodiscard]] bool isTerminal(int descriptor) noexcept;
/// Returns the width of the terminal on standard output, or 100 if it is unknown.
[[nodiscard]] std::size_t terminalWidth() noexcept;
/// Prints a line to standard error, ignoring failures. Threading: any thread.
void say(std::string_view line) noexcept;
/// Prints "error: ..." to standard error, in red on a terminal. Threading: any thread.
void reportError(std::string_view line) noexcept;

/// Shows a progress line if standard error is a terminal and standard output is not (the two would mix). Threading: one
/// thread.
class Progress {
 public:
  /// `verb`: "sent" or "received". Without `usesOutput`, standard output may be a terminal too.
  explicit Progress(std::string_view verb, bool usesOutput = true);
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  ~Progress();
  void add(std::size_t bytes) {
    ++records_;
    bytes_ += bytes;
    if (enabled_ && (records_ & 0x3FF) == 0) show();
  }

 private:
  void show();
  std::string verb_;
  bool enabled_;
  bool shown_ = false;
  std::uint64_t records_ = 0;
  std::uint64_t bytes_ = 0;
  std::chrono::steady_clock::time_point started_;
  std::chrono::steady_clock::time_point last_;
};

/// While this object exists, SIGINT and SIGTERM set stopped(), make descriptor() readable and call `wake` from the
/// signal handler. Another signal more than a second later ends the process immediately. Threading: one instance per
/// process; any thread may call its methods.
class StopSignal {
 public:
  using Wake = void (*)(void* context) noexcept;
  explicit StopSignal(Wake wake = nullptr, void* context = nullptr);
  StopSignal(const StopSignal&) = delete;
  StopSignal& operator=(const StopSignal&) = delete;
  ~StopSignal();
  /// Returns the signal received, or 0.
  [[nodiscard]] int stopped() const noexcept;
  /// Blocks until the first signal.
  void wait() const noexcept;
  /// Returns a descriptor for poll() that becomes readable at the first signal. Do not read it.
  [[nodiscard]] int descriptor() const noexcept { return event_.descriptor(); }
  /// Returns the conventional exit code after a signal: 128 plus its number.
  [[nodiscard]] int exitCode() const noexcept { return 128 + stopped(); }

 private:
  platform::Event event_;
};

/// How long a tool waits for brokers after a signal. Records that they have not acknowledged by then are lost.
inline constexpr std::chrono::seconds kTimeoutAfterSignal{10};

/// Runs `work` on a separate thread, because a client call may be blocking when a signal arrives. After a signal, calls
/// `interrupt`, which must make `work` return. Waits for `work` and rethrows its exception.
void runUntilStopped(const StopSignal& stop, const std::function<void()>& work, const std::function<void()>& interrupt);

}  // namespace klamm::tools
