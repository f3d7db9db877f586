#pragma once
// Fixture for the tests of share groups (KIP-932).

#include <fmt/format.h>

#include "conformance/api/transactions.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/76_share_group_heartbeat.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"

namespace klamm::conformance {

/// All fetches and acknowledgements are for partition 0.
class ShareGroups : public Transactions {
 protected:
  enum Type : std::int8_t { Gap, Accept, Release, Reject, Renew };
  enum Mode : std::int8_t { BatchOptimized, RecordLimit };
  struct Session {
    std::string member = {};
    std::int32_t epoch = 0;
    RawClient connection = {};
  };

  void configure(const std::string& key, const std::string& value) { configure(kGroupResource, group_, key, value); }
  void configure(std::int8_t type, const std::string& name, const std::string& key, const std::string& value) {
    const protocol::IncrementalAlterConfigsRequest request{.resources = {{type, name, {{key, 0, value}}}}};
    ASSERT_EQ(client_.call(request, 1).responses.at(0).errorCode, ErrorCode::None);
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

  protocol::ShareGroupHeartbeatResponse beat(const std::string& member, std::int32_t epoch) {
    return client_.call(protocol::ShareGroupHeartbeatRequest{.groupId = group_,
                                                             .memberId = member,
                                                             .memberEpoch = epoch,
                                                             .rackId = {},
                                                             .subscribedTopicNames = std::vector{topic_}},
                        1);
  }
  /// Joins, and waits for an assignment. Returns the member epoch.
  std::int32_t joinShare(const std::string& member) {
    protocol::ShareGroupHeartbeatResponse response;
    EXPECT_TRUE(eventually([&] {
      response = beat(member, response.memberEpoch);
      return response.assignment && !response.assignment->topicPartitions.empty();
    }));
    return response.memberEpoch;
  }
  ErrorCode setStart(std::int64_t offset) {
    const auto response = client_.call(protocol::AlterShareGroupOffsetsRequest{group_, {{topic_, {{0, offset}}}}}, 0);
    return response.errorCode != ErrorCode::None ? response.errorCode
                                                 : response.responses.at(0).partitions.at(0).errorCode;
  }
  /// Creates the group without members, at the start of a batch with offsets 0 to 9.
  void startWithTen() {
    appendBatch(10);
    EXPECT_TRUE(eventually([&] { return setStart(0) == ErrorCode::None; }));
  }
  auto progress(std::int32_t partition = 0) {
    protocol::DescribeShareGroupOffsetsRequest request{{{group_}}};
    request.groups[0].topics.emplace().push_back({topic_, {partition}});
    return client_.call(request, 1).groups.at(0).topics.at(0).partitions.at(0);
  }

  /// Returns the session's next request.
  template <class Request>
  Request nextIn(Session& session, const std::vector<typename Request::AcknowledgementBatch>& ranges = {}) const {
    return {.groupId = group_,
            .memberId = session.member,
            .shareSessionEpoch = session.epoch++,
            .topics = {{topicId_, {{.partitionIndex = 0, .acknowledgementBatches = ranges}}}}};
  }
  void sendFetch(Session& session, std::int32_t waitMs, std::int32_t records = 500, Mode mode = BatchOptimized) {
    auto request = nextIn<protocol::ShareFetchRequest>(session);
    request.maxWaitMs = waitMs;
    request.minBytes = 1;
    request.maxRecords = records;
    request.batchSize = records;
    request.shareAcquireMode = mode;
    session.connection.send(request, 2);
  }
  /// Returns the acquired ranges with their delivery counts: "0-2#1 5-5#2".
  static std::string receiveFetch(Session& session) {
    const auto response = session.connection.receive<protocol::ShareFetchRequest>(2);
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    std::string text;
    for (const auto& topic : response.responses)
      for (const auto& range : topic.partitions.at(0).acquiredRecords)
        text += fmt::format("{}{}-{}#{}", text.empty() ? "" : " ", range.firstOffset, range.lastOffset,
                            range.deliveryCount);
    return text;
  }
  /// Fetches until records arrive.
  std::string acquire(Session& session, std::int32_t records = 500, Mode mode = BatchOptimized) {
    std::string ranges;
    EXPECT_TRUE(eventually([&] {
      sendFetch(session, 500, records, mode);
      ranges = receiveFetch(session);
      return !ranges.empty();
    }));
    return ranges;
  }
  bool getsNothing(Session& session) {
    sendFetch(session, 50);
    return receiveFetch(session).empty();
  }
  ErrorCode acknowledge(Session& session,
                        const std::vector<protocol::ShareAcknowledgeRequest::AcknowledgementBatch>& ranges) {
    auto request = nextIn<protocol::ShareAcknowledgeRequest>(session, ranges);
    request.isRenewAck = ranges.at(0).acknowledgeTypes.at(0) == Renew;
    const auto response = session.connection.call(request, 2);
    return response.errorCode != ErrorCode::None ? response.errorCode
                                                 : response.responses.at(0).partitions.at(0).errorCode;
  }

  Session a_{"a"};
  Session b_{"b"};
};

}  // namespace klamm::conformance
