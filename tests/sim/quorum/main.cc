// klamm-sim-quorum: the metadata quorum in a simulated world, one seed after another.

#include "sim/quorum/run.h"

int main(int argc, char** argv) { return klamm::quorum::runCommand(argc, argv, "quorum", klamm::quorum::run); }
