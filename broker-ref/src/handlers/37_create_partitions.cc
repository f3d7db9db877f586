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
    auto reject = [context, denied = DeniedTopics()](const auto& topic, auto& results) mutable {
      if (checkTopicAccess(context, Operation::Alter, topic.name)) return false;
      denied.add(topic.name, std::nullopt, results);
      return true;
    };
    const auto submit = [context](Request accepted, controller::Done<Response> done) {
      mutateTopics<&controller::ControllerClient::createPartitions>(context, std::move(accepted),
                                                                    /*strictSinceVersion=*/3, std::move(done));
    };
    submitAccepted(context, std::move(request), &Request::topics, std::move(reject), submit, std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(CreatePartitions)

}  // namespace klamm::broker::handlers
