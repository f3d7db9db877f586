#pragma once
// Fixture for the tests of share groups (KIP-932).

#include <string>
#include <vector>

#include "conformance/api/transactions.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/76_share_group_heartbeat.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "support/fixtures/delivered.h"

namespace klamm::conformance {

using test::Delivered;
using test::offsets;

inline constexpr std::int32_t kOpenSessionEpoch = 0;
inline constexpr std::int32_t kCloseSessionEpoch = -1;

/// All fetches and acknowledgements are for partition 0.
class ShareGroups : public Transactions {
 protected:
  enum Type : std::int8_t { Gap, Accept, Release, Reject, Renew };
  enum Mode : std::int8_t { BatchOptimized, RecordLimit };
  struct Session {
    std::string member = {};
    std::int32_t epoch = kOpenSessionEpoch;
    RawClient connection = {};
  };
  using Acknowledgement = protocol::ShareAcknowledgeRequest::AcknowledgementBatch;

  static Acknowledgement accept(std::int64_t first, std::int64_t last) { return {first, last, {Accept}}; }
  static Acknowledgement release(std::int64_t first, std::int64_t last) { return {first, last, {Release}}; }
  static Acknowledgement reject(std::int64_t first, std::int64_t last) { return {first, last, {Reject}}; }
  static Acknowledgement renew(std::int64_t first, std::int64_t last) { return {first, last, {Renew}}; }

  /// Closes the connection. The member's next request opens a new session on a new connection.
  static void dropConnection(Session& session) { session = Session{.member = session.member}; }

  void configure(const std::string& key, const std::string& value) { configure(kGroupResource, group_, key, value); }
  void configure(std::int8_t type, const std::string& name, const std::string& key, const std::string& value) {
    const protocol::IncrementalAlterConfigsRequest request{.resources = {{type, name, {{key, 0, value}}}}};
    ASSERT_EQ(client_.call(request, /*version=*/1).responses.at(0).errorCode, ErrorCode::None);
    // Apache Kafka describes a setting before it applies it, but applies it before it learns of the next change.
    const std::string later = uniqueName("later");
    createTopic(client_, later, 1);
    deleteTopic(client_, later);
  }
  void appendBatch(int records) {
    record::BatchBuilder builder;
    for (int i = 0; i < records; ++i) EXPECT_TRUE(builder.append(nowMillis(), asBytes("key"), asBytes("value")));
    EXPECT_EQ(produce(produceRequest(builder.close({}).value())).errorCode, ErrorCode::None);
  }

  protocol::ShareGroupHeartbeatResponse shareHeartbeat(const std::string& member, std::int32_t epoch) {
    return client_.call(protocol::ShareGroupHeartbeatRequest{.groupId = group_,
                                                             .memberId = member,
                                                             .memberEpoch = epoch,
                                                             .rackId = {},
                                                             .subscribedTopicNames = std::vector{topic_}},
                        /*version=*/1);
  }
  /// Joins, and waits for an assignment. Returns the member epoch.
  std::int32_t joinShareGroup(const std::string& member) {
    protocol::ShareGroupHeartbeatResponse response;
    EXPECT_TRUE(eventually([&] {
      response = shareHeartbeat(member, response.memberEpoch);
      return response.assignment && !response.assignment->topicPartitions.empty();
    }));
    return response.memberEpoch;
  }
  ErrorCode alterStartOffset(std::int64_t offset) {
    const auto response =
        client_.call(protocol::AlterShareGroupOffsetsRequest{group_, {{topic_, {{0, offset}}}}}, /*version=*/0);
    return response.errorCode != ErrorCode::None ? response.errorCode
                                                 : response.responses.at(0).partitions.at(0).errorCode;
  }
  /// Creates the group without members, at the start of a batch with offsets 0 to 9.
  void createGroupWithTenRecords() {
    appendBatch(/*records=*/10);
    EXPECT_TRUE(eventually([&] { return alterStartOffset(0) == ErrorCode::None; }));
  }
  auto describeShareOffsets(std::int32_t partition = 0) {
    protocol::DescribeShareGroupOffsetsRequest request{{{group_}}};
    request.groups[0].topics.emplace().push_back({topic_, {partition}});
    return client_.call(request, /*version=*/1).groups.at(0).topics.at(0).partitions.at(0);
  }

  /// Returns the session's next request.
  template <class Request>
  Request nextRequest(Session& session, const std::vector<typename Request::AcknowledgementBatch>& ranges = {}) const {
    return {.groupId = group_,
            .memberId = session.member,
            .shareSessionEpoch = session.epoch++,
            .topics = {{topicId_, {{.partitionIndex = 0, .acknowledgementBatches = ranges}}}}};
  }
  void sendFetch(Session& session, std::int32_t waitMs, std::int32_t maxRecords = 500, Mode mode = BatchOptimized) {
    auto request = nextRequest<protocol::ShareFetchRequest>(session);
    request.maxWaitMs = waitMs;
    request.minBytes = 1;
    request.maxRecords = maxRecords;
    request.batchSize = maxRecords;
    request.shareAcquireMode = mode;
    session.connection.send(request, /*version=*/2);
  }
  /// Returns the acquired ranges with their delivery counts.
  static std::vector<Delivered> receiveFetch(Session& session) {
    const auto response = session.connection.receive<protocol::ShareFetchRequest>(/*version=*/2);
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    std::vector<Delivered> ranges;
    for (const auto& topic : response.responses)
      for (const auto& range : topic.partitions.at(0).acquiredRecords)
        ranges.push_back({.first = range.firstOffset, .last = range.lastOffset, .count = range.deliveryCount});
    return ranges;
  }
  /// Fetches until records arrive.
  std::vector<Delivered> acquire(Session& session, std::int32_t maxRecords = 500, Mode mode = BatchOptimized) {
    std::vector<Delivered> ranges;
    EXPECT_TRUE(eventually([&] {
      sendFetch(session, /*waitMs=*/500, maxRecords, mode);
      ranges = receiveFetch(session);
      return !ranges.empty();
    }));
    return ranges;
  }
  bool acquiresNothing(Session& session) {
    sendFetch(session, /*waitMs=*/50);
    return receiveFetch(session).empty();
  }
  ErrorCode acknowledge(Session& session, const std::vector<Acknowledgement>& ranges) {
    auto request = nextRequest<protocol::ShareAcknowledgeRequest>(session, ranges);
    request.isRenewAck = ranges.at(0).acknowledgeTypes.at(0) == Renew;
    const auto response = session.connection.call(request, /*version=*/2);
    return response.errorCode != ErrorCode::None ? response.errorCode
                                                 : response.responses.at(0).partitions.at(0).errorCode;
  }

  Session alice_{"alice"};
  Session bob_{"bob"};
};

}  // namespace klamm::conformance
