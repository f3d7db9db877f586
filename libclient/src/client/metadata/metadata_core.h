#pragma once
// Decides when to request metadata and for which topics, and applies the responses.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/random.h"
#include "client/config/client_settings.h"
#include "client/metadata/metadata.h"
#include "client/metadata/touched_topics.h"
#include "protocol/03_metadata.h"

namespace klamm::client {

/// Contains only the decisions. The driver sends, waits and publishes.
///
///     a new topic (touch, setTopics, ...)                 --> wanted, at once
///     requestUpdate, a response with transient errors     --> wanted, after the back-off
///     metadata.max.age.ms since the last response         --> wanted; sooner if a topic of setTopics() was denied
///     wanted and nothing in flight --poll--> request() --> onResponse() | onFailure()
///
/// Threading: one thread at a time.
class MetadataCore {
 public:
  explicit MetadataCore(const ClientSettings& settings);

  /// Returns true if the topic is new, which makes a request due immediately.
  bool touch(std::string_view topic, TimePoint now);
  /// Returns true if only touch() keeps the topic in use, and its last call was before `since`.
  [[nodiscard]] bool isIdleSince(std::string_view topic, TimePoint since) const;
  void setTopics(std::vector<std::string> topics);
  void setTopicIds(std::vector<Uuid> ids);
  void setAllTopics(bool all);
  void requestUpdate() { ++requestedUpdates_; }
  /// Makes the next full response count even if its leader epochs are lower, as those of a restored cluster are.
  void forgetEpochs() noexcept { comparesEpochs_ = false; }
  /// Returns true if the snapshot was replaced.
  bool applyHints(const std::vector<LeaderHint>& hints, const std::vector<Node>& nodes);

  /// Returns true if a request is due.
  [[nodiscard]] bool shouldSend(TimePoint now) const;
  /// Returns when shouldSend() may next become true without an event.
  [[nodiscard]] TimePoint nextAttempt() const;
  /// Marks a request as in flight. Drops the idle topics.
  [[nodiscard]] protocol::MetadataRequest request(TimePoint now);

  /// The effect of a response.
  enum class Outcome { Updated, Failed, Rebootstrap };
  [[nodiscard]] Outcome onResponse(const protocol::MetadataResponse& response, TimePoint now, Random& random);
  [[nodiscard]] Outcome onFailure(TimePoint now, Random& random);

  [[nodiscard]] const Snapshot& snapshot() const noexcept { return snapshot_; }

 private:
  using Names = std::set<std::string, std::less<>>;
  /// What the topics of a response mean for the next request.
  struct Findings {
    Names failed = {};              ///< the topics with a transient error
    bool isRepeat = false;          ///< no leader has changed
    bool isConsumerDenied = false;  ///< the user may not describe a topic of setTopics()
  };

  /// Requests an update without a back-off, for a topic that no request has named yet.
  void requestImmediateUpdate();
  /// Requests a full update after the back-off, unless one is pending.
  void requestRetry();
  [[nodiscard]] bool wantsFullUpdate(TimePoint now) const {
    return requestedUpdates_ > completedUpdates_ || now >= staleAt_;
  }
  [[nodiscard]] bool isInUse(std::string_view topic) const {
    return topics_.contains(topic) || touched_.find(topic) != nullptr;
  }
  /// Makes the next response drop the topic, unless it is in use again by then.
  void noteUnused(const std::string& topic);

  // The steps of request(), in order.
  void chooseTopics(TimePoint now);
  [[nodiscard]] protocol::MetadataRequest buildRequest() const;

  // The steps of onResponse(), in order.
  [[nodiscard]] std::shared_ptr<ClusterSnapshot> snapshotWithBrokers(const protocol::MetadataResponse& response,
                                                                     TimePoint now) const;
  /// Copies the topics that are in use, but that the request did not name.
  void keepUnrequested(ClusterSnapshot& next) const;
  [[nodiscard]] Findings addTopics(const protocol::MetadataResponse& response, ClusterSnapshot& next,
                                   TimePoint now) const;
  void refuseTooLongNames(ClusterSnapshot& next) const;
  void completeRequest(const protocol::MetadataResponse& response);
  void planNextRequest(Findings findings, TimePoint now, Random& random);

  [[nodiscard]] std::shared_ptr<const TopicMetadata> merged(
      const protocol::MetadataResponse::MetadataResponseTopic& topic, const ClusterSnapshot& next, TimePoint now) const;

  Duration maxAge_;
  Duration maxIdle_;
  Duration rebootstrapTrigger_;
  ExponentialBackoff backoff_;
  bool allowAutoTopicCreation_;
  bool rebootstrap_;

  TouchedTopics touched_;
  Names newTopics_;     ///< those of them that no request has named yet
  Names failedTopics_;  ///< those that had a transient error, until a request names them
  Names unusedTopics_;  ///< the topics of the snapshot that may no longer be in use
  Names topics_;
  std::vector<Uuid> topicIds_;
  bool allTopics_ = false;

  std::uint64_t requestedUpdates_ = 0;  ///< incremented each time a full update is needed
  std::uint64_t completedUpdates_ = 0;  ///< value of requestedUpdates_ when the last successful request was sent
  std::uint64_t sentUpdates_ = 0;       ///< value of requestedUpdates_ when the request in flight was sent
  bool sentAllTopics_ = false;          ///< value of allTopics_ when the request in flight was sent
  bool isPartial_ = false;              ///< of the request in flight
  bool isAheadOfRetry_ = false;         ///< the request in flight has overtaken one that waits for the back-off
  Names sentTopics_;                    ///< those of the request in flight, if it is partial
  bool inFlight_ = false;
  TimePoint notBefore_ = {};     ///< back-off
  bool hasNewInterest_ = false;  ///< requestImmediateUpdate() was called after the last request
  bool hasNewTopic_ = false;     ///< touch() has found a new topic after the last request or failure
  TimePoint staleAt_ = TimePoint::max();
  std::uint32_t failures_ = 0;
  std::uint32_t repeats_ = 0;  ///< responses in a row that have changed no leader
  bool comparesEpochs_ = true;
  std::optional<TimePoint> awaitedSince_;  ///< when the first request after the last good response was made
  Snapshot snapshot_ = std::make_shared<const ClusterSnapshot>();
};

}  // namespace klamm::client
