// CreateTopics: v2-7
// * Responds when the topics are committed and this broker leads its share of their partitions. validateOnly runs the
//   checks without creating anything
// * Checks settings against Kafka's full table, and logs a warning for any that has no effect yet
// Version notes:
// * v4: -1 partitions and -1 replicas stand for the broker's defaults (KIP-464)
// * v5: the response carries partitions, replicas and settings (KIP-525)
// * v7: the response also carries the topic id

#include "protocol/19_create_topics.h"

#include "handlers/forward.h"

namespace klamm::broker::handlers {
namespace {

struct CreateTopics {
  using Request = protocol::CreateTopicsRequest;
  using Response = protocol::CreateTopicsResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const bool everywhere =
        context.request.allows(server::Operation::Create, server::ResourceType::Cluster, kClusterName);
    auto rejected = takeRejected(
        request.topics,
        [&](const auto& topic) { return everywhere || mayAlterTopic(context, server::Operation::Create, topic.name); },
        [](const auto& topic) {
          Response::CreatableTopicResult result;
          result.name = topic.name;
          result.errorCode = ErrorCode::TopicAuthorizationFailed;
          result.errorMessage = "Authorization failed.";
          return result;
        });
    context.broker.controller.createTopics(
        std::move(request), [reply = std::move(reply), rejected = std::move(rejected)](Response response) mutable {
          append(response.topics, std::move(rejected));
          reply(std::move(response));
        });
  }
};

}  // namespace

KLAMM_HANDLER(CreateTopics)

}  // namespace klamm::broker::handlers
