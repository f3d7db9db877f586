#include "protocol/frame.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/bytes.h"
#include "protocol/12_heartbeat.h"
#include "protocol/18_api_versions.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/random_message.h"

namespace klamm::protocol::test {
namespace {

using ::testing::HasSubstr;

/// Checks and removes a frame's size.
Buffer unframed(const BufferChain& chain) {
  const Buffer all = joined(chain);
  EXPECT_EQ(loadBigEndian<std::int32_t>(all.data()), static_cast<std::int32_t>(all.size() - 4));
  return all.slice(4);
}

TEST(Frame, WritesRequestHeaderV1BeforeAClassicBody) {
  const HeartbeatRequest request{.groupId = "g", .generationId = 7, .memberId = "m"};
  EXPECT_EQ(toHex(joined(*encodeRequest(request, /*version=*/0, 258, "me"))),
            toHex(fromHex("00000016 000c 0000 00000102 0002 6d65 0001 67 00000007 0001 6d")));
}

TEST(Frame, WritesRequestHeaderV2WithAClassicClientIdBeforeAFlexibleBody) {
  const HeartbeatRequest request{.groupId = "g", .generationId = 7, .memberId = "m"};
  EXPECT_EQ(toHex(joined(*encodeRequest(request, /*version=*/4, 258, "me"))),
            toHex(fromHex("00000017 000c 0004 00000102 0002 6d65 00 02 67 00000007 02 6d 00 00")));
  EXPECT_EQ(toHex(joined(*encodeRequest(request, /*version=*/4, 258, std::nullopt))),
            toHex(fromHex("00000015 000c 0004 00000102 ffff 00 02 67 00000007 02 6d 00 00")));
}

TEST(Frame, WritesResponseHeaderV1BeforeAFlexibleBodyOnly) {
  EXPECT_EQ(toHex(joined(*encodeResponse(HeartbeatResponse(), /*version=*/3, 5))),
            toHex(fromHex("0000000a 00000005 00000000 0000")));
  EXPECT_EQ(toHex(joined(*encodeResponse(HeartbeatResponse(), /*version=*/4, 5))),
            toHex(fromHex("0000000c 00000005 00 00000000 0000 00")));
}

TEST(Frame, WritesResponseHeaderV0ForEveryVersionOfApiVersions) {
  EXPECT_EQ(toHex(joined(*encodeResponse(ApiVersionsResponse(), /*version=*/3, 5))),
            toHex(fromHex("0000000c 00000005 0000 01 00000000 00")));
  const auto frame = parseResponse(fromHex("00000005 0000 01 00000000 00"), ApiKey::ApiVersions, /*version=*/3);
  ASSERT_TRUE(frame);
  EXPECT_EQ(frame->correlationId, 5);
  EXPECT_TRUE(decode<ApiVersionsResponse>(frame->body, /*version=*/3));
}

TEST(Frame, ReadsBackWhatItWrote) {
  for (const std::int16_t version : {0, 3, 4}) {
    const HeartbeatRequest request{.groupId = "g", .memberId = "m"};
    const auto parsed = parseRequest(unframed(*encodeRequest(request, version, -7, "client")));
    ASSERT_TRUE(parsed) << parsed.error().message();
    EXPECT_EQ(parsed->api->key, ApiKey::Heartbeat);
    EXPECT_EQ(parsed->version(), version);
    EXPECT_EQ(parsed->header.correlationId, -7);
    EXPECT_EQ(parsed->header.clientId, "client");
    EXPECT_EQ(*decode<HeartbeatRequest>(parsed->body, version), request);
    const HeartbeatResponse response{.errorCode = ErrorCode::RebalanceInProgress};
    const Buffer result = unframed(*encodeResponse(response, version, -7));
    EXPECT_EQ(*correlationIdOf(result), -7);
    EXPECT_EQ(*decode<HeartbeatResponse>(parseResponse(result, ApiKey::Heartbeat, version)->body, version), response);
  }
}

TEST(Frame, ReadsHeaderOfUnsupportedVersion) {
  const auto parsed = parseRequest(fromHex("0012 7fff 00000009 0001 63 00 aabb"));
  ASSERT_TRUE(parsed) << parsed.error().message();
  EXPECT_EQ(parsed->header.correlationId, 9);
  EXPECT_FALSE(parsed->api->versions.contains(parsed->version()));
  EXPECT_EQ(toHex(parsed->body), "aabb");
}

TEST(Frame, ReadsTheHeaderOfAnUnknownApiWithoutABody) {
  for (const char* hex : {"0004 0000 00000009 0001 63", "7fff 0000 00000009 0001 63", "ffff 0000 00000009 0001 63"}) {
    const auto parsed = parseRequest(fromHex(hex));
    ASSERT_TRUE(parsed) << parsed.error().message();
    EXPECT_EQ(parsed->api, nullptr);
    EXPECT_EQ(parsed->header.correlationId, 9);
  }
}

TEST(Frame, RejectsTruncatedHeaders) {
  const Buffer whole = fromHex("000c 0004 00000102 0002 6d65 00");
  for (std::size_t length = 0; length < whole.size(); ++length) {
    const auto parsed = parseRequest(Buffer::copyOf(whole.slice(0, length).view()));
    ASSERT_FALSE(parsed) << length;
    EXPECT_EQ(parsed.error().code(), ErrorCode::InvalidRequest);
  }
  EXPECT_THAT(parseRequest(whole.slice(0, 9)).error().context(), HasSubstr("RequestHeader v2: field clientId"));
  EXPECT_FALSE(correlationIdOf(fromHex("000000")));
  EXPECT_FALSE(parseResponse(fromHex("00000001"), ApiKey::Heartbeat, /*version=*/4));
}

TEST(Frame, RejectsOversizedHeader) {
  // The header is parsed before the request's cost is checked. This header has 20,000 tagged fields.
  constexpr std::uint32_t kCount = 20'000;
  const Buffer front = fromHex("000c 0004 00000102 0002 6d65");
  std::vector<std::byte> bytes(front.view().begin(), front.view().end());
  ByteWriter writer(bytes);
  writer.writeVarint(kCount);
  for (std::uint32_t tag = 0; tag < kCount; ++tag) {
    writer.writeVarint(tag);
    writer.writeVarint(8);
    writer.write(std::int64_t{0});
  }
  const auto parsed = parseRequest(Buffer::adopt(std::move(bytes)));
  ASSERT_FALSE(parsed);
  EXPECT_EQ(parsed.error().code(), ErrorCode::InvalidRequest);
}

}  // namespace
}  // namespace klamm::protocol::test
