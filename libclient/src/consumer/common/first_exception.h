#pragma once
// Lets later steps run even if a listener or callback throws.

#include <exception>
#include <utility>

namespace klamm::consumer {

/// Threading: one thread.
class FirstException {
 public:
  /// Runs a step, and saves its exception if it is the first.
  template <class Step>
  void run(Step step) {
    try {
      step();
    } catch (...) {
      if (!first_) first_ = std::current_exception();
    }
  }
  /// Throws the saved exception, if any, and forgets it.
  void rethrow() {
    if (first_) std::rethrow_exception(std::exchange(first_, nullptr));
  }

 private:
  std::exception_ptr first_;
};

}  // namespace klamm::consumer
