#pragma once
// Admin calls that go to partition leaders.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/call_helpers.h"
#include "protocol/03_metadata.h"
#include "protocol/field_versions.h"

namespace klamm::admin {

/// How a call builds the request for one leader and reads a T per partition from the response.
template <class Request, class T>
struct LeaderCallSpec {
  std::string name = {};  ///< for messages, such as "listing topics"
  TimePoint deadline = {};
  std::set<TopicPartition> partitions = {};
  std::optional<NodeId> replica = {};  ///< ask this broker instead of the leaders
  std::string address = {};            ///< if set, there is one round, to this address
  bool waitsForTopics = true;          ///< if false, a topic that does not exist fails at once
  /// Receives the partitions, grouped by topic. May narrow the versions in the options.
  std::function<Request(const TopicPartitions&, client::CallOptions&)> build = {};
  std::function<Outcomes<TopicPartition, T>(const typename Request::Response&)> read = {};
};

/// Looks up the leaders and asks each one, in rounds, until every partition has a result or the time is up. Each
/// leader's partitions continue as a call of their own, so that a silent leader holds up no other. Keeps itself alive.
/// Threading: start() from any thread, then the I/O thread.
template <class Request, class T>
class LeaderCall final : public PendingRetry, public std::enable_shared_from_this<LeaderCall<Request, T>> {
 public:
  using Spec = LeaderCallSpec<Request, T>;
  using Response = typename Request::Response;

  static void start(Router& router, Spec spec, OutcomesCallback<TopicPartition, T> done) {
    if (spec.partitions.empty()) return done({});
    auto collector = std::make_shared<ResultCollector<TopicPartition, T>>(std::move(done));
    for (const TopicPartition& partition : spec.partitions) collector->expect(partition);
    const client::ClientSettings& settings = router.client().settings();
    const RetryPolicy policy(spec.deadline, {settings.retryBackoff, settings.retryBackoffMax}, settings.retries);
    const auto call = std::make_shared<LeaderCall>(router, std::make_shared<const Spec>(std::move(spec)), policy,
                                                   std::move(collector));
    call->pending_ = call->spec_->partitions;
    call->findLeaders();
  }
  LeaderCall(Router& router, std::shared_ptr<const Spec> spec, RetryPolicy policy,
             std::shared_ptr<ResultCollector<TopicPartition, T>> collector)
      : router_(router), spec_(std::move(spec)), policy_(policy), collector_(std::move(collector)) {}

  void retry() override { findLeaders(); }
  void giveUp(const Error& error) override {
    for (const TopicPartition& partition : pending_) collector_->fail(partition, error);
    collector_.reset();
  }

 private:
  void sendToAddress() {
    router_.resolve(Route().orAddress(spec_->address), spec_->deadline,
                    [self = this->shared_from_this()](Result<NodeId> node) {
                      if (!node) return self->giveUp(node.error());
                      self->send(*node, TopicPartitions(self->pending_.begin(), self->pending_.end()));
                    });
  }
  void findLeaders() {
    if (!spec_->address.empty()) return sendToAddress();
    protocol::MetadataRequest request;
    request.allowAutoTopicCreation = false;
    auto& topics = request.topics.emplace();
    for (const TopicPartition& partition : pending_) {
      if (topics.empty() || topics.back().name != partition.topic) topics.emplace_back().name = partition.topic;
    }
    CallSpec<protocol::MetadataRequest> spec{.name = spec_->name, .deadline = spec_->deadline};
    // Older versions might create the topic.
    spec.minVersion = protocol::versions::metadata_request::kAllowAutoTopicCreation.first;
    spec.build = [request](std::int16_t) -> Result<protocol::MetadataRequest> { return request; };
    spec.done = [self = this->shared_from_this()](Result<protocol::MetadataResponse> response) {
      if (response)
        self->onLeaders(*response);
      else
        self->giveUp(response.error());
    };
    RoutedCall<protocol::MetadataRequest>::start(router_, std::move(spec));
  }
  void onLeaders(const protocol::MetadataResponse& response) {
    std::vector<Node> nodes;
    for (const auto& broker : response.brokers)
      nodes.push_back({.id = broker.nodeId, .host = broker.host, .port = broker.port, .rack = broker.rack});
    router_.client().network().learn(nodes);
    std::map<NodeId, TopicPartitions> byLeader;
    for (const auto& topic : response.topics) {
      if (!topic.name) continue;
      if (topic.errorCode != ErrorCode::None) failTopic(*topic.name, topic.errorCode);
      for (const auto& described : topic.partitions) {
        const TopicPartition partition{*topic.name, described.partitionIndex};
        if (!pending_.contains(partition)) continue;
        if (const NodeId node = spec_->replica.value_or(described.leaderId); node >= 0)
          byLeader[node].push_back(partition);
        else
          lastErrors_[partition] = client::errorAbout(ErrorCode::LeaderNotAvailable, partition.toString());
      }
    }
    for (const auto& [leader, partitions] : byLeader) {
      const auto call = std::make_shared<LeaderCall>(router_, spec_, policy_, collector_);
      call->failingSince_ = failingSince_;
      for (const TopicPartition& partition : partitions) call->pending_.insert(pending_.extract(partition));
      call->send(leader, partitions);
    }
    if (pending_.empty() && !byLeader.empty()) return collector_.reset();
    wasSent_ = true;  // the lookup
    endRound();
  }
  /// Fails all partitions of a topic. A transient error leaves them for the next round instead.
  void failTopic(const std::string& topic, ErrorCode code) {
    const Error error = client::topicError(code, topic);
    const bool isFinal = code == ErrorCode::UnknownTopicOrPartition && !spec_->waitsForTopics;
    for (auto next = pending_.begin(); next != pending_.end();) {
      const auto at = next++;
      if (at->topic != topic) continue;
      if (isFinal)
        finish(*at, {error});
      else
        applyOutcome(*at, {error});
    }
  }
  void send(NodeId leader, const TopicPartitions& partitions) {
    client::CallOptions options = router_.callOptions(spec_->deadline);
    Request request = spec_->build(partitions, options);
    if constexpr (HasBrokerTimeout<Request>) {
      request.timeoutMs = static_cast<std::int32_t>(router_.brokerTimeout(spec_->deadline).count());
    }
    wasSent_ = false;
    auto build = [this, request = std::move(request)](std::int16_t) -> Result<Request> {
      wasSent_ = true;
      return request;
    };
    router_.client().network().template sendBuilt<Request>(
        leader, client::Channel::General, std::move(build), options,
        [self = this->shared_from_this(), requested = partitions](Result<Response> response) {
          self->onResponse(requested, response);
        });
  }
  void onResponse(const TopicPartitions& requested, const Result<Response>& response) {
    if (response) {
      for (auto& [partition, outcome] : spec_->read(*response)) applyOutcome(partition, std::move(outcome));
    } else {
      for (const TopicPartition& partition : requested) applyOutcome(partition, {response.error()});
    }
    endRound();
  }
  /// Records a partition's outcome, unless it is a transient error.
  void applyOutcome(const TopicPartition& partition, Outcome<T> outcome) {
    if (!pending_.contains(partition)) return;
    const bool isWrongReplica = spec_->replica && outcome.error.code() == ErrorCode::NotLeaderOrFollower;
    if (outcome.error.retriable() && !isWrongReplica && spec_->address.empty())
      lastErrors_[partition] = std::move(outcome.error);
    else
      finish(partition, std::move(outcome));
  }
  void finish(const TopicPartition& partition, Outcome<T> outcome) {
    if (outcome.error)
      collector_->fail(partition, std::move(outcome.error));
    else
      collector_->set(partition, std::move(outcome.value));
    pending_.erase(pending_.find(partition));
  }
  void endRound() {
    if (pending_.empty()) router_.report(spec_->name, client::kAnyNode, {}, failingSince_);
    if (pending_.empty() || !spec_->address.empty()) return collector_.reset();
    // A partition that is missing from the responses may not be fully created yet.
    for (const TopicPartition& partition : pending_)
      if (Error& error = lastErrors_[partition]; !error)
        error = client::errorAbout(ErrorCode::UnknownTopicOrPartition, partition.toString());
    router_.report(spec_->name, client::kAnyNode, lastErrors_[*pending_.begin()], failingSince_);
    const TimePoint now = router_.client().loop().now();
    if (const auto next = policy_.nextAttempt(lastErrors_[*pending_.begin()], now, systemRandom(), wasSent_))
      return router_.scheduleRetry(*next, this->shared_from_this());
    for (const TopicPartition& partition : pending_)
      collector_->fail(partition, policy_.finalError(spec_->name, lastErrors_[partition]));
    collector_.reset();
  }

  Router& router_;
  std::shared_ptr<const Spec> spec_;
  std::set<TopicPartition> pending_;
  RetryPolicy policy_;
  bool wasSent_ = false;                                           ///< the request of this round
  std::shared_ptr<ResultCollector<TopicPartition, T>> collector_;  ///< reports once the last call has released it
  std::optional<TimePoint> failingSince_;
  std::map<TopicPartition, Error> lastErrors_;  ///< all transient
};

}  // namespace klamm::admin
