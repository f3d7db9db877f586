#pragma once
// A member's share session with one broker. Takes events and the time, and returns requests and results.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"
#include "client/metadata/metadata.h"
#include "consumer/share/acknowledgements.h"
#include "consumer/share/acquired_partition.h"
#include "consumer/share/quota_pacer.h"
#include "consumer/share/share_settings.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"

namespace klamm::consumer {

using SharePartitions = std::map<SharePartitionId, TopicPartition>;

/// What the sessions have to report.
struct ShareResults {
  std::vector<Acknowledgements> finished = {};
  std::vector<AcquiredPartition> acquired = {};
  std::vector<std::pair<TopicPartition, Error>> fetchErrors = {};
  std::vector<client::LeaderHint> hints = {};
  std::vector<Node> nodes = {};  ///< the leaders in `hints`
  std::size_t bytes = 0;         ///< of the fetched batches
};

/// Has at most one request in flight. An acknowledgement fails, with ShareSessionNotFound, once its session has ended.
/// Threading: the I/O thread.
class ShareSession {
 public:
  /// What the member needs from the broker, besides the delivery of its acknowledgements.
  enum class Goal : std::uint8_t {
    Nothing,
    Records,
    Partitions,  ///< update the session's partitions, but acquire nothing
    Close,
  };
  using Request = std::variant<std::monostate, protocol::ShareFetchRequest, protocol::ShareAcknowledgeRequest>;

  ShareSession(const ShareSettings& settings, std::string memberId, client::NodeId node)
      : settings_(settings), memberId_(std::move(memberId)), node_(node) {}

  /// Sets the assigned partitions that the broker leads, and how many records a fetch asks it for.
  void assign(SharePartitions partitions, std::int32_t maxRecords);
  void enqueue(Acknowledgements acknowledgements, ShareResults& out);
  /// Returns the request that is due, if any. Pass its result to onResponse().
  [[nodiscard]] Request next(Goal goal, TimePoint now);
  void onResponse(Result<protocol::ShareFetchResponse> response, TimePoint now, ShareResults& out);
  void onResponse(const Result<protocol::ShareAcknowledgeResponse>& response, TimePoint now, ShareResults& out);
  /// Forgets the session. Acknowledgements that were sent fail with `error`.
  void end(const Error& error, ShareResults& out);

  [[nodiscard]] const SharePartitions& assigned() const noexcept { return assigned_; }
  [[nodiscard]] bool isClosed() const noexcept { return epoch_ == 0 && !hasRequestInFlight_; }
  [[nodiscard]] bool hasRequestInFlight() const noexcept { return hasRequestInFlight_; }
  [[nodiscard]] bool isAcquiring() const noexcept { return hasRequestInFlight_ && inFlightGoal_ == Goal::Records; }
  /// Returns the end of the backoff that delays the next request. It may be in the past.
  [[nodiscard]] TimePoint retryAt() const noexcept { return queued_.empty() ? fetchRetryAt_ : acknowledgeRetryAt_; }

 private:
  [[nodiscard]] protocol::ShareFetchRequest makeFetchRequest(Goal goal);
  [[nodiscard]] protocol::ShareAcknowledgeRequest makeAcknowledgeRequest(Goal goal);
  /// Starts a request with the oldest acknowledgements and the partitions in `added`.
  template <class Message>
  [[nodiscard]] Message startRequest(const std::vector<SharePartitionId>& added);
  /// Moves the acknowledgements for the next request from queued_ to sent_.
  void takeQueued();
  /// Advances or ends the session. Returns the error of the whole request.
  template <class Response>
  [[nodiscard]] Status finishRequest(const Result<Response>& response, ShareResults& out);
  void adaptToQuota(const ShareResults& fetched, bool isThrottled, TimePoint now) noexcept;
  void readPartitions(protocol::ShareFetchResponse& response, TimePoint now, ShareResults& out);
  void readPartition(const SharePartitionId& id, protocol::ShareFetchResponse::PartitionData& data,
                     std::int32_t lockTimeoutMs, TimePoint now, ShareResults& out);
  /// Sets the result of a partition's acknowledgements in flight.
  void setResult(const SharePartitionId& id, const Error& error, std::int32_t lockTimeoutMs);
  void finishSent(ShareResults& out);
  /// Queues the acknowledgements in flight again if their error is transient, and finishes the others.
  void retryOrFinishSent(TimePoint now, ShareResults& out);

  const ShareSettings& settings_;
  const std::string memberId_;
  const client::NodeId node_;
  std::int32_t maxRecords_ = 0;
  SharePartitions assigned_;
  SharePartitions inSession_;
  bool matchesAssignment_ = true;    ///< inSession_ equals assigned_
  std::uint64_t sessionNumber_ = 0;  ///< grows when a session ends
  std::int32_t epoch_ = 0;           ///< of the next request, or of the one in flight
  bool hasRequestInFlight_ = false;
  Goal inFlightGoal_ = Goal::Nothing;
  std::deque<Acknowledgements> queued_;
  std::multimap<SharePartitionId, Acknowledgements> sent_;  ///< in the request in flight
  std::uint32_t failures_ = 0;                              ///< in a row
  QuotaPacer pacer_;
  TimePoint fetchRetryAt_ = {};
  TimePoint acknowledgeRetryAt_ = {};
};

}  // namespace klamm::consumer
