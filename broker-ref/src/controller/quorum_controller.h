#pragma once
// Maintains a node's view of the metadata, and changes the metadata while the node leads the quorum.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "controller/broker_sessions.h"
#include "controller/brokers_control.h"
#include "controller/change_queue.h"
#include "controller/image_pipeline.h"
#include "controller/registration.h"

namespace klamm::broker::controller {

/// Follows the quorum's leadership, and connects the parts of a controller:
///
///     request --ChangeQueue--> records --ImagePipeline--> committed image, then the response
///     heartbeats --BrokerSessions--> fencings, which join the queue
///
/// A node that is not the leader builds images from committed records only, and rejects changes with NotController. A
/// deposed leader fails its uncommitted changes with the same error, although they may still commit.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class QuorumController final : public ControllerClient {
 public:
  struct Options {
    std::int32_t nodeId = 0;
    const config::BrokerConfig* config = nullptr;
    const Clock* clock = nullptr;
    Random* random = nullptr;
    Log log = {};
    TimeSlicer* slicer = nullptr;  ///< splits up large changes; if null, each change runs in one go
    bool isTemporary = false;      ///< the metadata is removed at exit
  };

  QuorumController(const Options& options, raft::MetadataLog& metadata, raft::RaftDriver& raft);

  /// Replays the log of a sole voter, and returns whether it names other nodes.
  [[nodiscard]] Result<bool> knowsOtherNodes();
  /// Replays the log, becomes its leader, registers this broker and gives its partitions a new leader epoch. On return,
  /// these changes are durable and visible in the image. Only for a node that knows no other nodes.
  [[nodiscard]] Status start(BrokerRegistration broker);
  /// Joins a quorum as a voter or an observer. Publishes images as it reads the log.
  [[nodiscard]] Status join();

  [[nodiscard]] ImagePipeline& images() noexcept { return images_; }
  /// Returns the latest committed image.
  [[nodiscard]] const ImagePipeline::ImagePtr& image() const noexcept { return images_.committed(); }
  /// Called when the metadata log cannot be written any more: the broker must stop.
  void onFailed(std::function<void(Error)> listener) { failed_ = std::move(listener); }
  /// Called when the quorum's leader or epoch changes.
  void onLeaderChanged(std::function<void()> listener) { leaderChanged_ = std::move(listener); }
  /// Sets the incarnation id of this process's broker, and fences its previous one.
  void setIncarnation(const Uuid& incarnation);
  /// Log directories that have failed since the start get no new partitions.
  void setOfflineDirectories(std::vector<Uuid> directories) { offlineDirectories_ = std::move(directories); }
  /// Returns the epoch that start() has granted to this broker.
  [[nodiscard]] std::int64_t brokerEpoch() const noexcept { return brokerEpoch_; }

#define KLAMM_CHANGE(method, Api, Change) \
  void method(protocol::Api##Request request, Done<protocol::Api##Response> done) override;
#include "controller/changes.def"
  void describeQuorum(Done<QuorumDescription> done) override;
  /// These create or delete topics and partitions within a client's quota.
  void mutate(protocol::CreateTopicsRequest request, MutationQuota quota, Done<protocol::CreateTopicsResponse> done);
  void mutate(protocol::DeleteTopicsRequest request, MutationQuota quota, Done<protocol::DeleteTopicsResponse> done);
  void mutate(protocol::CreatePartitionsRequest request, MutationQuota quota,
              Done<protocol::CreatePartitionsResponse> done);
  void registerBroker(protocol::BrokerRegistrationRequest request, Done<protocol::BrokerRegistrationResponse> done);
  /// Lets a stopping broker shut down only after the live brokers have applied its handover.
  void heartbeat(protocol::BrokerHeartbeatRequest request, Done<protocol::BrokerHeartbeatResponse> done);
  /// If this node is the leader, the next expire() fences the broker with this epoch. That is retried until it is done
  /// or the broker sends a heartbeat.
  void fence(std::int32_t broker, std::int64_t epoch, std::string reason);

  /// Returns whether this node may change metadata.
  [[nodiscard]] bool isActive() const noexcept { return raft_.isActive(); }
  /// Returns true once this leader has published the changes of its predecessors.
  [[nodiscard]] bool hasCaughtUp() const noexcept { return isActive() && images_.committedEnd() >= activatedAt_; }
  [[nodiscard]] const raft::QuorumCore& quorum() const noexcept { return raft_.core(); }
  /// Fails overdue requests, fences silent brokers and runs periodic elections. Call it again at nextDeadline().
  void expire(TimePoint now);
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const;
  /// Called when nextDeadline() may have changed.
  void onDeadlineChanged(std::function<void()> listener) { deadlineChanged_ = std::move(listener); }
  /// Stops responding to requests.
  void close();

 private:
  [[nodiscard]] ControlContext context() const;
  [[nodiscard]] bool isLeading() const noexcept { return changes_.leaderEpoch() != -1; }
  template <class Change, class Response>
  void submit(typename Change::Request request, Done<Response> done);
  void listen(std::function<void()> leaderChanged);
  void handleLeaderChange();
  [[nodiscard]] bool hasExited(const image::BrokerImage& own) const;
  [[nodiscard]] Status activate();
  void resign();
  [[nodiscard]] Status lead(const BrokerRegistration& broker);
  void handleCommit(std::int64_t highWatermark);
  void handleFailure(const Error& error);
  /// Returns null unless this node leads and the broker is registered with this epoch.
  [[nodiscard]] const image::BrokerImage* registered(std::int32_t broker, std::int64_t epoch) const;
  void renewSession(const image::BrokerImage& broker);
  void fenceDueBrokers(TimePoint now);
  void scheduleElection();

  Options options_;
  raft::MetadataLog& metadata_;
  raft::RaftDriver& raft_;
  std::function<void(Error)> failed_ = [](const Error&) {};
  std::function<void()> deadlineChanged_ = [] {};
  std::function<void()> leaderChanged_ = [] {};
  ImagePipeline images_;
  ChangeQueue changes_;
  BrokerSessions sessions_;
  std::vector<Uuid> offlineDirectories_;
  Uuid incarnation_ = {};
  std::int64_t activatedAt_ = 0;  ///< the end of the log when this node last became the leader
  std::int64_t brokerEpoch_ = -1;
  std::optional<TimePoint> nextElection_;  ///< see PeriodicElection
};

}  // namespace klamm::broker::controller
