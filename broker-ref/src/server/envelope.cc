#include "server/envelope.h"

#include "base/encoding.h"
#include "protocol/frame.h"
#include "protocol/records/default_principal_data.h"
#include "protocol/stored_record.h"
#include "work/ip_address.h"

namespace klamm::broker::server {
namespace {

/// A frame has several parts if the message has large fields of bytes. It never has file ranges here.
[[nodiscard]] Buffer withoutSize(const BufferChain& frame) {
  if (frame.parts().size() == 1) return frame.buffer().slice(sizeof(std::int32_t));
  std::vector<std::byte> joined;
  for (const ChainPart& part : frame.parts()) {
    const BytesView bytes = std::get<Buffer>(part);
    joined.insert(joined.end(), bytes.begin(), bytes.end());
  }
  return Buffer::adopt(std::move(joined)).slice(sizeof(std::int32_t));
}

}  // namespace

Result<protocol::EnvelopeRequest> wrapRequest(const RequestContext& client, protocol::ConstMessage body) {
  KLAMM_TRY_ASSIGN(const BufferChain frame, protocol::encodeRequestFrame(client.api, body, client.apiVersion,
                                                                         client.correlationId, client.clientId));
  protocol::EnvelopeRequest envelope;
  envelope.requestData = withoutSize(frame);
  const protocol::DefaultPrincipalData principal{.type = client.principal.type, .name = client.principal.name};
  KLAMM_TRY_ASSIGN(envelope.requestPrincipal, protocol::encodeVersioned(principal, /*version=*/0));
  envelope.clientHostAddress = Buffer::copyOf(addressBytes(client.remote.host).value_or(std::string(4, '\0')));
  return envelope;
}

Result<InnerRequest> unwrapRequest(const RequestContext& sender, const protocol::EnvelopeRequest& envelope) {
  auto principal =
      protocol::decodeVersioned<protocol::DefaultPrincipalData>(envelope.requestPrincipal.value_or(Buffer()));
  if (!principal) return fail(ErrorCode::PrincipalDeserializationFailure);
  auto host = addressText(envelope.clientHostAddress.text());
  if (!host) return fail(ErrorCode::InvalidRequest);
  auto frame = protocol::parseRequest(envelope.requestData);
  if (!frame || frame->api == nullptr) return fail(ErrorCode::UnsupportedVersion);
  if (!isForwardable(frame->api->key)) return fail(ErrorCode::InvalidRequest);
  if (!frame->api->stableVersions.contains(frame->version())) return fail(ErrorCode::UnsupportedVersion);
  InnerRequest inner{.body = std::move(frame->body)};
  RequestContext& context = inner.context;
  context.principal = {std::move(principal->type), std::move(principal->name)};
  context.listener = sender.listener;
  context.remote.host = *std::move(host);
  context.local = sender.local;
  context.clientId = frame->header.clientId.value_or("");
  context.api = frame->api->key;
  context.apiVersion = frame->version();
  context.correlationId = frame->header.correlationId;
  context.received = sender.received;
  context.authorizer = sender.authorizer;
  return inner;
}

Result<protocol::EnvelopeResponse> wrapResponse(const RequestContext& client, protocol::ConstMessage body) {
  KLAMM_TRY_ASSIGN(const BufferChain frame,
                   protocol::encodeResponseFrame(client.api, body, client.apiVersion, client.correlationId));
  return protocol::EnvelopeResponse{.responseData = withoutSize(frame)};
}

Status unwrapResponse(const RequestContext& client, const protocol::EnvelopeResponse& envelope,
                      protocol::MutableMessage body) {
  if (envelope.errorCode != ErrorCode::None) return fail(envelope.errorCode);
  KLAMM_TRY_ASSIGN(const auto frame,
                   protocol::parseResponse(envelope.responseData.value_or(Buffer()), client.api, client.apiVersion));
  KLAMM_TRY(protocol::decodeInto(body, frame.body, client.apiVersion));
  return {};
}

}  // namespace klamm::broker::server
