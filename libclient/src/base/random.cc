#include "base/random.h"

#include <klamm/detail/cancellation.h>

#include <random>

#include "base/never_destroyed.h"
#include "base/process.h"
#include "base/simulation.h"

namespace klamm {
namespace {

std::uint64_t randomSeed() {
  const detail::CancellationGuard noCancel;  // the device may be a file
  return (static_cast<std::uint64_t>(std::random_device{}()) << 32) ^ std::random_device{}();
}

struct ProcessGenerator {
  OwningProcess process;
  std::mt19937_64 engine{randomSeed()};
};

class SystemRandom final : public Random {
 public:
  std::uint64_t next() noexcept override {
    thread_local ProcessGenerator generator;
    if (!generator.process.isCurrent())
      generator = ProcessGenerator();  // a forked child would repeat the ids of its siblings
    return generator.engine();
  }
};

class SeededRandom final : public Random {
 public:
  explicit SeededRandom(std::uint64_t seed) : engine_(seed) {}
  std::uint64_t next() noexcept override { return engine_(); }

 private:
  std::mt19937_64 engine_;
};

}  // namespace

Random& systemRandom() noexcept {
  if (Simulation* simulation = Simulation::current()) [[unlikely]]
    return simulation->random();
  static NeverDestroyed<SystemRandom> random;
  return *random;
}

std::unique_ptr<Random> seededRandom(std::uint64_t seed) { return std::make_unique<SeededRandom>(seed); }

}  // namespace klamm
