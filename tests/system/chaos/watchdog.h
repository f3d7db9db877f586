#pragma once
// Aborts a hung process and reports where it hung.

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

namespace klamm::chaos {

/// Unless destroyed within `limit`, prints `line` to stderr and aborts the process. This leaves a core dump if enabled.
/// Threading: one thread.
class Watchdog {
 public:
  Watchdog(std::chrono::milliseconds limit, std::string line);
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

 private:
  std::mutex mutex_;
  std::condition_variable ended_;
  bool isOver_ = false;
  std::thread thread_;
};

}  // namespace klamm::chaos
