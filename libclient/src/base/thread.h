#pragma once
// The library's thread type.

#include <pthread.h>

#include <functional>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/simulation.h"

namespace klamm {

/// Like std::thread, but with a stack of at least 2 MiB, or simulated if a Simulation is installed.
/// Threading: value type.
class Thread {
 public:
  Thread() noexcept = default;
  /// Throws std::system_error as std::thread does.
  explicit Thread(std::function<void()> run);
  Thread(Thread&& other) noexcept { *this = std::move(other); }
  Thread& operator=(Thread&& other) noexcept {
    KLAMM_CHECK(!thread_);
    thread_ = std::exchange(other.thread_, std::nullopt);
    simulated_ = std::exchange(other.simulated_, 0);
    return *this;
  }
  ~Thread() { KLAMM_CHECK(!thread_); }

  [[nodiscard]] bool joinable() const noexcept { return simulated_ != 0 || thread_.has_value(); }
  void join();
  void detach();

 private:
  std::optional<pthread_t> thread_;
  Simulation::ThreadId simulated_ = 0;
};

}  // namespace klamm
