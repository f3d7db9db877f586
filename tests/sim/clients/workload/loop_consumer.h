#pragma once
// A consumer that an application drives either with blocking calls or from an event loop.

#include <klamm/consumer.h>

#include <memory>
#include <string>

#include "base/ready_signal.h"
#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// On a loop, it polls only when its descriptor is readable. Work that the descriptor misses then stalls the
/// application, and work that poll() leaves makes the run too busy. Threading: one simulated thread.
class LoopConsumer {
 public:
  using Consumer = klamm::Consumer<std::string, std::string>;

  /// One in three applications runs on a loop.
  LoopConsumer(Context& context, const App& app, const Config& config);

  [[nodiscard]] Consumer& operator*() noexcept { return consumer_; }
  [[nodiscard]] bool isOnLoop() const noexcept { return ready_ != nullptr; }
  /// Returns false if poll() is not due. On a loop, waits for up to `timeout`, and sets it to 0.
  [[nodiscard]] bool awaitPoll(Millis& timeout);
  /// Closes the consumer, on a loop with closeAsync().
  void close(Millis timeout);

 private:
  [[nodiscard]] std::unique_ptr<detail::ConsumerBackend> makeBackend(const App& app, const Config& config);

  Context& context_;
  std::shared_ptr<const ReadySignal> ready_;
  Consumer consumer_;
};

}  // namespace klamm::sim
