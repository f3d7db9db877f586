// DeleteTopics: v1-6
// * Responds when the deletion is committed. The files are removed later
// * Without Describe, a client learns neither whether a name exists nor the name that belongs to an id
// Version notes:
// * v5: error messages
// * v5: a client beyond its controller_mutation_rate gets THROTTLING_QUOTA_EXCEEDED (KIP-599)
// * v6: topics by name or by id

#include "protocol/20_delete_topics.h"

#include "controller/quorum_controller.h"
#include "handlers/forward.h"
#include "handlers/mutation_quota.h"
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
    const bool everywhere = holdsOnCluster(context, Operation::Delete);
    const auto rejectDenied = [context, everywhere](const Topic& topic, auto& results) {
      const Status allowed = everywhere ? Status() : check(context, topic);
      if (!allowed) results.push_back(reject(context, topic, allowed.error()));
      return !allowed;
    };
    const auto submit = [context](Request accepted, controller::Done<Response> done) {
      mutateTopics<&controller::ControllerClient::deleteTopics>(context, std::move(accepted), /*strictSinceVersion=*/5,
                                                                std::move(done));
    };
    submitAccepted(context, std::move(request), &Request::topics, rejectDenied, submit, std::move(reply));
  }

 private:
  /// A new controller has not yet published all topics that its predecessor has created.
  static const image::ClusterImage& latestImage(const Context& context) {
    return *(context.broker.quorum != nullptr ? context.broker.quorum->images().working() : context.broker.image);
  }

  static Status check(const Context& context, const Topic& topic) {
    const bool byId = !topic.topicId.isZero();
    if (byId == topic.name.has_value()) return {};  // the controller rejects both or neither
    const image::ClusterImage& image = latestImage(context);
    if (byId) {
      const image::TopicImage* known = image.topic(topic.topicId);
      return known == nullptr ? fail(ErrorCode::UnknownTopicId)
                              : checkTopicAccess(context, Operation::Delete, known->name);
    }
    KLAMM_TRY(checkTopicAccess(context, Operation::Describe, *topic.name));
    if (image.topic(*topic.name) == nullptr) return fail(ErrorCode::UnknownTopicOrPartition);
    return checkTopicAccess(context, Operation::Delete, *topic.name);
  }

  static Response::DeletableTopicResult reject(const Context& context, const Topic& topic, const Error& error) {
    Response::DeletableTopicResult result;
    result.name = topic.name;
    result.topicId = topic.topicId;
    controller::setError(result, error);
    const image::TopicImage* known = latestImage(context).topic(topic.topicId);
    if (known != nullptr && context.request.holds(Operation::Describe, ResourceType::Topic, known->name))
      result.name = known->name;
    return result;
  }
};

}  // namespace

KLAMM_HANDLER(DeleteTopics)

}  // namespace klamm::broker::handlers
