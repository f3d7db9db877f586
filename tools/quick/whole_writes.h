#pragma once
// Output that a signal does not cut, because the next program in a pipe would take half a record for a whole one.

#include <string_view>

#include "common/terminal.h"

namespace klamm::tools {

/// Writes and flushes. SIGINT and SIGTERM end the process only afterwards, or after kTimeoutAfterSignal. At other
/// times they end it at once. Do not combine it with StopSignal. Threading: the main thread.
void writeWhole(Output& output, std::string_view text);

}  // namespace klamm::tools
