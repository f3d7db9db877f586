// klamm-sim-nodes-planted: does the simulation find the faults that are planted into replication?

#include "sim/nodes/run.h"
#include "sim/planted/find.h"

int main(int argc, char** argv) {
  return klamm::sim::findPlanted(argc, argv, "tests/sim/nodes/planted/recorded.txt",
                                 klamm::quorum::forSearch(klamm::nodes::run));
}
