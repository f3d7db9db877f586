#pragma once
// The I/O thread's half of a share consumer: drives the membership and the sessions over the network client.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "client/client.h"
#include "client/logging/stall_log.h"
#include "consumer/group/coordinator.h"
#include "consumer/share/share_consumer_shared.h"
#include "consumer/share/share_membership.h"
#include "consumer/share/share_session.h"
#include "net/loop.h"
#include "net/spare_timer.h"

namespace klamm::consumer {

/// Every event (a response, new metadata, a request of the application or the timer) leads to run().
/// Threading: the I/O thread, except for the constructor. Close the client before you destroy the driver.
class ShareConsumerDriver {
 public:
  ShareConsumerDriver(const ShareSettings& settings, ShareConsumerShared& shared, client::Client& client);
  ~ShareConsumerDriver();
  ShareConsumerDriver(const ShareConsumerDriver&) = delete;
  ShareConsumerDriver& operator=(const ShareConsumerDriver&) = delete;

  /// Performs all work that is due.
  void run();
  /// Fails the remaining acknowledgements. Call it after the I/O thread has stopped.
  void failAcknowledgements();

 private:
  void step(TimePoint now);
  void armTimer();
  void takeApplicationRequests();
  void enqueue(std::vector<Acknowledgements> outgoing);
  void runAgainBy(TimePoint deadline) { wakeAt_ = std::min(wakeAt_, deadline); }
  void runClose(TimePoint leaveBy, TimePoint now);

  void runMembership(TimePoint now);
  void sendHeartbeat(client::NodeId node, TimePoint now);
  void perform(ShareMembership::Actions actions);
  void rejoinAtNextPoll();
  void onClusterChanged(const client::ClusterSnapshot& cluster);
  /// Gives each session the assigned partitions that its broker leads.
  void routePartitions(TimePoint now);

  void assignSessions(std::map<client::NodeId, SharePartitions> byLeader);
  [[nodiscard]] bool isAnyTopicDenied(const client::ClusterSnapshot& cluster) const;
  /// Logs and counts a new assignment.
  void reportAssignment(std::string names);

  void runSessions(TimePoint now);
  /// With record_limit, only one broker at a time may acquire records. Returns it, or -1.
  [[nodiscard]] client::NodeId acquiringNode(TimePoint now) const;
  void send(client::NodeId node, protocol::ShareFetchRequest request);
  void send(client::NodeId node, protocol::ShareAcknowledgeRequest request);
  void onFetched(client::NodeId node, TimePoint sentAt, Result<protocol::ShareFetchResponse> response);
  void reportFetch(client::NodeId node, const Error& error, const ShareResults& results, TimePoint now);
  /// Hands results to the application. `endsFetch` says that they answer its request for records.
  void publish(ShareResults& results, bool endsFetch = false);
  /// Logs a result, and passes it to the commit that waits for it.
  void complete(Acknowledgements& result, TimePoint now);
  void rewriteError(Acknowledgements& failed) const;
  void finishCommits(TimePoint now);

  const ShareSettings& settings_;
  ShareConsumerShared& shared_;
  client::Client& client_;
  const Clock& clock_;
  const std::string group_;  ///< for the log
  client::StallLog heartbeatLog_;
  client::StallLog fetchLog_;
  client::StallLog acknowledgeLog_;
  Lifetime lifetime_;
  GroupCoordinatorLink coordinator_;
  ShareMembership membership_;
  std::map<client::NodeId, ShareSession> sessions_;
  std::vector<std::shared_ptr<ShareCommit>> commits_;
  std::uint64_t metadataListener_ = 0;

  std::uint64_t routedAssignment_ = 0;
  bool needsRouting_ = false;
  std::string loggedAssignment_;
  client::NodeId lastAcquiring_ = -1;
  bool wantsRecords_ = false;         ///< see ShareConsumerShared
  std::optional<TimePoint> leaveBy_;  ///< see ShareConsumerShared

  bool isRunning_ = false;
  TimePoint wakeAt_ = TimePoint::max();
  TimePoint timerAt_ = TimePoint::max();
  net::TimerId timer_ = 0;
  net::SpareTimer spareTimer_{client_.loop()};
};

}  // namespace klamm::consumer
