// Metadata: v0-13
// * Returns the brokers and the requested topics with their partitions and leaders. Null, or an empty list in v0,
//   requests all topics
// * Creates a missing topic if both client and broker allow it, and waits for it for up to a second. Then it returns
//   UNKNOWN_TOPIC_OR_PARTITION and lets the client retry, as Kafka does at once
// * Waits for up to 300 ms if a leader in the response seems to have just died; see FailoverWait
// * Without shortcuts, it waits for neither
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
#include "handlers/failover_wait.h"
#include "handlers/older_errors.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

/// The first version that allows lookups by topic ID. v10 and v11 have the field, but Kafka rejects such lookups.
constexpr std::int16_t kTopicsById = 12;

struct Metadata {
  using Request = protocol::MetadataRequest;
  using Response = protocol::MetadataResponse;
  using Requested = Request::MetadataRequestTopic;
  using Topic = Response::MetadataResponseTopic;

  static constexpr std::size_t kPartitionsPerStep = 200;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const bool creates = mayCreate(context, request);
    if (creates) return createMissing(context, std::move(request), std::move(reply));
    return describe(context, std::move(request), std::move(reply));
  }

  static Steps createMissing(Context context, Request request, Reply<Response> reply) {
    BrokerContext& broker = context.broker;
    const std::int64_t limit =
        controller::kMaxPartitionsPerRequest / std::max<std::int64_t>(1, broker.config.number("num.partitions"));
    std::vector<std::string> missing;
    for (const Requested& requested : *request.topics) {
      if (std::ssize(missing) >= limit) break;
      if (isCreatable(context, requested)) missing.push_back(*requested.name);
      co_yield {};
    }
    Steps rest = describe(context, std::move(request), std::move(reply));
    broker.topicCreator.create(missing, resumer(broker, std::move(rest)), &context.request);
  }

  [[nodiscard]] static InlineFunction<void(), 64> resumer(BrokerContext& broker, Steps rest) {
    return [&broker, steps = std::move(rest)]() mutable { broker.slicer.run(std::move(steps)); };
  }

  static Steps describe(Context context, Request request, Reply<Response> reply, bool mayWait = true) {
    const auto image = context.broker.image;
    FailoverWait* failovers = mayWait ? context.broker.failovers : nullptr;
    Response response = describeCluster(context, request);
    const bool isAll = wantsAll(context, request);
    std::set<std::pair<Uuid, std::string_view>> listed;
    for (std::size_t i = 0; i < (isAll ? image->topics().size() : request.topics->size()); ++i) {
      co_yield {};
      const image::TopicImage* topic = nullptr;
      if (isAll) {
        if (context.request.holds(Operation::Describe, ResourceType::Topic, image->topics()[i]->name))
          topic = image->topics()[i].get();
      } else {
        const Requested& requested = (*request.topics)[i];
        const bool isNew = listed.insert(keyOf(requested)).second;
        if (!isNew) continue;
        const auto found = find(context, *image, requested, mayCreate(context, request));
        if (found)
          topic = *found;
        else
          response.topics.push_back(reject(context, request, requested, found.error().code()));
      }
      if (topic == nullptr) continue;
      Topic& out = response.topics.emplace_back(describeTopic(context, request, *topic));
      for (std::size_t index = 0; index < topic->partitions.size(); ++index) {
        if (const std::int32_t leader = topic->partitions[index].leader; failovers && failovers->suspects(leader)) {
          Steps again = describe(context, std::move(request), std::move(reply), /*mayWait=*/false);
          failovers->await(leader, resumer(context.broker, std::move(again)));
          co_return;
        }
        describePartition(context, *image, *topic, index, out.partitions.emplace_back());
        if ((index + 1) % kPartitionsPerStep == 0) co_yield {};
      }
    }
    reply(std::move(response));
  }

  [[nodiscard]] static bool wantsAll(const Context& context, const Request& request) {
    const bool emptyMeansAll = !protocol::versions::metadata_request::kTopicsNullable.contains(context.version());
    return !request.topics || (emptyMeansAll && request.topics->empty());
  }

  [[nodiscard]] static bool mayCreate(const Context& context, const Request& request) {
    const bool isAllowed = !protocol::versions::metadata_request::kAllowAutoTopicCreation.contains(context.version()) ||
                           request.allowAutoTopicCreation;
    return isAllowed && !wantsAll(context, request) && context.broker.config.flag("auto.create.topics.enable");
  }

  [[nodiscard]] static bool mayDescribe(const Context& context, std::string_view topic) {
    return context.request.allows(server::Operation::Describe, server::ResourceType::Topic, topic);
  }

  [[nodiscard]] static bool isCreatable(const Context& context, const Requested& requested) {
    if (!requested.name || !requested.topicId.isZero()) return false;
    const std::string& name = *requested.name;
    if (context.broker.image->topic(name) != nullptr) return false;
    const bool isAllowed = context.request.holds(Operation::Describe, ResourceType::Topic, name) &&
                           (holdsOnCluster(context, Operation::Create) ||
                            context.request.holds(Operation::Create, ResourceType::Topic, name));
    return isAllowed && context.broker.topicCreator.check(name) == ErrorCode::None;
  }

  /// Identifies a requested topic by its id, or by its name if the id is zero.
  [[nodiscard]] static std::pair<Uuid, std::string_view> keyOf(const Requested& requested) {
    const bool byName = requested.topicId.isZero() && requested.name;
    return {requested.topicId, byName ? std::string_view(*requested.name) : std::string_view()};
  }

  [[nodiscard]] static Result<const image::TopicImage*> find(const Context& context, const image::ClusterImage& image,
                                                             const Requested& requested, bool creates) {
    const bool byId = !requested.topicId.isZero();
    if ((byId || !requested.name) && context.version() < kTopicsById) return fail(ErrorCode::InvalidRequest);
    if (byId) {
      const image::TopicImage* topic = image.topic(requested.topicId);
      if (topic == nullptr) return fail(ErrorCode::UnknownTopicId);
      if (!mayDescribe(context, topic->name)) return fail(ErrorCode::TopicAuthorizationFailed);
      return topic;
    }
    if (!requested.name) return fail(ErrorCode::InvalidTopicException);
    if (!mayDescribe(context, *requested.name)) return fail(ErrorCode::TopicAuthorizationFailed);
    if (const image::TopicImage* topic = image.topic(*requested.name)) return topic;
    if (creates && !holdsOnCluster(context, Operation::Create) &&
        !context.request.allows(Operation::Create, ResourceType::Topic, *requested.name))
      return fail(ErrorCode::TopicAuthorizationFailed);
    const ErrorCode bad = context.broker.topicCreator.check(*requested.name);
    return fail(bad == ErrorCode::InvalidTopicException ? bad : ErrorCode::UnknownTopicOrPartition);
  }

  [[nodiscard]] static Topic reject(const Context& context, const Request& request, const Requested& requested,
                                    ErrorCode error) {
    Topic rejected;
    rejected.errorCode = error;
    rejected.name = context.version() < kTopicsById ? requested.name.value_or("") : requested.name;
    rejected.topicId = requested.topicId;
    if (!requested.name || error == ErrorCode::TopicAuthorizationFailed) return rejected;
    rejected.isInternal = image::isInternalTopic(*requested.name);
    if (request.includeTopicAuthorizedOperations && requested.topicId.isZero())
      rejected.topicAuthorizedOperations = authorizedOperations(context.request, ResourceType::Topic, *requested.name);
    return rejected;
  }

  [[nodiscard]] static Response describeCluster(const Context& context, const Request& request) {
    Response response;
    for (const std::int32_t id : context.broker.image->liveBrokers()) {
      const auto endpoint = endpointOf(context.broker, id, context.request);
      if (!endpoint) continue;
      Response::MetadataResponseBroker& broker = response.brokers.emplace_back();
      broker.nodeId = id;
      broker.host = endpoint->host;
      broker.port = endpoint->port;
      broker.rack = context.broker.image->broker(id)->rack;
    }
    response.clusterId = context.broker.clusterId;
    response.controllerId = context.broker.nodeId;
    if (request.includeClusterAuthorizedOperations) {
      response.clusterAuthorizedOperations =
          authorizedOperations(context.request, server::ResourceType::Cluster, kClusterName);
    }
    return response;
  }

  /// Returns the topic without its partitions.
  [[nodiscard]] static Topic describeTopic(const Context& context, const Request& request,
                                           const image::TopicImage& known) {
    Topic topic;
    topic.name = known.name;
    topic.topicId = known.id;
    topic.isInternal = image::isInternalTopic(known.name);
    if (request.includeTopicAuthorizedOperations)
      topic.topicAuthorizedOperations = authorizedOperations(context.request, server::ResourceType::Topic, known.name);
    topic.partitions.reserve(known.partitions.size());
    return topic;
  }

  static void describePartition(const Context& context, const image::ClusterImage& image,
                                const image::TopicImage& topic, std::size_t index,
                                Response::MetadataResponsePartition& out) {
    const image::PartitionImage& known = topic.partitions[index];
    out.errorCode = known.leader < 0 ? ErrorCode::LeaderNotAvailable : ErrorCode::None;
    out.partitionIndex = static_cast<std::int32_t>(index);
    out.leaderId = known.leader;
    if (image.broker(known.leader) != nullptr && !endpointOf(context.broker, known.leader, context.request)) {
      out.errorCode = errorForVersion(Request::kApiKey, context.version(), ErrorCode::ListenerNotFound);
      out.leaderId = -1;
    }
    out.leaderEpoch = known.leaderEpoch;
    out.replicaNodes = known.replicas;
    out.isrNodes = known.isr;
    out.offlineReplicas = offlineReplicas(image, known);
  }
};

}  // namespace

KLAMM_HANDLER(Metadata)

}  // namespace klamm::broker::handlers
