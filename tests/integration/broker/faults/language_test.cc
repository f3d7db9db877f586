// Checks the parser and the error responses, without a cluster.
#include <gmock/gmock.h>

#include "base/format.h"
#include "faults/command.h"
#include "faults/error_response.h"
#include "faults/request_summary.h"
#include "protocol/00_produce.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/33_alter_configs.h"
#include "protocol/api_table.h"
#include "support/fixtures/every_field_filler.h"
#include "support/fixtures/random_message.h"

namespace klamm::broker::faults {
namespace {

using testing::HasSubstr;

const FaultTable kFaultTable({0, 7});

TEST(Parser, MapsNodeIdsToSlotsAndSkipsComments) {
  const auto commands =
      parseScenario("# one\r\n\tdelay  7 clients 2s # two\r\n\nhold-requests Fetch client=a#=b node=0", kFaultTable)
          .value();
  ASSERT_EQ(commands.size(), 2U);
  EXPECT_EQ(commands[0].from, 2U);
  EXPECT_EQ(commands[0].to, kClientSlot);
  EXPECT_EQ(commands[0].time, Millis(2000));
  EXPECT_EQ(commands[1].node, 1U);
  EXPECT_EQ(commands[1].clientId, "a#=b");
}

TEST(Parser, ErrorsStateWhatWasExpected) {
  const std::pair<std::string, const char*> cases[] = {
      {"# nothing\n", "no command"},
      {"heal\n\nexplode", "line 3: expected a command (kill, "},
      {"kill", "expected 'kill NODE'"},
      {"kill 7 7", "expected 'kill NODE'"},
      {"kill 1", "expected a node (0, 7), got '1'"},
      {"kill 7x", "a node"},
      {"kill 4294967303", "a node"},
      {"cut clients clients", "the other end"},
      {"create-topic t partitions=0", "an integer, 1 or more"},
      {"create-topic t replicas=3", "1 to 2 replicas"},
      {"sleep 5", "a duration"},
      {"sleep ms", "a duration"},
      {"sleep 1.5s", "a duration"},
      {"sleep 3601s", "a duration"},
      {"advance -1ms", "a duration"},
      {"advance 36501d", "at most 36500d"},
      {"release CreateDelegationToken", "an API that the broker serves"},
      {"fail-requests Fetch NONE", "an error"},
      {"hold-requests Fetch count", "expected 'hold-requests"},
      {"hold-requests Fetch count=1 count=2", "expected 'hold-requests"},
      {"hold-requests Fetch timeout=1s", "expected 'hold-requests"},
      {"hold-requests Fetch client=", "a name"},
      {"hold-requests Fetch skip=-1", "an integer, 0 or more"},
      {"hold-requests Fetch group=g", "an API whose requests name a group, got 'Fetch'"},
      {"hold-requests JoinGroup topic=t", "an API whose requests name a topic"},
      {"await-held Fetch count=all", "an integer"},
      {std::string(kMaxScenarioBytes + 1, ' '), "1 MiB"}};
  for (const auto& [text, message] : cases) {
    const auto parsed = parseScenario(text, kFaultTable);
    ASSERT_FALSE(parsed) << message;
    EXPECT_THAT(parsed.error().context(), HasSubstr(message));
  }
  EXPECT_THAT(readScenario("/dev/zero").error().context(), HasSubstr("1 MiB"));
  EXPECT_FALSE(readScenario("/"));
  EXPECT_FALSE(readScenario("/no/such/file"));
}

TEST(RequestSummary, AreFoundInEveryVersionOfTheApisThatAcceptAFilter) {
  for (const protocol::ApiInfo& api : protocol::allApis()) {
    if (api.name.ends_with("Configs") || api.name == "FindCoordinator") continue;  // see the next test
    if (!namesTopics(api.key) && !namesGroups(api.key)) continue;
    for (std::int16_t version = api.stableVersions.first; version <= api.stableVersions.last; ++version) {
      SCOPED_TRACE(formatted("{} v{}", api.name, version));
      protocol::test::AnyMessage request(*api.request);
      hostile::EveryFieldFiller(version, *api.request).fill({request.get().object, api.request->ops});
      const RequestSummary found = summarize(std::as_const(request).get());
      EXPECT_EQ(found.groups.size(), namesGroups(api.key) ? 1U : 0U);
      EXPECT_LE(found.topics.size(), 1U);
      EXPECT_TRUE(!namesTopics(api.key) || !found.topics.empty() || !found.topicIds.empty());
    }
  }
}

TEST(RequestSummary, DependOnTheTypeOfAKeyOrResource) {
  using FindRequest = protocol::FindCoordinatorRequest;
  using testing::ElementsAre;
  const auto of = [](const auto& request) { return summarize(protocol::asMessage(request)); };
  EXPECT_THAT(of(FindRequest{.key = "old", .coordinatorKeys = {"new"}}).groups, ElementsAre("old", "new"));
  EXPECT_THAT(of(FindRequest{.key = "old", .keyType = 1, .coordinatorKeys = {"new"}}).groups, ElementsAre());
  const RequestSummary configs =
      of(protocol::AlterConfigsRequest{.resources = {{2, "t", {{"k", "v"}}}, {4, "1"}, {32, "g"}}});
  EXPECT_THAT(configs.topics, ElementsAre("t"));
  EXPECT_THAT(configs.groups, ElementsAre("g"));
}

/// Returns the error response to a request with one entry in every list, as a client would decode it.
std::string errorResponseAsJson(const protocol::ApiInfo& api, std::int16_t version) {
  protocol::test::AnyMessage request(*api.request), response(*api.response), decoded(*api.response);
  hostile::EveryFieldFiller(version, *api.request).fill({request.get().object, api.request->ops});
  EXPECT_TRUE(fillErrorResponse(std::as_const(request).get(), response.get(), version, ErrorCode::PolicyViolation));
  const auto bytes = protocol::test::encodeAny(std::as_const(response).get(), version);
  if (!bytes) return bytes.error().message();
  EXPECT_TRUE(protocol::decodeInto(decoded.get(), *bytes, version));
  return protocol::toJson(std::as_const(decoded).get(), version);
}

TEST(ErrorResponse, WorksForEveryVersionOfEveryServedApi) {
  int served = 0;
  for (const protocol::ApiInfo& api : protocol::allApis()) {
    if (!parseScenario(formatted("release {}", api.name), kFaultTable)) continue;
    ++served;
    for (std::int16_t version = api.stableVersions.first; version <= api.stableVersions.last; ++version) {
      SCOPED_TRACE(formatted("{} v{}", api.name, version));
      const std::string json = errorResponseAsJson(api, version);
      EXPECT_THAT(json, testing::ContainsRegex("\"(errorCode|partitionErrorCode)\":44"));
      // Each entry must keep its name or index, or the client cannot match it to the request.
      EXPECT_THAT(json, testing::Not(testing::ContainsRegex(
                            R"re("(name|topic|topicName|groupId|key|resourceName|resourceType|index|)re"
                            R"re(partition[A-Za-z]*)":(""|0|null))re")));
    }
  }
  EXPECT_GE(served, 60);
}

TEST(ErrorResponse, RepeatsEveryPartitionOfTheRequest) {
  const protocol::ProduceRequest request{.topicData = {{"", {1, 2}, {{4}, {5}}}, {"", {3, 4}, {{6}}}}};
  protocol::ProduceResponse response;
  constexpr ErrorCode kError = ErrorCode::NotEnoughReplicas;
  ASSERT_TRUE(fillErrorResponse(protocol::asMessage(request), {&response, &response.kInfo}, /*version=*/13, kError));
  const protocol::ProduceResponse expected{
      .responses = {{"", {1, 2}, {{4, kError, -1}, {5, kError, -1}}}, {"", {3, 4}, {{6, kError, -1}}}}};
  EXPECT_EQ(protocol::toString(response), protocol::toString(expected));
}

}  // namespace
}  // namespace klamm::broker::faults
