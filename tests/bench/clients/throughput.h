#pragma once
// The measuring loop of the modes that run at full speed or at --pace records a second, shared by the C++ clients. See
// docs/bench/method.md.

#include <pthread.h>

#include <atomic>
#include <ctime>
#include <limits>
#include <optional>
#include <thread>

#include "bench_client.h"
#include "thread_times.h"

namespace klamm::bench {

/// Keeps the compiler from dropping the copy into `text`.
inline void doNotOptimize(const std::string& text) { asm volatile("" : : "r"(text.data()) : "memory"); }

/// Counts the records that are acknowledged or read, and times a window in the steady state. Threading: thread-safe.
class ThroughputMeter {
 public:
  explicit ThroughputMeter(const Arguments& arguments)
      : arguments_(arguments), limit_(arguments.numberOr("count", std::numeric_limits<std::int64_t>::max())) {}

  /// Returns how many records a client handles at a time: about a megabyte at most.
  [[nodiscard]] std::int64_t blockRecords() const { return std::min<std::int64_t>(1024, (1 << 20) / (size_ + 1) + 1); }
  /// Calls send(key, value) until the run ends, and between() after each block. The key is empty without --keys.
  template <class Send, class Between>
  void sendAll(Send send, Between between) {
    Payload payload(arguments_.text("payload"));
    const bool hasKeys = arguments_.numberOr("keys", 0) != 0;
    const std::int64_t block = pace_ > 0 ? pace_ / kBlocksPerSecond + 1 : blockRecords();
    for (std::int64_t first = sent_.fetch_add(block); first < limit_ && !isOver_; first = sent_.fetch_add(block)) {
      keepPace(first);
      for (std::int64_t n = first, end = std::min(first + block, limit_); n < end; ++n)
        send(hasKeys ? std::string_view(reinterpret_cast<const char*>(&n), sizeof(n)) : std::string_view(),
             payload.next());
      between();
    }
  }
  void acknowledge() noexcept { done_.fetch_add(1, std::memory_order_relaxed); }
  /// Counts the records of one poll, whose values must have --size bytes each.
  void read(std::int64_t records, std::int64_t bytes) {
    if (bytes != records * size_) exitWithError("a value does not have the size given by --size");
    keepPace(done_.fetch_add(records, std::memory_order_relaxed) + records);
  }

  /// Runs `work` on --threads threads, prints the window's figures, and exits without draining the client's buffer.
  template <class Work>
  [[noreturn]] void run(Work work) {
    const Snapshot start = await(0, 0);
    for (std::int64_t n = 0; n < arguments_.numberOr("threads", 1); ++n) {
      std::thread([&work] {
        ::pthread_setname_np(::pthread_self(), "application");
        try {
          work();
        } catch (const std::exception& error) {
          exitWithError(error.what());
        }
      }).detach();
    }
    const Snapshot first = await(1, kFirstRecordMillis);
    if (first.records == 0) exitWithError("no record was acknowledged or read");
    const Snapshot begin = await(limit_ / 4, arguments_.numberOr("warmup-millis", 300));
    const Snapshot end = await(limit_, arguments_.numberOr("millis", 1000));
    isOver_ = true;
    // A very short run may end during its warm-up.
    print(end.records > begin.records ? begin : start, end, first.at - start.at);
    std::_Exit(0);
  }

 private:
  static constexpr std::int64_t kFirstRecordMillis = 20'000, kBlocksPerSecond = 1000;
  struct Snapshot {
    std::int64_t records;
    Clock::time_point at;
    std::clock_t cpu;
    ThreadTimes threads;
  };

  /// Sleeps until `records` are due. The schedule starts with the first record. Needs --threads 1.
  void keepPace(std::int64_t records) {
    if (pace_ == 0 || records == 0) return;
    if (!schedule_) schedule_.emplace(static_cast<double>(pace_));
    schedule_->await(records);
  }

  Snapshot await(std::int64_t records, std::int64_t millis) const {
    const auto deadline = Clock::now() + std::chrono::milliseconds(millis);
    while (done_ < records && Clock::now() < deadline) std::this_thread::sleep_for(std::chrono::milliseconds(5));
    return {done_, Clock::now(), std::clock(), arguments_.has("thread-times") ? readThreadTimes() : ThreadTimes()};
  }

  static double peakMegabytes() {
    std::ifstream status("/proc/self/status");
    double kibibytes = 0;
    for (std::string word; status >> word;) {
      if (word == "VmHWM:") status >> kibibytes;
    }
    return kibibytes * 1024 / 1e6;
  }

  void print(const Snapshot& begin, const Snapshot& end, std::chrono::duration<double, std::milli> untilFirst) const {
    const auto records = static_cast<double>(end.records - begin.records);
    std::printf(
        "{\"rate\": %.0f, \"cpu_ns\": %.1f, \"memory_mb\": %.1f, \"done\": %lld, \"sent\": %lld, \"first_ms\": %.0f, "
        "\"records\": %.0f, \"threads\": %s}\n",
        records / std::chrono::duration<double>(end.at - begin.at).count(),
        static_cast<double>(end.cpu - begin.cpu) / CLOCKS_PER_SEC / records * 1e9, peakMegabytes(),
        static_cast<long long>(end.records), static_cast<long long>(sent_), untilFirst.count(), records,
        threadTimesAsJson(begin.threads, end.threads).c_str());
    std::fflush(stdout);
  }

  const Arguments& arguments_;
  const std::int64_t limit_;
  const std::int64_t size_ = arguments_.numberOr("size", 0);
  const std::int64_t pace_ = arguments_.numberOr("pace", 0);
  std::optional<Schedule> schedule_;
  std::atomic<bool> isOver_ = false;
  std::atomic<std::int64_t> sent_ = 0;  // an upper bound
  alignas(64) std::atomic<std::int64_t> done_ = 0;
};

}  // namespace klamm::bench
