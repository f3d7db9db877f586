#pragma once
// The framing of requests and responses.
//
//     request     | int32 size | api key int16 | version int16 | correlation id int32 | client id | tags (v2) | body |
//     response    | int32 size | correlation id int32 | tags (v1) | body |
//
// In this file, "frame" means the bytes after the size.

#include <cstdint>
#include <optional>
#include <string>

#include "base/buffer_chain.h"
#include "base/result.h"
#include "protocol/api_table.h"
#include "protocol/codec.h"
#include "protocol/headers.h"

namespace klamm::protocol {

/// A request with a parsed header. Its version may be unsupported; check api->versions.
struct RequestFrame {
  RequestHeader header = {};
  const ApiInfo* api = nullptr;  ///< Null for a key that Kafka lacks. Of those, only kPrivateApiKey gets a body.
  Buffer body = {};
  [[nodiscard]] std::int16_t version() const noexcept { return header.requestApiVersion; }
  [[nodiscard]] bool isPrivate() const noexcept { return ApiKey{header.requestApiKey} == kPrivateApiKey; }
};

struct ResponseFrame {
  std::int32_t correlationId = 0;
  Buffer body = {};
};

/// Reads the header of a frame that a client sent.
[[nodiscard]] Result<RequestFrame> parseRequest(const Buffer& frame);
/// Reads the header of a frame that answers a request of this API and version.
[[nodiscard]] Result<ResponseFrame> parseResponse(const Buffer& frame, ApiKey api, std::int16_t version);
/// Reads a response's correlation id without knowing its request.
[[nodiscard]] Result<std::int32_t> correlationIdOf(BytesView frame);

/// Encodes the size prefix, header and body.
[[nodiscard]] Result<BufferChain> encodeRequestFrame(ApiKey api, ConstMessage body, std::int16_t version,
                                                     std::int32_t correlationId,
                                                     const std::optional<std::string>& clientId);
[[nodiscard]] Result<BufferChain> encodeResponseFrame(ApiKey api, ConstMessage body, std::int16_t version,
                                                      std::int32_t correlationId);

template <class M>
[[nodiscard]] Result<BufferChain> encodeRequest(const M& request, std::int16_t version, std::int32_t correlationId,
                                                const std::optional<std::string>& clientId) {
  return encodeRequestFrame(M::kApiKey, asMessage(request), version, correlationId, clientId);
}
template <class M>
[[nodiscard]] Result<BufferChain> encodeResponse(const M& response, std::int16_t version, std::int32_t correlationId) {
  return encodeResponseFrame(M::kApiKey, asMessage(response), version, correlationId);
}

}  // namespace klamm::protocol
