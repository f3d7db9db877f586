// DeleteTopics: v1-6
// * Responds when the deletion is committed. The files are removed later
// Version notes:
// * v5: error messages
// * v6: topics by name or by id

#include "protocol/20_delete_topics.h"

#include "handlers/forward.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

struct DeleteTopics {
  using Request = protocol::DeleteTopicsRequest;
  using Response = protocol::DeleteTopicsResponse;
  using Topic = Request::DeleteTopicState;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    if (!protocol::versions::delete_topics_request::kTopics.contains(
            context.version())) {  // the controller handles only the new layout
      request.topics.reserve(request.topicNames.size());
      for (std::string& name : request.topicNames) request.topics.push_back({.name = std::move(name)});
      request.topicNames.clear();
    }
    auto rejected = takeRejected(request.topics, [&](const Topic& topic) { return mayDelete(context, topic); }, reject);
    context.broker.controller.deleteTopics(
        std::move(request), [reply = std::move(reply), rejected = std::move(rejected)](Response response) mutable {
          append(response.responses, std::move(rejected));
          reply(std::move(response));
        });
  }

 private:
  static bool mayDelete(const Context& context, const Topic& topic) {
    if (topic.name) return mayAlterTopic(context, server::Operation::Delete, *topic.name);
    const image::TopicImage* known = context.broker.image->topic(topic.topicId);
    return known == nullptr ||
           mayAlterTopic(context, server::Operation::Delete, known->name);  // The controller rejects an unknown id.
  }

  static Response::DeletableTopicResult reject(const Topic& topic) {
    Response::DeletableTopicResult result;
    result.name = topic.name;
    result.topicId = topic.topicId;
    result.errorCode = ErrorCode::TopicAuthorizationFailed;
    return result;
  }
};

}  // namespace

KLAMM_HANDLER(DeleteTopics)

}  // namespace klamm::broker::handlers
