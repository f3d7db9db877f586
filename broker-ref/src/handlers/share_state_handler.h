#pragma once
// The handler of each of the five requests that brokers send to a share coordinator.

#include <algorithm>
#include <deque>
#include <map>
#include <vector>

#include "handlers/pending_response.h"
#include "handlers/repeated_entries.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {

/// Each call of the coordinator pays for the length of the group id and for the partition's state. This handler
/// therefore bundles the entries of a partition into one call. The results keep the order of the request.
/// Threading: the loop.
template <class RequestType>
struct ShareStateHandler {
  using Request = RequestType;
  using Response = typename Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const bool isAllowed = allowsOnCluster(context, Operation::ClusterAction);
    if (isAllowed && isMalformed(request)) {
      reply(Response());  // as in Kafka
      co_return;
    }
    auto whenServed = [&broker = context.broker, reply = std::move(reply)](BundledRequest served) mutable {
      broker.slicer.run(respond(std::move(served), std::move(reply), &broker.compute));
    };
    const auto pending = PendingResponse<BundledRequest>::make(std::move(whenServed));
    BundledRequest& bundled = pending->response;
    for (auto& topic : request.topics) {
      bundled.topics.push_back({.id = topic.topicId});
      for (Entry& entry : topic.partitions) {
        bundled.addToLastTopic(std::move(entry));
        co_yield {};
      }
    }

    const coordinator::SharedId groupId = request.groupId;
    for (Bundle& bundle : bundled.bundles) {
      ++pending->unfinished;
      auto done = [pending = pending, &bundle](Results results) {
        bundle.results = std::move(results);
        pending->finishOne();
      };
      const coordinator::ShareKey key{.group = groupId, .partition = bundle.partition};
      if (isAllowed)
        context.broker.shares->coordinator().serve<Request>(key, bundle.entries, std::move(done));
      else
        done({.errorCode = ErrorCode::ClusterAuthorizationFailed});
      co_yield {};
    }
    pending->finishOne();
  }

 private:
  using Entry = typename Request::PartitionData;
  using Results = coordinator::StateResults<Request>;

  struct Bundle {
    coordinator::PartitionId partition = {};
    std::vector<Entry> entries = {};
    std::size_t batches = 0;  ///< in all entries
    Results results = {};
  };
  /// Where an entry of the request has gone.
  struct EntryPosition {
    const Bundle* bundle = nullptr;
    std::size_t position = 0;
  };
  struct Topic {
    Uuid id = {};
    std::vector<EntryPosition> places = {};
  };

  struct BundledRequest {
    std::vector<Topic> topics = {};
    std::deque<Bundle> bundles = {};
    std::map<coordinator::PartitionId, Bundle*> newestBundles = {};

    void addToLastTopic(Entry entry) {
      constexpr std::size_t kMaxBatches = 25'000;  // a bundle's batches must fit into one record
      std::size_t batches = 0;
      if constexpr (std::is_same_v<Request, coordinator::WriteState>) batches = entry.stateBatches.size();
      const coordinator::PartitionId partition{.topic = topics.back().id, .index = entry.partition};
      Bundle*& bundle = newestBundles[partition];
      if (bundle == nullptr || bundle->batches + batches > kMaxBatches)
        bundle = &bundles.emplace_back(Bundle{.partition = partition});
      topics.back().places.push_back({.bundle = bundle, .position = bundle->entries.size()});
      bundle->entries.push_back(std::move(entry));
      bundle->batches += batches;
    }
  };

  [[nodiscard]] static bool isMalformed(const Request& request) {
    const auto hasNoPartitions = [](const auto& topic) { return topic.partitions.empty(); };
    return request.groupId.empty() || std::ranges::any_of(request.topics, hasNoPartitions);
  }

  /// A successful read returns all of the partition's batches, so only the first few entries and the last get them.
  [[nodiscard]] static bool isOmitted(const Bundle& bundle, std::size_t position) {
    return std::is_same_v<Request, coordinator::ReadState> && bundle.results.errorOf(position) == ErrorCode::None &&
           position >= kFewRepetitions && position + 1 < bundle.entries.size();
  }

  static Steps respond(BundledRequest served, Reply<Response> reply, Executor* worker) {
    Response response;
    for (const Topic& topic : served.topics) {
      auto& topicResult = response.results.emplace_back();
      topicResult.topicId = topic.id;
      for (const EntryPosition& place : topic.places) {
        co_yield {};
        if (isOmitted(*place.bundle, place.position)) continue;
        auto& result = topicResult.partitions.emplace_back(place.bundle->results.resultOf(place.position));
        result.partition = place.bundle->partition.index;
        setShareError(result, result.errorCode);
      }
    }
    co_yield Steps::finishOn(*worker);
    reply(response);
  }
};

}  // namespace klamm::broker::handlers
