// CreateTopics: v2-7
// * Responds when the topics are committed and this broker leads its share of their partitions. validateOnly runs the
//   checks without creating anything
// * Checks settings against Kafka's full table, and logs a warning for any that has no effect yet
// Version notes:
// * v4: -1 partitions and -1 replicas stand for the broker's defaults (KIP-464)
// * v5: the response carries partitions, replicas and settings (KIP-525), if the client has DescribeConfigs
// * v6: a client beyond its controller_mutation_rate gets THROTTLING_QUOTA_EXCEEDED (KIP-599)
// * v7: the response also carries the topic id

#include "protocol/19_create_topics.h"

#include "handlers/forward.h"
#include "handlers/mutation_quota.h"

namespace klamm::broker::handlers {
namespace {

struct CreateTopics {
  using Request = protocol::CreateTopicsRequest;
  using Response = protocol::CreateTopicsResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const bool everywhere = holdsOnCluster(context, Operation::Create);
    auto reject = [context, everywhere, denied = DeniedTopics()](const auto& topic, auto& results) mutable {
      if (everywhere || checkTopicAccess(context, Operation::Create, topic.name)) return false;
      denied.add(topic.name, "Authorization failed.", results);
      return true;
    };
    const auto submit = [context](Request accepted, controller::Done<Response> done) {
      mutateTopics<&controller::ControllerClient::createTopics>(context, std::move(accepted), /*strictSinceVersion=*/6,
                                                                std::move(done));
    };
    auto respond = [context, reply = std::move(reply)](Response response) mutable {
      for (auto& topic : response.topics) hideSettings(context, topic);
      reply(std::move(response));
    };
    submitAccepted(context, std::move(request), &Request::topics, std::move(reject), submit, std::move(respond));
  }

  static void hideSettings(const Context& context, Response::CreatableTopicResult& topic) {
    if (topic.errorCode != ErrorCode::None ||
        context.request.holds(Operation::DescribeConfigs, ResourceType::Topic, topic.name))
      return;
    topic.topicConfigErrorCode = ErrorCode::TopicAuthorizationFailed;
    topic.numPartitions = -1;
    topic.replicationFactor = -1;
    topic.configs.emplace();
  }
};

}  // namespace

void createTopicsFor(BrokerContext& broker, server::RequestContext client, protocol::CreateTopicsRequest request,
                     controller::Done<protocol::CreateTopicsResponse> done) {
  client.api = protocol::ApiKey::CreateTopics;
  client.apiVersion = protocol::apiInfo(client.api).stableVersions.last;
  forwardToController<CreateTopics>({broker, client}, std::move(request), std::move(done));
}

KLAMM_HANDLER(CreateTopics)

}  // namespace klamm::broker::handlers
