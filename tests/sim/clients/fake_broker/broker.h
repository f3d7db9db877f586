#pragma onceIn
// A scripted broker that responds like Apache Kafka 4.4, using its own metadata image.

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "sim/clients/fake_broker/broker_condition.h"
#include "sim/clients/fake_broker/fetch_sessions.h"
#include "sim/clients/fake_broker/image.h"
#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Cluster;

/// Handles a connection's requests one at a time. The API handlers are in produce.cc, fetch.cc, offsets.cc,
/// metadata.cc, group_requests.cc, topic_requests.cc, transactions.cc. Threading: only the simulation's thread.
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
  [[nodiscard]] bool isHealthy() const noexcept { return running_ && !frozen_; }

  /// Returns true if one of the client's requests has arrived and has no response yet.
  [[nodiscard]] bool owesResponseTo(const std::string& client) const;

  [[nodiscard]] int id() const noexcept { return id_; }
  [[nodiscard]] Link& link() noexcept { return *link_; }
  BrokerCondition condition = {};
  [[nodiscard]] std::uint64_t requests() const noexcept { return requests_; }

  /// Sends the response, subject to the current `condition`.
  template <class M>
  void respond(const RequestPtr& request, M response) {
    if constexpr (requires { response.throttleTimeMs; }) response.throttleTimeMs = throttle(*request);
    request->respond(response);
  }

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
  [[nodiscard]] bool onceIn(std::uint32_t in);
  /// Returns the API's denial, or a transient error that is valid for it if `condition` injects one, or None.
  [[nodiscard]] ErrorCode injectedError(protocol::ApiKey api);

  // metadata.cc
  void onApiVersions(const RequestPtr& request);
  void onMetadata(const RequestPtr& request);
  void onFindCoordinator(const RequestPtr& request);
  void onInitProducerId(const RequestPtr& request);

  // topic_requests.cc
  void onCreateTopics(const RequestPtr& request);
  void onDescribeConfigs(const RequestPtr& request);
  void onDeleteTopics(const RequestPtr& request);
  void onCreatePartitions(const RequestPtr& request);

  // transactions.cc
  void onTransactionRequest(const RequestPtr& request);

  // produce.cc
  struct PendingProduce;
  struct UnreplicatedBatch;
  void onProduce(const RequestPtr& request);
  void produceTo(const std::shared_ptr<PendingProduce>& pending, std::size_t topicAt, std::size_t partitionAt,
                 const Buffer& batch);
  void completeReplicated();
  void finish(PendingProduce& pending);

  // fetch.cc
  struct DelayedFetch;
  void onFetch(const RequestPtr& request);
  [[nodiscard]] bool tryFetch(DelayedFetch& wait, bool isLast);
  [[nodiscard]] protocol::FetchResponse::PartitionData readPartition(const FetchSession::Partition& of,
                                                                     const DelayedFetch& wait, std::size_t taken);
  void add(protocol::FetchResponse& response, const FetchSession::Partition& of,
           protocol::FetchResponse::PartitionData data, std::int16_t version) const;
  /// Retries waiting fetches. If `index` is set, retries only those that read that partition.
  void retryFetches(std::optional<std::int32_t> index = {});

  // offsets.cc
  void onListOffsets(const RequestPtr& request);
  void onDescribeProducers(const RequestPtr& request);
  void onLeaderEpoch(const RequestPtr& request);

  // group_requests.cc
  [[nodiscard]] ErrorCode coordinatorError(protocol::ApiKey api);
  void onGroupRequest(const RequestPtr& request);
  template <class Body, class Serve>
  void onMember(const RequestPtr& request, Serve serve);
  void onOffsetCommit(const RequestPtr& request);
  void onOffsetFetch(const RequestPtr& request);

  struct LeaderLookup {
    ErrorCode error = ErrorCode::None;
    const Partition* partition = nullptr;
  };
  /// Returns the partition if this broker's image shows it as the leader in the client's epoch.
  [[nodiscard]] LeaderLookup lookUpLeader(const Topic* topic, std::int32_t index, std::int32_t epoch, bool byId) const;
  /// Checks the controller's image. A deposed leader cannot replicate, even before it learns of the change.
  [[nodiscard]] bool isDeposed(const Uuid& topic, std::int32_t index) const;

  Cluster& cluster_;
  const int id_;
  Link* link_ = nullptr;
  std::shared_ptr<const Image> image_;
  bool running_ = true;
  bool frozen_ = false;
  std::vector<ChannelPtr> channels_;
  std::vector<std::shared_ptr<DelayedFetch>> fetches_;
  std::vector<std::shared_ptr<UnreplicatedBatch>> unreplicated_;
  FetchSessions sessions_{id_};
  std::uint64_t requests_ = 0;
};

}  // namespace klamm::sim
