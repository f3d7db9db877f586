// DeleteTopics, key 20.

#include "protocol/20_delete_topics.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class DeleteTopics : public Topics {
 protected:
  ErrorCode remove(std::optional<std::string> name, Uuid id = {}, std::int16_t version = 6) {
    protocol::DeleteTopicsRequest request{.timeoutMs = 10'000};
    if (version < 6)
      request.topicNames = {name.value()};
    else
      request.topics.push_back({name, id});
    return client_.call(request, version).responses.at(0).errorCode;
  }
};

TEST_F(DeleteTopics, DeletesByNameInEveryVersion) {
  for (std::int16_t version = 1; version <= 6; ++version) {
    SCOPED_TRACE(version);
    const std::string name = uniqueName("deleted");
    createTopic(client_, name, 1);
    EXPECT_EQ(remove(name, {}, version), ErrorCode::None);
    EXPECT_EQ(remove(name, {}, version), ErrorCode::UnknownTopicOrPartition);
  }
}

TEST_F(DeleteTopics, RequiresEitherANameOrAnId) {
  EXPECT_EQ(remove(topic_, topicId_), ErrorCode::InvalidRequest);
  EXPECT_EQ(remove(std::nullopt), ErrorCode::InvalidRequest);
  const Uuid id = createTopic(client_, uniqueName("deleted"), 1);
  EXPECT_EQ(remove(std::nullopt, id), ErrorCode::None);
  EXPECT_EQ(remove(std::nullopt, id), ErrorCode::UnknownTopicId);
}

}  // namespace
}  // namespace klamm::conformance
