#pragma once
// Watches which connections carry which partitions, from the clients' end of the links.

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/frame.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

/// A *lane* is an open connection that has carried Produce requests, or Fetch requests other than catch-ups. A client
/// must not have requests with one partition unanswered on two lanes to a broker. A fetch stops counting when the
/// position may have jumped, because the consumer will drop its response. One in a session also stops counting when its
/// response begins, because a preview may show that it has nothing new for the partition.
///
/// Threading: only the simulation's thread.
class LaneWatch final : public LinkObserver {
 public:
  /// Observes all links of the cluster, and must outlive its clients.
  explicit LaneWatch(Cluster& cluster);

  /// Call it just before a consumer seeks or pauses.
  void onJump(const std::string& client) { jumpedAt_[client] = world_.now(); }

  /// Describes the first partition that was on two lanes. Empty if there was none.
  [[nodiscard]] const std::string& overlap() const noexcept { return overlap_; }
  /// Returns the most lanes that one client has had to one broker, for Produce or for Fetch.
  [[nodiscard]] std::size_t mostLanes(protocol::ApiKey api) const;
  /// Returns the size of all Fetch responses that have arrived on lanes.
  [[nodiscard]] std::size_t fetchedBytes() const noexcept { return fetchedBytes_; }

  void onRequest(const Link& link, const std::shared_ptr<ServerEnd>& connection, const Buffer& frame) override;
  void onResponse(const ServerEnd& connection, const Buffer& frame, bool isComplete) override;

 private:
  using Partitions = std::set<std::pair<std::string, std::int32_t>>;  ///< by the topic's name or id
  struct Unanswered {
    Partitions partitions = {};
    bool mayBePreviewed = false;
    TimePoint sentAt = {};
  };
  struct Lane {
    std::shared_ptr<ServerEnd> connection = {};
    const Link* link = nullptr;
    std::string client = {};
    protocol::ApiKey api = {};
    FetchSession session = {};
    std::map<std::int32_t, Unanswered> requests = {};  ///< by correlation id
  };

  [[nodiscard]] static Partitions partitionsOf(const protocol::ProduceRequest& request);
  [[nodiscard]] static Partitions partitionsOf(const protocol::FetchRequest& request, FetchSession& session);
  [[nodiscard]] Lane& laneOf(const Link& link, const std::shared_ptr<ServerEnd>& connection,
                             const protocol::RequestFrame& request);
  void add(Lane& lane, const protocol::RequestFrame& request, Unanswered unanswered);
  void compare(const Lane& lane, const Partitions& partitions, Lane& other);

  World& world_;
  std::vector<Lane> lanes_;
  std::map<std::string, TimePoint> jumpedAt_;
  std::map<protocol::ApiKey, std::size_t> mostLanes_;
  std::size_t fetchedBytes_ = 0;
  std::string overlap_;
};

}  // namespace klamm::sim
