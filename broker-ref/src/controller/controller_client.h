#pragma once
// All metadata changes are requests to the active controller, either in this process or over the network.

#include <cstdint>
#include <span>
#include <vector>

#include "base/inline_function.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/30_create_acls.h"
#include "protocol/31_delete_acls.h"
#include "protocol/33_alter_configs.h"
#include "protocol/37_create_partitions.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/49_alter_client_quotas.h"
#include "protocol/51_alter_user_scram_credentials.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/56_alter_partition.h"
#include "protocol/57_update_features.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/67_allocate_producer_ids.h"
#include "protocol/70_controller_registration.h"
#include "protocol/73_assign_replicas_to_dirs.h"
#include "protocol/80_add_raft_voter.h"
#include "protocol/81_remove_raft_voter.h"
#include "protocol/82_update_raft_voter.h"
#include "protocol/94_unregister_controller.h"

namespace klamm::broker::controller {

template <class Response>
using Done = InlineFunction<void(Response), 96>;

/// Returns the timeout of a request in milliseconds, or a default if it has none.
template <class Request>
[[nodiscard]] std::int32_t timeoutOf(const Request& request) {
  if constexpr (requires { request.timeoutMs; })
    return request.timeoutMs;
  else
    return 30'000;
}

// These return the parts of a response that carry error codes.
inline auto& entriesOf(protocol::CreateAclsResponse& response) { return response.results; }
inline auto& entriesOf(protocol::DeleteAclsResponse& response) { return response.filterResults; }
inline auto& entriesOf(protocol::CreateTopicsResponse& response) { return response.topics; }
inline auto& entriesOf(protocol::DeleteTopicsResponse& response) { return response.responses; }
inline auto& entriesOf(protocol::CreatePartitionsResponse& response) { return response.results; }
inline auto& entriesOf(protocol::AlterClientQuotasResponse& response) { return response.entries; }
inline auto& entriesOf(protocol::AlterConfigsResponse& response) { return response.responses; }
inline auto& entriesOf(protocol::IncrementalAlterConfigsResponse& response) { return response.responses; }
inline auto& entriesOf(protocol::AlterUserScramCredentialsResponse& response) { return response.results; }
template <class Response>
  requires requires(Response response) { response.errorCode; }
std::span<Response> entriesOf(Response& response) {
  return {&response, 1};
}

/// The leader's view of the metadata quorum. Threading: value type.
struct QuorumDescription {
  struct Replica {
    std::int32_t id = -1;
    Uuid directory = {};
    std::int64_t logEndOffset = -1;
    std::int64_t lastFetch = -1;     ///< milliseconds since 1970; the current time for the leader
    std::int64_t lastCaughtUp = -1;  ///< same convention as lastFetch
  };
  ErrorCode error = ErrorCode::None;  ///< NotLeaderOrFollower if the leader is unknown or unreachable
  std::int32_t leaderId = -1;
  std::int32_t epoch = 0;
  std::int64_t highWatermark = 0;
  std::vector<Replica> voters = {};
  std::vector<Replica> observers = {};
  std::vector<protocol::DescribeQuorumResponse::Node> nodes = {};  ///< where the voters listen
};

/// A call succeeds once its records are committed and replayed on this broker, so a handler sees the change in the
/// image after `done`. A request that does not commit within its timeout fails with RequestTimedOut, but may still take
/// effect.
///
/// Threading: the loop. `done` also runs there, possibly before the call returns.
class ControllerClient {
 public:
  virtual ~ControllerClient() = default;
#define KLAMM_CHANGE(method, Api, Change) \
  virtual void method(protocol::Api##Request request, Done<protocol::Api##Response> done) = 0;
#include "controller/changes.def"
  virtual void describeQuorum(Done<QuorumDescription> done) = 0;
};

}  // namespace klamm::broker::controller
