#pragma once
// A broker's transaction coordinator. Routes requests to shards, and their markers to partitions.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/shard_host.h"
#include "coordinator/transaction/marker_queue.h"
#include "coordinator/transaction/transaction_shard.h"

namespace klamm::broker::coordinator {

inline constexpr std::string_view kTransactionsTopic = TransactionShard::kTopic;

/// Serves the ids in the __transaction_state partitions that this broker leads; see TransactionShard for the
/// operations. Each request gets one response, once all the state that it read is committed. Threading: the loop.
class TransactionCoordinator {
 public:
  using Done = Respond<TransactionResponse>;

  TransactionCoordinator(std::int32_t brokerId, TransactionConfig config, std::unique_ptr<PartitionWriter> writer,
                         TransactionPeers& peers, net::Loop& loop, Random& random, const Log& log);

  /// See ShardHost.
  void onImage(const image::ClusterImage& image);
  void close();

  void initProducer(const TransactionCaller& caller, std::int32_t timeoutMs, Done done);
  /// The partitions must exist.
  void addPartitions(const TransactionCaller& caller, const PartitionSet& partitions, Done done);
  void verifyPartitions(const TransactionCaller& caller, const PartitionSet& partitions, Done done);
  void endTransaction(const TransactionCaller& caller, bool isCommit, Done done);
  /// Responds with one transaction or an error.
  void describe(const std::string& id, Respond<TransactionList> respond);
  void list(TransactionShard::Filter filter, Respond<TransactionList> respond);
  /// Gives fault commands access to the shards.
  [[nodiscard]] ShardHost<TransactionShard>& shards() noexcept { return host_; }

 private:
  using Runtime = ShardRuntime<TransactionShard>;
  struct PendingList;

  template <class Response, class Handler>
  void runOnShard(const std::string& id, Respond<Response> respond, Handler handler);
  void queueMarkers(Runtime& runtime, PreparedTransaction prepared);
  [[nodiscard]] bool listMore(PendingList& listing);

  TransactionConfig config_;
  std::vector<std::int32_t> epochs_;  ///< a shard's coordinator epoch is the leader epoch of its partition
  MarkerQueue markers_;
  ShardHost<TransactionShard> host_;
};

}  // namespace klamm::broker::coordinator
