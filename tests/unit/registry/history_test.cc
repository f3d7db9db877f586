#include "registry/history.h"

#include <gmock/gmock.h>

#include "base/format.h"
#include "registry/state.h"

namespace klamm::registry {
namespace {

std::string change(int sequence, std::string_view text = "") {
  return formatted(R"({{"sequence":{0},"action":"register","subject":"s","version":{0},"id":{0},"schema":"{0}{1}"}})",
                   sequence, text);
}

struct Instance {
  void readFromStart(const std::vector<std::string>& topic) {
    history.rewind();
    for (const std::string& record : topic) EXPECT_TRUE(history.read(record)) << record;
  }
  void restore(std::vector<std::string>& topic, std::int32_t reservedId) {
    readFromStart(topic);
    EXPECT_FALSE(history.isStored());
    for (std::string& record : history.unstored(reservedId)) topic.push_back(std::move(record));
    readFromStart(topic);
    EXPECT_TRUE(history.isStored());
  }

  State state;
  History history{[this](std::string_view record) { return state.apply(record); }};
};

TEST(RegistryHistory, EachRegistryContinuesWhereTheTopicEndsAndReservationsSurvive) {
  Instance lagging, current, fresh;
  lagging.readFromStart({change(1)});
  current.readFromStart({change(1), change(2)});
  std::vector<std::string> topic;
  lagging.restore(topic, 1001);
  current.restore(topic, 0);
  EXPECT_EQ(topic.size(), 3U);
  topic.clear();
  current.restore(topic, 0);
  fresh.readFromStart(topic);
  EXPECT_EQ(fresh.state.schemas.size(), 2U);
  EXPECT_EQ(fresh.state.idFor("new"), 1002);
}

TEST(RegistryHistory, ACopyAfterDeletedRecordsReplacesTheRest) {
  Instance old, fresh;
  old.readFromStart({change(1), change(2)});
  std::vector<std::string> topic{change(2), change(3)};
  fresh.readFromStart(topic);
  EXPECT_TRUE(fresh.history.lacksChanges());
  old.restore(topic, 0);
  fresh.readFromStart(topic);
  EXPECT_TRUE(fresh.history.isStored());
  EXPECT_EQ(fresh.state.sequence, 3);
}

TEST(RegistryHistory, RefusesAnotherHistoryAndAGap) {
  Instance old;
  old.readFromStart({change(1)});
  EXPECT_FALSE(old.history.read(change(3)));
  old.history.rewind();
  EXPECT_EQ(old.history.read(change(1, "other")).error().code(), ErrorCode::InconsistentTopicId);
}

}  // namespace
}  // namespace klamm::registry
