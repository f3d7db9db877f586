#include "protocol/frame.h"

#include <algorithm>

#include "base/bytes.h"

namespace klamm::protocol {
namespace {

/// The API key and version determine the format of the rest of the header.
constexpr std::size_t kKeyAndVersion = 4;
/// Maximum header size, large enough for a 32767-byte client id. Headers are parsed before any time budget applies, and
/// their tags could otherwise fill a frame of any size.
constexpr std::size_t kMaxHeaderBytes = std::size_t{64} * 1024;

}  // namespace

Result<RequestFrame> parseRequest(const Buffer& frame) {
  if (frame.size() < kKeyAndVersion) {
    return fail(ErrorCode::InvalidRequest, "a request of " + std::to_string(frame.size()) + " bytes has no header");
  }
  RequestFrame request;
  request.api = findApi(loadBigEndian<std::int16_t>(frame.data()));
  const auto version = loadBigEndian<std::int16_t>(frame.data() + sizeof(std::int16_t));
  // An unknown API has no known header version. v1 has enough for a response or a log line.
  const std::int16_t headerVersion =
      request.api != nullptr ? request.api->requestHeaderVersion(version) : std::int16_t{1};
  auto header = decodePrefix<RequestHeader>(frame.slice(0, std::min(frame.size(), kMaxHeaderBytes)), headerVersion);
  if (!header) return fail(ErrorCode::InvalidRequest, header.error().context());
  request.header = std::move(header->message);
  if (request.api != nullptr || request.isPrivate()) request.body = frame.slice(header->bytesRead);
  return request;
}

Result<ResponseFrame> parseResponse(const Buffer& frame, ApiKey api, std::int16_t version) {
  KLAMM_TRY_ASSIGN(const auto header, decodePrefix<ResponseHeader>(frame, apiInfo(api).responseHeaderVersion(version)));
  return ResponseFrame{header.message.correlationId, frame.slice(header.bytesRead)};
}

Result<std::int32_t> correlationIdOf(BytesView frame) {
  if (frame.size() < sizeof(std::int32_t)) {
    return fail(ErrorCode::MalformedResponse, "a response of " + std::to_string(frame.size()) + " bytes has no header");
  }
  return loadBigEndian<std::int32_t>(frame.data());
}

Result<BufferChain> encodeRequestFrame(ApiKey api, ConstMessage body, std::int16_t version, std::int32_t correlationId,
                                       const std::optional<std::string>& clientId) {
  const RequestHeader header{.requestApiKey = static_cast<std::int16_t>(api),
                             .requestApiVersion = version,
                             .correlationId = correlationId,
                             .clientId = clientId};
  const Encodable parts[] = {{asMessage(header), apiInfo(api).requestHeaderVersion(version)}, {body, version}};
  return encodeAll(parts, {.sizePrefix = true});
}

Result<BufferChain> encodeResponseFrame(ApiKey api, ConstMessage body, std::int16_t version,
                                        std::int32_t correlationId) {
  const ResponseHeader header{.correlationId = correlationId};
  const Encodable parts[] = {{asMessage(header), apiInfo(api).responseHeaderVersion(version)}, {body, version}};
  return encodeAll(parts, {.sizePrefix = true});
}

}  // namespace klamm::protocol
