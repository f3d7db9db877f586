#include "admin/transactions.h"

#include <algorithm>

#include "admin/call_helpers.h"
#include "admin/leader_call.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/61_describe_producers.h"
#include "protocol/65_describe_transactions.h"
#include "protocol/66_list_transactions.h"

namespace klamm::admin {
namespace {

using protocol::ApiKey;
using protocol::DescribeProducersRequest;
using protocol::DescribeTransactionsRequest;
using protocol::InitProducerIdRequest;
using protocol::ListTransactionsRequest;
using protocol::WriteTxnMarkersRequest;
using Listings = std::vector<TransactionListing>;

template <class Integer>
std::optional<Integer> unlessNegative(Integer value) {
  return value < 0 ? std::nullopt : std::optional(value);
}

/// Merges the brokers' lists. One failure fails the call, because a partial list would look complete.
Outcome<Listings> merge(const Outcomes<NodeId, Listings>& byBroker) {
  std::map<std::string, TransactionListing> byId;  // two brokers may list an id while its coordinator moves
  for (const auto& [broker, outcome] : byBroker) {
    if (outcome.error) return {outcome.error};
    for (const TransactionListing& listing : outcome.value) byId[listing.transactionalId] = listing;
  }
  Outcome<Listings> merged;
  for (auto& [id, listing] : byId) merged.value.push_back(std::move(listing));
  return merged;
}

void listOnBroker(Router& router, NodeId broker, const Route& route, TimePoint deadline,
                  const TransactionFilter& filter,
                  const std::shared_ptr<ResultCollector<NodeId, Listings>>& collector) {
  CallSpec<ListTransactionsRequest> spec{.name = "listing transactions", .route = route, .deadline = deadline};
  // Encoding fails with UnsupportedVersion if the broker is too old for a filter.
  spec.build = [filter](std::int16_t) -> Result<ListTransactionsRequest> {
    ListTransactionsRequest request;
    request.stateFilters = filter.states;
    request.producerIdFilters = filter.producerIds;
    if (filter.longerThan >= Millis(0)) request.durationFilter = filter.longerThan->count();
    if (!filter.transactionalIdPattern.empty()) request.transactionalIdPattern = filter.transactionalIdPattern;
    return request;
  };
  spec.retriableError = [](const auto& response) {
    return errorIfRetriable(ApiKey::ListTransactions, response.errorCode);
  };
  spec.done = [broker, collector](Result<protocol::ListTransactionsResponse> response) {
    if (!response) {
      collector->fail(broker, response.error());
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      collector->fail(broker, response->errorCode);
      return;
    }
    if (!response->unknownStateFilters.empty()) {
      collector->fail(broker, Error(ErrorCode::InvalidRequest,
                                    "unknown transaction state '" + response->unknownStateFilters.front() + "'"));
      return;
    }
    Listings listings;
    for (const auto& transaction : response->transactionStates)
      listings.push_back({.transactionalId = transaction.transactionalId,
                          .producerId = transaction.producerId,
                          .state = transaction.transactionState,
                          .coordinatorId = broker});
    collector->set(broker, std::move(listings));
  };
  RoutedCall<ListTransactionsRequest>::start(router, std::move(spec));
}

TransactionDescription transactionOf(const protocol::DescribeTransactionsResponse::TransactionState& from,
                                     NodeId coordinator) {
  TransactionDescription description{.coordinatorId = coordinator,
                                     .state = from.transactionState,
                                     .producerId = from.producerId,
                                     .producerEpoch = from.producerEpoch,
                                     .timeout = Millis(from.transactionTimeoutMs),
                                     .startTimestamp = unlessNegative(from.transactionStartTimeMs)};
  for (const auto& topic : from.topics) {
    for (const std::int32_t partition : topic.partitions) description.partitions.push_back({topic.topic, partition});
  }
  std::sort(description.partitions.begin(), description.partitions.end());
  return description;
}

Outcomes<TopicPartition, std::vector<ProducerState>> producersOf(const protocol::DescribeProducersResponse& response) {
  Outcomes<TopicPartition, std::vector<ProducerState>> outcomes;
  for (const auto& topic : response.topics) {
    for (const auto& result : topic.partitions) {
      const TopicPartition partition{topic.name, result.partitionIndex};
      auto& [error, producers] = outcomes[partition];
      error = errorOf(result.errorCode, result.errorMessage, partition);
      for (const auto& from : result.activeProducers) {
        producers.push_back({.producerId = from.producerId,
                             .producerEpoch = static_cast<std::int16_t>(from.producerEpoch),
                             .lastSequence = from.lastSequence,
                             .lastTimestamp = from.lastTimestamp,
                             .coordinatorEpoch = unlessNegative(from.coordinatorEpoch),
                             .currentTransactionStartOffset = unlessNegative(from.currentTxnStartOffset)});
      }
      std::sort(producers.begin(), producers.end(), [](auto& a, auto& b) { return a.producerId < b.producerId; });
    }
  }
  return outcomes;
}

Error errorForId(ErrorCode code, const std::string& id) {
  return client::errorAbout(code, "transactional id '" + id + "'");
}

}  // namespace

void listTransactions(Router& router, TransactionFilter filter, const DescribeOptions& options,
                      OutcomeCallback<Listings> done) {
  auto collector = std::make_shared<ResultCollector<NodeId, Listings>>([done = std::move(done)](const auto& byBroker) {
    done(byBroker.empty() ? Outcome<Listings>{Error(ErrorCode::BrokerNotAvailable)} : merge(byBroker));
  });
  const TimePoint deadline = router.deadlineOf(options);
  routeToAll(router, "listing transactions", options.address, deadline,
             [&router, deadline, filter, collector](Result<std::map<NodeId, Route>> brokers) {
               if (!brokers) {
                 collector->fail(client::kAnyNode, brokers.error());
                 return;
               }
               for (const auto& [id, route] : *brokers) collector->expect(id);
               for (const auto& [id, route] : *brokers) listOnBroker(router, id, route, deadline, filter, collector);
             });
}

void describeTransactions(Router& router, std::vector<std::string> ids, const DescribeOptions& options,
                          OutcomesCallback<std::string, TransactionDescription> done) {
  auto collector = std::make_shared<ResultCollector<std::string, TransactionDescription>>(std::move(done));
  collector->expectDistinct(ids);
  for (const std::string& id : ids) {
    auto spec = specOf<DescribeTransactionsRequest>(
        router, "describing transactions", Route::transactionCoordinatorOf(id).orAddress(options.address), options);
    spec.build = [id](std::int16_t) -> Result<DescribeTransactionsRequest> {
      DescribeTransactionsRequest request;
      request.transactionalIds = {id};
      return request;
    };
    spec.retriableError = [](const auto& response) {
      const auto& states = response.transactionStates;
      return states.empty() ? Error() : errorIfRetriable(ApiKey::DescribeTransactions, states.front().errorCode);
    };
    spec.done = [&router, id, collector,
                 isRouted = options.address.empty()](Result<protocol::DescribeTransactionsResponse> response) {
      if (!response) {
        collector->fail(id, response.error());
        return;
      }
      if (response->transactionStates.empty()) return;
      const auto& state = response->transactionStates.front();
      if (state.errorCode != ErrorCode::None) {
        collector->fail(id, errorForId(state.errorCode, id));
        return;
      }
      const auto coordinator = router.client().coordinators().known(client::CoordinatorType::Transaction, id);
      collector->set(id, transactionOf(state, isRouted ? coordinator.value_or(-1) : -1));
    };
    RoutedCall<DescribeTransactionsRequest>::start(router, std::move(spec));
  }
}

void describeProducers(Router& router, TopicPartitions partitions, const DescribeNodeOptions& options,
                       OutcomesCallback<TopicPartition, std::vector<ProducerState>> done) {
  if (options.nodeId && !options.address.empty()) {
    refuseAll(partitions, kNodeOrAddress, done);
    return;
  }
  using Call = LeaderCall<DescribeProducersRequest, std::vector<ProducerState>>;
  Call::Spec spec{.name = "describing producers",
                  .deadline = router.deadlineOf(options),
                  .replica = options.nodeId,
                  .address = options.address};
  spec.partitions.insert(partitions.begin(), partitions.end());
  spec.build = [](const TopicPartitions& hosted, client::CallOptions&) {
    DescribeProducersRequest request;
    for (const auto& [topic, index] : hosted)
      entryFor(request.topics, &DescribeProducersRequest::TopicRequest::name, topic).partitionIndexes.push_back(index);
    return request;
  };
  spec.read = producersOf;
  Call::start(router, std::move(spec), std::move(done));
}

void abortTransaction(Router& router, AbortTransactionSpec transaction, const AdminOptions& options,
                      OutcomeCallback<Nothing> done) {
  using Call = LeaderCall<WriteTxnMarkersRequest, Nothing>;
  Call::Spec spec{
      .name = "aborting a transaction", .deadline = router.deadlineOf(options), .partitions = {transaction.partition}};
  spec.build = [transaction](const TopicPartitions&, client::CallOptions&) {
    WriteTxnMarkersRequest request;
    auto& marker = request.markers.emplace_back();
    marker.producerId = transaction.producerId;
    marker.producerEpoch = transaction.producerEpoch;
    marker.coordinatorEpoch = transaction.coordinatorEpoch;
    marker.transactionResult = false;
    marker.topics.emplace_back().name = transaction.partition.topic;
    marker.topics.back().partitionIndexes = {transaction.partition.partition};
    return request;
  };
  spec.read = [](const protocol::WriteTxnMarkersResponse& response) {
    Outcomes<TopicPartition, Nothing> outcomes;
    for (const auto& marker : response.markers) {
      for (const auto& topic : marker.topics) {
        for (const auto& result : topic.partitions)
          outcomes[{topic.name, result.partitionIndex}].error = result.errorCode;
      }
    }
    return outcomes;
  };
  Call::start(router, std::move(spec), [done = std::move(done)](auto outcomes) {
    if (!outcomes.empty()) done(std::move(outcomes.begin()->second));  // empty only if start() throws
  });
}

void fenceProducers(Router& router, std::vector<std::string> ids, const AdminOptions& options,
                    OutcomesCallback<std::string, FencedProducer> done) {
  auto collector = std::make_shared<ResultCollector<std::string, FencedProducer>>(std::move(done));
  collector->expectDistinct(ids);
  // Send the request timeout as the transaction timeout, because the coordinator also uses it to limit its own log
  // write.
  const auto requestTimeout = std::chrono::duration_cast<Millis>(router.client().settings().requestTimeout);
  const auto timeoutMs = static_cast<std::int32_t>(
      std::max(std::min<Millis>(options.timeout.value_or(requestTimeout), requestTimeout), Millis(1)).count());
  for (const std::string& id : ids) {
    auto spec =
        specOf<InitProducerIdRequest>(router, "fencing producers", Route::transactionCoordinatorOf(id), options);
    spec.build = [id, timeoutMs](std::int16_t) -> Result<InitProducerIdRequest> {
      InitProducerIdRequest request;
      request.transactionalId = id;
      request.transactionTimeoutMs = timeoutMs;
      return request;
    };
    spec.retriableError = [](const auto& response) {
      return errorIfRetriable(ApiKey::InitProducerId, response.errorCode);
    };
    spec.done = [id, collector](Result<protocol::InitProducerIdResponse> response) {
      if (!response) {
        collector->fail(id, response.error());
        return;
      }
      if (response->errorCode != ErrorCode::None) {
        collector->fail(id, errorForId(response->errorCode, id));
        return;
      }
      collector->set(id, {response->producerId, response->producerEpoch});
    };
    RoutedCall<InitProducerIdRequest>::start(router, std::move(spec));
  }
}

}  // namespace klamm::admin
