#include "base/clock.h"

#include <cstddef>
#include <ctime>
#include <new>

#include "base/never_destroyed.h"
#include "base/platform/system.h"
#include "base/simulation.h"

namespace klamm {
namespace {

std::chrono::nanoseconds read(clockid_t clock) noexcept {
  timespec time{};
  ::clock_gettime(clock, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

class SystemClock final : public Clock {
 public:
  TimePoint now() const noexcept override { return std::chrono::steady_clock::now(); }
  TimePoint coarseNow() const noexcept override { return coarse_ ? TimePoint(read(coarse_->steady)) : now(); }
  BootTime bootTime() const noexcept override { return BootTime(read(platform::bootClock())); }
  std::int64_t wallMillis() const noexcept override {
    return std::chrono::duration_cast<Millis>(std::chrono::system_clock::now().time_since_epoch()).count();
  }
  std::int64_t coarseWallMillis() const noexcept override {
    return coarse_ ? std::chrono::duration_cast<Millis>(read(coarse_->wall)).count() : wallMillis();
  }

 private:
  const std::optional<platform::CoarseClocks> coarse_ = platform::coarseClocks();
};

}  // namespace

const Clock& systemClock() noexcept {
  if (const Simulation* simulation = Simulation::current()) [[unlikely]]
    return simulation->clock();
  static NeverDestroyed<SystemClock> clock;
  return *clock;
}

}  // namespace klamm
