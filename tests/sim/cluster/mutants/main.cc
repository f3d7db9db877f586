// klamm-sim-cluster-mutants: checks that the simulation finds the mutants of replication.

#include "sim/cluster/run.h"
#include "sim/core/mutation/command.h"

int main(int argc, char** argv) {
  return klamm::sim::runMutantsCommand(argc, argv, "sim.cluster.mutants", "tests/sim/cluster/mutants/recorded.txt",
                                       klamm::cluster_sim::workloads());
}
