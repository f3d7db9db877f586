// Metadata: v0-13
// * Returns the brokers and the requested topics with their partitions and leaders. Null, or an empty list in v0,
//   requests all topics
// * Creates a missing topic if both client and broker allow it, and waits for it. Kafka instead returns
//   UNKNOWN_TOPIC_OR_PARTITION and lets the client retry
// * A topic that is named twice is listed once
// * controllerId is this broker. Kafka also returns an arbitrary live broker
// Version notes:
// * v4: allowAutoTopicCreation; before, it was always allowed
// * v8-10: authorised operations of the cluster (v8+: of topics)
// * v12: topics can be requested by id (v10 and v11 carry ids only in responses)

#include "protocol/03_metadata.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "controller/topics_control.h"
#include "handlers/cluster_view.h"
#include "handlers/older_errors.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

/// The first version that allows lookups by topic ID. v10 and v11 have the field, but Kafka rejects such lookups.
constexpr std::int16_t kTopicsById = 12;

/// Processes a request one topic at a time: first creates the missing topics, then describes all of them.
class Call {
 public:
  using Request = protocol::MetadataRequest;
  using Response = protocol::MetadataResponse;
  using Requested = Request::MetadataRequestTopic;
  using Topic = Response::MetadataResponseTopic;

  Call(const Context& context, Request request, Reply<Response> reply)
      : context_(context),
        request_(std::move(request)),
        reply_(std::move(reply)),
        maxMissing_(controller::kMaxPartitionsPerRequest /
                    std::max<std::int64_t>(1, context.broker.config.number("num.partitions"))) {}

  static void run(const std::shared_ptr<Call>& call) {
    if (!call->mayCreate()) return describeAll(call);
    call->context_.broker.slices.run([call] {
      if (call->next_ < call->request_.topics->size()) call->findMissing((*call->request_.topics)[call->next_++]);
      if (call->next_ < call->request_.topics->size()) return true;
      if (call->missing_.empty())
        describeAll(call);
      else
        call->context_.broker.topicCreator.create(call->missing_, [call] { describeAll(call); });
      return false;
    });
  }

 private:
  /// Number of partitions to describe per step.
  static constexpr std::size_t kPartitionsPerStep = 200;

  static void describeAll(const std::shared_ptr<Call>& call) {
    call->image_ = call->context_.broker.image;
    call->next_ = 0;
    call->describeCluster();
    call->context_.broker.slices.run([call] {
      if (call->describeNext()) return true;
      call->reply_(std::move(call->response_));
      return false;
    });
  }

  [[nodiscard]] bool wantsAll() const {
    const bool emptyMeansAll = !protocol::versions::metadata_request::kTopicsNullable.contains(context_.version());
    return !request_.topics || (emptyMeansAll && request_.topics->empty());
  }

  [[nodiscard]] bool mayCreate() const {
    const bool isAllowed =
        !protocol::versions::metadata_request::kAllowAutoTopicCreation.contains(context_.version()) ||
        request_.allowAutoTopicCreation;
    return isAllowed && !wantsAll() && context_.broker.config.flag("auto.create.topics.enable");
  }

  void findMissing(const Requested& requested) {
    if (static_cast<std::int64_t>(missing_.size()) >= maxMissing_) return;
    if (!requested.name || !requested.topicId.isZero() || context_.broker.image->topic(*requested.name) != nullptr)
      return;
    const server::RequestContext& requester = context_.request;
    const bool allowed = requester.allows(server::Operation::Create, server::ResourceType::Cluster, kClusterName) ||
                         requester.allows(server::Operation::Create, server::ResourceType::Topic, *requested.name);
    if (allowed && mayDescribe(*requested.name) &&
        context_.broker.topicCreator.check(*requested.name) == ErrorCode::None)
      missing_.push_back(*requested.name);
  }

  [[nodiscard]] bool mayDescribe(std::string_view topic) const {
    return context_.request.allows(server::Operation::Describe, server::ResourceType::Topic, topic);
  }

  void describeCluster() {
    for (const std::int32_t id : image_->liveBrokers()) {
      const auto endpoint = endpointOf(context_.broker, id, context_.request);
      if (!endpoint) continue;
      Response::MetadataResponseBroker broker;
      broker.nodeId = id;
      broker.host = endpoint->host;
      broker.port = endpoint->port;
      broker.rack = image_->broker(id)->rack;
      response_.brokers.push_back(std::move(broker));
    }
    response_.clusterId = context_.broker.clusterId;
    response_.controllerId = context_.broker.nodeId;
    if (request_.includeClusterAuthorizedOperations) {
      response_.clusterAuthorizedOperations =
          authorizedOperations(context_.request, server::ResourceType::Cluster, kClusterName);
    }
  }

  /// Describes more partitions of the current topic, or starts the next topic. Returns false when done.
  bool describeNext() {
    if (described_ != nullptr) {
      addPartitions();
    } else if (wantsAll()) {
      if (next_ < image_->topics().size()) {
        const image::TopicImage& topic = *image_->topics()[next_++];
        if (mayDescribe(topic.name)) describe(topic);
      }
    } else if (next_ < request_.topics->size()) {
      find((*request_.topics)[next_++]);
    }
    const std::size_t count = wantsAll() ? image_->topics().size() : request_.topics->size();
    return described_ != nullptr || next_ < count;
  }

  void reject(const Requested& requested, ErrorCode error) {
    Topic& rejected = response_.topics.emplace_back();
    rejected.errorCode = error;
    rejected.name = requested.name;
    rejected.topicId = requested.topicId;
    rejected.isInternal = requested.name && image::isInternalTopic(*requested.name);
  }

  void find(const Requested& requested) {
    const bool byId = !requested.topicId.isZero();
    const std::string_view name = byId || !requested.name ? std::string_view() : std::string_view(*requested.name);
    if (!listed_.emplace(requested.topicId, name).second) return;
    if ((byId || !requested.name) && context_.version() < kTopicsById)
      return reject(requested, ErrorCode::InvalidRequest);
    const image::TopicImage* topic = byId ? image_->topic(requested.topicId) : image_->topic(name);
    if (byId) {
      if (topic != nullptr && mayDescribe(topic->name)) return describe(*topic);
      return reject(requested, ErrorCode::UnknownTopicId);
    }
    if (!requested.name) return reject(requested, ErrorCode::InvalidTopicException);
    if (!mayDescribe(*requested.name)) return reject(requested, ErrorCode::TopicAuthorizationFailed);
    if (topic != nullptr) return describe(*topic);
    const ErrorCode bad = context_.broker.topicCreator.check(*requested.name);
    reject(requested, bad == ErrorCode::InvalidTopicException ? bad : ErrorCode::UnknownTopicOrPartition);
  }

  void describe(const image::TopicImage& image) {
    Topic& topic = response_.topics.emplace_back();
    topic.name = image.name;
    topic.topicId = image.id;
    topic.isInternal = image::isInternalTopic(image.name);
    if (request_.includeTopicAuthorizedOperations) {
      topic.topicAuthorizedOperations = authorizedOperations(context_.request, server::ResourceType::Topic, image.name);
    }
    topic.partitions.reserve(image.partitions.size());
    described_ = &image;
    addPartitions();
  }

  void addPartitions() {
    auto& partitions = response_.topics.back().partitions;
    const std::size_t end = std::min(described_->partitions.size(), partitions.size() + kPartitionsPerStep);
    for (std::size_t index = partitions.size(); index < end; ++index) {
      const image::PartitionImage& known = described_->partitions[index];
      Response::MetadataResponsePartition& partition = partitions.emplace_back();
      partition.errorCode = known.leader < 0 ? ErrorCode::LeaderNotAvailable : ErrorCode::None;
      partition.partitionIndex = static_cast<std::int32_t>(index);
      partition.leaderId = known.leader;
      if (image_->broker(known.leader) != nullptr && !endpointOf(context_.broker, known.leader, context_.request)) {
        partition.errorCode = errorForVersion(Request::kApiKey, context_.version(), ErrorCode::ListenerNotFound);
        partition.leaderId = -1;
      }
      partition.leaderEpoch = known.leaderEpoch;
      partition.replicaNodes = known.replicas;
      partition.isrNodes = known.isr;
      partition.offlineReplicas = offlineReplicas(*image_, known);
    }
    if (end == described_->partitions.size()) described_ = nullptr;
  }

  Context context_;
  Request request_;
  Reply<Response> reply_;
  std::shared_ptr<const image::ClusterImage> image_;
  std::int64_t maxMissing_;  ///< maximum topics to auto-create, derived from the partition limit of CreateTopics
  std::vector<std::string> missing_;
  std::set<std::pair<Uuid, std::string_view>> listed_;  ///< by id, or by name with an id of zero
  std::size_t next_ = 0;
  const image::TopicImage* described_ = nullptr;  ///< the current topic, while it has partitions left to add
  Response response_;
};

struct Metadata {
  using Request = protocol::MetadataRequest;

  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    Call::run(std::make_shared<Call>(context, std::move(request), std::move(reply)));
  }
};

}  // namespace

KLAMM_HANDLER(Metadata)

}  // namespace klamm::broker::handlers
