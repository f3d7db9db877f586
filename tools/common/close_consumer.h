#pragma once
// Closes a consumer that a signal may have woken.

#include <klamm/exceptions.h>

#include <optional>

#include "common/terminal.h"

namespace klamm::tools {

/// Closes a consumer. On failure, prints the error and returns false. Retries if a pending wakeup() interrupts close()
/// before it commits. Without a `timeout`, a signal makes it wait at most kTimeoutAfterSignal for the broker.
template <class Consumer>
[[nodiscard]] bool closeConsumer(Consumer& consumer, const StopSignal& stop, std::optional<Millis> timeout = {}) {
  for (;;) {
    try {
      if (timeout || stop.stopped() != 0)
        consumer.close(timeout.value_or(Millis(kTimeoutAfterSignal)));
      else
        consumer.close();
      return true;
    } catch (const WakeupException&) {  // each wakeup() ends one call, and a process gets only a few signals
    } catch (const KafkaException& error) {
      reportError(error.what());
      return false;
    }
  }
}

}  // namespace klamm::tools
