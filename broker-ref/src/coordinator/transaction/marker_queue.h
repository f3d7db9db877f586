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
  struct Order {
    Transaction transaction;  ///< in a Prepare state
    /// Returns nullopt once the order is no longer valid.
    std::function<std::optional<std::int32_t>()> coordinatorEpoch;
    std::function<void()> written;
  };

  MarkerQueue(std::int32_t brokerId, TransactionPeers& peers, net::Loop& loop, Log log);

  /// Queues an order. Never sends a request or runs a callback synchronously.
  void add(Order order);
  /// Retries without waiting for the back-off, because leaders may have changed.
  void wake();
  void close();

 private:
  struct Pending {
    Order order;  ///< lists the partitions whose markers have yet to be sent
    std::size_t inFlight = 0;
    TimePoint notBefore = {};
    Millis backoff{1};
    int failures = 0;
  };
  struct SentMarker {
    std::uint64_t order = 0;
    PartitionSet partitions = {};
    ErrorCode error = ErrorCode::NetworkException;
  };
  struct MarkerRequest {
    protocol::WriteTxnMarkersRequest request;
    std::map<std::int64_t, SentMarker> byProducer;
  };

  void dispatch();
  void route(std::uint64_t number, Pending& pending, std::int32_t coordinatorEpoch,
             std::map<std::int32_t, MarkerRequest>& parcels);
  void send(std::int32_t broker, MarkerRequest parcel);
  void removeWritten(std::map<std::int64_t, SentMarker>& sent, const protocol::WriteTxnMarkersResponse& response);
  void requeue(SentMarker& sent);

  std::int32_t brokerId_;
  TransactionPeers& peers_;
  net::Loop& loop_;
  Log log_;
  Deferred dispatcher_;
  std::map<std::uint64_t, Pending> pending_;  ///< oldest first; at most one valid order per transactional id
  std::uint64_t nextOrder_ = 0;
  std::set<std::int32_t> busy_;
};

}  // namespace klamm::broker::coordinator
