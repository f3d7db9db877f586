#pragma once
// Everything that a node runs for share groups.

#include "share/share_group_service.h"
#include "share/share_sessions.h"

namespace klamm::broker::share {

/// Threading: the loop.
class ShareServices {
 public:
  ShareServices(Environment environment, coordinator::GroupCoordinator& groups, Random& random)
      : environment_(std::move(environment)),
        coordinator_(environment_.brokerId, environment_.config, environment_.replicas, environment_.loop, random,
                     environment_.log),
        groups_(persister_, groups) {}

  /// Call it after the ReplicaManager has applied the same image.
  void onImage(const std::shared_ptr<const image::ClusterImage>& image);
  /// Drops the waiting requests at shutdown.
  void close();
  /// Returns whether share.version allows share groups.
  [[nodiscard]] bool isEnabled() const;

  [[nodiscard]] coordinator::ShareCoordinator& coordinator() noexcept { return coordinator_; }
  [[nodiscard]] ShareGroupService& groups() noexcept { return groups_; }
  /// Serves a ShareFetch or ShareAcknowledge. Returns a function that ends its wait, without acquiring any records.
  [[nodiscard]] std::function<void()> serve(const std::shared_ptr<ShareCall>& call);
  /// Gives fault commands access to the sessions, by group id.
  [[nodiscard]] std::map<std::string, ShareSessions>& sessions() noexcept { return sessions_; }

 private:
  void dropUnusedGroups();

  Environment environment_;
  coordinator::ShareCoordinator coordinator_;
  Persister persister_{environment_, coordinator_};
  ShareGroupService groups_;
  std::size_t sessionCount_ = 0;
  std::map<std::string, ShareSessions> sessions_;
  Deferred collector_{environment_.loop, [this] { dropUnusedGroups(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker::share
