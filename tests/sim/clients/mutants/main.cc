// klamm-sim-clients-mutants: checks that the simulation finds the mutants of the client.

#include "sim/clients/workload/run.h"
#include "sim/core/mutation/command.h"

int main(int argc, char** argv) {
  using namespace klamm::sim;
  const auto runSeed = [](const WorkloadSpec& workload, std::uint64_t seed, const Trace::Listener& listener) {
    return run(planOf(workload, seed), listener);
  };
  return runMutantsCommand(argc, argv, "sim.clients.mutants", "tests/sim/clients/mutants/recorded.txt",
                           workloadsOf(workloadSpecs(), runSeed));
}
