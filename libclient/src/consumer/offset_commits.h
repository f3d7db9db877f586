#pragma once
// Commits and look-ups of committed offsets, through the group's coordinator.

#include <klamm/detail/consumer_core.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "client/network_client.h"
#include "client/reaction.h"
#include "consumer/coordinator.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"

namespace klamm::consumer {

/// What an OffsetCommit answer means for the commit as a whole.
[[nodiscard]] Error commitError(const protocol::OffsetCommitResponse& response);
/// The offsets of an OffsetFetch answer, of whatever version; partitions without a commit are left out.
[[nodiscard]] Result<OffsetMap> committedOffsets(const protocol::OffsetFetchResponse& response);

/// Commits reach the coordinator in the order of the calls, so an old one never overwrites a newer one. One connection
/// keeps their order. A commit that may be sent again (`untilDeadline`) holds back those after it until it is answered;
/// it goes back to the head of the queue, with back-off. Others fail with RetriableCommitFailed. Nothing outlives its
/// deadline.
///
/// Threading: the I/O thread; callbacks run there.
class OffsetCommits {
 public:
  struct Settings {
    std::string groupId = {};
    std::optional<std::string> instanceId = {};
    Duration requestTimeout = std::chrono::seconds(30);
    Duration retryBackoff = std::chrono::milliseconds(100);
  };
  struct Commit {
    OffsetMap offsets = {};
    bool untilDeadline = false;
    /// Of the assignment that the application held at the call (-1: none), so that no commit crosses a rebalance.
    /// Nothing when the partitions were assigned by hand.
    std::optional<std::int32_t> generation = {};
    TimePoint deadline = {};
    /// Set when the caller stopped waiting: the commit is not sent any more, or not again.
    std::shared_ptr<std::atomic<bool>> abandoned = std::make_shared<std::atomic<bool>>(false);
    std::function<void(const Error&)> done = {};
  };
  struct Lookup {
    TopicPartitions partitions = {};
    TimePoint deadline = {};
    std::function<void(Result<OffsetMap>)> done = {};
  };
  /// What the membership is asked and told.
  struct Hooks {
    std::function<ConsumerGroupMetadata()> member = {};
    std::function<bool()> rebalancing = {};
    std::function<void(ErrorCode, std::int32_t generation)> refused = {};
    std::function<void()> changed = {};  ///< run() has something to do
  };

  OffsetCommits(Settings settings, client::NetworkClient& network, GroupCoordinatorLink& coordinator,
                const Clock& clock, Hooks hooks);

  void commit(Commit commit);
  void lookUp(Lookup lookup);
  /// Sends what can be sent; returns when it wants to run again.
  [[nodiscard]] TimePoint run(TimePoint now);
  /// No coordinator will be found.
  void fail(const Error& why);

 private:
  /// A commit until it is done, at the latest when nobody can send it or hear of it any more. Threading: one thread.
  class OpenCommit {
   public:
    explicit OpenCommit(Commit commit) noexcept : commit_(std::move(commit)) {}
    OpenCommit(const OpenCommit&) = delete;
    OpenCommit& operator=(const OpenCommit&) = delete;
    ~OpenCommit();
    void finish(const Error& error) {
      if (const auto done = std::exchange(commit_.done, nullptr)) done(error);
    }
    const Commit& operator*() const noexcept { return commit_; }
    const Commit* operator->() const noexcept { return &commit_; }

   private:
    Commit commit_;
  };
  using CommitPtr = std::shared_ptr<OpenCommit>;
  using LookupPtr = std::shared_ptr<const Lookup>;

  void sendCommit(client::NodeId node, const CommitPtr& commit, TimePoint now);
  void commitAnswered(client::NodeId node, const CommitPtr& commit, Result<protocol::OffsetCommitResponse> response);
  void commitRefused(const CommitPtr& commit, const Error& error, client::Reaction reaction);
  void sendLookup(client::NodeId node, const LookupPtr& lookup, TimePoint now);
  void lookupAnswered(client::NodeId node, const LookupPtr& lookup, Result<protocol::OffsetFetchResponse> response);
  [[nodiscard]] bool expire(TimePoint now);
  [[nodiscard]] bool maySendNext() const noexcept {
    const CommitPtr before = unsettled_.lock();
    return !before || *(*before)->abandoned;
  }
  [[nodiscard]] Error memberError(const Commit& commit) const;

  Settings settings_;
  client::NetworkClient& network_;
  GroupCoordinatorLink& coordinator_;
  const Clock& clock_;
  Hooks hooks_;
  std::deque<CommitPtr> commits_;
  std::deque<LookupPtr> lookups_;
  /// The commit that has no answer yet and may be sent again: it holds back those after it, as long as it lives.
  std::weak_ptr<OpenCommit> unsettled_;
  TimePoint retryAt_ = {};
  Error lastRefusal_;  ///< the error in the coordinator's last response; it explains a timeout
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace klamm::consumer
