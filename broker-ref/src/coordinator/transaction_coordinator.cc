#include "coordinator/transaction_coordinator.h"

#include <algorithm>
#include <iterator>

#include "image/features.h"

namespace klamm::broker::coordinator {

TransactionCoordinator::TransactionCoordinator(std::int32_t brokerId, TransactionConfig config,
                                               std::unique_ptr<PartitionWriter> writer, TransactionPeers& peers,
                                               net::Loop& loop, Random& random, const Log& log)
    : config_(std::move(config)),
      markers_(brokerId, peers, loop, log),
      host_(brokerId, config_, std::move(writer), loop, random, log, [this](Runtime& runtime) {
        runtime.onEffect(
            [this, &runtime](PreparedTransaction prepared) { queueMarkers(runtime, std::move(prepared)); });
      }) {}

void TransactionCoordinator::onImage(const image::ClusterImage& image) {
  config_.featureLevel = image.featureLevel(image::kTransactionVersion);
  if (host_.isObsoleteIn(image)) {
    markers_.close();  // the host destroys the runtimes that the queue's jobs refer to
    epochs_.clear();
  }
  if (const image::TopicImage* topic = image.topic(kTransactionsTopic)) {
    // The host keeps its shards even if a snapshot has fewer partitions.
    epochs_.resize(std::max(epochs_.size(), topic->partitions.size()), -1);
    for (std::size_t i = 0; i < topic->partitions.size(); ++i) epochs_[i] = topic->partitions[i].leaderEpoch;
  }
  host_.onImage(image);
  markers_.wake();
}

void TransactionCoordinator::close() {
  host_.close();
  markers_.close();
}

void TransactionCoordinator::queueMarkers(Runtime& runtime, PreparedTransaction prepared) {
  const auto epoch = [this, &runtime, term = runtime.term()]() -> std::optional<std::int32_t> {
    if (runtime.term() != term) return std::nullopt;
    return epochs_[static_cast<std::size_t>(runtime.partition())];
  };
  const auto complete = [this, &runtime, id = std::move(prepared.transactionalId)] {
    host_.run(runtime, [&id](TransactionShard& shard, Moment now) { return shard.onMarkersWritten(id, now); });
  };
  markers_.add({.transaction = std::move(prepared.transaction), .coordinatorEpoch = epoch, .onWritten = complete});
}

template <class Response, class Handler>
void TransactionCoordinator::runOnShard(const std::string& id, Respond<Response> respond, Handler handler) {
  Runtime* runtime = nullptr;
  const ErrorCode error = id.empty() ? ErrorCode::InvalidRequest : host_.find(id, runtime);
  if (error != ErrorCode::None) {
    respond({error});
    return;
  }
  host_.run(*runtime, [&](TransactionShard& shard, Moment now) {
    TransactionShard::ShardResult result;
    Response response = handler(shard, now, result);
    result.reply(std::move(respond), std::move(response));
    return result;
  });
}

void TransactionCoordinator::initProducer(const TransactionCaller& caller, std::int32_t timeoutMs, Done done) {
  if (!caller.transactionalId.empty() && (timeoutMs <= 0 || Millis(timeoutMs) > config_.maxTimeout)) {
    done({ErrorCode::InvalidTransactionTimeout});
    return;
  }
  runOnShard(caller.transactionalId, std::move(done),
             [&](auto& shard, Moment now, auto& result) { return shard.initProducer(caller, timeoutMs, now, result); });
}

void TransactionCoordinator::addPartitions(const TransactionCaller& caller, const PartitionSet& partitions, Done done) {
  runOnShard(caller.transactionalId, std::move(done), [&](auto& shard, Moment now, auto& result) {
    return shard.addPartitions(caller, partitions, now, result);
  });
}

void TransactionCoordinator::verifyPartitions(const TransactionCaller& caller, const PartitionSet& partitions,
                                              Done done) {
  runOnShard(caller.transactionalId, std::move(done),
             [&](auto& shard, Moment, auto&) { return shard.verifyPartitions(caller, partitions); });
}

void TransactionCoordinator::endTransaction(const TransactionCaller& caller, bool isCommit, Done done) {
  runOnShard(caller.transactionalId, std::move(done), [&](auto& shard, Moment now, auto& result) {
    return shard.endTransaction(caller, isCommit, now, result);
  });
}

void TransactionCoordinator::describe(const std::string& id, Respond<TransactionList> respond) {
  runOnShard(id, std::move(respond), [&](auto& shard, Moment, auto&) -> TransactionList {
    const Transaction* found = shard.find(id);
    if (found == nullptr) return {ErrorCode::TransactionalIdNotFound};
    return {.transactions = {{id, *found}}};
  });
}

/// A ListTransactions request, which scans the shards one page at a time.
struct TransactionCoordinator::PendingList {
  TransactionShard::Filter filter;
  Respond<TransactionList> respond;
  TransactionList combined = {};
  std::size_t partition = 0;
  std::string from = {};
};

void TransactionCoordinator::list(TransactionShard::Filter filter, Respond<TransactionList> respond) {
  const auto listing = std::make_shared<PendingList>(PendingList{std::move(filter), std::move(respond)});
  host_.runInSlices([this, listing] {
    if (listMore(*listing)) return true;
    listing->respond(std::move(listing->combined));
    return false;
  });
}

/// Does not wait for commits, so that listing still works while a partition lacks replicas.
bool TransactionCoordinator::listMore(PendingList& listing) {
  if (listing.partition >= host_.hostedShards().size()) return false;
  const auto& hosted = host_.hostedShards()[listing.partition];
  if (hosted.isLeader && hosted.runtime->availability() != ErrorCode::None) {
    listing.combined = {ErrorCode::CoordinatorLoadInProgress};
    return false;
  }
  auto page = hosted.runtime->shard().list(listing.filter, listing.from).transactions;
  std::move(page.begin(), page.end(), std::back_inserter(listing.combined.transactions));
  if (listing.from.empty()) ++listing.partition;
  return true;
}

}  // namespace klamm::broker::coordinator
