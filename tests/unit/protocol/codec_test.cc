// Compares the encoding with bytes derived by hand from the schema, and checks how invalid input is handled.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/03_metadata.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/12_heartbeat.h"
#include "protocol/49_alter_client_quotas.h"
#include "protocol/59_fetch_snapshot.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/75_describe_topic_partitions.h"
#include "protocol/decode_limits.h"
#include "protocol/records/consumer_group_member_metadata_value.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/random_message.h"

namespace klamm::protocol::test {
namespace {

using ::testing::HasSubstr;

template <class M>
std::string hexOf(const M& message, std::int16_t version) {
  const auto chain = encode(message, version);
  return chain ? toHex(joined(*chain)) : chain.error().message();
}

template <class M>
Error decodeError(std::string_view hex, std::int16_t version) {
  const auto message = decode<M>(fromHex(hex), version);
  return message ? Error() : message.error();
}

std::string squeezed(std::string_view hex) { return toHex(fromHex(hex)); }

TEST(Codec, WritesClassicAndFlexibleVersionsOfHeartbeat) {
  const HeartbeatRequest request{.groupId = "g", .generationId = 7, .memberId = "m"};
  EXPECT_EQ(hexOf(request, /*version=*/0), squeezed("0001 67 00000007 0001 6d"));
  EXPECT_EQ(hexOf(request, /*version=*/3), squeezed("0001 67 00000007 0001 6d ffff"));
  EXPECT_EQ(hexOf(request, /*version=*/4), squeezed("02 67 00000007 02 6d 00 00"));
}

TEST(Codec, WritesNullAndEmptyArraysDifferently) {
  EXPECT_EQ(hexOf(MetadataRequest{.topics = std::nullopt}, /*version=*/12), squeezed("00 01 00 00"));
  EXPECT_EQ(hexOf(MetadataRequest{.topics = std::vector<MetadataRequest::MetadataRequestTopic>{}}, /*version=*/12),
            squeezed("01 01 00 00"));
  EXPECT_EQ(hexOf(MetadataRequest{.topics = std::nullopt}, /*version=*/1), squeezed("ffffffff"));
}

TEST(Codec, WritesTaggedFieldsWithTheirSizesAfterTheRegularOnes) {
  ProduceResponse response;
  auto& partition = response.responses.emplace_back().partitionResponses.emplace_back();
  response.responses[0].name = "t";
  partition.errorCode = ErrorCode::NotLeaderOrFollower;
  partition.baseOffset = -1;
  partition.currentLeader = {.leaderId = 2, .leaderEpoch = 5};
  EXPECT_EQ(hexOf(response, /*version=*/10),
            squeezed("02 02 74 02 00000000 0006 ffffffffffffffff ffffffffffffffff ffffffffffffffff 01 00"
                     "   01 00 09 00000002 00000005 00"
                     " 00 00000000 00"));
  // The previous version lacks this field. It is ignorable, because it is tagged in every version that has it.
  partition.currentLeader = {};
  EXPECT_EQ(
      hexOf(response, /*version=*/9),
      squeezed("02 02 74 02 00000000 0006 ffffffffffffffff ffffffffffffffff ffffffffffffffff 01 00 00 00 00000000 00"));
}

TEST(Codec, MarksNullableStructWithByteOrWithVarintWhenTagged) {
  DescribeTopicPartitionsRequest request{.responsePartitionLimit = 1};
  EXPECT_EQ(hexOf(request, /*version=*/0), squeezed("01 00000001 ff 00"));
  request.cursor = {.topicName = "t", .partitionIndex = 3};
  EXPECT_EQ(hexOf(request, /*version=*/0), squeezed("01 00000001 01 02 74 00000003 00 00"));
  const ConsumerGroupMemberMetadataValue member{.classicMemberMetadata = std::nullopt};
  EXPECT_EQ(hexOf(member, /*version=*/0), squeezed("01 01 01 01 01 01 ffffffff 01 01 00 01 00"));
}

TEST(Codec, SplicesRecordsByReferenceAndCopiesSmallOnes) {
  ProduceRequest request{.acks = -1, .timeoutMs = 1};
  const Buffer large = Buffer::copyOf(std::string(5000, 'L'));
  auto& partitions = request.topicData.emplace_back().partitionData;
  request.topicData[0].name = "t";
  partitions.push_back({.index = 0, .records = BufferChain(large)});
  partitions.push_back({.index = 1, .records = BufferChain(Buffer::copyOf("small"))});
  const auto chain = encode(request, /*version=*/3);
  ASSERT_TRUE(chain);
  ASSERT_EQ(chain->parts().size(), 3U);
  EXPECT_EQ(std::get<Buffer>(chain->parts()[1]).data(), large.data());
  EXPECT_EQ(std::get<Buffer>(chain->parts()[0]).owner(), std::get<Buffer>(chain->parts()[2]).owner())
      << "the other parts should share one allocation";
  EXPECT_EQ(toHex(std::get<Buffer>(chain->parts()[0])),
            squeezed("ffff ffff 00000001 00000001 0001 74 00000002 00000000 00001388"));
  EXPECT_EQ(toHex(std::get<Buffer>(chain->parts()[2])), squeezed("00000001 00000005 736d616c6c"));
  EXPECT_EQ(chain->size(), encodedSize(request, /*version=*/3).value());
}

TEST(Codec, PassesFileRangeThroughAndRefusesToCopyIt) {
  FetchResponse response;
  BufferChain records;
  records.add(ChainPart(FileRange{.file = std::make_shared<FileHandle>(-1), .offset = 7, .length = 9}));
  auto& partition = response.responses.emplace_back().partitions.emplace_back();
  partition.records = records;
  const auto chain = encode(response, /*version=*/12);
  ASSERT_TRUE(chain);
  ASSERT_EQ(chain->parts().size(), 3U);
  EXPECT_EQ(std::get<FileRange>(chain->parts()[1]), std::get<FileRange>(records.parts()[0]));
  const auto copied = encodeToBuffer(response, /*version=*/12);
  ASSERT_FALSE(copied);
  EXPECT_THAT(copied.error().context(), HasSubstr("responses[0].partitions[0].records"));
}

TEST(Codec, DecodesRecordsAndBytesAsSlicesOfTheFrame) {
  const Buffer frame = fromHex("ffff ffff 00000001 00000001 0001 74 00000001 00000000 00000005 736d616c6c");
  const auto request = decode<ProduceRequest>(frame, /*version=*/3);
  ASSERT_TRUE(request);
  const Buffer records = request->topicData[0].partitionData[0].records->buffer();
  EXPECT_EQ(records.text(), "small");
  EXPECT_EQ(records.data(), frame.data() + frame.size() - 5);
  EXPECT_EQ(records.owner(), frame.owner());
}

TEST(Codec, RoundTripsUnknownTaggedFields) {
  const std::string hex = squeezed("00000000 0000 02 05 01 aa 63 02 bbcc");
  const auto response = decode<HeartbeatResponse>(fromHex(hex), /*version=*/4);
  ASSERT_TRUE(response) << response.error().message();
  ASSERT_EQ(response->unknownTaggedFields.size(), 2U);
  EXPECT_EQ(response->unknownTaggedFields[0].tag, 5U);
  EXPECT_EQ(toHex(response->unknownTaggedFields[1].data), "bbcc");
  EXPECT_EQ(hexOf(*response, /*version=*/4), hex);
}

TEST(Codec, RejectsTagFromAnotherVersionAsKafkaDoes) {
  FetchRequest request;
  request.unknownTaggedFields.push_back({1, fromHex("00")});  // replicaState, from version 15 on
  const auto bytes = encodeToBuffer(request, /*version=*/12);
  ASSERT_TRUE(bytes);
  const auto read = decode<FetchRequest>(*bytes, /*version=*/12);
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code(), ErrorCode::InvalidRequest);
  EXPECT_THAT(read.error().context(), HasSubstr("tag 1 is not valid for version 12"));
}

TEST(Codec, IgnoresTrailingBytesAndReportsBytesRead) {
  const Buffer frame = fromHex("00000000 0000 00 ffffff");
  ASSERT_TRUE(decode<HeartbeatResponse>(frame, /*version=*/4));
  EXPECT_EQ(decodePrefix<HeartbeatResponse>(frame, /*version=*/4)->bytesRead, 7U);
}

TEST(Codec, RejectsAValueThatTheVersionCannotCarry) {
  const HeartbeatRequest request{.groupInstanceId = "static"};
  const auto chain = encode(request, /*version=*/2);
  ASSERT_FALSE(chain);
  EXPECT_EQ(chain.error().code(), ErrorCode::UnsupportedVersion);
  EXPECT_EQ(
      chain.error().context(),
      "HeartbeatRequest v2: field groupInstanceId: a value other than the default cannot be sent in this version");
  EXPECT_TRUE(encode(request, /*version=*/3));
}

TEST(Codec, DropsAnIgnorableValueThatTheVersionCannotCarry) {
  EXPECT_EQ(hexOf(HeartbeatResponse{.throttleTimeMs = 9}, /*version=*/0), "0000");
  EXPECT_EQ(hexOf(HeartbeatResponse{.throttleTimeMs = 9}, /*version=*/1), "000000090000");
}

TEST(Codec, RejectsNullInNonNullableVersion) {
  const auto chain = encode(MetadataRequest{.topics = std::nullopt}, /*version=*/0);
  ASSERT_FALSE(chain);
  EXPECT_EQ(chain.error().context(), "MetadataRequest v0: field topics: null cannot be sent in this version");
  MetadataResponse response;
  response.topics.resize(3);
  for (auto& topic : response.topics) topic.name = "t";
  response.topics[2].name.reset();
  EXPECT_THAT(encode(response, /*version=*/9).error().context(),
              HasSubstr("MetadataResponse v9: field topics[2].name: null"));
  EXPECT_TRUE(encode(response, /*version=*/12));
}

TEST(Codec, RejectsStringLongerThanKafkaAllows) {
  const auto chain = encode(HeartbeatRequest{.groupId = std::string(32768, 'g')}, /*version=*/4);
  ASSERT_FALSE(chain);
  EXPECT_EQ(chain.error().code(), ErrorCode::IllegalArgument);
  EXPECT_TRUE(encode(HeartbeatRequest{.groupId = std::string(32767, 'g')}, /*version=*/4));
}

TEST(Codec, DecodeErrorNamesMessageVersionFieldAndOffset) {
  const Error cut = decodeError<HeartbeatRequest>("0001 67 0000", /*version=*/0);
  EXPECT_EQ(cut.code(), ErrorCode::InvalidRequest);
  EXPECT_EQ(cut.context(), "HeartbeatRequest v0: field generationId at byte 3: needs 4 bytes, 2 remain");
  const Error nested = decodeError<ProduceRequest>(
      "ffff ffff 00000001 00000001 0001 74 00000001 00000000 00000006 736d616c6c", /*version=*/3);
  EXPECT_EQ(nested.context(),
            "ProduceRequest v3: field topicData[0].partitionData[0].records at byte 27: claims 6 bytes, 5 remain");
  EXPECT_EQ(decodeError<HeartbeatResponse>("0000", /*version=*/4).code(), ErrorCode::MalformedResponse);
}

TEST(Codec, RejectsHostileLengths) {
  // Invalid arrays: a count larger than the remaining bytes, a negative count, or null in a non-nullable field.
  EXPECT_THAT(decodeError<MetadataRequest>("7fffffff", /*version=*/1).context(),
              HasSubstr("topics at byte 4: claims 2147483647 elements, 0 bytes remain"));
  EXPECT_THAT(decodeError<MetadataRequest>("fffffffe", /*version=*/1).context(),
              HasSubstr("topics at byte 0: has length -2"));
  EXPECT_THAT(decodeError<MetadataRequest>("ffffffff", /*version=*/0).context(),
              HasSubstr("topics at byte 0: is null"));
  EXPECT_THAT(decodeError<MetadataRequest>("ffffffff0f", /*version=*/12).context(),
              HasSubstr("claims 4294967294 elements"));
  // Strings.
  EXPECT_THAT(decodeError<HeartbeatRequest>("8000", /*version=*/0).context(),
              HasSubstr("groupId at byte 0: has length -32768"));
  EXPECT_THAT(decodeError<HeartbeatRequest>("7fff61", /*version=*/0).context(),
              HasSubstr("claims 32767 bytes, 1 remain"));
  EXPECT_THAT(decodeError<HeartbeatRequest>("818002", /*version=*/4).context(), HasSubstr("string of 32768 bytes"));
  EXPECT_THAT(decodeError<HeartbeatRequest>("00", /*version=*/4).context(), HasSubstr("is null"));
  // Varints: truncated, six bytes long, or over 32 bits.
  EXPECT_THAT(decodeError<HeartbeatRequest>("80", /*version=*/4).context(), HasSubstr("ends inside a varint"));
  EXPECT_THAT(decodeError<HeartbeatRequest>("808080808001", /*version=*/4).context(), HasSubstr("more than 32 bits"));
  EXPECT_THAT(decodeError<HeartbeatRequest>("ffffffff7f", /*version=*/4).context(), HasSubstr("more than 32 bits"));
}

TEST(Codec, RejectsARequestThatListsTooManyEntries) {
  OffsetFetchRequest request;
  request.groupId = "g";
  request.topics.emplace().emplace_back().partitionIndexes.resize(kMaxRequestEntries - 1);
  EXPECT_TRUE(decode<OffsetFetchRequest>(*encodeToBuffer(request, /*version=*/5), /*version=*/5));
  request.topics->front().partitionIndexes.emplace_back();
  const auto decoded = decode<OffsetFetchRequest>(*encodeToBuffer(request, /*version=*/5), /*version=*/5);
  ASSERT_FALSE(decoded);
  EXPECT_THAT(decoded.error().context(), HasSubstr("lists too many entries"));
}

TEST(Codec, RejectsMalformedTagSections) {
  const auto errorOf = [](std::string_view tags) {
    return decodeError<HeartbeatResponse>("00000000 0000" + std::string(tags), /*version=*/4).context();
  };
  EXPECT_THAT(errorOf("02 05 00 05 00"), HasSubstr("at byte 9: tag 5 comes after tag 5"));
  EXPECT_THAT(errorOf("02 05 00 04 00"), HasSubstr("tag 4 comes after tag 5"));
  EXPECT_THAT(errorOf("01 05 02 aa"), HasSubstr("claims 2 bytes, 1 remain"));
  EXPECT_THAT(errorOf("ffffffff0f"), HasSubstr("ends inside a varint"));
}

TEST(Codec, EnforcesDeclaredSizeOfKnownTaggedField) {
  // FetchRequest v12: tag 0 is the cluster id.
  const std::string body = "ffffffff 00000001 00000001 00000001 00 00000000 00000000 01 01 01";
  ASSERT_EQ(decode<FetchRequest>(fromHex(body + "01 00 03 03 6869"), /*version=*/12)->clusterId, "hi");
  EXPECT_THAT(decodeError<FetchRequest>(body + "01 00 02 03 6869", /*version=*/12).context(),
              HasSubstr("clusterId at byte 32: claims 2 bytes, 1 remain"));
  EXPECT_THAT(decodeError<FetchRequest>(body + "01 00 04 03 6869 00", /*version=*/12).context(),
              HasSubstr("tag 0 is 1 bytes longer than its value"));
}

TEST(Codec, RoundTripsNestedTaggedFields) {
  ProduceResponse response;
  response.nodeEndpoints.push_back(
      {.nodeId = 1, .host = "h", .port = 9, .unknownTaggedFields = {{0, Buffer::copyOf("x")}}});
  response.unknownTaggedFields.push_back({3, Buffer::copyOf("later")});
  const auto again = decode<ProduceResponse>(joined(*encode(response, /*version=*/10)), /*version=*/10);
  ASSERT_TRUE(again) << again.error().message();
  EXPECT_EQ(*again, response);
}

TEST(Codec, TurnsAnUnknownErrorNumberIntoUnknownServerError) {
  EXPECT_EQ(decode<HeartbeatResponse>(fromHex("7fff"), /*version=*/0)->errorCode, ErrorCode::UnknownServerError);
  EXPECT_EQ(decode<HeartbeatResponse>(fromHex("fc17"), /*version=*/0)->errorCode, ErrorCode::UnknownServerError)
      << "a broker's -1001 must not be mistaken for our local Wakeup code";
}

TEST(Codec, DefaultsMatchKafka) {
  EXPECT_EQ(FetchRequest().maxBytes, 0x7fffffff);
  EXPECT_EQ(FetchRequest().isolationLevel, 0);
  EXPECT_EQ(MetadataRequest().allowAutoTopicCreation, true);
  EXPECT_EQ(ConsumerGroupHeartbeatRequest().rebalanceTimeoutMs, -1);
  EXPECT_EQ(ConsumerGroupHeartbeatRequest().subscribedTopicNames, std::nullopt);
  EXPECT_EQ(ProduceResponse::PartitionProduceResponse().logStartOffset, -1);
}

TEST(Print, MatchesKafkaJsonConverters) {
  const HeartbeatRequest request{.groupId = "a\"b\\\n\x01", .generationId = -1, .memberId = "\xc3\xbc"};
  EXPECT_EQ(toJson(request, /*version=*/2), R"({"groupId":"a\"b\\\n\u0001","generationId":-1,"memberId":"ü"})");
  EXPECT_EQ(toString(request),
            R"(HeartbeatRequest{"groupId":"a\"b\\\n\u0001","generationId":-1,"memberId":"ü","groupInstanceId":null})");
  FetchSnapshotResponse snapshot;
  EXPECT_EQ(toJson(snapshot, /*version=*/0), R"({"throttleTimeMs":0,"errorCode":0,"topics":[]})");
}

TEST(Print, FormatsDoublesAsJavaDoes) {
  AlterClientQuotasRequest request{.entries = {{}}};
  for (const double value : {3.0, -12.5, 9999999.0, 1e7, -2.5e-4, 1e300})
    request.entries[0].ops.push_back({.key = "k", .value = value});
  const std::string json = toJson(request, /*version=*/1);
  for (const char* text : {":3.0,", ":-12.5,", ":9999999.0,", ":1.0E7,", ":-2.5E-4,", ":1.0E300,"})
    EXPECT_NE(json.find(text), std::string::npos) << text << json;
}

}  // namespace
}  // namespace klamm::protocol::test
