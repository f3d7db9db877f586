#pragma once
// The start and the end of the verifiable consumers.

#include "common/close_consumer.h"
#include "kafka/verifiable/events.h"

namespace klamm::tools {

/// Calls `read` between the events of startup and shutdown, and closes the consumer. Returns the exit code.
template <class Consumer, class Read>
int runReporting(Consumer& consumer, VerifiableEvents& events, std::optional<Millis> closeTimeout, Read read) {
  const StopSignal stop([](void* waiting) noexcept { static_cast<Consumer*>(waiting)->wakeup(); }, &consumer);
  events.printStartupComplete();
  try {
    read();
  } catch (const WakeupException&) {
  } catch (const KafkaException& error) {
    reportError(error.what());
  }
  const bool wasStopped = stop.stopped() != 0;
  if (wasStopped) events.printShutdownRequested();
  // As in Kafka's tool, only signals affect the exit code.
  static_cast<void>(closeConsumer(consumer, stop, closeTimeout));
  events.printShutdownComplete();
  if (!wasStopped) events.printShutdownRequested();
  return wasStopped ? stop.exitCode() : 0;
}

}  // namespace klamm::tools
