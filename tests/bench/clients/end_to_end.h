#pragma once
// The measuring loop of the end-to-end mode, shared by the C++ clients. docs/bench/method.md describes it.

#include <atomic>
#include <cstring>
#include <ctime>
#include <thread>

#include "bench_client.h"

namespace klamm::bench {

/// Sends records on schedule, and times them until a consumer in this process has read them.
/// Threading: one thread calls sendAll(), and another calls read().
class EndToEnd {
 public:
  explicit EndToEnd(const Arguments& arguments) : arguments_(arguments) {}

  /// Calls send(key, value) for the warm-up, and then for the window. Calls flush() after each of them.
  template <class Send, class Flush>
  void sendAll(Send send, Flush flush) {
    Payload payload(arguments_.text("payload"));
    const auto sendRange = [&](std::int64_t first, std::int64_t end, std::int64_t rate) {
      const Schedule schedule(static_cast<double>(rate));
      for (std::int64_t n = first; n < end; ++n) {
        SendTimes& times = times_[static_cast<std::size_t>(n)];
        times.due.store(schedule.await(n - first), std::memory_order_relaxed);
        times.sent.store(Clock::now(), std::memory_order_relaxed);
        send(std::string_view(reinterpret_cast<const char*>(&n), sizeof(n)), payload.next());
      }
      awaitRead(end);
      flush();
    };
    sendRange(0, warmup_, arguments_.numberOr("warmup-rate", rate_));
    if (arguments_.numberOr("pause", 0) != 0) {  // lets the harness read the brokers' counters
      std::puts("warm");
      std::fflush(stdout);
      static_cast<void>(std::getchar());
    }
    const std::clock_t start = std::clock();
    sendRange(warmup_, warmup_ + count_, rate_);
    cpuMicros_ = cpuMicrosSince(start) / static_cast<double>(count_);
  }

  void read(const void* key, std::size_t size) {
    std::int64_t n = -1;
    if (size == sizeof(n)) std::memcpy(&n, key, size);
    if (n < 0 || n >= std::ssize(times_)) exitWithError("the topic has records from another run; use an empty topic");
    const SendTimes& times = times_[static_cast<std::size_t>(n)];
    if (n >= warmup_) latencies_.add(times.due, times.sent);
    ++read_;
  }
  [[nodiscard]] bool isAllRead() const noexcept { return read_ >= warmup_ + count_; }

  /// Measures what the schedule alone costs, and prints all figures. Close the clients first.
  void print() {
    const std::int64_t steps = count_ / 10 + 1;
    const Schedule schedule(static_cast<double>(rate_));
    schedule.await(0);
    const std::clock_t start = std::clock();
    for (std::int64_t n = 1; n <= steps; ++n) schedule.await(n);
    latencies_.print({{"cpu_us", cpuMicros_}, {"pacing_us", cpuMicrosSince(start) / static_cast<double>(steps)}});
  }

 private:
  struct SendTimes {
    std::atomic<Clock::time_point> due, sent;
  };

  static double cpuMicrosSince(std::clock_t start) {
    return static_cast<double>(std::clock() - start) * 1e6 / CLOCKS_PER_SEC;
  }

  void awaitRead(std::int64_t records) const {
    const auto deadline = Clock::now() + std::chrono::seconds(60);
    while (read_ < records) {
      if (Clock::now() > deadline) exitWithError("some records were not read within 60 s");
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  }

  const Arguments& arguments_;
  const std::int64_t rate_ = arguments_.number("rate"), count_ = arguments_.number("count");
  const std::int64_t warmup_ = arguments_.numberOr("warmup", 0);
  std::vector<SendTimes> times_ = std::vector<SendTimes>(static_cast<std::size_t>(warmup_ + count_));  // by key
  Latencies latencies_{count_};
  std::atomic<std::int64_t> read_ = 0;
  double cpuMicros_ = 0;
};

}  // namespace klamm::bench
