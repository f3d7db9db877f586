// klamm-sim-quorum-mutants: checks that the simulation finds the mutants of the quorum.

#include "sim/core/mutation/command.h"
#include "sim/quorum/run.h"

int main(int argc, char** argv) {
  return klamm::sim::runMutantsCommand(argc, argv, "sim.quorum.mutants", "tests/sim/quorum/mutants/recorded.txt",
                                       klamm::quorum_sim::workloads());
}
