#pragma once
// Delivers the markers of decided transactions to the leaders of their partitions.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/logging.h"
#include "coordinator/transaction/transaction_records.h"
#include "replica/transaction_peers.h"
#include "work/deferred.h"

namespace klamm::broker::coordinator {

/// Retries each marker until it is replicated, its topic is deleted, or this broker stops coordinating the transaction.
/// Each remote broker gets one request at a time, which carries all waiting markers. Threading: the loop.
class MarkerQueue {
 public:
  /// The markers of one transaction.
  struct Job {
    Transaction transaction;  ///< in a Prepare state
    /// Returns nullopt once the job is no longer valid.
    std::function<std::optional<std::int32_t>()> coordinatorEpoch;
    std::function<void()> onWritten;
  };

  MarkerQueue(std::int32_t brokerId, TransactionPeers& peers, net::Loop& loop, Log log);

  /// Queues a job. Never sends a request or runs a callback synchronously.
  void add(Job job);
  /// Retries without waiting for the back-off, because leaders may have changed.
  void wake();
  void close();

 private:
  struct PendingJob {
    Job job;                   ///< lists the partitions whose markers have yet to be sent
    std::size_t inFlight = 0;  ///< requests
    TimePoint notBefore = {};
    Millis backoff{1};
    int failures = 0;
  };
  struct SentMarker {
    std::uint64_t jobId = 0;
    PartitionSet partitions = {};
    ErrorCode error = ErrorCode::NetworkException;
  };
  struct MarkerRequest {
    protocol::WriteTxnMarkersRequest request;
    std::map<std::int64_t, SentMarker> byProducer;
    std::size_t partitionCount = 0;
  };

  void dispatch();
  void route(std::uint64_t jobId, PendingJob& pending, std::int32_t coordinatorEpoch,
             std::map<std::int32_t, MarkerRequest>& requests);
  void send(std::int32_t broker, MarkerRequest outgoing);
  void removeWritten(std::map<std::int64_t, SentMarker>& sent, const protocol::WriteTxnMarkersResponse& response);
  void requeue(SentMarker& sent);

  std::int32_t brokerId_;
  TransactionPeers& peers_;
  net::Loop& loop_;
  Log log_;
  Deferred dispatcher_;
  std::map<std::uint64_t, PendingJob> pending_;  ///< oldest first; at most one valid job per transactional id
  std::uint64_t nextJobId_ = 0;
  std::set<std::int32_t> busy_;  ///< the remote brokers with a request in flight
};

}  // namespace klamm::broker::coordinator
