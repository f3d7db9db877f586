// Performs the I/O that Sender asks for, and runs the callbacks. Java's Sender has a thread for this. Here, to drive is
// to drain the queues and submit the requests, and any thread may do it, so that send() needs no thread switch.
//
// Invariants:
// - One thread drives at a time. Otherwise a partition's requests could reach the connection in another order than they
//   were drained.
// - The mutex is never held while compressing, submitting or running a callback. A callback may call send(), which
//   drives.
// - Callbacks run only on the I/O thread. A failure that a driving thread finds is left to the next tick().
// - drive() may throw std::bad_alloc. The actions that it has not performed stay in `drained_` for the next call.

#include "producer/sender/sender_driver.h"

#include <algorithm>
#include <new>
#include <utility>

#include "client/network/node_versions.h"
#include "producer/sender/produce_request.h"

namespace klamm::producer {

using protocol::ProduceResponse;

void logUnobservedFailure(const Log& log, std::string_view topic, const Error& error,
                          std::atomic<bool>& logged) noexcept {
  // An outage can fail millions of records, which would flood the log.
  if (logged.exchange(true)) return;
  try {
    log.error("a record without a callback was not delivered to '{}': {}; further such failures are not logged", topic,
              error.message());
  } catch (const std::bad_alloc&) {
    logged = false;
  }
}

SenderDriver::SenderDriver(RecordAccumulator& accumulator, client::NetworkClient& network, client::Metadata& metadata,
                           const Clock& clock, Random& random, Log log, WakeAt wakeAt, TransactionDriver* transactions)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      network_(network),
      metadata_(metadata),
      clock_(clock),
      log_(std::move(log)),
      wakeAt_(std::move(wakeAt)),
      transactions_(transactions),
      sender_(accumulator, network, clock, random, log_, transactions) {}

void SenderDriver::drive() {
  // If another thread is driving, it sees our increment and runs again. We need not wait for it.
  if (driveRequests_.fetch_add(1, std::memory_order_acq_rel) != 0) return;

  for (;;) {
    std::uint32_t seen = driveRequests_.load(std::memory_order_acquire);
    try {
      driveOnce();
    } catch (...) {
      // Otherwise every later call would assume that this thread is still driving.
      driveRequests_.exchange(0, std::memory_order_acq_rel);
      throw;
    }
    // A call that came during driveOnce() may have a batch that the drain missed.
    if (driveRequests_.compare_exchange_strong(seen, 0, std::memory_order_acq_rel)) return;
  }
}

void SenderDriver::driveOrDefer() noexcept {
  try {
    drive();
  } catch (const std::bad_alloc&) {
    deferDrive();
  }
}

void SenderDriver::deferDrive() noexcept {
  try {
    wakeAt_(clock_.now());
  } catch (const std::bad_alloc&) {  // the next send() or response will drive
  }
}

void SenderDriver::driveOnce() {
  const TimePoint now = clock_.now();
  TimePoint next;
  {
    const MutexLock lock(mutex_);
    next = sender_.drain(now, drained_);
    brokerCount_.store(sender_.brokerCount(), std::memory_order_relaxed);
  }

  // Each action is removed as it is performed, so an exception neither loses the rest nor submits a request twice. A
  // null request was submitted by an earlier call that threw.
  updateMetadata(drained_);
  for (auto& request : drained_.requests) {
    if (request != nullptr) submit(std::exchange(request, nullptr));
  }
  drained_.requests.clear();
  while (!drained_.connects.empty()) {
    connect(drained_.connects.back());
    drained_.connects.pop_back();
  }
  while (!drained_.laneChanges.empty()) {
    changeLane(drained_.laneChanges.front());
    drained_.laneChanges.erase(drained_.laneChanges.begin());
  }
  if (drained_.needsProducerId) requestProducerId();
  drained_.needsProducerId = false;

  if (transactions_ != nullptr) {
    const TimePoint dueAt = transactions_->drive();
    next = std::min(next, dueAt);
  }
  // The maximum means that nothing waits for a time.
  if (next != TimePoint::max()) wakeAt_(next);
  if (onDriven_) onDriven_();
}

template <class Event>
void SenderDriver::handle(Event&& event) {
  SenderActions actions;
  try {
    event(actions);
    updateMetadata(actions);
  } catch (...) {  // the client will fail, and the sender no longer has these callbacks
    for (Completion& completion : actions.completions) runCallbacks(completion);
    throw;
  }

  for (Completion& completion : actions.completions) runCallbacks(completion);
  // With one request in flight, a failure pauses the sender, so that its callbacks can close the producer before a
  // later record is sent. They have run now.
  if (actions.needsResume) {
    const MutexLock lock(mutex_);
    sender_.resume();
  }
  drive();
  if (onCompleted_ && !actions.completions.empty()) onCompleted_();
}

void SenderDriver::updateMetadata(SenderActions& actions) {
  for (const Topic* topic : actions.topicsInUse) metadata_.touch(topic->name);
  actions.topicsInUse.clear();
  if (!actions.metadataUpdate.empty()) metadata_.requestUpdate(actions.metadataUpdate);
  actions.metadataUpdate.clear();
}

/// Compressing and encoding need large buffers, so a lack of memory fails only this request.
void SenderDriver::submit(const std::shared_ptr<DrainedRequest>& request) {
  try {
    encodeAndSend(request);
  } catch (const std::bad_alloc&) {
    {
      const MutexLock lock(mutex_);
      sender_.onUnsent(*request);
    }
    // tick() retries the batches.
    wakeAt_(clock_.now());
  }
}

void SenderDriver::encodeAndSend(const std::shared_ptr<DrainedRequest>& request) {
  // Encode without the lock, since compression is slow. The sender may expire the batches meanwhile, so they must stay
  // in place.
  std::vector<std::pair<std::size_t, Error>> failures;
  for (std::size_t index = 0; index < request->batches.size(); ++index) {
    const Status status = encodeBatch(*request->batches[index], accumulator_);
    if (!status) failures.emplace_back(index, status.error());
  }

  // tick() fails those batches on the I/O thread. The others are still sent.
  if (!failures.empty()) {
    {
      const MutexLock lock(mutex_);
      sender_.onEncodingFailed(*request, std::move(failures));
    }
    wakeAt_(clock_.now());
    if (request->batches.empty()) return;
  }

  // The connection builds the request just before it writes it. Batches that have expired or were recalled until then
  // are left out, and isWritten tells the sender whether the broker can have seen the attempt.
  const client::CallOptions options{.timeout = settings_.requestTimeout + request->extraTime,
                                    .minVersion = request->minVersion,
                                    .maxVersion = request->maxVersion,
                                    .expectsResponse = settings_.acks != Acks::None};
  DrainedRequest* const built = request.get();
  network_.sendBuilt<protocol::ProduceRequest>(
      built->node->id, built->node->channel(),
      [this, built](std::int16_t) -> Result<protocol::ProduceRequest> {
        built->isWritten = true;
        return buildProduceRequest(built->batches, settings_);
      },
      options, [this, request](Result<ProduceResponse> result) { onResponse(*request, result); });
}

void SenderDriver::onResponse(DrainedRequest& request, const Result<ProduceResponse>& result) {
  handle([&](SenderActions& actions) {
    {
      const MutexLock lock(mutex_);
      sender_.onResponse(request, result, actions);
    }
    if (result) applyLeaderHints(*result);
  });
}

void SenderDriver::connect(client::NodeId broker) {
  network_.awaitConnection(broker, client::Channel::General, settings_.requestTimeout,
                           [this, broker](const Error& error) {
                             handle([&](SenderActions& actions) {
                               const MutexLock lock(mutex_);
                               sender_.onConnectEnded(broker, error, actions);
                             });
                           });
}

void SenderDriver::changeLane(const client::LaneChange& change) {
  client::perform(change, network_, settings_.requestTimeout, [this, broker = change.node](const Error& error) {
    handle([&](SenderActions&) {
      const MutexLock lock(mutex_);
      sender_.onLaneAttemptEnded(broker, !error);
    });
  });
}

void SenderDriver::requestProducerId() {
  protocol::InitProducerIdRequest request;
  // Without a transactional id, any broker can assign a producer id, and the timeout has no meaning.
  request.transactionalId = std::nullopt;
  request.transactionTimeoutMs = INT32_MAX;
  network_.send(client::kAnyNode, client::Channel::General, std::move(request), {.timeout = settings_.requestTimeout},
                [this](Result<protocol::InitProducerIdResponse> result) {
                  handle([&](SenderActions& actions) {
                    const MutexLock lock(mutex_);
                    sender_.onProducerId(result, actions);
                  });
                });
}

void SenderDriver::sendLastRequests(TimePoint deadline) noexcept {
  // With acks=0, a record succeeds once the kernel has it. A response that arrived after close() would reset the
  // connection, and the kernel would drop the rest. So close() waits for the response to one more request.
  if (settings_.acks != Acks::None) return;

  try {
    const std::uint64_t generation = lastRequests_.begin();  // a concurrent close() must wait for the requests too
    std::set<client::NodeId> brokers;
    // A close() without time left could not wait for the responses. A second close() waits for those of the first.
    if (clock_.now() < deadline && !hasSentLastRequests_.exchange(true)) {
      const MutexLock lock(mutex_);
      brokers = sender_.recentBrokers();
    }
    for (const client::NodeId broker : brokers) sendLastRequest(broker, deadline);
    lastRequests_.end(generation);
  } catch (const std::bad_alloc&) {  // the producer must still close
    lastRequests_.abandon();
  }
}

void SenderDriver::sendLastRequest(client::NodeId broker, TimePoint deadline) {
  const std::uint64_t generation = lastRequests_.begin();
  network_.send(broker, client::Channel::General, client::apiVersionsRequest(),
                {.timeout = settings_.requestTimeout, .deadline = deadline},
                [this, generation](const Result<protocol::ApiVersionsResponse>&) {
                  lastRequests_.end(generation);
                  // A close that does not block checks in this hook whether it has finished.
                  if (onDriven_) onDriven_();
                });
}

/// A broker that is no longer the leader may name the new one (KIP-951). The retry then needs no Metadata request.
void SenderDriver::applyLeaderHints(const ProduceResponse& response) {
  std::vector<client::LeaderHint> hints;
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitionResponses) {
      // Most responses have no hint.
      if (partition.currentLeader.leaderId < 0) continue;
      std::string name = topic.name;
      // From Produce version 13 on, the response has only the topic's id. The metadata may have dropped that id since.
      if (name.empty()) {
        const client::Snapshot snapshot = metadata_.snapshot();
        const client::TopicMetadata* known = snapshot->topic(topic.topicId);
        if (known == nullptr) continue;
        name = known->name;
      }
      hints.push_back({.topic = std::move(name),
                       .partition = partition.index,
                       .leader = partition.currentLeader.leaderId,
                       .leaderEpoch = partition.currentLeader.leaderEpoch,
                       .topicId = topic.topicId});
    }
  }
  if (hints.empty()) return;

  // The new leader may be a broker whose address we do not know yet.
  std::vector<klamm::Node> nodes;
  for (const auto& endpoint : response.nodeEndpoints)
    nodes.push_back({.id = endpoint.nodeId, .host = endpoint.host, .port = endpoint.port, .rack = endpoint.rack});
  metadata_.applyHints(hints, nodes);
}

void SenderDriver::runCallbacks(Completion& completion) {
  const bool failedUnobserved = completion.run(log_);
  if (failedUnobserved) reportUnobserved(completion.queue->topic.name, completion.error);
  // This comes last, so that flush() returns only after the callbacks have run.
  accumulator_.outstanding().end(completion.generation);
}

void SenderDriver::reportUnobserved(std::string_view topic, const Error& error) noexcept {
  if (settings_.logsUnobserved()) logUnobservedFailure(log_, topic, error, loggedUnobserved_);
}

void SenderDriver::failRemaining(const Error& error) {
  const auto take = [&] {
    const MutexLock lock(mutex_);
    return sender_.takeRemaining(error);
  };
  while (std::optional<Completion> completion = take()) runCallbacks(*completion);
}

void SenderDriver::tick() {
  handle([this](SenderActions& actions) {
    const MutexLock lock(mutex_);
    sender_.tick(actions);
  });
}

void SenderDriver::abort(const Error& error) {
  handle([&](SenderActions& actions) {
    const MutexLock lock(mutex_);
    sender_.abort(error, actions);
  });
}

void SenderDriver::stop(const Error& error) {
  const MutexLock lock(mutex_);
  sender_.stop(error);
}

void SenderDriver::onMetadata(const client::ClusterSnapshot& snapshot) {
  handle([&](SenderActions& actions) {
    const MutexLock lock(mutex_);
    sender_.onMetadata(snapshot, actions);
  });
}

void SenderDriver::applyTopic(Topic& topic, const client::ClusterSnapshot& snapshot) {
  const MutexLock lock(mutex_);
  sender_.applyTopic(topic, snapshot);
}

SendReport SenderDriver::metrics() const {
  const MutexLock lock(mutex_);
  return sender_.metrics();
}

}  // namespace klamm::producer
