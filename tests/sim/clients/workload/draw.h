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
  [[nodiscard]] bool once(std::uint64_t in) { return random_->below(in) == 0; }
  [[nodiscard]] int from(int minimum, int maximum) {
    return minimum + static_cast<int>(random_->below(static_cast<std::uint64_t>(maximum - minimum) + 1));
  }
  [[nodiscard]] Millis time(int minimum, int maximum) { return Millis(from(minimum, maximum)); }
  template <class T>
  [[nodiscard]] T one(std::initializer_list<T> of) {
    return of.begin()[random_->below(of.size())];
  }
  [[nodiscard]] std::uint64_t nextSeed() { return random_->next(); }

 private:
  std::unique_ptr<Random> random_;
};

}  // namespace klamm::sim
