// klamm-sim-cluster: clusters of whole nodes under simulation, for a range of seeds.

#include "sim/cluster/run.h"
#include "sim/quorum/command.h"

int main(int argc, char** argv) {
  return klamm::quorum_sim::runCommand(argc, argv, "sim-cluster", klamm::cluster_sim::run);
}
