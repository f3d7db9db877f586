#include "sim/disk/history_run.h"

#include <gtest/gtest.h>

#include <csignal>
#include <deque>

#include "sim/disk/mutants.h"

namespace klamm::disk_sim {
namespace {

using sim::Count;

std::string traceOf(std::uint64_t seed) {
  std::string trace;
  (void)run(historyOf(seed), {},
            [&](Duration at, const std::string& event) { trace += "\n" + sim::eventLine(at, event); });
  return trace;
}

/// For a longer run, use ./dev stress sim.disk.
TEST(Histories, KeepEveryInvariantOnADiskThatFails) {
  sim::Report sum;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const sim::Report report = run(historyOf(seed));
    ASSERT_TRUE(report.isGood()) << "seed " << seed << ": " << report.violation << traceOf(seed);
    for (std::size_t i = 0; i < sim::kCounts; ++i) sum.counts[i] += report.counts[i];
  }
  EXPECT_GT(sum[Count::FailedDiskCalls], 50U);
  EXPECT_GT(sum[Count::FailedStarts], 10U);
  EXPECT_GT(sum[Count::RemovedTombstones], 50U);
  EXPECT_GT(sum[Count::InterruptedSwaps], 10U);
}

TEST(Histories, AreTheSameForTheSameSeed) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) EXPECT_EQ(traceOf(seed), traceOf(seed)) << seed;
}

TEST(Subprocess, ReportsACrashWithTheEventsBeforeIt) {
  const auto crash = [](const sim::Trace::Listener& listener) {
    for (const char* event : {"first", "second", "third"}) listener(std::chrono::seconds(1), event);
    std::raise(SIGKILL);
    return sim::Report();
  };
  const sim::Outcome outcome = sim::runInSubprocess(crash, 2);
  EXPECT_TRUE(outcome.violation.starts_with("the process ends: Killed")) << outcome.violation;
  EXPECT_EQ(outcome.events, (std::deque<std::string>{"   1.0000  second", "   1.0000  third"}));
}

class DiskMutants : public testing::TestWithParam<Mutant> {};

/// One history is usually enough. If a broker change shifts the random numbers, a later history must find the fault.
TEST_P(DiskMutants, AreFound) {
  constexpr std::uint64_t kMax = 500;
  const Mutant& mutant = GetParam();
  EXPECT_TRUE(findMutant(mutant, mutant.seed, kMax)) << kMax << " histories have passed although " << mutant.description
                                                     << "; ./dev stress sim.disk --mutants searches further";
}

INSTANTIATE_TEST_SUITE_P(Histories, DiskMutants, testing::ValuesIn(mutants().begin(), mutants().end()),
                         [](const auto& instance) { return std::string(instance.param.name); });

}  // namespace
}  // namespace klamm::disk_sim
