#pragma once
// The driver for the Python package, which starts the clusters and runs the tests itself.

#include "common/terminal.h"

namespace klamm::tools {

/// Responds to one line of JSON on standard input with one on standard output, until the input ends or a signal
/// arrives. bindings/python/klamm/_explorer.py is the other side.
void serveExploreSession(const StopSignal& stop);

}  // namespace klamm::tools
