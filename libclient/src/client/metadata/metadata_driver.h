#pragma once
// Metadata over a NetworkClient.

#include <atomic>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "client/config/client_settings.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "client/metadata/metadata_core.h"

namespace klamm::client {

/// Sends the requests that MetadataCore plans, and calls listeners and waiters.
/// Threading: see Metadata.
class MetadataDriver final : public Metadata {
 public:
  MetadataDriver(const ClientSettings& settings, net::Loop& loop, NetworkClient& network, Random& random, Log log);

  [[nodiscard]] Snapshot snapshot() const override;
  [[nodiscard]] std::uint64_t version() const noexcept override { return version_.load(std::memory_order_acquire); }
  void touch(std::string_view topic) override;
  void setTopics(std::vector<std::string> topics) override;
  void setTopicIds(std::vector<Uuid> ids) override;
  void setAllTopics(bool all) override;
  void requestUpdate(std::string_view reason) override;
  void applyHints(const std::vector<LeaderHint>& hints, const std::vector<Node>& nodes) override;
  std::uint64_t addListener(Listener listener) override;
  void removeListener(std::uint64_t id) override;
  void await(std::uint64_t after, TimePoint deadline, Waiter waiter) override;
  void shutDown(const Error& reason) override;
  /// See MetadataCore::forgetEpochs().
  void forgetEpochs();

 private:
  struct PendingWait {
    std::uint64_t after;
    TimePoint deadline;
    Waiter waiter;
  };

  void scheduleRunLocked() KLAMM_REQUIRES(mutex_);
  void run();
  void send(protocol::MetadataRequest request);
  void sendDescribeCluster();
  void onResponse(Result<protocol::MetadataResponse> response);
  void applyUpdate();
  void reportTopics(const ClusterSnapshot& cluster);
  /// Returns the text of the topic's permanent error, if it has one that matters.
  [[nodiscard]] std::string reportTopic(const TopicMetadata& topic, TimePoint idleSince, TimePoint now);
  void reportLeaders(const Snapshot& cluster);
  void publish();
  void serveWaiters();
  /// Removes and returns the waiters for which `isDue` returns true.
  [[nodiscard]] std::vector<Waiter> takeWaiters(const std::function<bool(const PendingWait&)>& isDue)
      KLAMM_REQUIRES(mutex_);
  void expireWaiters(TimePoint now);
  void failWaiters(const Error& error);

  const ClientSettings& settings_;
  net::Loop& loop_;
  NetworkClient& network_;
  Random& random_;
  const Log log_;

  mutable Mutex mutex_;
  MetadataCore core_ KLAMM_GUARDED_BY(mutex_);
  std::vector<PendingWait> waiters_ KLAMM_GUARDED_BY(mutex_);
  TimePoint firstDeadline_ KLAMM_GUARDED_BY(mutex_) = TimePoint::max();  ///< no waiter has an earlier one
  std::map<std::uint64_t, std::shared_ptr<Listener>> listeners_ KLAMM_GUARDED_BY(mutex_);
  std::uint64_t lastListener_ KLAMM_GUARDED_BY(mutex_) = 0;
  bool isRunScheduled_ KLAMM_GUARDED_BY(mutex_) = false;
  Error closed_ KLAMM_GUARDED_BY(mutex_);
  Error lastFailure_ KLAMM_GUARDED_BY(mutex_);
  std::atomic<std::uint64_t> version_ = 0;
  std::atomic<std::int16_t> requestVersion_ = 0;  ///< of the last Metadata request

  TimePoint topicsReportedAt_ = {};
  ClusterSnapshot::TopicMap lastTopics_;  ///< those of that time; loop thread only
  StallLog updates_{log_, {.activity = "update"}};
  StallLog topics_{log_, {.activity = "find topic", .advice = "check the name, or create the topic"}};
  Snapshot logged_;                              ///< the last one whose leaders were logged; loop thread only
  net::TimerId timer_ = 0;                       ///< loop thread only
  std::set<std::string, std::less<>> reported_;  ///< topics whose error was logged; loop thread only
};

}  // namespace klamm::client
