#pragma once
// A scripted broker that responds like Apache Kafka 4.4, using its own metadata image.

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "sim/clients/fake_broker/broker_condition.h"
#include "sim/clients/fake_broker/fetch.h"
#include "sim/clients/fake_broker/image.h"
#include "sim/clients/fake_broker/produce.h"
#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Cluster;

/// Passes a connection's requests to their handlers one at a time, and injects faults into the responses.
/// Threading: only the simulation's thread.
class Broker final : public Server {
 public:
  Broker(Cluster& cluster, int id) : cluster_(cluster), id_(id) {}

  void attach(Link& link) noexcept { link_ = &link; }
  void learn(std::shared_ptr<const Image> image) {
    if (condition.missesUpdates) return;
    if (image_ == nullptr || image->version > image_->version) image_ = std::move(image);
  }
  /// Called when any broker learns of a controller decision.
  void onMetadataChanged();
  /// Called when the followers of a partition with this index have caught up.
  void onReplicated(std::int32_t index);
  void onFrame(const std::shared_ptr<ServerEnd>& from, Buffer frame) override;
  void onWritten(const Buffer& frame) override;

  // Lifecycle.
  void end();
  void begin() { running_ = true; }
  void freeze() { frozen_ = true; }
  void thaw();
  [[nodiscard]] bool isRunning() const noexcept { return running_; }
  [[nodiscard]] bool isFrozen() const noexcept { return frozen_; }
  [[nodiscard]] bool isHealthy() const noexcept { return running_ && !frozen_; }

  /// Returns true if one of the client's requests has arrived and has no response yet.
  [[nodiscard]] bool owesResponseTo(const std::string& client) const;

  [[nodiscard]] int id() const noexcept { return id_; }
  [[nodiscard]] Link& link() noexcept { return *link_; }
  BrokerCondition condition = {};
  [[nodiscard]] std::uint64_t requests() const noexcept { return requests_; }

  // For the request handlers.
  [[nodiscard]] Cluster& cluster() noexcept { return cluster_; }
  /// Returns this broker's metadata, which may be behind the controller's.
  [[nodiscard]] const Image& image() const noexcept { return *image_; }
  /// Sends the response, subject to the current `condition`.
  template <class M>
  void respond(const RequestPtr& request, M response) {
    if constexpr (requires { response.throttleTimeMs; }) response.throttleTimeMs = throttle(*request);
    request->respond(response);
  }

  /// Returns true with a probability of 1 / `times`, and never if `times` is 0.
  [[nodiscard]] bool onceIn(std::uint32_t times);
  /// Returns the API's denial, or a transient error that is valid for it if `condition` injects one, or None.
  [[nodiscard]] ErrorCode injectedError(protocol::ApiKey api);
  /// Returns NotCoordinator if this broker is not the coordinator, and otherwise injectedError().
  [[nodiscard]] ErrorCode coordinatorError(protocol::ApiKey api);

  struct LeaderLookup {
    ErrorCode error = ErrorCode::None;
    const Partition* partition = nullptr;
  };
  /// Returns the partition if this broker's image shows it as the leader in the client's epoch.
  [[nodiscard]] LeaderLookup lookUpLeader(const Topic* topic, std::int32_t index, std::int32_t epoch, bool byId) const;
  /// Checks the controller's image. A deposed leader cannot replicate, even before it learns of the change.
  [[nodiscard]] bool isDeposed(const Uuid& topic, std::int32_t index) const;

 private:
  /// The requests of one connection.
  struct Channel {
    std::shared_ptr<ServerEnd> end;
    std::string client = {};  ///< known from the first request on
    std::deque<Buffer> waiting = {};
    std::deque<Result<BufferChain>> responses = {};  ///< held while the broker is frozen
    bool isBusy = false;
    TimePoint mutedUntil = {};
  };
  using ChannelPtr = std::shared_ptr<Channel>;

  void readNext(const ChannelPtr& channel);
  void send(const ChannelPtr& channel, Result<BufferChain> frame);
  void sendNow(const ChannelPtr& channel, const BufferChain& frame);
  void dispatch(const RequestPtr& request);
  [[nodiscard]] std::int32_t throttle(const Request& request);

  Cluster& cluster_;
  const int id_;
  Link* link_ = nullptr;
  std::shared_ptr<const Image> image_;
  bool running_ = true;
  bool frozen_ = false;
  std::vector<ChannelPtr> channels_;
  FetchHandler fetchHandler_{*this, id_};
  ProduceHandler produceHandler_{*this};
  std::uint64_t requests_ = 0;
};

}  // namespace klamm::sim
