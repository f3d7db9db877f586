// CreateTopics, key 19.

#include "protocol/19_create_topics.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class CreateTopics : public Topics {
 protected:
  auto create(const protocol::CreateTopicsRequest::CreatableTopic& topic, std::int16_t version = 7,
              bool validateOnly = false) {
    return client_.call(protocol::CreateTopicsRequest{.topics = {topic}, .validateOnly = validateOnly}, version)
        .topics.at(0);
  }

  const std::string name_ = uniqueName("created");
};

TEST_F(CreateTopics, ValidatesAndCreatesInEveryVersion) {
  for (std::int16_t version = 2; version <= 7; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(create({name_, 1, 1}, version, /*validateOnly=*/true).errorCode, ErrorCode::None);
    const auto created = create({name_, 1, 1}, version);
    EXPECT_EQ(created.errorCode, ErrorCode::None);
    EXPECT_EQ(created.numPartitions, version < 5 ? -1 : 1);
    EXPECT_EQ(created.topicId.isZero(), version < 7);
    EXPECT_EQ(create({name_, 1, 1}, version).errorCode, ErrorCode::TopicAlreadyExists);
    deleteTopic(client_, name_);
  }
}

TEST_F(CreateTopics, RejectsInvalidTopics) {
  EXPECT_EQ(create({"not a topic", 1, 1}).errorCode, ErrorCode::InvalidTopicException);
  EXPECT_EQ(create({name_, 0, 1}).errorCode, ErrorCode::InvalidPartitions);
  EXPECT_EQ(create({name_, 1, 9}).errorCode, ErrorCode::InvalidReplicationFactor);
  EXPECT_EQ(create({.name = name_, .numPartitions = 1, .replicationFactor = 1, .assignments = {{0, {1}}}}).errorCode,
            ErrorCode::InvalidRequest);
  EXPECT_EQ(create({.name = name_, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, {9}}}}).errorCode,
            ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(create({.name = name_,
                    .numPartitions = 1,
                    .replicationFactor = 1,
                    .assignments = {},
                    .configs = {{"retention.ms", "soon"}}})
                .errorCode,
            ErrorCode::InvalidConfig);
}

}  // namespace
}  // namespace klamm::conformance
