#pragma once
// Maintains a node's view of the metadata, and changes the metadata while the node leads the quorum.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "base/clock.h"
#include "base/inline_function.h"
#include "base/lifetime.h"
#include "controller/brokers_control.h"
#include "controller/control.h"
#include "controller/controller_client.h"
#include "controller/registration.h"
#include "image/image_builder.h"
#include "raft/raft_driver.h"
#include "work/slices.h"

namespace klamm::broker::controller {

/// Turns requests into metadata records, and committed records into images.
///
///     request --change--> records + response      one request after another, each in slices if it is large
///     records --MetadataLog::append--> replayed into the working image (what the next request sees), response parked
///     committed --> the image is published, the listener acts on it, and then the response is sent
///
/// A node that is not the leader builds images from committed records only, and rejects changes with NotController. A
/// deposed leader fails its uncommitted changes with the same error, although they may still commit.
///
/// Only replay changes metadata. Startup runs the same code over the whole log.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class QuorumController final : public ControllerClient {
 public:
  /// The listener must call `applied` after it has acted on the image. This releases the responses that depend on the
  /// image, and allows the next image to be published.
  using Published = std::function<void(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta,
                                       InlineFunction<void(), 64> applied)>;

  struct Options {
    std::int32_t nodeId = 0;
    const config::BrokerConfig* config = nullptr;
    const Clock* clock = nullptr;
    Random* random = nullptr;
    Log log = {};
    Slices* slices = nullptr;  ///< splits up large changes; if null, each change runs in one go
  };
  QuorumController(const Options& options, raft::MetadataLog& metadata, raft::RaftDriver& raft);
  ~QuorumController() override;

  /// Replays the log of a sole voter, and returns whether it names other brokers.
  [[nodiscard]] Result<bool> knowsOtherBrokers();
  /// Replays the log, becomes its leader, registers this broker and gives its partitions a new leader epoch. On return,
  /// these changes are durable and visible in the image.
  [[nodiscard]] Status start(BrokerRegistration broker);
  /// Joins a quorum of several voters, as a voter or an observer. Publishes images as it reads the log.
  [[nodiscard]] Status join();
  /// Called with each newly committed image, before the responses that depend on it are sent.
  void onPublished(Published listener) { published_ = std::move(listener); }
  /// Called when the metadata log cannot be written any more: the broker must stop.
  void onFailed(std::function<void(Error)> listener) { failed_ = std::move(listener); }
  [[nodiscard]] const std::shared_ptr<const image::ClusterImage>& image() const noexcept { return committedImage_; }
  /// Returns the end offset of the records in image().
  [[nodiscard]] std::int64_t imageEnd() const noexcept { return publishedEnd_; }
  /// Called when the quorum's leader or epoch changes.
  void onLeaderChanged(std::function<void()> listener) { leaderChanged_ = std::move(listener); }
  /// Sets the incarnation id of this process's broker. The active controller fences any other registration of its own
  /// node id.
  void setIncarnation(const Uuid& incarnation) noexcept { incarnation_ = incarnation; }
  /// Log directories that have failed since the start get no new partitions.
  void setOfflineDirectories(std::vector<Uuid> directories) { offlineDirectories_ = std::move(directories); }
  /// Returns the topics whose deletion has been replayed since startup.
  [[nodiscard]] const std::unordered_set<Uuid>& deletedTopics() const noexcept { return deletedTopics_; }
  /// Returns deletedTopics() and stops collecting them.
  [[nodiscard]] std::unordered_set<Uuid> takeDeletedTopics() noexcept {
    collectsDeleted_ = false;
    return std::exchange(deletedTopics_, {});
  }
  /// Returns the epoch of this broker's registration.
  [[nodiscard]] std::int64_t brokerEpoch() const noexcept { return brokerEpoch_; }

#define KLAMM_CHANGE(method, Api, Change) \
  void method(protocol::Api##Request request, Done<protocol::Api##Response> done) override;
#include "controller/changes.def"
  void describeQuorum(Done<QuorumDescription> done) override;
  void registerBroker(protocol::BrokerRegistrationRequest request, Done<protocol::BrokerRegistrationResponse> done);
  void heartbeat(protocol::BrokerHeartbeatRequest request, Done<protocol::BrokerHeartbeatResponse> done);
  /// Fences the broker with this epoch, if this node is the leader.
  void fence(std::int32_t broker, std::int64_t epoch, std::string_view why);
  /// Returns whether this node may change metadata.
  [[nodiscard]] bool isActive() const noexcept { return raft_.isActive(); }

  /// Fails overdue requests with RequestTimedOut. Call it again at nextDeadline().
  void expire(TimePoint now);
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const;
  /// Called when nextDeadline() may have changed.
  void onDeadlineChanged(std::function<void()> listener) { deadlineChanged_ = std::move(listener); }
  /// Stops answering requests.
  void close();

 private:
  /// A response that waits for its records to commit. Called once, with None or an error.
  using Parked = std::function<void(ErrorCode)>;
  struct Pending {
    std::int64_t lastOffset = -1;
    TimePoint deadline = {};
    std::shared_ptr<const image::ClusterImage> image = {};
    image::ImageDelta delta = {};
    Parked answer = {};
  };

  /// A request whose records are being built.
  struct Work {
    virtual ~Work() = default;
    virtual bool step() = 0;
  };
  template <class Change>
  struct ChangeWork;

  template <class Change, class Request, class Response>
  void submit(Request request, Done<Response> done);
  [[nodiscard]] ControlContext context() const;
  void scheduleElection();
  bool workOn();
  /// Appends records that have already been replayed into `builder`.
  [[nodiscard]] Result<Pending> append(const std::vector<Buffer>& records, image::ImageBuilder& builder);
  [[nodiscard]] Status write(const RecordList& records);
  [[nodiscard]] Status lead(const BrokerRegistration& broker);
  [[nodiscard]] Status write(const raft::VoterSet& voters);
  void listen(std::function<void()> leaderChanged);
  void leaderChanged();
  [[nodiscard]] Status activate();
  void resign();
  [[nodiscard]] Status buildUpTo(std::int64_t end);
  [[nodiscard]] Status replayInto(image::ImageBuilder& builder, const Buffer& value, std::int64_t offset);
  void renewSession(std::int32_t broker);
  void fenceSilentBrokers(TimePoint now);
  void committed(std::int64_t highWatermark);
  void failed(const Error& error);
  void publishNext();
  void applied();

  Options options_;
  raft::MetadataLog& metadata_;
  raft::RaftDriver& raft_;
  std::shared_ptr<const image::ClusterImage> working_;         ///< includes uncommitted records
  std::shared_ptr<const image::ClusterImage> committedImage_;  ///< committed records only
  std::deque<std::unique_ptr<Work>> work_;                     ///< the first is in progress
  std::deque<Pending> pending_;                                ///< sorted by offset
  Published published_;
  std::function<void(Error)> failed_;
  std::function<void()> deadlineChanged_;
  std::function<void()> leaderChanged_;
  std::unordered_set<Uuid> deletedTopics_;
  bool collectsDeleted_ = true;
  std::vector<Uuid> offlineDirectories_;
  Uuid incarnation_ = {};
  std::int64_t brokerEpoch_ = -1;
  std::int64_t committedEnd_ = -1;                   ///< offsets below it are committed
  std::int64_t publishedEnd_ = 0;                    ///< offsets below it are in committedImage_
  std::int64_t builtEnd_ = 0;                        ///< offsets below it are in working_
  std::int32_t leaderEpoch_ = -1;                    ///< the epoch in which this node leads, or -1
  std::map<std::int32_t, TimePoint> lastHeartbeat_;  ///< when this leader last heard from each broker
  std::optional<TimePoint> nextElection_;            ///< see PeriodicElection
  bool publishing_ = false;                          ///< the listener is applying pending_.front()
  bool draining_ = false;
  bool closed_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::controller
