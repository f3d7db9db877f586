// Random request sequences on the share coordinator, as group coordinators and partition leaders send them.

#include "base/format.h"
#include "conformance/differential/requests/shares.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "protocol/86_delete_share_group_state.h"
#include "protocol/87_read_share_group_state_summary.h"

namespace klamm::differential {
namespace {

class StateSteps {
 public:
  explicit StateSteps(Random& random) : choices_(random) {}

  [[nodiscard]] std::vector<Step> make() {
    std::vector<Step> steps{{"topic t1 with 2 partitions",
                             [](Peer& peer) {
                               createTopic(peer, "t1", 2);
                               awaitMetadata(peer);
                             },
                             true}};
    for (; time_ < 60; ++time_) steps.push_back(next());
    return steps;
  }

 private:
  Step next() {
    switch (time_ == 1 ? 0 : choices_.weighted({8, 28, 15, 2, 47})) {
      case 0:
        return stepFor<protocol::InitializeShareGroupStateRequest>("initialize", {0, epoch(), startOffset()}, 0);
      case 1:
        return stepFor<protocol::ReadShareGroupStateRequest>("read", {0, epoch()}, 0);
      case 2:
        return stepFor<protocol::ReadShareGroupStateSummaryRequest>("summarize", {0, epoch()}, 1);
      case 3:
        return stepFor<protocol::DeleteShareGroupStateRequest>("delete", {}, 0);
      default:
        return stepFor<protocol::WriteShareGroupStateRequest>("write", update(), 1);
    }
  }

  std::int32_t epoch() { return time_ / 15 + (choices_.percent(80) ? 0 : choices_.oneOf<std::int32_t>({-1, -1, 1})); }
  std::int64_t startOffset() { return choices_.percent(20) ? -1 : time_ / 5 + choices_.between(0, 3); }

  protocol::WriteShareGroupStateRequest::PartitionData update() {
    protocol::WriteShareGroupStateRequest::PartitionData data{.partition = 0,
                                                              .stateEpoch = epoch(),
                                                              .leaderEpoch = epoch(),
                                                              .startOffset = startOffset(),
                                                              .deliveryCompleteCount = choices_.version(0, 5)};
    std::int64_t last = choices_.between(-1, 12);
    for (auto left = choices_.between(0, 3); left > 0; --left) {
      const std::int64_t first = last + choices_.between(1, 3);
      last = first + choices_.between(0, 6);
      data.stateBatches.push_back({.firstOffset = first,
                                   .lastOffset = last,
                                   .deliveryState = choices_.oneOf<std::int8_t>({0, 0, 2, 3, 4}),
                                   .deliveryCount = choices_.version(1, 3)});
    }
    return data;
  }

  template <class Request>
  Step stepFor(const std::string& verb, typename Request::PartitionData data, std::int16_t newestVersion) {
    const std::int16_t version = choices_.version(0, newestVersion);
    const std::string topic = choices_.percent(96) ? "t1" : "unknown";
    Request plan{choices_.percent(98) ? "g1" : "", {{Uuid{}, {data}}}};
    data.partition = choices_.oneOf<std::int32_t>({1, 1, 1, 2, -1});
    if (choices_.percent(30)) plan.topics[0].partitions.push_back(data);
    if (choices_.percent(2)) plan.topics[0].partitions.clear();
    return {formatted("{} {} (version {}): {}", verb, topic, version, protocol::toJson(plan, version)),
            [=](Peer& peer) {
              Request request = plan;
              if (!plan.groupId.empty()) request.groupId = peer.name(plan.groupId);
              request.topics[0].topicId = topicId(peer, topic);
              Json json = jsonOf(peer.call(request, version), version);
              // After a reset, only our broker still reports the leader epoch: see docs/deviations.md.
              if (verb == "initialize") ++peer.numbers["initializations"];
              for (Json& result : json["results"])
                for (Json& partition : result["partitions"])
                  if (peer.numbers["initializations"] > 1) partition.erase("leaderEpoch");
              peer.note(normalized(peer, json));
            }};
  }

  RandomChoices choices_;
  std::int32_t time_ = 0;  ///< the number of the step; epochs and offsets mostly grow with it
};

}  // namespace

Suite shareStatesSuite() {
  return shareSuite("share-states", [](Random& random) { return StateSteps(random).make(); });
}

}  // namespace klamm::differential
