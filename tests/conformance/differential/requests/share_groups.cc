// Random request sequences on share groups: members, admin tools, and requests that are meant for other groups.

#include <algorithm>
#include <array>

#include "base/format.h"
#include "conformance/differential/requests/groups.h"
#include "conformance/differential/requests/shares.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/37_create_partitions.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/76_share_group_heartbeat.h"
#include "protocol/77_share_group_describe.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "protocol/92_delete_share_group_offsets.h"

namespace klamm::differential {
namespace {

using ShareHeartbeat = protocol::ShareGroupHeartbeatRequest;

/// Changes to an otherwise valid heartbeat. The first changes nothing.
const std::vector<std::pair<const char*, void (*)(ShareHeartbeat&)>> kShareFlaws = {
    {"", [](ShareHeartbeat&) {}},
    {", an empty group id", [](ShareHeartbeat& request) { request.groupId = ""; }},
    {", a blank member id", [](ShareHeartbeat& request) { request.memberId = " "; }},
    {", an empty rack", [](ShareHeartbeat& request) { request.rackId = ""; }},
    {", epoch -2", [](ShareHeartbeat& request) { request.memberEpoch = -2; }},
    {", an older epoch", [](ShareHeartbeat& request) { --request.memberEpoch; }},
    {", a newer epoch", [](ShareHeartbeat& request) { ++request.memberEpoch; }},
    {", null topics", [](ShareHeartbeat& request) { request.subscribedTopicNames.reset(); }}};

auto shareMembers(Peer& peer) {
  return peer.call(protocol::ShareGroupDescribeRequest{.groupIds = {peer.name("g1")}}, /*version=*/1)
      .groups.at(0)
      .members;
}

/// Waits until every subscribed partition has its state, which a heartbeat creates in the background.
void awaitShareStates(Peer& peer) {
  std::map<Uuid, std::int64_t> subscribed;
  for (const auto& member : shareMembers(peer)) {
    for (const std::string& name : member.subscribedTopicNames) {
      const std::string word = name.substr(peer.prefix().size());
      subscribed[topicId(peer, word)] = peer.number("topic " + word, 0);
    }
  }
  peer.pollUntil("the state of " + peer.name("g1"), [&] {
    auto missing = subscribed;
    const auto response =
        peer.call(protocol::DescribeShareGroupOffsetsRequest{{{peer.name("g1"), std::nullopt}}}, /*version=*/0);
    for (const auto& topic : response.groups.at(0).topics) missing[topic.topicId] -= std::ssize(topic.partitions);
    return std::all_of(missing.begin(), missing.end(), [](const auto& entry) { return entry.second <= 0; });
  });
}

/// Counts from the first member's join. The epochs of an empty group differ: see docs/deviations.md.
std::int32_t comparedEpoch(const Peer& peer, std::int32_t epoch) {
  return epoch <= 0 ? epoch : epoch + 1 - static_cast<std::int32_t>(peer.number("first epoch", 0));
}

void sendShareBeat(Peer& peer, const Member& who, const ShareHeartbeat& request) {
  const bool isFirst = shareMembers(peer).empty();
  const auto response = peer.call(request, /*version=*/1);
  if (isFirst) peer.numbers["first epoch"] = response.memberEpoch;
  Json json = jsonOf(response, /*version=*/1);
  json["memberEpoch"] = comparedEpoch(peer, response.memberEpoch);
  peer.numbers[who.key("generation")] = std::max(response.memberEpoch, 0);
  if (response.errorCode == ErrorCode::None && response.memberEpoch > 0) {
    // The assignor has a choice unless the member is alone.
    if (response.assignment) peer.words[who.key("assignment")] = json["assignment"].dump();
    json["assignment"] = shareMembers(peer).size() == 1 ? Json::parse(peer.word(who.key("assignment"))) : Json();
    awaitShareStates(peer);
  }
  peer.note(normalized(peer, json));
}

/// Replaces the members' assignments with their union, once all members have the latest one.
void describeShareGroup(Peer& peer, const protocol::ShareGroupDescribeRequest& request) {
  auto response = peer.call(request, /*version=*/1);
  auto& group = response.groups.at(0);
  std::set<std::string> assigned;
  bool isStable = true;
  for (auto& member : group.members) {
    isStable = isStable && member.memberEpoch == group.groupEpoch;
    member.memberEpoch = comparedEpoch(peer, member.memberEpoch);
    for (const auto& topic : std::exchange(member.assignment.topicPartitions, {}))
      for (const std::int32_t index : topic.partitions) assigned.insert(formatted("{}-{}", topic.topicName, index));
  }
  Json json = jsonOf(response, /*version=*/1);
  for (const char* key : {"groupEpoch", "assignmentEpoch"})
    json["groups"][0][key] =
        group.members.empty() ? 0 : comparedEpoch(peer, json["groups"][0][key].get<std::int32_t>());
  if (isStable) json["assigned"] = assigned;
  peer.note(normalized(peer, json));
}

class ShareGroupSteps final : public GroupSteps {
 public:
  using GroupSteps::GroupSteps;

  [[nodiscard]] std::vector<Step> make() override {
    std::vector<Step> steps{{"topics t1 and t2 with 2 partitions, and 3 records in t1-0",
                             [](Peer& peer) {
                               createTopic(peer, "t1", 2, {{"retention.ms", "-1"}});
                               createTopic(peer, "t2", 2);
                               produce(peer, "t1", 0, makeBatch({1, 2, 3}, 1), /*version=*/12);
                               configureGroup(peer, {{"share.assignment.interval.ms", "0"},
                                                     {"share.heartbeat.interval.ms", "6000"},
                                                     {"share.session.timeout.ms", "60000"}});
                             },
                             true}};
    for (int phase = 0; phase < 2; ++phase) {
      for (auto left = choices_.between(10, 25); left > 0; --left) {
        if (choices_.percent(55))
          steps.push_back(beat());
        else
          steps.push_back(choices_.percent(70) ? admin() : foreign());
      }
      for (const char* name : {"a", "b", "c"}) steps.push_back(departure({"g1", name}));
      for (auto left = choices_.between(2, 10); left > 0; --left)
        steps.push_back(choices_.percent(80) ? admin() : foreign());
    }
    return steps;
  }

 private:
  using Kind = Step (ShareGroupSteps::*)();

  Member member() override { return {"g1", choices_.oneOf<std::string>({"a", "a", "a", "b", "b", "c"})}; }
  std::size_t metadataSize() override { return 4; }
  std::string anyGroup() { return choices_.percent(96) ? group() : ""; }
  static std::string groupId(const Peer& peer, const std::string& word) { return word.empty() ? "" : peer.name(word); }
  std::vector<std::string> topics() {
    return choices_.oneOf<std::vector<std::string>>(
        {{"t1"}, {"t1"}, {"t1"}, {"t2", "t1"}, {"t2", "t1"}, {"t2"}, {"unknown", "t1"}, {"unknown"}, {}});
  }
  std::vector<std::int32_t> partitions() { return choices_.oneOf<std::vector<std::int32_t>>({{0}, {0, 1}, {1, 9}}); }

  Step admin() {
    constexpr std::array<Kind, 7> kKinds = {
        &ShareGroupSteps::describeMembers, &ShareGroupSteps::describeStarts, &ShareGroupSteps::alterStarts,
        &ShareGroupSteps::deleteStarts,    &ShareGroupSteps::list,           &ShareGroupSteps::deleteGroups,
        &ShareGroupSteps::changeTopic};
    return (this->*kKinds.at(choices_.weighted({25, 28, 15, 10, 8, 7, 7})))();
  }
  Step foreign() {
    return (this->*choices_.oneOf<Kind>({&ShareGroupSteps::join, &ShareGroupSteps::sync, &ShareGroupSteps::heartbeat,
                                         &ShareGroupSteps::leave, &ShareGroupSteps::commit, &ShareGroupSteps::fetch,
                                         &ShareGroupSteps::deleteOffsets, &ShareGroupSteps::describe,
                                         &ShareGroupSteps::visitAsConsumer}))();
  }

  static Step departure(const Member& who) {
    return {who.text() + " leaves share group g1",
            [=](Peer& peer) { sendShareBeat(peer, who, {peer.name("g1"), who.name, -1}); }};
  }

  Step beat() {
    const Member who = member();
    if (choices_.percent(8)) return departure(who);
    const auto words = topics();
    const bool subscribes = choices_.percent(20);
    const auto flaw = choices_.percent(15) ? choices_.oneOf(kShareFlaws) : kShareFlaws.front();
    return {formatted("{} sends ShareGroupHeartbeat (topics {}{}{})", who.text(), words,
                      subscribes ? "" : " only to join", flaw.first),
            [=](Peer& peer) {
              ShareHeartbeat request{peer.name("g1"), who.name,
                                     std::max(generationOf(peer, who, MemberIdentity::Own), 0)};
              if (subscribes || request.memberEpoch == 0) {
                request.subscribedTopicNames.emplace();
                for (const std::string& word : words) request.subscribedTopicNames->push_back(peer.name(word));
                if (words.size() == 2) request.rackId = "rack";
              }
              flaw.second(request);
              sendShareBeat(peer, who, request);
            }};
  }

  Step visitAsConsumer() {
    const std::string word = group();
    return {"a consumer joins, describes and leaves " + word, [=](Peer& peer) {
              protocol::ConsumerGroupHeartbeatRequest request{
                  .groupId = peer.name(word), .memberId = "consumer", .memberEpoch = 0, .rebalanceTimeoutMs = 1'000};
              // The `consumers` sequences cover the migration of classic groups.
              if (peer.words.contains("members " + word)) return;
              request.subscribedTopicNames = {peer.name("t1")};
              request.topicPartitions.emplace();
              peer.note(peer.call(request, /*version=*/1).errorCode);
              peer.note(peer.call(protocol::ConsumerGroupDescribeRequest{{request.groupId}}, /*version=*/1)
                            .groups.at(0)
                            .errorCode);
              request.memberEpoch = -1;
              peer.note(peer.call(request, /*version=*/1).errorCode);
            }};
  }

  Step describeMembers() {
    const std::string word = anyGroup();
    const bool operations = choices_.percent(30);
    return {formatted("a tool describes share group '{}'", word),
            [=](Peer& peer) { describeShareGroup(peer, {{groupId(peer, word)}, operations}); }};
  }

  Step describeStarts() {
    const std::string word = group();
    const bool all = choices_.percent(50);
    const auto words = topics();
    const std::vector<std::int32_t> indexes = {0, 1};  // for a missing one, see docs/deviations.md
    const std::int16_t version = choices_.version(0, 1);
    return {formatted("a tool describes the start offsets of {} in '{}' (version {})",
                      all ? "everything" : formatted("{} {}", words, indexes), word, version),
            [=](Peer& peer) {
              protocol::DescribeShareGroupOffsetsRequest request{{{groupId(peer, word), std::nullopt}}};
              auto& named = request.groups[0].topics.emplace();
              for (const std::string& topic : words) named.push_back({peer.name(topic), indexes});
              if (all) request.groups[0].topics.reset();
              auto response = peer.call(request, version);
              // Kafka's lag is negative if the start offset is past the end: see docs/deviations.md.
              for (auto& topic : response.groups.at(0).topics)
                for (auto& partition : topic.partitions)
                  if (partition.startOffset > 0) partition.lag = std::max<std::int64_t>(partition.lag, 0);
              peer.note(normalized(peer, jsonOf(response, version)));
            }};
  }

  Step alterStarts() {
    const std::string word = anyGroup();
    const auto words = topics();
    const auto indexes = partitions();
    const std::int64_t offset = choices_.between(-1, 4);
    return {formatted("a tool sets the start offsets of {} {} in '{}' to {}", words, indexes, word, offset),
            [=](Peer& peer) {
              protocol::AlterShareGroupOffsetsRequest request{groupId(peer, word)};
              for (const std::string& topic : words) {
                request.topics.push_back({peer.name(topic)});
                for (const std::int32_t index : indexes) request.topics.back().partitions.push_back({index, offset});
              }
              compareCall(peer, request, /*version=*/0);
            }};
  }

  Step deleteStarts() {
    const std::string word = anyGroup();
    const auto words = topics();
    return {formatted("a tool deletes the start offsets of {} in '{}'", words, word), [=](Peer& peer) {
              protocol::DeleteShareGroupOffsetsRequest request{groupId(peer, word)};
              for (const std::string& topic : words) request.topics.push_back({peer.name(topic)});
              compareCall(peer, request, /*version=*/0);
            }};
  }

  Step changeTopic() {
    const bool grows = choices_.percent(50);
    return {grows ? "t2 gets another partition" : "t2 is deleted and created again", [=](Peer& peer) {
              if (grows) {
                ++peer.numbers["topic t2"];
                const auto count = static_cast<std::int32_t>(peer.numbers["topic t2"]);
                compareCall(peer, protocol::CreatePartitionsRequest{{{peer.name("t2"), count, std::nullopt}}, 10'000},
                            /*version=*/3);
              } else {
                deleteTopic(peer, "t2");
                createTopic(peer, "t2", 2);
              }
              awaitMetadata(peer);
              // On our broker, even a heartbeat that fails would create the new partitions' state.
              std::map<std::string, std::int32_t> epochs;
              for (const auto& member : shareMembers(peer)) epochs[member.memberId] = member.memberEpoch;
              for (const auto& [id, epoch] : epochs) sendShareBeat(peer, {"g1", id}, {peer.name("g1"), id, epoch});
            }};
  }
};

}  // namespace

Suite shareGroupsSuite() {
  return shareSuite("share-groups", [](Random& random) { return ShareGroupSteps(random).make(); });
}

}  // namespace klamm::differential
