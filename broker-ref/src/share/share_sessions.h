#pragma once
// One share group on a leader: its members' sessions, their requests and the group's share partitions.

#include <map>
#include <set>

#include "share/share_partition_driver.h"

namespace klamm::broker::share {

/// See RequestContext::whenClosed.
using ConnectionHook = std::weak_ptr<std::function<void()>>;

/// The partitions that a member fetches. Each request has the next epoch, and names only the changes.
struct ShareSession {
  ConnectionHook connection = {};
  std::int32_t epoch = 0;
  std::set<PartitionId> partitions = {};
  std::set<PartitionId> unconfirmed = {};  ///< those that are new or had an error; the next response lists them
};

/// The acknowledgements for one partition: a list for each time that a request names it with any.
using AcknowledgementLists = std::vector<std::span<const Acknowledgement>>;

/// A ShareFetch while it is handled. A ShareAcknowledge takes the same form. Threading: the loop.
struct ShareCall {
  /// A partition that the request may acquire records from.
  struct Source {
    PartitionId id = {};
    std::shared_ptr<SharePartitionDriver> driver = {};
  };

  protocol::ShareFetchRequest request = {};  ///< with a group id and a member id
  bool onlyAcknowledges = false;
  std::function<bool(std::string_view topic)> mayRead = {};
  std::function<bool()> hasClientEnded = {};
  ConnectionHook connection = {};
  coordinator::Respond<protocol::ShareFetchResponse> respond = {};

  // The rest belongs to the ShareSessions.
  std::map<PartitionId, AcknowledgementLists> acknowledgements = {};  ///< points into `request`
  TimePoint deadline = {};
  ErrorCode error = ErrorCode::None;
  std::weak_ptr<ShareSession> session = {};
  std::vector<Source> sources = {};
  std::map<PartitionId, PartitionResponse> results = {};
  std::size_t pendingWrites = 0;  ///< the partitions whose write it waits for
};

/// A request first waits until its acknowledgements are stored, and then for records. The oldest one gets them first.
/// Threading: the loop.
class ShareSessions {
 public:
  using DriverPtr = std::shared_ptr<SharePartitionDriver>;

  /// Posts `unused` when isUnused() becomes true. `total` counts the sessions of all groups.
  ShareSessions(Persister& persister, const std::string& groupId, std::size_t& total, Deferred& unused)
      : persister_(persister), groupId_(groupId), total_(total), unused_(unused) {
    refresh();
  }

  /// Responds after this call has returned.
  void serve(const std::shared_ptr<ShareCall>& call);
  /// Ends the sessions whose connection has closed, which releases their records.
  void endDisconnectedSessions();
  /// Applies the current settings, leaders and time.
  void refresh();
  void wake() { progress_.post(); }
  [[nodiscard]] bool isUnused() const noexcept { return sessions_.empty() && calls_.empty() && partitions_.empty(); }
  [[nodiscard]] const std::map<std::string, std::shared_ptr<ShareSession>>& sessions() const noexcept {
    return sessions_;
  }
  [[nodiscard]] const std::map<PartitionId, DriverPtr>& partitions() const noexcept { return partitions_; }

 private:
  [[nodiscard]] ErrorCode openSession(const ShareCall& call);
  /// Opens or finds the request's session, and applies its epoch and its changes of partitions.
  [[nodiscard]] ErrorCode continueSession(ShareCall& call);
  /// Releases the member's records. `waiter`, which may be null, then waits until that is stored.
  void endSession(const std::string& member, ShareCall* waiter);
  /// Checks the client's access and the leadership. Returns null if the partition is not loaded.
  [[nodiscard]] Result<DriverPtr> find(const ShareCall& call, const PartitionId& id);
  /// Call it only after find() has returned null.
  [[nodiscard]] DriverPtr load(const PartitionId& id);
  /// Validates and applies the acknowledgements for one partition. Returns the driver that stores them.
  [[nodiscard]] Result<DriverPtr> applyAcknowledgements(const ShareCall& call, const PartitionId& id,
                                                        const AcknowledgementLists& entries);
  /// Applies them, and lets the call wait until they are stored. Reports an error in the partition's result.
  void acknowledge(ShareCall& call, const PartitionId& id, const AcknowledgementLists& entries);
  void addSources(ShareCall& call, const ShareSession& session);
  /// Returns true if it has added records or an error to the call's results.
  [[nodiscard]] bool acquire(ShareCall& call);
  /// Counts what a partition has delivered, and sends it to the back once its turn is over.
  void countDelivery(const protocol::ShareFetchRequest& request, const PartitionResponse& delivered,
                     SharePartitionDriver& driver);
  /// Acquires records if the time has come. Returns true once the response is complete.
  [[nodiscard]] bool tryComplete(ShareCall& call);
  void respond(ShareCall& call) const;
  void drive();

  Persister& persister_;
  const Environment& environment_ = persister_.environment;
  coordinator::SharedId groupId_;
  std::size_t& total_;
  Deferred& unused_;
  ShareSettings settings_;
  Deferred progress_{environment_.loop, [this] { drive(); }};
  std::map<std::string, std::shared_ptr<ShareSession>> sessions_;  ///< by member id
  std::map<PartitionId, DriverPtr> partitions_;
  std::vector<std::shared_ptr<ShareCall>> calls_;
  std::uint64_t lastPosition_ = 0;  ///< see RoundRobinState
};

}  // namespace klamm::broker::share
