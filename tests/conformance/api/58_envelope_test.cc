// Envelope, key 58.

#include "protocol/58_envelope.h"

#include "conformance/api/controller.h"
#include "protocol/18_api_versions.h"
#include "protocol/20_delete_topics.h"
#include "protocol/records/default_principal_data.h"
#include "protocol/stored_record.h"

namespace klamm::conformance {
namespace {

class Envelope : public Controller {
 protected:
  template <class Request>
  static protocol::EnvelopeRequest wrap(const Request& request, std::int16_t version) {
    return {.requestData = protocol::encodeRequest(request, version, 42, "inner").value().buffer().slice(4),
            .requestPrincipal =
                protocol::encodeVersioned(protocol::DefaultPrincipalData{"User", "alice"}, /*version=*/0).value(),
            .clientHostAddress = Buffer::copyOf(std::string_view("\x7f\x01\x01\x01"))};
  }

  const protocol::DeleteTopicsRequest deletion_{.topicNames = {uniqueName("missing")}, .timeoutMs = 5000};
};

TEST_F(Envelope, HoldsTheResponseInTheInnerVersionAndWithItsHeader) {
  for (const std::int16_t version : {std::int16_t{1}, std::int16_t{5}}) {
    const auto envelope = client_.call(wrap(deletion_, version), /*version=*/0);
    ASSERT_EQ(envelope.errorCode, ErrorCode::None);
    const auto frame = protocol::parseResponse(envelope.responseData.value(), deletion_.kApiKey, version).value();
    EXPECT_EQ(frame.correlationId, 42);
    const auto response = protocol::decode<protocol::DeleteTopicsResponse>(frame.body, version).value();
    EXPECT_EQ(response.responses.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
  }
}

TEST_F(Envelope, RejectsInvalidContentAndKeepsTheConnection) {
  EXPECT_EQ(client_.call(wrap(protocol::ApiVersionsRequest(), /*version=*/0), /*version=*/0).errorCode,
            ErrorCode::InvalidRequest);
  auto request = wrap(deletion_, /*version=*/5);
  request.requestData = request.requestData.slice(0, request.requestData.size() - 3);
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::UnsupportedVersion);
  request.clientHostAddress = Buffer::copyOf(std::string_view("12345"));
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::InvalidRequest);
  request.requestPrincipal = Buffer::copyOf(std::string_view("?"));
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::PrincipalDeserializationFailure);
}

}  // namespace
}  // namespace klamm::conformance
