#pragma once
// Tracks the group's coordinator: looks it up on demand and forgets it after an error.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/lifetime.h"
#include "base/result.h"
#include "client/metadata/coordinator_finder.h"

namespace klamm::consumer {

/// Threading: the I/O thread.
class GroupCoordinatorLink {
 public:
  /// Receives the result of a lookup.
  using Changed = std::function<void(const Status&)>;

  /// How often to call isLookupFailing() while something depends on it.
  static constexpr Millis kWatchInterval{50};

  GroupCoordinatorLink(client::CoordinatorFinder& finder, std::string groupId, Duration timeout, Changed changed)
      : finder_(finder), groupId_(std::move(groupId)), timeout_(timeout), changed_(std::move(changed)) {}

  [[nodiscard]] std::optional<client::NodeId> node() const noexcept { return node_; }
  /// Starts a lookup unless the coordinator is known or a lookup is in progress.
  void lookUpIfUnknown(TimePoint now) {
    if (node_ || finding_) return;
    finding_ = true;
    finder_.find(client::CoordinatorType::Group, groupId_, now + timeout_,
                 lifetime_.guard([this](Result<client::NodeId> found) {
                   finding_ = false;
                   if (found) node_ = *found;
                   changed_(found ? Status() : Status(klamm::fail(found.error())));
                 }));
  }
  /// Returns true if the lookup in progress has already had a failed attempt.
  [[nodiscard]] bool isLookupFailing() const {
    return finding_ && finder_.isFailing(client::CoordinatorType::Group, groupId_);
  }
  /// Forgets the coordinator if it is still `node`.
  void markUnknown(client::NodeId node) {
    if (node_ != node) return;
    finder_.markUnknown(client::CoordinatorType::Group, groupId_, node);
    node_.reset();
  }

 private:
  client::CoordinatorFinder& finder_;
  std::string groupId_;
  Duration timeout_;
  Changed changed_;
  Lifetime lifetime_;
  std::optional<client::NodeId> node_;
  bool finding_ = false;
};

}  // namespace klamm::consumer
