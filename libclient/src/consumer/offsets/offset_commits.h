#pragma once
// Commits and look-ups of committed offsets, through the group's coordinator.

#include <klamm/detail/consumer_backend.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/lifetime.h"
#include "base/result.h"
#include "client/errors/reaction.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "consumer/group/coordinator.h"
#include "consumer/subscription/subscription_state.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"

namespace klamm::consumer {

/// Returns the offsets in an OffsetFetch response of any version. Omits partitions with no committed offset.
[[nodiscard]] Result<OffsetMap> committedOffsets(const protocol::OffsetFetchResponse& response);
/// Returns true if a member's commit can get this error while its group rebalances. A later commit may succeed.
[[nodiscard]] bool isCausedByRebalance(const Error& commitError) noexcept;

/// Sends commits in call order over one connection, so an old commit never overwrites a newer one. A retriable commit
/// (`untilDeadline`) blocks later ones until it has a response. After a transient failure, it returns to the front of
/// the queue with a backoff. Other commits fail with RetriableCommitFailed.
///
/// Lookups and retriable commits end by their deadlines. Any other commit expires only in the queue: once it is sent,
/// it waits until its request gets a response or fails.
///
/// A member's commit is sent with its current generation or epoch. It must not overwrite the offset of a partition's
/// next owner, so it is never sent or retried for a partition that the member has given up since the call.
///
/// While a topic's new id is being checked, a commit stores only the other offsets. A retriable commit then waits for
/// the result; in a rebalance, it leaves the decision to the coordinator after a request timeout. Any other commit
/// fails, as it does if an attempt to find the coordinator fails.
///
/// Threading: the I/O thread; callbacks run there.
class OffsetCommits {
 public:
  struct Settings {
    std::string groupId = {};
    std::optional<std::string> instanceId = {};
    Duration requestTimeout = std::chrono::seconds(30);
    ExponentialBackoff backoff = {Millis(100), Millis(1000)};
    bool hasEpochs = false;  ///< group.protocol is consumer
  };
  /// The consumer's place in its group at the time of a commit.
  enum class Committer : std::uint8_t {
    Standalone,     ///< it assigns partitions manually
    JoiningMember,  ///< it has subscribed, but has no assignment
    AssignedMember,
  };
  /// Each operation has its own backoff, so that a failing lookup delays no commit.
  struct Retry {
    int failures = 0;
    TimePoint at = {};
  };
  struct Commit {
    OffsetMap offsets = {};
    /// The topics that the offsets were read from, where known. An offset is never stored for a recreated topic.
    std::map<TopicPartition, Uuid> topicIds = {};
    bool untilDeadline = false;
    bool givesUpOnDeletedTopics = false;  ///< a rebalance waits for this commit, so it must not wait for a topic
    Committer committer = Committer::Standalone;
    bool isIncomplete = false;  ///< release() has removed offsets, so the commit fails even if the rest is stored
    bool isUndecided = false;   ///< the request lacks offsets whose topic is being checked
    bool awaitsCheck = false;   ///< all other offsets are stored
    bool wasAttempted = false;
    TimePoint deadline = {};
    TimePoint awaitsCheckUntil = {};
    /// Set when the caller stops waiting. As in Java, the commit still makes its first attempt, but no other.
    std::shared_ptr<std::atomic<bool>> abandoned = std::make_shared<std::atomic<bool>>(false);
    /// If set, gets the offsets that the coordinator has stored, before `done` runs. A commit can fail in part.
    std::shared_ptr<OffsetMap> stored = {};
    std::function<void(const Error&)> done = {};
    Retry retry = {};

    [[nodiscard]] bool mayRetry() const noexcept { return untilDeadline && !*abandoned; }
  };
  struct Lookup {
    TopicPartitions partitions = {};
    TimePoint deadline = {};
    std::function<void(Result<OffsetMap>)> done = {};
    /// Asks for all the group's offsets instead. It does not wait for transactions, of which some may always be open.
    bool listsAll = false;
    Retry retry = {};
  };
  /// Callbacks into the membership and the positions.
  struct Hooks {
    std::function<ConsumerGroupMetadata()> member = {};
    std::function<bool()> rebalancing = {};
    std::function<Error()> failure = {};  ///< see Membership::failure()
    std::function<void(ErrorCode, std::int32_t generation)> refused = {};
    /// See SubscriptionState::validityOf().
    std::function<OffsetValidity(const TopicPartition&, std::int64_t offset, Uuid& readFrom)> validity = {};
    /// See InitialPartitions::noteFor(). If it is null, commits carry no note.
    std::function<std::string(const std::string& topic)> note = {};
    std::function<void(TimePoint sentAt)> responded = {};  ///< an OffsetCommit request has a response
    /// run() has something to do. Only a successful commit is sure not to concern the rest of the member.
    std::function<void(bool concernsMember)> changed = {};
  };

  OffsetCommits(Settings settings, client::NetworkClient& network, client::Metadata& metadata,
                GroupCoordinatorLink& coordinator, const Clock& clock, const Log& log, Hooks hooks);

  /// Sends the commit at once if it can, so that it precedes a later release() or leave. Call run() afterwards.
  void commit(Commit commit);
  void lookUp(Lookup lookup);
  /// The member has given up these partitions, or all of them if the pointer is null.
  void release(const TopicPartitions* partitions);
  /// Sends the requests that are ready. Returns when it next needs to run.
  [[nodiscard]] TimePoint run(TimePoint now);
  /// Fails all queued operations because the coordinator lookup failed permanently.
  void fail(const Error& reason);
  /// Fails only the queued commits.
  void failCommits(const Error& reason);

 private:
  using CommitPtr = std::shared_ptr<Commit>;
  using LookupPtr = std::shared_ptr<Lookup>;

  void expireBy(TimePoint deadline) noexcept { nextExpiry_ = std::min(nextExpiry_, deadline); }
  /// Fails the operations whose deadline has passed. Returns true if there were any.
  [[nodiscard]] bool expire(TimePoint now);
  [[nodiscard]] TimePoint nextDeadline(TimePoint now) const;
  /// Returns true if the next operation is not in its backoff.
  [[nodiscard]] bool isAnyDue(TimePoint now) const;
  void sendQueued(client::NodeId node, TimePoint now);
  /// Fails the commits that must not wait for a coordinator. Returns when to check again.
  [[nodiscard]] TimePoint failWithoutCoordinator(TimePoint now);
  [[nodiscard]] bool awaitsCheck(Commit& commit, TimePoint now) const;
  [[nodiscard]] protocol::OffsetCommitRequest commitRequest(Commit& commit, bool includesUndecided) const;
  [[nodiscard]] protocol::OffsetCommitRequest requestFor(client::NodeId node, Commit& commit) const;
  void finishOrAwaitCheck(const CommitPtr& commit);
  void sendCommit(client::NodeId node, const CommitPtr& commit);
  void onCommitResponse(client::NodeId node, const CommitPtr& commit, std::int32_t generation,
                        Result<protocol::OffsetCommitResponse> response);
  void onCommitRefused(const CommitPtr& commit, std::int32_t generation, const Error& error, client::Reaction reaction);
  void backOff(Retry& retry) const;
  void retry(const CommitPtr& commit);
  void putBack(const CommitPtr& commit);
  void sendLookup(client::NodeId node, const LookupPtr& lookup);
  void onLookupResponse(client::NodeId node, const LookupPtr& lookup, Result<protocol::OffsetFetchResponse> response);
  [[nodiscard]] Status checkMember(const Commit& commit) const;

  Settings settings_;
  client::NetworkClient& network_;
  client::Metadata& metadata_;
  GroupCoordinatorLink& coordinator_;
  const Clock& clock_;
  Hooks hooks_;
  const std::string group_ = "group '" + settings_.groupId + "'";
  client::StallLog commitLog_;
  client::StallLog lookupLog_;
  std::deque<CommitPtr> commits_;
  std::deque<LookupPtr> lookups_;
  std::deque<LookupPtr> sentLookups_;
  TimePoint nextExpiry_ = TimePoint::max();  ///< no operation expires earlier, so run() need not visit them all
  CommitPtr blockingCommit_;  ///< the retriable commit in flight; it blocks later commits until it is abandoned
  Error lastError_;           ///< the error in the coordinator's last response; it explains a timeout
  Lifetime lifetime_;
};

}  // namespace klamm::consumer
