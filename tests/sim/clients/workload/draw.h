#pragma once
// Chooses the parts of a plan.

#include <initializer_list>
#include <memory>

#include "base/clock.h"
#include "base/random.h"

namespace klamm::sim {

/// Threading: one thread.
class Draw {
 public:
  explicit Draw(std::uint64_t seed) : random_(seededRandom(seed)) {}
  [[nodiscard]] bool onceIn(std::uint64_t times) { return random_->below(times) == 0; }
  [[nodiscard]] int between(int minimum, int maximum) {
    return minimum + static_cast<int>(random_->below(static_cast<std::uint64_t>(maximum - minimum) + 1));
  }
  [[nodiscard]] Millis time(int minimum, int maximum) { return Millis(between(minimum, maximum)); }
  template <class T>
  [[nodiscard]] T oneOf(std::initializer_list<T> choices) {
    return choices.begin()[random_->below(choices.size())];
  }
  [[nodiscard]] std::uint64_t nextSeed() { return random_->next(); }

 private:
  std::unique_ptr<Random> random_;
};

}  // namespace klamm::sim
