// klamm-sim-quorum: the metadata quorum under simulation, for a range of seeds.

#include "sim/quorum/command.h"

int main(int argc, char** argv) { return klamm::quorum::runCommand(argc, argv, "sim-quorum", klamm::quorum::run); }
