#pragma once
// Wraps a client's request for the controller, so that the controller knows the client (KIP-590).
//
//     request     | the client's frame, without its size | int16 0, DefaultPrincipalData | 4 or 16 address bytes |
//     response    | the response frame, without its size | error code |

#include "base/result.h"
#include "protocol/58_envelope.h"
#include "protocol/codec.h"
#include "server/request_context.h"

namespace klamm::broker::server {

/// Returns whether brokers may pass requests of this API to the controller.
[[nodiscard]] constexpr bool isForwardable(protocol::ApiKey api) noexcept {
  using protocol::ApiKey;
  for (const ApiKey forwardable :
       {ApiKey::CreateTopics, ApiKey::DeleteTopics, ApiKey::CreateAcls, ApiKey::DeleteAcls, ApiKey::AlterConfigs,
        ApiKey::CreatePartitions, ApiKey::ElectLeaders, ApiKey::IncrementalAlterConfigs,
        ApiKey::AlterPartitionReassignments, ApiKey::ListPartitionReassignments, ApiKey::AlterClientQuotas,
        ApiKey::AlterUserScramCredentials, ApiKey::DescribeQuorum, ApiKey::UpdateFeatures, ApiKey::UnregisterBroker,
        ApiKey::AddRaftVoter, ApiKey::RemoveRaftVoter, ApiKey::UnregisterController})
    if (forwardable == api) return true;
  return false;
}

/// The content of an envelope. Threading: value type.
struct InnerRequest {
  RequestContext context = {};
  Buffer body = {};
};

/// Encodes `body` with the header, the principal and the address of `client`.
[[nodiscard]] Result<protocol::EnvelopeRequest> wrapRequest(const RequestContext& client, protocol::ConstMessage body);
/// Takes the listener and the authorizer from `sender`. Fails with the error code for the Envelope response.
[[nodiscard]] Result<InnerRequest> unwrapRequest(const RequestContext& sender,
                                                 const protocol::EnvelopeRequest& envelope);
[[nodiscard]] Result<protocol::EnvelopeResponse> wrapResponse(const RequestContext& client,
                                                              protocol::ConstMessage body);
/// Decodes the response into `body`. Fails with the envelope's error code, if it has one.
[[nodiscard]] Status unwrapResponse(const RequestContext& client, const protocol::EnvelopeResponse& envelope,
                                    protocol::MutableMessage body);

}  // namespace klamm::broker::server
