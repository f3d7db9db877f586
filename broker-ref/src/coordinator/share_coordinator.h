#pragma once
// A broker's share coordinator. Routes requests to shards, and prunes their logs.

#include <memory>

#include "config/broker_config.h"
#include "coordinator/shard_host.h"
#include "coordinator/share/share_shard.h"
#include "replica/replica_manager.h"

namespace klamm::broker::coordinator {

/// Serves the share partitions in the __share_group_state partitions that this broker leads. Threading: the loop.
class ShareCoordinator {
 public:
  ShareCoordinator(std::int32_t brokerId, const config::BrokerConfig& config, ReplicaManager& replicas, net::Loop& loop,
                   Random& random, const Log& log);

  /// See ShardHost.
  void onImage(const std::shared_ptr<const image::ClusterImage>& image) {
    config_.image = image;
    host_.onImage(*image);
  }
  void close() { host_.close(); }

  /// Serves one partition of a request. Responds once all the state that it read is committed.
  template <class Request>
  void serve(const ShareKey& key, StateEntries<Request> entries, Respond<StateResults<Request>> respond) {
    ShardRuntime<ShareShard>* runtime = nullptr;
    const ErrorCode error = host_.find(key.toString(), runtime);
    if (error != ErrorCode::None) {
      respond({.errorCode = error});
      return;
    }
    host_.run(*runtime, [&](ShareShard& shard, Moment now) {
      ShareShard::ShardResult result;
      StateResults<Request> response = shard.handle(key, entries, now, result);
      result.reply(std::move(respond), std::move(response));
      return result;
    });
    if (runtime->shard().needsPruning())
      host_.run(*runtime, [&](ShareShard& shard, Moment now) { return shard.prune(runtime->endOffset(), now); });
  }

 private:
  void deleteRecords(std::int32_t partition, std::int64_t offset);

  ShareShard::Config config_;
  ReplicaManager& replicas_;
  net::Loop& loop_;
  ShardHost<ShareShard> host_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::coordinator
