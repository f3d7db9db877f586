// klamm-sim-nodes: clusters of whole nodes in a simulated world, one seed after another.

#include "sim/nodes/run.h"

int main(int argc, char** argv) { return klamm::quorum::runCommand(argc, argv, "nodes", klamm::nodes::run); }
