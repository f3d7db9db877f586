#pragma once
// The I/O thread's half of a consumer: runs membership, positions, commits and fetching over the network client.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/lifetime.h"
#include "base/logging.h"
#include "base/random.h"
#include "client/metadata/coordinator_finder.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "consumer/driver/driver_log.h"
#include "consumer/fetch/fetcher.h"
#include "consumer/group/coordinator.h"
#include "consumer/group/membership.h"
#include "consumer/offsets/list_offsets.h"
#include "consumer/offsets/offset_commits.h"
#include "consumer/offsets/positions.h"
#include "consumer/state/consumer_shared.h"
#include "consumer/state/settings.h"

namespace klamm::consumer {

using PartitionsByTopic = std::map<std::string, std::vector<PartitionInfo>>;

/// The driver's dependencies.
struct DriverContext {
  client::NetworkClient& network;
  client::Metadata& metadata;
  client::CoordinatorFinder& coordinators;
  const Clock& clock;
  Random& random;
  Log log = {};
  /// Schedules run() for this time, replacing the previous request.
  std::function<void(TimePoint)> wakeAt = {};
  /// Called when records arrive, and at the first response after the application has read them all.
  std::function<void()> onRecords = {};
  /// Runs a task after those that are already waiting. The default runs it at once.
  std::function<void(std::function<void()>)> post = [](const std::function<void()>& task) { task(); };
};

/// Every event (a response, new metadata, an application task or a timer) leads to run(), which asks each part what to
/// do next. A Fetch response and free buffer space take a shortcut, because they concern only the fetchers, and
/// commits have one too. Lookups and failed commits share a run, because thousands can come at once. No part blocks.
///
///     application ---- join, commit, ... --+
///     NetworkClient -- responses ----------+--> run(): membership, commits, --+--> requests
///     Metadata ------- snapshots ----------+    queries, positions, fetcher   +--> ConsumerShared: records, events
///     timer -------------------------------+
///
/// Threading: the I/O thread, except for the constructor and destructor. The loop must not run the driver's tasks
/// during construction or destruction.
class ConsumerDriver {
 public:
  ConsumerDriver(const ConsumerSettings& settings, ConsumerShared& shared, DriverContext context);
  ~ConsumerDriver();
  ConsumerDriver(const ConsumerDriver&) = delete;
  ConsumerDriver& operator=(const ConsumerDriver&) = delete;

  /// Performs all work that is due.
  void run();
  /// Sends the Fetch requests that are due. Unlike run(), it takes no time for idle topics.
  void continueFetching() { runRounds(&ConsumerDriver::runFetcher); }
  /// Returns why the last attempt to reach a broker failed, or no error once a connection succeeds. Any thread may call
  /// it.
  [[nodiscard]] Error lastConnectionFailure() const {
    const client::ConnectionStatus any = context_.network.status(client::kAnyNode, client::Channel::General);
    return any.lastFailure ? any.lastFailure : any.unreachedBroker;
  }
  /// Any thread may call it.
  [[nodiscard]] client::NetworkStats networkStats() const { return context_.network.stats(); }

  // Tasks posted by the application.

  /// Lets the member join or rejoin if it needs to. Only poll() calls this. `subscribed` is true if the application has
  /// set new topics or a new pattern since the last call.
  void join(bool subscribed, JoinData data);
  /// The application has applied a Reconcile or Lose event.
  void acknowledge(const GroupEvent& event);
  /// The application has handled a Lead event. There are no assignments if the assignor failed.
  void onAssigned(std::uint64_t event, const std::optional<MemberAssignments>& assignments);
  void rebalance(const std::string& reason);
  /// Leaves the group without waiting. `departures` is the new value of ConsumerShared::departures.
  void leave(const std::string& reason, std::uint64_t departures);
  void commit(OffsetCommits::Commit commit);
  void lookUpCommitted(OffsetCommits::Lookup lookup);
  /// Also stores the end offsets of assigned partitions, for currentLag().
  void listOffsets(OffsetTargets targets, TimePoint deadline, OffsetQueries::Done done, TimePoint notBefore = {});
  /// Looks up an assigned partition's end offset, for currentLag(). Holds `partition` until the lookup finishes.
  void lookUpEnd(const std::shared_ptr<const TopicPartition>& partition);
  /// Asks once for one topic, or for all. An unknown topic is left out. As in Java, a topic that the metadata already
  /// has needs no request, and a request does not change the metadata.
  using TopicsDone = std::function<void(Result<PartitionsByTopic>)>;
  void describeTopics(const std::optional<std::string>& onlyTopic, TimePoint deadline, TopicsDone done);
  /// For a request that changes nothing in the consumer.
  [[nodiscard]] client::NetworkClient& network() const noexcept { return context_.network; }
  /// Ends the membership and closes fetch sessions. Calls `done` once the brokers respond. The caller enforces the
  /// timeout.
  void close(GroupMembershipOperation operation, std::function<void()> done);
  /// Fails the commits that were never sent. Call it after the I/O thread has stopped.
  void failUnsentCommits(const Error& reason) {
    if (commits_) commits_->failCommits(reason);
  }

 private:
  /// Changes whenever `groupAndOwnTopics_` may change.
  struct TopicSources {
    std::uint64_t group = 0;
    std::uint64_t subscription = 0;
    std::uint64_t assignment = 0;
    bool isNew = false;
    bool byId = false;
    bool operator==(const TopicSources&) const = default;
  };

  [[nodiscard]] LookupContext lookupContext(void (ConsumerDriver::*onChange)());
  void listenToMetadata();
  void watchMetadata();
  /// A fenced member must not join again just because its topics change.
  [[nodiscard]] bool followsPattern() const noexcept {
    return watchesAllTopics_ && !isClosing_ && membership_->failure().code() != ErrorCode::FencedInstanceId;
  }
  void takeSubscription(TimePoint now);
  /// Runs `first`, and then full rounds for as long as a part asks for another.
  void runRounds(void (ConsumerDriver::*first)(TimePoint));
  void postRounds(bool& isPosted, void (ConsumerDriver::*first)(TimePoint));
  /// Calls run() once for all the tasks and responses that are waiting.
  void runSoon() { postRounds(isRunPosted_, &ConsumerDriver::step); }
  void step(TimePoint now);
  void runCommits(TimePoint now);
  void onCommitsChanged(bool concernsMember);
  void runMembership(TimePoint now);
  /// Sends the pending leave, or looks up the coordinator for it.
  void runLeave(TimePoint now);
  void dropLeave();
  void abandonRebalance();
  void publishEvents(std::vector<GroupEvent> events);
  void send(GroupRequest request, client::NodeId node);
  void sendLeave(protocol::LeaveGroupRequest request, client::NodeId node);
  void sendLeave(protocol::ConsumerGroupHeartbeatRequest request, client::NodeId node);
  template <class Request>
  void sendGroupRequest(Request request, PendingResponse::Ticket ticket, Duration timeout, client::NodeId node);
  void runFetcher(TimePoint now);
  void sendFetch(Fetcher& fetcher, Fetcher::Request request);
  void changeLane(const client::LaneChange& change);
  void onFetchPreview(FetchLane lane, const FetchPreview& preview);
  void onFetchResponse(Fetcher& fetcher, FetchLane lane, TimePoint sentAt, Result<protocol::FetchResponse> response);
  void onCoordinatorChanged(const Status& status);
  void onClusterChanged(const client::Snapshot& cluster);
  void matchPattern(const client::ClusterSnapshot& cluster, TimePoint now);
  void raiseTopicErrors(const client::ClusterSnapshot& cluster);
  void updateTopicsOfInterest();
  void updateTopicIds(std::vector<Uuid> ids);
  void runAgainBy(TimePoint deadline) { wakeAt_ = std::min(wakeAt_, deadline); }
  void onRequestFinished() {
    KLAMM_CHECK(pendingAtClose_ > 0);
    --pendingAtClose_;
    finishClose();
  }
  /// Returns the known end, or -1, of each assigned partition whose end is among the targets.
  [[nodiscard]] std::map<TopicPartition, std::int64_t> knownEnds(const OffsetTargets& targets) const;
  void storeEnds(const std::map<TopicPartition, std::int64_t>& before, const FoundOffsets& found);
  void closeSessions();
  void finishClose();

  const ConsumerSettings& settings_;
  ConsumerShared& shared_;
  DriverContext context_;
  DriverLog log_{context_.log, settings_.group.groupId};
  Lifetime lifetime_;
  GroupCoordinatorLink coordinator_;
  std::unique_ptr<Membership> membership_;
  std::unique_ptr<OffsetCommits> commits_;
  OffsetQueries queries_;
  Positions positions_;
  Fetcher fetcher_;
  Fetcher catchUpFetcher_;
  bool hadUnread_ = false;  ///< at the last Fetch response

  std::uint64_t metadataListener_ = 0;
  bool watchesMetadata_ = false;
  TopicSources topicSources_;
  std::set<std::string> groupAndOwnTopics_;
  std::set<std::string> onlyQueriedTopics_;
  std::set<std::string> topicsOfInterest_;  ///< the union of the two
  std::vector<Uuid> topicIds_;
  bool watchesAllTopics_ = false;
  bool patternResolved_ = false;
  std::uint64_t departures_ = 0;
  bool coordinatorWasKnown_ = false;
  BootTime sessionRenewedAt_ = BootTime::min();
  std::optional<LeaveRequest> leave_;  ///< it waits for the coordinator, and counts in pendingAtClose_
  TimePoint leaveBy_ = TimePoint::max();
  std::size_t pendingJoinsAndSyncs_ = 0;  ///< number of pending JoinGroup and SyncGroup requests

  TimePoint wakeAt_ = TimePoint::max();
  bool isRunning_ = false;
  bool isRunPosted_ = false;
  bool isCommitRunPosted_ = false;
  bool needsAnotherRound_ = false;
  bool isClosing_ = false;
  std::size_t pendingAtClose_ = 0;
  std::function<void()> onClosed_;
};

}  // namespace klamm::consumer
