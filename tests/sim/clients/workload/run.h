#pragma once
// Runs a plan: a cluster, applications and faults.

#include <string>

#include "sim/clients/workload/plan.h"
#include "sim/core/fiber.h"
#include "sim/core/trace.h"

namespace klamm::sim {

/// Threading: value type.
struct Report {
  std::string violation = {};  ///< the violated invariant, or empty
  std::uint64_t fingerprint = 0;
  Millis took{0};  ///< elapsed virtual time
  std::uint64_t requests = 0;
  std::size_t records = 0;
  std::size_t tooLarge = 0;        ///< batches that exceeded max.message.bytes
  std::size_t storedTooLarge = 0;  ///< those that another attempt stored
  [[nodiscard]] bool isGood() const noexcept { return violation.empty(); }
};

/// `listener` receives each event as text, including the clients' log lines.
[[nodiscard]] Report run(const Plan& plan, StackPool& stacks, Trace::Listener listener = {});

}  // namespace klamm::sim
