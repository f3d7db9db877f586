// OffsetCommit: v2-10
// * Stores a group's offsets, from a member of the current generation or, if the group is empty, from a non-member
//   (generation -1)
// * Unknown partitions are rejected without involving the coordinator, and are listed first within their topic
// Version notes:
// * v2-4: the request has its own retention time
// * v6: leader epochs; v7: group instance id (KIP-345)
// * v9: GROUP_ID_NOT_FOUND instead of ILLEGAL_GENERATION if a member commits to a group that does not exist
// * v10: topics by id (UNKNOWN_TOPIC_ID)

#include "protocol/08_offset_commit.h"

#include "handlers/offset_commit_operation.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

struct OffsetCommit {
  using Request = protocol::OffsetCommitRequest;

  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    const CommitOptions options{
        .byId = protocol::versions::offset_commit_request::topics::kTopicId.contains(context.version()),
        .retentionMs = request.retentionTimeMs};
    context.broker.slicer.run(OffsetCommitOperation<Request>(context, std::move(request), options, std::move(reply)));
  }
};

}  // namespace

KLAMM_HANDLER(OffsetCommit)

}  // namespace klamm::broker::handlers
