// CreatePartitions: v0-3
// * Adds partitions to topics. The count never decreases
// Version notes:
// * v3: a client beyond its controller_mutation_rate gets THROTTLING_QUOTA_EXCEEDED (KIP-599)

#include "protocol/37_create_partitions.h"

#include "handlers/forward.h"
#include "handlers/mutation_quota.h"

namespace klamm::broker::handlers {
namespace {

struct CreatePartitions {
  using Request = protocol::CreatePartitionsRequest;
  using Response = protocol::CreatePartitionsResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    auto rejected = takeRejected(
        request.topics, [&](const auto& topic) { return checkTopicAccess(context, Operation::Alter, topic.name); },
        [](const auto& topic, const Error& error) {
          Response::CreatePartitionsTopicResult result;
          result.name = topic.name;
          result.errorCode = error.code();
          return result;
        });
    mutateTopics<&controller::ControllerClient::createPartitions>(
        context, std::move(request), 3,
        [reply = std::move(reply), rejected = std::move(rejected)](Response response) mutable {
          append(response.results, std::move(rejected));
          reply(std::move(response));
        });
  }
};

}  // namespace

KLAMM_HANDLER(CreatePartitions)

}  // namespace klamm::broker::handlers
