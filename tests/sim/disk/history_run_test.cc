#include "sim/disk/history_run.h"

#include <gtest/gtest.h>

#include "sim/disk/mutants.h"

namespace klamm::disk_sim {
namespace {

std::string traceOf(const RunReport& report) {
  std::string trace = report.violation;
  for (const std::string& event : report.trace) trace += "\n  " + event;
  return trace;
}

/// For a longer run, use ./dev stress sim-disk.
TEST(Histories, KeepEveryInvariantOnADiskThatFails) {
  int failures = 0, failedStarts = 0;
  std::uint64_t removedTombstones = 0, interruptedSwaps = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const RunReport report = run(historyOf(seed));
    ASSERT_TRUE(report.isGood()) << "seed " << seed << ": " << traceOf(report);
    failures += report.failures;
    failedStarts += report.failedStarts;
    removedTombstones += report.removedTombstones;
    interruptedSwaps += report.interruptedSwaps;
  }
  EXPECT_GT(failures, 50);
  EXPECT_GT(failedStarts, 10);
  EXPECT_GT(removedTombstones, 50U);
  EXPECT_GT(interruptedSwaps, 10U);
}

TEST(Histories, AreTheSameForTheSameSeed) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed)
    EXPECT_EQ(traceOf(run(historyOf(seed))), traceOf(run(historyOf(seed)))) << seed;
}

class DiskMutants : public testing::TestWithParam<Mutant> {};

/// One history is usually enough. If a broker change shifts the random numbers, a later history must find the fault.
TEST_P(DiskMutants, AreFound) {
  constexpr std::uint64_t kMax = 500;
  const Mutant& mutant = GetParam();
  EXPECT_TRUE(findMutant(mutant, mutant.seed, kMax)) << kMax << " histories have passed although " << mutant.description
                                                     << "; ./dev stress sim-disk --mutants searches further";
}

INSTANTIATE_TEST_SUITE_P(Histories, DiskMutants, testing::ValuesIn(mutants().begin(), mutants().end()),
                         [](const auto& instance) { return std::string(instance.param.name); });

}  // namespace
}  // namespace klamm::disk_sim
