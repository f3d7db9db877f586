// Random request sequences from group members and admin tools.

#include "conformance/differential/requests/groups.h"

#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/format.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/42_delete_groups.h"
#include "protocol/47_offset_delete.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/records/consumer_protocol_subscription.h"
#include "protocol/stored_record.h"

namespace klamm::differential {
namespace {

/// Kafka never answers a member that leaves while its SyncGroup waits: see docs/deviations.md.
bool awaitsSync(const Peer& peer, const std::string& member) {
  return peer.isBusy(member) && peer.word("sent " + member) == "sync";
}

/// Returns the subscription of a consumer of `topic`, or garbage if `topic` is empty.
Buffer subscriptionTo(const Peer& peer, const std::string& topic) {
  if (topic.empty()) return Buffer::copyOf("no subscription");
  protocol::ConsumerProtocolSubscription subscription;
  subscription.topics = {peer.name(topic)};
  return *protocol::encodeVersioned(subscription, /*version=*/1);
}

/// Creates the offsets topic and waits until all its partitions are loaded.
void awaitCoordinators(Peer& peer) {
  constexpr int kMaxTries = 3'000;
  constexpr int kGroups = 200;  // enough to reach every partition
  protocol::FindCoordinatorRequest find;
  find.coordinatorKeys = {peer.name("g1")};
  protocol::DescribeGroupsRequest describe;
  for (int i = 0; i < kGroups; ++i) describe.groups.push_back(peer.name(std::to_string(i)));
  for (int i = 0; i < kMaxTries; ++i) {
    (void)peer.call(find, /*version=*/4);
    const auto groups = peer.call(describe, /*version=*/5).groups;
    if (std::all_of(groups.begin(), groups.end(),
                    [](const auto& described) { return described.errorCode == ErrorCode::None; }))
      return;
    ::usleep(10'000);
  }
  throw std::runtime_error(peer.broker() + ": the group coordinators did not become available");
}

/// A coordinator handles a group's requests in order, so DescribeGroups acts as a barrier. Send it twice, because an
/// earlier request on another connection may be read late.
void passQueue(Peer& peer) {
  peer.awaitResponses(kControl);
  protocol::DescribeGroupsRequest request;
  request.groups = {peer.name("g1"), peer.name("g2")};
  for (int i = 0; i < 2; ++i) (void)peer.call(request, /*version=*/0);
}

/// When the group leader leaves, Kafka picks the next one in hash table order of random ids, so the brokers may differ.
Verdict checkLeader(const Json& ours, const Json& kafkas) {
  const auto of = [](const Json& response, const char* key) {
    return response.is_object() && response.contains(key) ? response[key].get<std::string>() : std::string();
  };
  const std::string leader = of(kafkas, "leader");
  const bool isFree = !leader.empty() && !of(ours, "leader").empty() && leader != of(ours, "leader") &&
                      !of(kafkas, "leaderBefore").empty() && leader != of(kafkas, "leaderBefore");
  return isFree ? Verdict::Undecided : Verdict::Different;
}

/// Replaces an assignment's bytes with its contents, because its topics may come in any order. Returns the partitions.
Peer::Partitions readAssignment(Peer& peer, const Buffer& bytes, Json& json) {
  const auto assignment =
      protocol::decodeVersioned<protocol::ConsumerProtocolAssignment>(bytes, protocol::NewerVersions::ReadAsNewest);
  if (!assignment) return {};
  Peer::Partitions partitions;
  Json names = Json::array();
  for (const auto& topic : assignment->assignedPartitions) {
    for (const std::int32_t index : topic.partitions) {
      partitions.emplace(topicId(peer, topic.topic.substr(peer.prefix().size())), index);
      names.push_back(formatted("{}-{}", topic.topic, index));
    }
  }
  peer.sort(names);
  json = {{"version", protocol::storedPrefix(bytes).value_or(-1)},
          {"partitions", names},
          {"hasUserData", assignment->userData.has_value()}};
  return partitions;
}

}  // namespace

std::string textOf(MemberIdentity identity) {
  switch (identity) {
    case MemberIdentity::Own:
      return "";
    case MemberIdentity::None:
      return ", without a member id";
    case MemberIdentity::Unknown:
      return ", under an id that nobody has";
    case MemberIdentity::OldGeneration:
      return ", in the generation before";
    case MemberIdentity::NextGeneration:
      return ", in the generation after";
    case MemberIdentity::NoGeneration:
      return ", in generation -1";
  }
  return "";
}

std::string idOf(const Peer& peer, const Member& member, MemberIdentity identity) {
  if (identity == MemberIdentity::None) return "";
  return identity == MemberIdentity::Unknown ? "stranger" : member.id(peer);
}

std::int32_t generationOf(const Peer& peer, const Member& member, MemberIdentity identity) {
  const auto generation = static_cast<std::int32_t>(peer.number(member.key("generation"), -1));
  if (identity == MemberIdentity::NoGeneration) return -1;
  if (identity == MemberIdentity::NextGeneration) return generation + 1;
  if (identity == MemberIdentity::OldGeneration) return generation - 1;
  return generation;
}

Step GroupSteps::restart() {
  return {"the broker is killed and started again", [](Peer& peer) {
            peer.restart();
            awaitTopic(peer, "t1");
            awaitTopic(peer, "t2");
            awaitCoordinators(peer);
          }};
}

std::vector<Step> GroupSteps::make() {
  std::vector<Step> steps{{"topics t1 and t2 with 2 partitions",
                           [](Peer& peer) {
                             createTopic(peer, "t1", 2);
                             createTopic(peer, "t2", 2);
                           },
                           true}};
  const std::int64_t count = choices_.between(10, 40);
  const bool restarts = choices_.percent(2);
  while (static_cast<std::int64_t>(steps.size()) <= count) {
    if (restarts && static_cast<std::int64_t>(steps.size()) == count / 2) steps.push_back(restart());
    steps.push_back(next());
  }
  return steps;
}

Step GroupSteps::next() {
  using Kind = Step (GroupSteps::*)();
  constexpr std::array<Kind, 10> kKinds = {&GroupSteps::join,          &GroupSteps::sync,     &GroupSteps::heartbeat,
                                           &GroupSteps::leave,         &GroupSteps::commit,   &GroupSteps::fetch,
                                           &GroupSteps::deleteOffsets, &GroupSteps::describe, &GroupSteps::list,
                                           &GroupSteps::deleteGroups};
  return (this->*kKinds.at(choices_.weighted({32, 20, 8, 7, 9, 8, 3, 6, 4, 3})))();
}

Member GroupSteps::member() {
  const std::string name = choices_.oneOf<std::string>({"a", "a", "b", "b", "c", "d"});
  Member chosen{.group = group(), .name = name};
  if (name == "d" || (name == "c" && choices_.percent(50))) chosen.instance = "static-" + name;
  return chosen;
}

MemberIdentity GroupSteps::identity() {
  if (choices_.percent(80)) return MemberIdentity::Own;
  return choices_.oneOf<MemberIdentity>({MemberIdentity::None, MemberIdentity::Unknown, MemberIdentity::OldGeneration,
                                         MemberIdentity::NextGeneration, MemberIdentity::NoGeneration});
}

void learn(Peer& peer, const Member& member, const protocol::JoinGroupResponse& response, Json& json) {
  if (response.errorCode == ErrorCode::None || response.errorCode == ErrorCode::MemberIdRequired)
    peer.words[member.key("id")] = response.memberId;
  if (response.errorCode == ErrorCode::UnknownMemberId) peer.words.erase(member.key("id"));
  if (response.errorCode != ErrorCode::None) return;
  peer.numbers[member.key("generation")] = response.generationId;
  peer.words[member.key("protocol")] = response.protocolName.value_or("");
  const auto leaderOf = [&](std::int32_t generation) { return formatted("leader {} {}", member.group, generation); };
  peer.words[leaderOf(response.generationId)] = response.leader;
  json["leaderBefore"] = peer.word(leaderOf(response.generationId - 1));
  std::string members;
  for (const auto& joined : response.members) members += joined.memberId + "\n";
  if (!members.empty()) peer.words["members " + member.group] = members;
  peer.sort(json["members"]);
}

Step GroupSteps::join() {
  const Member who = member();
  const MemberIdentity identity =
      choices_.percent(93)
          ? MemberIdentity::Own
          : choices_.oneOf<MemberIdentity>({MemberIdentity::None, MemberIdentity::None, MemberIdentity::Unknown});
  const std::int16_t version = choices_.version(who.instance ? 5 : 0, 9);
  // Kafka breaks ties by hash table order, which is alphabetical for these names.
  const auto protocols = choices_.oneOf<std::vector<std::string>>(
      {{"range"}, {"range"}, {"range", "spread"}, {"spread", "range"}, {"range", "roundrobin"}, {"spread"}, {}});
  const std::string type = choices_.percent(95) ? "consumer" : choices_.oneOf<std::string>({"connect", ""});
  const std::int32_t session = choices_.percent(97) ? 300'000 : 1;
  const std::string topic = choices_.oneOf<std::string>({"t1", "t1", "t1", "t1", "t1", "t2", ""});
  return {formatted("{} joins {} (version {}, type '{}', protocols [{}], session {} ms, reads {}){}", who.text(),
                    who.group, version, type, joinedWith(protocols, ", "), session, topic.empty() ? "nothing" : topic,
                    textOf(identity)),
          [=](Peer& peer) {
            if (peer.isBusy(who.name)) return;
            protocol::JoinGroupRequest request;
            request.groupId = peer.name(who.group);
            request.sessionTimeoutMs = session;
            request.rebalanceTimeoutMs = 300'000;
            request.memberId = idOf(peer, who, identity);
            request.groupInstanceId = who.instance;
            request.protocolType = type;
            for (const std::string& protocol : protocols) {
              request.protocols.emplace_back().name = protocol;
              request.protocols.back().metadata = subscriptionTo(peer, topic);
            }
            peer.words["sent " + who.name] = "join";
            peer.send(who.name, request, version,
                      [&peer, who](const protocol::JoinGroupResponse& response, Json& json) {
                        learn(peer, who, response, json);
                      });
          }};
}

Step GroupSteps::sync() { return syncOf(member()); }

Step GroupSteps::syncOf(const Member& who) {
  const MemberIdentity how = identity();
  const std::int16_t version = choices_.version(who.instance ? 3 : 0, 5);
  const std::string protocol = choices_.percent(90) ? "" : choices_.oneOf<std::string>({"range", "other"});
  const bool assigns = choices_.percent(90);
  return {
      formatted("{} syncs in {} (version {}{}{}){}", who.text(), who.group, version,
                protocol.empty() ? "" : ", protocol " + protocol, assigns ? "" : ", no assignments", textOf(how)),
      [=](Peer& peer) {
        if (peer.isBusy(who.name)) return;
        protocol::SyncGroupRequest request;
        request.groupId = peer.name(who.group);
        request.memberId = idOf(peer, who, how);
        request.generationId = generationOf(peer, who, how);
        request.groupInstanceId = who.instance;
        request.protocolType = "consumer";
        request.protocolName = protocol.empty() ? peer.word(who.key("protocol")) : protocol;
        const std::string id = who.id(peer);
        if (assigns && id == peer.word(formatted("leader {} {}", who.group, request.generationId))) {
          const std::string members = peer.word("members " + who.group);
          for (std::size_t at = 0, end = 0;; at = end + 1) {
            end = members.find('\n', at);
            if (end == std::string::npos) break;
            auto& assignment = request.assignments.emplace_back();
            assignment.memberId = members.substr(at, end - at);
            const std::string share = peer.word("share " + assignment.memberId);
            assignment.assignment = Buffer::copyOf(share.empty() ? "for " + assignment.memberId.substr(0, 1) : share);
          }
        }
        peer.words["sent " + who.name] = "sync";
        peer.send(who.name, request, version, [&peer, who](const protocol::SyncGroupResponse& response, Json& json) {
          if (response.errorCode == ErrorCode::None)
            who.assign(peer, readAssignment(peer, response.assignment, json["assignment"]));
        });
      }};
}

Step GroupSteps::heartbeat() {
  const Member who = member();
  const MemberIdentity how = identity();
  const std::int16_t version = choices_.version(who.instance ? 3 : 0, 4);
  return {formatted("{} sends a heartbeat to {} (version {}){}", who.text(), who.group, version, textOf(how)),
          [=](Peer& peer) {
            protocol::HeartbeatRequest request;
            request.groupId = peer.name(who.group);
            request.memberId = idOf(peer, who, how);
            request.generationId = generationOf(peer, who, how);
            request.groupInstanceId = who.instance;
            peer.send(kControl, request, version);
          }};
}

Step GroupSteps::leave() {
  const Member who = member();
  const MemberIdentity how = identity();
  const std::int16_t version = choices_.version(who.instance ? 3 : 0, 5);
  const bool another = version >= 3 && choices_.percent(20);
  return {formatted("{} leaves {} (version {}){}{}", who.text(), who.group, version, textOf(how),
                    another ? ", and is removed with it static member d" : ""),
          [=](Peer& peer) {
            if (awaitsSync(peer, who.name) || (another && awaitsSync(peer, "d"))) return;
            protocol::LeaveGroupRequest request;
            request.groupId = peer.name(who.group);
            if (version < 3) {
              request.memberId = idOf(peer, who, how);
            } else {
              request.members.emplace_back().memberId = idOf(peer, who, how);
              request.members.back().groupInstanceId = who.instance;
              if (another) request.members.emplace_back().groupInstanceId = "static-d";
            }
            peer.send(kControl, request, version);
          }};
}

Step GroupSteps::commit() {
  const Member who = member();
  const bool alone = choices_.percent(30);
  const MemberIdentity how = identity();
  const std::int16_t version =
      choices_.version(std::max<std::int16_t>(who.instance && !alone ? 7 : 2, oldestOffsetsVersion()), 10);
  const std::string topic = choices_.oneOf<std::string>({"t1", "t1", "t2", "unknown"});
  const auto partition = static_cast<std::int32_t>(choices_.between(0, 2));
  const std::int64_t offset = choices_.between(-1, 50);
  const std::size_t note = metadataSize();
  return {formatted("{} commits offset {} of {}-{} to {} (version {}, {} bytes of metadata){}",
                    alone ? "a tool" : who.text(), offset, topic, partition, who.group, version, note,
                    alone ? "" : textOf(how)),
          [=](Peer& peer) {
            protocol::OffsetCommitRequest request;
            request.groupId = peer.name(who.group);
            if (!alone) {
              request.memberId = idOf(peer, who, how);
              request.generationIdOrMemberEpoch = generationOf(peer, who, how);
              request.groupInstanceId = who.instance;
            }
            request.topics.emplace_back().name = peer.name(topic);
            request.topics.back().topicId = topicId(peer, topic);
            auto& out = request.topics.back().partitions.emplace_back();
            out.partitionIndex = partition;
            out.committedOffset = offset;
            out.committedLeaderEpoch = offset % 3 == 0 ? -1 : 0;
            // Keep the metadata small in a commit without a generation. Such a commit may create the group, and Kafka,
            // unlike our broker, creates it even if it rejects the commit.
            out.committedMetadata = std::string(request.generationIdOrMemberEpoch < 0 ? 4 : note, 'm');
            if (offset % 7 == 0) out.committedMetadata.reset();
            peer.send(kControl, request, version);
          }};
}

Step GroupSteps::fetch() {
  const Member who = member();
  const std::int16_t version = choices_.version(oldestOffsetsVersion(), 10);
  const bool all = version >= 2 && choices_.percent(50);
  const bool asMember = version >= 9 && choices_.percent(50);
  const std::string topic = choices_.oneOf<std::string>({"t1", "t2", "unknown"});
  return {formatted("{} fetches the offsets of {} in {} (version {})", asMember ? who.text() : "a tool",
                    all ? "everything" : topic, who.group, version),
          [=](Peer& peer) {
            protocol::OffsetFetchRequest request;
            const std::vector<std::int32_t> partitions{0, 1, 2};
            request.groupId = peer.name(who.group);
            request.topics.reset();
            if (!all && version < 8) request.topics.emplace().push_back({peer.name(topic), partitions});
            if (version >= 8) {
              request.groupId = "";
              request.topics.emplace();
              auto& group = request.groups.emplace_back();
              group.groupId = peer.name(who.group);
              if (asMember) group.memberId = who.id(peer);
              if (asMember) group.memberEpoch = generationOf(peer, who, MemberIdentity::Own);
              group.topics.reset();
              if (!all) group.topics.emplace().push_back({peer.name(topic), topicId(peer, topic), partitions});
            }
            peer.send(kControl, request, version, [&peer, all](const protocol::OffsetFetchResponse&, Json& json) {
              if (!all) return;
              Json& topics = json.contains("groups") ? json["groups"][0]["topics"] : json["topics"];
              for (Json& topicJson : topics) peer.sort(topicJson["partitions"]);
              peer.sort(topics);
            });
          }};
}

Step GroupSteps::deleteOffsets() {
  const std::string from = group();
  const std::string topic = choices_.oneOf<std::string>({"t1", "t2", "unknown"});
  return {formatted("a tool deletes the offsets of {} in {}", topic, from), [=](Peer& peer) {
            protocol::OffsetDeleteRequest request;
            request.groupId = peer.name(from);
            request.topics.emplace_back().name = peer.name(topic);
            for (std::int32_t i = 0; i < 3; ++i) request.topics.back().partitions.emplace_back().partitionIndex = i;
            peer.send(kControl, request, /*version=*/0);
          }};
}

Step GroupSteps::describe() {
  const std::string which = choices_.percent(90) ? group() : "unknown";
  const std::int16_t version = choices_.version(0, 6);
  const bool operations = version >= 3 && choices_.percent(30);
  return {formatted("a tool describes {} (version {}{})", which, version, operations ? ", with operations" : ""),
          [=](Peer& peer) {
            protocol::DescribeGroupsRequest request;
            request.groups = {peer.name(which)};
            request.includeAuthorizedOperations = operations;
            peer.send(kControl, request, version,
                      [&peer](const protocol::DescribeGroupsResponse& response, Json& json) {
                        Json& members = json["groups"][0]["members"];
                        for (std::size_t i = 0; const auto& member : response.groups.front().members) {
                          Json& assignment = members[i]["memberAssignment"];
                          ++i;
                          (void)readAssignment(peer, member.memberAssignment, assignment);
                          // After a downgrade, these differ until the group has rebalanced: see docs/deviations.md.
                          if (assignment.is_object() && response.groups.front().groupState != "Stable")
                            assignment.erase("partitions");
                        }
                        peer.sort(members);
                      });
          }};
}

Step GroupSteps::list() {
  const std::int16_t version = choices_.version(0, 5);
  std::vector<std::string> states;
  std::vector<std::string> types;
  if (version >= 4 && choices_.percent(60))
    states = {choices_.oneOf<std::string>(
                  {"Stable", "stable", "Empty", "PreparingRebalance", "Dead", "nonsense", "Assigning", "reconciling"}),
              "CompletingRebalance"};
  if (version >= 5 && choices_.percent(60))
    types = {choices_.oneOf<std::string>({"classic", "Classic", "consumer", "share", "nonsense"})};
  return {formatted("a tool lists groups (version {}, states {}, types {})", version, states, types), [=](Peer& peer) {
            protocol::ListGroupsRequest request;
            request.statesFilter = states;
            request.typesFilter = types;
            peer.send(kControl, request, version, [&peer](const protocol::ListGroupsResponse&, Json& json) {
              Json ours = Json::array();
              for (const Json& listed : json["groups"])
                if (listed["groupId"].get<std::string>().starts_with(peer.prefix())) ours.push_back(listed);
              peer.sort(ours);
              json["groups"] = ours;
            });
          }};
}

Step GroupSteps::deleteGroups() {
  const std::string which = choices_.percent(80) ? group() : "unknown";
  const std::int16_t version = choices_.version(0, 2);
  return {formatted("a tool deletes {} (version {})", which, version), [=](Peer& peer) {
            protocol::DeleteGroupsRequest request;
            request.groupsNames = {peer.name(which)};
            peer.send(kControl, request, version);
          }};
}

Suite groupsSuite() {
  return {.name = "groups",
          .makeSteps = [](Random& random) { return GroupSteps(random).make(); },
          .prepare =
              [](Peer& ours, Peer& kafka) {
                awaitCoordinators(ours);
                awaitCoordinators(kafka);
              },
          .barrier = passQueue,
          .check = checkLeader};
}

}  // namespace klamm::differential
