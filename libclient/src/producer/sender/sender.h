#pragma once
// Decides when to send batches and handles the responses.

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/random.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/sender/batch_completer.h"
#include "producer/sender/batch_splitter.h"
#include "producer/sender/broker_lanes.h"
#include "producer/sender/idempotent_state.h"
#include "producer/sender/send_metrics.h"
#include "producer/sender/sender_state.h"
#include "producer/transaction/transaction_driver.h"
#include "protocol/00_produce.h"
#include "protocol/22_init_producer_id.h"

namespace klamm::producer {

/// The sending half of the producer. It takes events and returns actions, which SenderDriver performs.
///
/// A request has at most one batch per partition. Each connection gets up to max.in.flight.requests.per.connection
/// requests; RequestWindow further limits small ones. A request also carries the batches that linger for its broker,
/// except during a burst of full batches. Batches stay queued until their leader is connected, since it may change.
///
/// A partition's batches are sent in record order, and a retry goes ahead of newer batches. With idempotence, the
/// broker rejects a batch that overtakes another, and an acknowledgement is held until all earlier batches of its
/// partition have a result. With one request in flight, no batch can overtake. A failure then also pauses the sender
/// until its callbacks have run, because they may close the producer to leave no gap.
///
/// A grown batch may be too large for its topic or its link; BatchSplitter has the rules for that.
///
/// The sender calls TransactionDriver directly instead of returning actions, because the order of these calls matters.
/// A SendPermit is valid only if it is taken after the queues are collected. A failed batch must be reported to the
/// transaction before the next permit is taken. None of the calls performs I/O.
///
/// Source of the rules: org.apache.kafka.clients.producer.internals.Sender, RecordAccumulator.
/// Threading: not synchronized. "The sender's lock" in other comments is SenderDriver's mutex.
class Sender {
 public:
  /// Uses `network` only to read the status of connections.
  Sender(RecordAccumulator& accumulator, const client::NetworkClient& network, const Clock& clock, Random& random,
         Log log, TransactionDriver* transactions);

  /// Moves ready batches into requests. Returns when to call tick(). Call it after each of the other event methods.
  [[nodiscard]] TimePoint drain(TimePoint now, SenderActions& actions);
  /// Fails expired and aborted batches, and retries the requests that could not be sent.
  void tick(SenderActions& actions);
  /// Completes or requeues the request's batches.
  void onResponse(DrainedRequest& request, const Result<protocol::ProduceResponse>& result, SenderActions& actions);
  void onConnectEnded(client::NodeId id, const Error& error, SenderActions& actions);
  void onLaneAttemptEnded(client::NodeId id, bool isOpen) { nodes_.at(id)->onAttemptEnded(isOpen, clock_.now()); }
  void onProducerId(const Result<protocol::InitProducerIdResponse>& result, SenderActions& actions);
  /// Removes the batches with the given indexes from the request. The next tick() fails them.
  void onEncodingFailed(DrainedRequest& request, std::vector<std::pair<std::size_t, Error>> failures);
  /// Records that there was no memory to send the request. Any response to it is ignored.
  void onUnsent(DrainedRequest& request) noexcept { request.unsent = true; }
  /// Updates the partitions and leaders of every topic in use.
  void onMetadata(const client::ClusterSnapshot& snapshot, SenderActions& actions);
  /// Returns true if the topic has got new metadata.
  bool applyTopic(Topic& topic, const client::ClusterSnapshot& snapshot);
  /// Fails all current and future batches, whether in flight or not.
  void abort(const Error& error, SenderActions& actions);
  /// Like abort(), but leaves the callbacks to the next tick().
  void stop(const Error& error) {
    if (!isStopped()) completer_.setFatalError(error);
  }
  void resume() noexcept { completer_.resume(); }
  /// Stops the sender after the client has failed, and returns the result of one more batch. Unlike abort(), it
  /// allocates nothing and works after an event has thrown. Events therefore keep a batch in its request or queue until
  /// they have taken its callbacks.
  [[nodiscard]] std::optional<Completion> takeRemaining(const Error& error);

  [[nodiscard]] std::size_t brokerCount() const noexcept { return nodes_.size(); }
  /// Returns the connected brokers that were sent records within request.timeout.ms.
  [[nodiscard]] std::set<client::NodeId> recentBrokers() const;
  [[nodiscard]] SendReport metrics() const;

 private:
  /// The size of a request and its limits.
  struct Capacity {
    std::size_t limit;
    std::size_t grownLimit;  ///< applies instead once the request has a grown batch
    std::size_t used = kRequestOverhead;
    bool awaitsWorkers = false;  ///< a batch was left out only because workers will compress it

    /// Counts the batch if it fits. The first always does.
    [[nodiscard]] bool take(const Batch& batch) noexcept;
  };

  [[nodiscard]] bool isStopped() const noexcept { return completer_.fatalError().has_value(); }

  // These drain the queues into requests.
  void refreshActive();
  /// Checks with a full scan that no queue has changed without RecordAccumulator::markChanged().
  void checkIdleQueues();
  [[nodiscard]] bool isInTransaction(BatchQueue& queue);
  TimePoint examine(BatchQueue& queue, TimePoint now, bool noLinger, SenderActions& actions);
  /// Returns true if the queue leaves `active_`, because it is empty or has had its turn.
  [[nodiscard]] bool leavesActiveList(BatchQueue& queue);
  TimePoint fillRequests(LaneState& node, TimePoint now, SenderActions& actions);
  /// Returns when the next of the broker's remaining batches becomes ready.
  [[nodiscard]] TimePoint nextReadyAt(const LaneState& node, TimePoint now) const;
  [[nodiscard]] std::shared_ptr<DrainedRequest> nextRequest(LaneState& node, TimePoint now, TimePoint& next);
  [[nodiscard]] bool waitsForLink(BatchQueue& queue, TimePoint now) const;
  void fill(DrainedRequest& request, std::span<BatchQueue* const> along, TimePoint now);
  enum class Linger : bool { Respect, Skip };
  /// Moves the queue's first batch to `request` if it may be sent. Returns false if only `capacity` prevents that.
  [[nodiscard]] bool drainFirst(BatchQueue& queue, DrainedRequest& request, Capacity& capacity, TimePoint now,
                                Linger linger);
  [[nodiscard]] bool mayDrainFirst(BatchQueue& queue, TimePoint now, Linger linger) const KLAMM_REQUIRES(queue.lock);
  void onDrained(Batch& batch, TimePoint now);
  /// Returns true if the queue may start a request. A batch that can still grow waits while the window of small
  /// requests is full, and briefly after another request. Lowers `next` to the end of such a brief wait.
  [[nodiscard]] bool mayStartRequest(const LaneState& node, BatchQueue& queue, TimePoint now, TimePoint& next) const;
  [[nodiscard]] bool isMuted(const BatchQueue& queue) const;
  /// Asks for a connection, unless an attempt is under way or must wait. Returns when to ask again.
  [[nodiscard]] TimePoint connect(LaneState& node, const client::ConnectionStatus& status, TimePoint now,
                                  SenderActions& actions);
  /// Returns when to call it again.
  [[nodiscard]] TimePoint reviewLanes(TimePoint now, SenderActions& actions);
  void reportToLanes(const DrainedRequest& request, const Result<protocol::ProduceResponse>& result);
  void markSlow(LaneState& node, bool sent, TimePoint now);
  [[nodiscard]] bool wantsProducerId(TimePoint now, TimePoint& next);
  void followCluster(const std::string& clusterId);

  // These turn responses and timeouts into batch results.
  void updateTopic(Topic& topic, const client::ClusterSnapshot& snapshot, SenderActions& actions);
  [[nodiscard]] std::set<client::NodeId> nearNodes(const client::ClusterSnapshot& snapshot) const;
  void endRequest(const DrainedRequest& request);
  void retryUnsent(SenderActions& actions);
  void measure(const DrainedRequest& request, const Result<protocol::ProduceResponse>& result);
  void readResponse(DrainedRequest& request, const protocol::ProduceResponse& response, SenderActions& actions);
  [[nodiscard]] bool mayBeDisplaced(const DrainedRequest& request, ErrorCode code) const;
  void endAttempt(std::unique_ptr<Batch>&& batch,
                  const protocol::ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                  SenderActions& actions);
  /// Completes or requeues `batch`.
  void completeOrRetry(std::unique_ptr<Batch>& batch,
                       const protocol::ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                       SenderActions& actions);
  void expire(TimePoint now, SenderActions& actions);
  void expireQueue(BatchQueue& queue, TimePoint now, SenderActions& actions);
  [[nodiscard]] Error expiredError(const Batch& batch) const;
  void dropAborted(SenderActions& actions);
  /// Returns true if the queue's first batch must fail, because its transaction will be aborted.
  [[nodiscard]] bool dropsFirst(const BatchQueue& queue) const KLAMM_REQUIRES(queue.lock);
  [[nodiscard]] bool dropsAny() const;
  /// Fails the batches of the active queues.
  void failQueued(const Error& error, SenderActions& actions);
  void failAll(const Error& error, SenderActions& actions);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  const client::NetworkClient& network_;
  const Clock& clock_;
  const Log log_;
  client::StallLog stalls_{log_, {.activity = "send to", .advice = "records fail after delivery.timeout.ms"}};
  client::StallLog refusals_{log_, {.activity = "send to", .advice = "the broker refuses the records"}};
  client::StallLog producerIdStalls_{log_, {.activity = "get", .advice = "enable.idempotence needs one"}};
  TransactionDriver* const transactions_;  ///< null without transactional.id

  std::vector<BatchQueue*> active_;  ///< non-empty queues; those that have waited longest come first
  std::unordered_map<client::NodeId, std::unique_ptr<BrokerLanes>> nodes_;
  std::vector<BrokerLanes*> widenedNodes_;  ///< those with extra connections
  std::vector<LaneState*> activeNodes_;     ///< those with ready or lingering queues
  std::vector<std::shared_ptr<DrainedRequest>> inFlight_;
  IdempotentState idempotence_;
  BatchCompleter completer_;
  BatchSplitter splitter_;
  SendPermit permit_;
  SendMetrics metrics_{settings_.metricsWindow};
  std::string clusterId_;                         ///< empty until a broker has reported one
  client::ClusterSnapshot::TopicMap lastTopics_;  ///< of the last onMetadata()
  bool awaitsProducerId_ = false;
  Error idFailure_;  ///< the last InitProducerId error; cleared on success
  std::int32_t idAttempts_ = 0;
  TimePoint idRetryAt_ = {};
  /// No batch expires before this time, including batches opened since the last sweep.
  TimePoint nextSweep_ = TimePoint::min();
  /// Batches that could not be encoded; the I/O thread reports them.
  std::vector<std::pair<std::unique_ptr<Batch>, Error>> unencodable_;
};

}  // namespace klamm::producer
