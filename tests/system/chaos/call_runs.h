#pragma once
// Runs many blocking-call test cases (see call_case.h) in parallel.

#include <array>
#include <cstdint>
#include <functional>
#include <string>

#include "system/chaos/call_case.h"

namespace klamm::chaos {

struct CallRunsOptions {
  std::uint64_t runs = 1000;
  std::uint64_t seed = 1;  ///< seed of the first case
  int jobs = 6;            ///< may exceed the core count, because cases mostly wait
  bool mutants = false;    ///< interrupts every case and gives it a mutant to detect
  std::string brokerProgram = {};
  std::string directory = {};
  std::function<void(const std::string&)> say = {};  ///< prints one line of progress or failure
};

/// Threading: value type.
struct CallRunsReport {
  std::uint64_t bad = 0;                     ///< with `mutants`: cases that missed a mutant that should always show
  std::size_t pairs = 0;                     ///< number of (call, broker condition) pairs covered
  Millis latest{0};                          ///< the largest overrun of any timeout
  Millis late99{0};                          ///< the 99th percentile of the overruns
  std::array<std::uint64_t, 3> mutantsIn{};  ///< cases by ClientKind
  std::array<std::uint64_t, 3> foundIn{};
};

/// Each worker has its own klamm-broker and fault proxy. If a case hangs for three minutes, prints its seed
/// and aborts the process.
[[nodiscard]] CallRunsReport runCalls(const CallRunsOptions& options);

}  // namespace klamm::chaos
