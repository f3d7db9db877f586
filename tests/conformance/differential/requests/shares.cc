#include "conformance/differential/requests/shares.h"

#include "conformance/differential/requests/topics.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/87_read_share_group_state_summary.h"

namespace klamm::differential {
namespace {

/// Creates the state topic and waits until all its partitions are loaded.
void awaitShareCoordinators(Peer& peer) {
  constexpr int kGroups = 200;  // enough to reach every partition
  const Uuid unknown{1, 2};
  const protocol::FindCoordinatorRequest find{.keyType = 2, .coordinatorKeys = {"g:" + unknown.toString() + ":0"}};
  peer.pollUntil("the state topic",
                 [&] { return peer.call(find, /*version=*/6).coordinators.at(0).errorCode == ErrorCode::None; });
  for (int group = 0; group < kGroups; ++group) {
    const protocol::ReadShareGroupStateSummaryRequest read{std::to_string(group), {{unknown, {{0, 0}}}}};
    peer.pollUntil("the share coordinators", [&] {
      return peer.call(read, /*version=*/0).results.at(0).partitions.at(0).errorCode ==
             ErrorCode::UnknownTopicOrPartition;
    });
  }
}

}  // namespace

Suite shareSuite(std::string name, std::function<std::vector<Step>(Random&)> makeSteps) {
  Suite suite = groupsSuite();
  suite.name = std::move(name);
  suite.makeSteps = std::move(makeSteps);
  suite.prepare = [prepareGroups = suite.prepare](Peer& ours, Peer& kafka) {
    prepareGroups(ours, kafka);
    awaitShareCoordinators(ours);
    awaitShareCoordinators(kafka);
  };
  return suite;
}

void configureGroup(Peer& peer, const std::map<std::string, std::string>& settings) {
  constexpr std::int8_t kGroupType = 32;
  protocol::IncrementalAlterConfigsRequest request{.resources = {{kGroupType, peer.name("g1"), {}}}};
  for (const auto& [key, value] : settings) request.resources[0].configs.push_back({key, 0, value});
  compareCall(peer, request, /*version=*/1);
  awaitMetadata(peer);
}

Json normalized(Peer& peer, Json response) {
  if (!response.is_structured()) return response;
  if (response.is_object()) {
    response.erase("errorMessage");
    response.erase("acknowledgeErrorMessage");
  }
  for (Json& part : response) part = normalized(peer, std::move(part));
  if (response.is_array()) peer.sort(response);
  return response;
}

}  // namespace klamm::differential
