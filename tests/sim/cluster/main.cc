// klamm-sim-cluster: clusters of whole nodes under simulation, for a range of seeds.

#include "sim/cluster/run.h"
#include "sim/core/runner.h"

int main(int argc, char** argv) {
  klamm::sim::Runner runner{.name = "sim.cluster", .maxFailures = 3, .workloads = klamm::cluster_sim::workloads()};
  runner.parse(argc, argv, "Simulates brokers. Each seed picks the nodes and a fault schedule.", {});
  return runner.execute();
}
