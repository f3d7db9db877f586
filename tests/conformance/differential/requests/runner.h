#pragma once
// Runs one sequence on both brokers and finds the first step whose responses differ.

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conformance/differential/requests/suite.h"

namespace klamm::differential {

struct Difference {
  std::size_t step = 0;    ///< the step whose response differs
  std::size_t during = 0;  ///< the step in which the response arrived; later than `step` if the request waited
  std::string ours = {};
  std::string kafkas = {};
};

struct Outcome {
  std::size_t steps = 0;      ///< number of steps run
  std::size_t responses = 0;  ///< number of responses compared
  std::optional<Difference> difference = {};
};

/// Threading: one thread.
class Runner {
 public:
  Runner(const Broker& ours, const Broker& kafka, std::string prefix)
      : ours_(ours), kafka_(kafka), prefix_(std::move(prefix)) {}

  [[nodiscard]] Outcome run(const Suite& suite, const std::vector<Step>& steps);
  /// Removes steps while a difference remains. Returns the shortest sequence found, and its difference.
  [[nodiscard]] std::pair<std::vector<Step>, Difference> shrink(const Suite& suite, std::vector<Step> steps,
                                                                Difference difference);

 private:
  const Broker& ours_;
  const Broker& kafka_;
  const std::string prefix_;
  std::size_t runs_ = 0;
};

}  // namespace klamm::differential
