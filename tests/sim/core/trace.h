#pragma once
// Records a run as a fingerprint, and also as text if there is a listener.

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/crc32c.h"
#include "sim/core/memory.h"

namespace klamm::sim {

/// Two runs of one seed have the same fingerprint, with or without a listener. Threading: one thread.
class Trace {
 public:
  using Listener = std::function<void(Duration sinceStart, const std::string&)>;
  Trace(const Clock& clock, Listener listener)
      : clock_(clock), start_(clock.coarseNow()), listener_(std::move(listener)) {}

  void mix(std::uint64_t value) noexcept { fingerprint_ = (fingerprint_ ^ value) * 0x100000001B3ULL + (value >> 29); }
  void mix(BytesView bytes) noexcept { mix(std::uint64_t{crc32c(bytes)}); }

  template <class... Args>
  void logEvent(fmt::format_string<Args...> format, Args&&... args) {
    if (!listener_) return;
    const Memory::Safe safe;
    listener_(clock_.coarseNow() - start_, fmt::format(format, std::forward<Args>(args)...));
  }
  [[nodiscard]] bool hasListener() const noexcept { return static_cast<bool>(listener_); }
  [[nodiscard]] std::uint64_t fingerprint() const noexcept { return fingerprint_; }

 private:
  const Clock& clock_;
  const TimePoint start_;
  Listener listener_;
  std::uint64_t fingerprint_ = 0xCBF29CE484222325ULL;
};

}  // namespace klamm::sim
