#include "sim/clients/workload/loop_consumer.h"

#include <utility>

namespace klamm::sim {

LoopConsumer::LoopConsumer(Context& context, const App& app, const Config& config)
    : context_(context), consumer_(makeBackend(app, config)) {}

std::unique_ptr<detail::ConsumerBackend> LoopConsumer::makeBackend(const App& app, const Config& config) {
  auto backend = valueOrThrow(detail::makeConsumerBackend(config));
  if (!app.runsOnEventLoop()) return backend;
  context_.world.trace().logEvent("{} runs on an event loop", app.name);
  throwIfError(backend->readyDescriptor());
  ready_ = std::static_pointer_cast<const ReadySignal>(backend->lifetime().lock());  // see NetworkConsumer::lifetime()
  return backend;
}

bool LoopConsumer::awaitPoll(Millis& timeout) {
  return !isOnLoop() || ready_->waitInSimulation(context_.world.now() + std::exchange(timeout, Millis(0)));
}

void LoopConsumer::close(Millis timeout) {
  if (!isOnLoop()) {
    consumer_.close(timeout);
    return;
  }
  const auto isClosed = std::make_shared<bool>(false);
  consumer_.closeAsync([isClosed](const Error&) { *isClosed = true; }, {.timeout = timeout});
  while (!*isClosed && ready_->waitInSimulation(ReadySignal::kNever)) {
    if (!consumer_.poll(Millis(0)).empty()) context_.reportViolation("a closing consumer returns records", "");
  }
}

}  // namespace klamm::sim
