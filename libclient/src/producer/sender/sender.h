#pragma once
// Decides when to send batches and handles the responses.

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/random.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/sender/idempotent_state.h"
#include "producer/sender/request_limit.h"
#include "producer/sender/request_window.h"
#include "producer/sender/send_metrics.h"
#include "producer/sender/split.h"
#include "producer/transaction/transaction_driver.h"
#include "protocol/00_produce.h"
#include "protocol/02_list_offsets.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "protocol/61_describe_producers.h"

namespace klamm::producer {

/// The sending half of the producer. It takes events and returns actions, which SenderDriver carries out.
///
/// A request has at most one batch per partition. Each broker gets up to max.in.flight.requests.per.connection
/// requests; RequestWindow further limits small ones. A request takes along the batches that linger for its broker,
/// except during a burst of full batches. Batches stay queued until their leader is connected, since it may change.
///
/// A partition's batches are sent in record order, and a retry goes ahead of newer batches. With idempotence, the
/// broker rejects a batch that overtakes another, and an acknowledgement is held until all earlier batches of its
/// partition have a result. With one request in flight, no batch can overtake. A failure then also pauses the sender
/// until its callbacks have run, because they may close the producer to leave no gap.
///
/// A grown batch must be as safe as one of batch.size; sender_splits.cc has the rules for that.
///
/// The sender calls TransactionDriver directly instead of returning actions, because the order of these calls matters.
/// A SendPermit is valid only if it is taken after the queues are collected. A failed batch must be reported to the
/// transaction before the next permit is taken. None of the calls performs I/O.
///
/// Source of the rules: org.apache.kafka.clients.producer.internals.Sender, RecordAccumulator.
/// Threading: not synchronized. "The sender's lock" in other comments is SenderDriver's mutex.
class Sender {
 public:
  struct Node {
    Node(client::NodeId withId, std::size_t maxInFlight, TimePoint now)
        : id(withId), window(maxInFlight), lastDrained(now) {}

    const client::NodeId id;
    std::size_t inFlight = 0;
    std::size_t smallInFlight = 0;  ///< small requests in flight; limited by `window`
    RequestWindow window;
    RequestLimit limit = {};
    BrokerBackpressure backpressure = {};
    TimePoint lastDrained;
    TimePoint connectAt = {};   ///< the earliest time to ask for a connection; TimePoint::max() during an attempt
    Error connectFailure = {};  ///< of the last attempt
    TimePoint burstEnds = TimePoint::min();  ///< a request before this time belongs to the same burst as the last
    std::vector<BatchQueue*> ready = {};
    std::vector<BatchQueue*> lingering = {};  ///< the other queues that it leads, unless they are empty or blocked
    std::size_t turn = 0;                     ///< the index in `ready` at which the next request starts
    std::size_t waiters = 0;                  ///< threads that wait for the requests in flight
    bool isSlowAndShared = false;  ///< the last request with waiters had a crowd, and took longer than linger.ms

    /// With a request each, more threads than this would take all slots, and the rest would wait a whole round trip.
    static constexpr std::size_t kManyWaiters = 4;

    /// Returns true if a batch with waiters may stop lingering. Only a crowd of threads has to share requests. A slow
    /// broker also serves one request for all of them sooner than two for half of them each.
    [[nodiscard]] bool servesWaiters() const noexcept { return waiters < kManyWaiters && !isSlowAndShared; }
  };
  /// Batches in flight to one broker.
  struct Request {
    Node* node = nullptr;
    std::vector<std::unique_ptr<Batch>> batches = {};
    std::int16_t minVersion = 0;
    std::int16_t maxVersion = 0;
    TimePoint sentAt = {};
    std::size_t waiters = 0;  ///< the sum of Batch::waiters
    std::size_t smallInFlight =
        0;                ///< small requests in flight when this was sent, including itself; 0 if it is not small
    bool unsent = false;  ///< there was no memory to send it; tick() retries its batches
    std::atomic<bool> isWritten = false;  ///< a connection has taken its bytes; the driver sets this without the lock

    [[nodiscard]] std::size_t bytes() const noexcept {
      std::size_t sum = 0;
      for (const auto& batch : batches) sum += batch->size;
      return sum;
    }
  };
  /// A request for a ReplicationWait.
  struct Lookup {
    BatchQueue* queue = nullptr;
    client::NodeId leader = -1;
    std::variant<protocol::ListOffsetsRequest, protocol::OffsetForLeaderEpochRequest,
                 protocol::DescribeProducersRequest>
        request = {};
  };
  using Completions = std::vector<Completion>;
  /// Work for the driver. Events add to it.
  struct Actions {
    std::set<const Topic*> topicsInUse = {};              ///< keep these topics in the metadata
    std::string metadataUpdate = {};                      ///< if not empty, refresh the metadata for this reason
    std::vector<std::shared_ptr<Request>> requests = {};  ///< encode and send these in order; from drain() only
    std::vector<Lookup> lookups = {};                     ///< send these; from drain() only
    std::vector<client::NodeId> connects = {};            ///< wait for these connections; from drain() only
    bool needsProducerId = false;                         ///< send InitProducerId; from drain() only
    Completions completions = {};                         ///< run these callbacks in order; never from drain()
    bool pauses = false;                                  ///< call resume() after them
  };

  /// Uses `network` only to read the status of connections.
  Sender(RecordAccumulator& accumulator, const client::NetworkClient& network, const Clock& clock, Random& random,
         Log log, TransactionDriver* transactions);

  /// Moves ready batches into requests. Returns when to call tick(). Call it after each of the other event methods.
  [[nodiscard]] TimePoint drain(TimePoint now, Actions& actions);
  /// Fails expired and aborted batches, and retries the requests that could not be sent.
  void tick(Actions& actions);
  /// Completes or requeues the request's batches.
  void onResponse(Request& request, const Result<protocol::ProduceResponse>& result, Actions& actions);
  void onConnectEnded(client::NodeId id, const Error& error, Actions& actions);
  void onProducerId(const Result<protocol::InitProducerIdResponse>& result, Actions& actions);
  void onLookup(BatchQueue& queue, const Result<protocol::ListOffsetsResponse>& result, Actions& actions);
  void onLookup(BatchQueue& queue, const Result<protocol::OffsetForLeaderEpochResponse>& result, Actions& actions);
  void onLookup(BatchQueue& queue, const Result<protocol::DescribeProducersResponse>& result, Actions& actions);
  /// Removes the batches with the given indexes from the request. The next tick() fails them.
  void onEncodingFailed(Request& request, std::vector<std::pair<std::size_t, Error>> failures);
  /// Records that there was no memory to send the request. Any response to it is ignored.
  void onUnsent(Request& request) noexcept { request.unsent = true; }
  /// Updates the partitions and leaders of every topic in use.
  void onMetadata(const client::ClusterSnapshot& snapshot, Actions& actions);
  /// Returns true if the topic has got new metadata.
  bool applyTopic(Topic& topic, const client::ClusterSnapshot& snapshot);
  /// Fails all current and future batches, whether in flight or not.
  void abort(const Error& error, Actions& actions);
  /// Like abort(), but leaves the callbacks to the next tick().
  void stop(const Error& error) {
    if (!fatal_) fatal_ = error;
  }
  void resume() noexcept { isPaused_ = false; }
  /// Stops the sender after the client has failed, and returns the result of one more batch. Unlike abort(), it
  /// allocates nothing and works after an event has thrown. Events therefore keep a batch in its request or queue until
  /// they have taken its callbacks.
  [[nodiscard]] std::optional<Completion> takeRemaining(const Error& error);

  [[nodiscard]] std::size_t brokerCount() const noexcept { return nodes_.size(); }
  /// Returns the connected brokers that were sent records within request.timeout.ms.
  [[nodiscard]] std::set<client::NodeId> recentBrokers() const;
  [[nodiscard]] SendReport metrics() const;

 private:
  [[nodiscard]] static PartitionSendState& stateOf(const BatchQueue& queue) noexcept {
    return queue.topic.sendStates[static_cast<std::size_t>(queue.partition)];
  }

  [[nodiscard]] static client::StallLog::Subject subjectOf(const BatchQueue& queue) noexcept {
    return client::StallLog::Subject(queue.topic.name, queue.partition);
  }

  /// The size of a request and its limits.
  struct Capacity {
    std::size_t limit;
    std::size_t grownLimit;  ///< applies instead once the request has a grown batch
    std::size_t used = kRequestOverhead;

    /// Counts the batch if it fits. The first always does.
    [[nodiscard]] bool take(const Batch& batch) noexcept;
  };

  // sender_drain.cc: drains the queues into requests.
  void refreshActive();
  /// Checks with a full scan that no queue has changed without RecordAccumulator::markChanged().
  void checkIdleQueues();
  [[nodiscard]] bool isInTransaction(BatchQueue& queue);
  TimePoint examine(BatchQueue& queue, TimePoint now, bool noLinger, Actions& actions);
  /// Returns true if the queue leaves `active_`, because it is empty or has had its turn.
  [[nodiscard]] bool leavesActiveList(BatchQueue& queue);
  TimePoint fillRequests(Node& node, TimePoint now, Actions& actions);
  /// Returns when the next of the broker's remaining batches becomes ready.
  [[nodiscard]] TimePoint nextReadyAt(const Node& node, TimePoint now) const;
  [[nodiscard]] std::shared_ptr<Request> nextRequest(Node& node, TimePoint now, TimePoint& next);
  void fill(Request& request, std::span<BatchQueue* const> along, TimePoint now);
  enum class Linger : bool { Respect, Skip };
  /// Moves the queue's first batch to `request` if it may be sent. Returns false if only `capacity` prevents that.
  [[nodiscard]] bool drainFirst(BatchQueue& queue, Request& request, Capacity& capacity, TimePoint now, Linger linger);
  [[nodiscard]] bool mayDrainFirst(BatchQueue& queue, TimePoint now, Linger linger) const KLAMM_REQUIRES(queue.lock);
  void onDrained(Batch& batch, TimePoint now);
  /// Returns true if the queue may start a request. A batch that can still grow waits while the window of small
  /// requests is full, and briefly after another request. Lowers `next` to the end of such a brief wait.
  [[nodiscard]] bool mayStartRequest(const Node& node, BatchQueue& queue, TimePoint now, TimePoint& next) const;
  [[nodiscard]] bool isMuted(const BatchQueue& queue) const;
  /// Asks for a connection, unless an attempt is under way or must wait. Returns when to ask again.
  [[nodiscard]] TimePoint connect(Node& node, const client::ConnectionStatus& status, TimePoint now, Actions& actions);
  void markSlow(Node& node, bool sent, TimePoint now);
  [[nodiscard]] bool wantsProducerId(TimePoint now, TimePoint& next);

  // sender_responses.cc: turns responses and timeouts into batch results.
  [[nodiscard]] std::set<client::NodeId> nearNodes(const client::ClusterSnapshot& snapshot) const;
  void endRequest(const Request& request);
  void retryUnsent(Actions& actions);
  void measure(const Request& request, const Result<protocol::ProduceResponse>& result);
  void readResponse(Request& request, const protocol::ProduceResponse& response, Actions& actions);
  void endAttempt(std::unique_ptr<Batch>&& batch,
                  const protocol::ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                  Actions& actions);
  /// Completes or requeues `batch`.
  void completeOrRetry(std::unique_ptr<Batch>& batch,
                       const protocol::ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                       Actions& actions);
  void noteAccepted(const Batch& batch, std::int64_t baseOffset);
  void succeed(Batch& batch, std::int64_t baseOffset, std::int64_t logAppendTime, Actions& actions);
  void releaseHeld(Actions& actions);
  void failBatch(Batch& batch, Error error, bool maybeWritten, Actions& actions);
  /// Ends the batch and takes its callbacks.
  [[nodiscard]] Completion finishWith(Batch& batch, Error error) noexcept;
  void retry(std::unique_ptr<Batch>&& batch, const Error& error, Actions& actions);
  [[nodiscard]] static bool hasNewerLeader(const Batch& batch) noexcept;
  void requeue(std::unique_ptr<Batch>&& batch);
  void expire(TimePoint now, Actions& actions);
  void expireQueue(BatchQueue& queue, TimePoint now, Actions& actions);
  [[nodiscard]] Error expiredError(const Batch& batch) const;
  /// Fails the first batch and takes it out of the queue.
  std::unique_ptr<Batch> failFirst(BatchQueue& queue, Error error, Actions& actions) KLAMM_REQUIRES(queue.lock);
  void dropAborted(Actions& actions);
  /// Returns true if the queue's first batch must fail, because its transaction will be aborted.
  [[nodiscard]] bool dropsFirst(const BatchQueue& queue) const KLAMM_REQUIRES(queue.lock);
  [[nodiscard]] bool dropsAny() const;
  /// Fails the batches of the active queues.
  void failQueued(const Error& error, Actions& actions);
  void failAll(const Error& error, Actions& actions);
  [[nodiscard]] Error describe(const Batch& batch, const Error& error) const;
  [[nodiscard]] Duration backoff(std::int32_t attempts);

  // sender_splits.cc: keeps large batches from failing, duplicating or reordering records.
  /// Sets the size fields of a batch that has never been sent.
  void setSizes(Batch& batch) const noexcept;
  [[nodiscard]] bool goesAlone(const Batch& batch, TimePoint now) const noexcept;
  /// Tells the broker's RequestLimit how the request ended. `error` is that of the connection, if any.
  void learnLimit(Request& request, ErrorCode error);
  /// Returns the size before compression up to which a grown batch is sent whole.
  [[nodiscard]] std::size_t allowedSize(const Topic& topic, const Node& node) const noexcept;
  [[nodiscard]] bool needsSplit(const Batch& first, const Node& node) const noexcept;
  /// Splits the queue's first batch to the size that its topic and its broker allow.
  void splitFirst(BatchQueue& queue, Batch& first, const Node& node);
  /// Splits a rejected batch if smaller ones may be accepted. Returns true if it took the batch.
  [[nodiscard]] bool splitRejected(std::unique_ptr<Batch>& batch, ErrorCode error, Actions& actions);
  /// Queues the parts of `whole`. Returns their number, or 0 if it cannot be split.
  [[nodiscard]] std::size_t split(Batch& whole, std::size_t limit);
  /// Handles OutOfOrderSequenceNumber for a part whose whole may be stored. Returns true if it did.
  [[nodiscard]] bool resolveWhole(std::unique_ptr<Batch>& part, const Error& error, Actions& actions);
  void beginWait(std::unique_ptr<Batch>&& part, const Error& error, Actions& actions);
  TimePoint continueWait(BatchQueue& queue, TimePoint now, Actions& actions);
  /// Returns the part that the queue's ReplicationWait is for, or null if it has expired.
  [[nodiscard]] Batch* waitingPart(BatchQueue& queue);
  void succeedParts(BatchQueue& queue, std::int32_t wholeEnd, Actions& actions);
  /// Fails the queued parts of a batch that may or may not be stored.
  void failParts(BatchQueue& queue, std::int32_t wholeEnd, const Error& error, Actions& actions);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  const client::NetworkClient& network_;
  const Clock& clock_;
  Random& random_;
  const Log log_;
  client::StallLog stalls_{log_, {.activity = "send to", .advice = "records fail after delivery.timeout.ms"}};
  client::StallLog ids_{log_, {.activity = "get", .advice = "enable.idempotence needs one"}};
  TransactionDriver* const transactions_;  ///< null without transactional.id

  std::vector<BatchQueue*> active_;  ///< non-empty queues; those that have waited longest come first
  std::unordered_map<client::NodeId, std::unique_ptr<Node>> nodes_;
  std::vector<Node*> activeNodes_;  ///< those with ready or lingering queues
  std::vector<std::shared_ptr<Request>> inFlight_;
  /// Acknowledgements that overtook an earlier batch. IdempotentState::mayDrain() allows at most four per partition.
  Completions held_;
  IdempotentState idempotence_;
  SendPermit permit_;
  SendMetrics metrics_{settings_.metricsWindow};
  std::optional<Error> fatal_;
  bool isPaused_ = false;
  bool awaitsProducerId_ = false;
  Error idFailure_;  ///< the last InitProducerId error; cleared on success
  std::int32_t idAttempts_ = 0;
  TimePoint idRetryAt_ = {};
  /// No batch expires before this time, including batches opened since the last sweep.
  TimePoint nextSweep_ = TimePoint::min();
  /// Batches that could not be encoded; the I/O thread reports them.
  std::vector<std::pair<std::unique_ptr<Batch>, Error>> broken_;
};

}  // namespace klamm::producer
