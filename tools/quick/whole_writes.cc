#include "quick/whole_writes.h"

#include <unistd.h>

#include <atomic>
#include <csignal>

namespace klamm::tools {
namespace {

std::atomic<bool> isWritingWhole = false;
std::atomic<int> deferredSignal = 0;

void endUnlessWriting(int number) {
  if (isWritingWhole) {
    if (deferredSignal.exchange(number) == 0) ::alarm(static_cast<unsigned>(kTimeoutAfterSignal.count()));
    return;
  }
  std::signal(number, SIG_DFL);
  std::raise(number);
}

bool deferSignals() {
  for (const int number : {SIGINT, SIGTERM})
    if (std::signal(number, endUnlessWriting) == SIG_IGN) std::signal(number, SIG_IGN);
  return true;
}

}  // namespace

void writeWhole(Output& output, std::string_view text) {
  [[maybe_unused]] static const bool isInstalled = deferSignals();
  isWritingWhole = true;
  output.write(text);
  output.flush();
  isWritingWhole = false;
  if (deferredSignal != 0) endUnlessWriting(deferredSignal);
}

}  // namespace klamm::tools
