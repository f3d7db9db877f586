// Random request sequences on consumer groups (KIP-848), which classic members join and leave too.

#include <algorithm>
#include <array>

#include "base/format.h"
#include "conformance/differential/requests/groups.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/15_describe_groups.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/records/consumer_protocol_subscription.h"
#include "protocol/stored_record.h"

namespace klamm::differential {
namespace {

using HeartbeatRequest = protocol::ConsumerGroupHeartbeatRequest;
using DescribedGroup = protocol::ConsumerGroupDescribeResponse::DescribedGroup;
using Words = std::vector<std::string>;

constexpr std::int32_t kLongTimeout = 300'000;
constexpr std::size_t kGeneratedIdLength = 22;
constexpr const char* kInvalidPattern = "(";

DescribedGroup describedGroup(Peer& peer, const std::string& groupId) {
  return peer.call(protocol::ConsumerGroupDescribeRequest{.groupIds = {groupId}}, /*version=*/1).groups.front();
}

auto classicGroup(Peer& peer, const std::string& groupId) {
  return peer.call(protocol::DescribeGroupsRequest{.groups = {groupId}}, /*version=*/5).groups.front();
}

template <class Group, class Test>
bool hasMember(const Group& group, const Test& passes) {
  return std::any_of(group.members.begin(), group.members.end(), passes);
}

bool usesPattern(const DescribedGroup& group) {
  return hasMember(group,
                   [](const auto& groupMember) { return !groupMember.subscribedTopicRegex.value_or("").empty(); });
}

/// Gives a placeholder to an id that a consumer group has generated.
void aliasMember(Peer& peer, const Member& who, const std::string& id) {
  if (id.size() == kGeneratedIdLength && id != who.id(peer)) {
    const auto number = ++peer.numbers[who.key("ids")];
    peer.alias(id, formatted("{}-id{}", who.name, number));
  }
}

void sortPartitions(Peer& peer, Json& assignment) {
  if (!assignment.is_object()) return;
  for (Json& topic : assignment["topicPartitions"]) peer.sort(topic["partitions"]);
  peer.sort(assignment["topicPartitions"]);
}

/// Which partitions a member claims to own.
enum class OwnedPartitions { Assigned, Unchanged, AlsoPrevious, Nothing };
constexpr std::array<const char*, 4> kOwnedPartitionsTexts = {"its assignment", "null", "also its previous assignment",
                                                              "nothing"};

Peer::Partitions claimed(Peer& peer, const Member& who, OwnedPartitions claim) {
  Peer::Partitions owned;
  if (claim == OwnedPartitions::AlsoPrevious) owned = peer.partitions[who.key("previous")];
  if (claim != OwnedPartitions::Nothing) owned.merge(Peer::Partitions(peer.partitions[who.key("assigned")]));
  return owned;
}

// --- ConsumerGroupHeartbeat ------------------------------------------------------------------------------------------

/// A change to an otherwise valid heartbeat.
struct HeartbeatDefect {
  const char* text = "";
  void (*apply)(HeartbeatRequest&) = [](HeartbeatRequest&) {};
};

const std::vector<HeartbeatDefect> kDefects = {
    {", an empty group id", [](HeartbeatRequest& request) { request.groupId = ""; }},
    {", a blank member id", [](HeartbeatRequest& request) { request.memberId = " "; }},
    {", an empty instance id", [](HeartbeatRequest& request) { request.instanceId = ""; }},
    {", an empty rack", [](HeartbeatRequest& request) { request.rackId = ""; }},
    {", epoch -3", [](HeartbeatRequest& request) { request.memberEpoch = -3; }},
    {", no rebalance timeout", [](HeartbeatRequest& request) { request.rebalanceTimeoutMs = -1; }},
    {", null topics", [](HeartbeatRequest& request) { request.subscribedTopicNames.reset(); }},
    {", null partitions", [](HeartbeatRequest& request) { request.topicPartitions.reset(); }},
    {", an unknown partition",
     [](HeartbeatRequest& request) { request.topicPartitions.emplace().push_back({Uuid{1, 2}, {0}}); }},
    {", an unknown assignor", [](HeartbeatRequest& request) { request.serverAssignor = "sticky"; }},
    {", an invalid pattern", [](HeartbeatRequest& request) { request.subscribedTopicRegex = kInvalidPattern; }}};

/// What a heartbeat will contain. A member that has no epoch joins with every field.
struct HeartbeatPlan {
  Member who = {};
  MemberIdentity identity = MemberIdentity::Own;
  std::int16_t version = 1;
  std::optional<std::int32_t> epoch = {};  ///< replaces the member's own
  bool isFull = false;
  bool subscribes = false;
  Words topics = {};
  std::optional<bool> hasPattern = {};
  std::optional<std::string> assignor = {};
  OwnedPartitions claim = OwnedPartitions::Assigned;
  bool omitsInstance = false;
  bool losesResponse = false;
  HeartbeatDefect defect = {};

  [[nodiscard]] std::string text() const {
    const char* fields = subscribes ? "subscription" : "fields only to join";
    if (isFull) fields = "all fields";
    const char* patternText = "";
    if (hasPattern) patternText = *hasPattern ? "the pattern, " : "no pattern, ";
    return formatted(
        "{} sends ConsumerGroupHeartbeat v{} to {} (epoch {}, {}, topics {}, {}assignor {}, owns {}{}{}){}{}",
        who.text(), version, who.group, epoch ? std::to_string(*epoch) : "as known", fields, topics, patternText,
        assignor.value_or("null"), kOwnedPartitionsTexts.at(static_cast<std::size_t>(claim)),
        omitsInstance ? ", no instance id" : "", defect.text, textOf(identity),
        losesResponse ? "; the response is lost" : "");
  }
};

HeartbeatRequest requestFor(Peer& peer, const HeartbeatPlan& plan) {
  const Member& who = plan.who;
  const bool isKnown = generationOf(peer, who, MemberIdentity::Own) > 0;
  HeartbeatRequest request{.groupId = peer.name(who.group),
                           .memberId = idOf(peer, who, plan.identity),
                           .memberEpoch = plan.epoch.value_or(isKnown ? generationOf(peer, who, plan.identity) : 0)};
  const bool joins = request.memberEpoch == 0;
  // The range assignor orders dynamic members by id, so only static ones may get a random id from version 0.
  const bool sendsNoId = plan.version == 0 ? who.instance.has_value() : plan.identity == MemberIdentity::None;
  if (request.memberId.empty() && !sendsNoId) request.memberId = who.name;
  if (joins && plan.identity == MemberIdentity::Unknown && !who.instance) request.memberId = who.name;
  if (joins || !plan.omitsInstance) request.instanceId = who.instance;
  if (joins || plan.isFull) {
    request.rebalanceTimeoutMs = kLongTimeout;
    request.serverAssignor = plan.assignor;
    if (plan.topics.size() == 2) request.rackId = "rack";
  }
  if (joins || plan.isFull || plan.subscribes) {
    request.subscribedTopicNames.emplace();
    for (const std::string& topic : plan.topics) request.subscribedTopicNames->push_back(peer.name(topic));
    if (plan.hasPattern) request.subscribedTopicRegex = *plan.hasPattern ? peer.name("t[12]") : "";
  }
  if (joins || plan.claim != OwnedPartitions::Unchanged) request.topicPartitions.emplace();
  if (!joins && request.topicPartitions)
    for (const auto& [topic, index] : claimed(peer, who, plan.claim))
      request.topicPartitions->push_back({topic, {index}});
  plan.defect.apply(request);
  if (plan.version == 0) request.subscribedTopicRegex.reset();
  return request;
}

void learn(Peer& peer, const Member& who, const HeartbeatRequest::Response& response) {
  if (response.errorCode == ErrorCode::None) {
    peer.words[who.key("id")] = response.memberId.value_or("");
    peer.numbers[who.key("generation")] = response.memberEpoch;
  } else if (response.errorCode != ErrorCode::InvalidRequest) {
    peer.numbers.erase(who.key("generation"));
  }
  if (!response.assignment) return;
  Peer::Partitions assigned;
  for (const auto& topic : response.assignment->topicPartitions)
    for (const std::int32_t index : topic.partitions) assigned.emplace(topic.topicId, index);
  who.assign(peer, std::move(assigned));
}

/// Returns true if the heartbeat would upgrade a classic group in one of the ways that docs/deviations.md lists.
bool upgradesDifferently(Peer& peer, const HeartbeatRequest& request) {
  const auto classic = classicGroup(peer, request.groupId);
  if (classic.members.empty()) return false;
  const bool mayFail = request.subscribedTopicRegex == kInvalidPattern || peer.number("user data", 0) > 0;
  if (mayFail && !peer.waiting().empty()) return true;
  // After a downgrade, the stored assignments differ until the group has rebalanced.
  const std::int64_t rebalances = peer.number("rebalances " + request.groupId, -1);
  if (rebalances == 0 || (rebalances > 0 && classic.groupState != "Stable")) return true;
  // Unless a subscription is added, only our broker completes the classic leader's assignment.
  return request.subscribedTopicNames.value_or(Words()).empty() || hasMember(classic, [&](const auto& groupMember) {
           return groupMember.memberId == request.memberId ||
                  (request.instanceId && groupMember.groupInstanceId == request.instanceId);
         });
}

/// Returns true for the heartbeats that docs/deviations.md lists.
bool deviates(Peer& peer, const DescribedGroup& group, const HeartbeatRequest& request) {
  const auto isSameStaticMember = [&](const auto& groupMember) {
    return request.instanceId && groupMember.instanceId == request.instanceId &&
           groupMember.memberId == request.memberId && groupMember.memberEpoch != -2;
  };
  return request.memberEpoch == 0 && (hasMember(group, isSameStaticMember) || upgradesDifferently(peer, request));
}

void sendBeat(Peer& peer, const HeartbeatPlan& plan) {
  const HeartbeatRequest request = requestFor(peer, plan);
  const std::string groupId = peer.name(plan.who.group);
  const DescribedGroup before = describedGroup(peer, groupId);
  if (deviates(peer, before, request)) return;
  peer.send(kControl, request, plan.version, [&peer, plan](const HeartbeatRequest::Response& response, Json& json) {
    aliasMember(peer, plan.who, response.memberId.value_or(""));
    if (!plan.losesResponse) learn(peer, plan.who, response);
    json.erase("errorMessage");
    sortPartitions(peer, json["assignment"]);
  });
  peer.awaitResponses(kControl);
  const DescribedGroup after = describedGroup(peer, groupId);
  if (!after.members.empty()) peer.numbers["rebalances " + groupId] = 0;  // classic ones, since it was a consumer group
  // A new pattern is resolved in the background, which raises the group epoch.
  if (usesPattern(before) || !usesPattern(after)) return;
  peer.pollUntil("a pattern's topics", [&] { return describedGroup(peer, groupId).groupState == "Assigning"; });
}

// --- classic members -------------------------------------------------------------------------------------------------

Buffer subscriptionOf(Peer& peer, const Member& who, const Words& topics, OwnedPartitions claim, std::int16_t version) {
  protocol::ConsumerProtocolSubscription subscription;
  for (const std::string& topic : topics) subscription.topics.push_back(peer.name(topic));
  for (const char* topic : {"t1", "t2"})
    for (const auto& [id, index] : claimed(peer, who, claim))
      if (id == topicId(peer, topic)) subscription.ownedPartitions.push_back({peer.name(topic), {index}});
  if (topics.size() == 2) subscription.rackId = "rack";
  // With unchanged metadata, only the leader's join starts a rebalance. After a downgrade, any member may be the
  // leader.
  const auto joins = ++peer.numbers["joins"];
  subscription.userData = Buffer::copyOf(std::to_string(joins));
  return *protocol::encodeVersioned(subscription, version);
}

/// Computes the assignments that a leader will send. Each partition of t1 and t2 goes to one member.
void planAssignments(Peer& peer, const protocol::JoinGroupResponse& response, bool hasUserData) {
  std::map<std::string, std::string> ids;  // in an order that is the same on both brokers
  if (hasUserData) peer.numbers["user data"] = 1;
  for (const auto& member : response.members) ids[member.groupInstanceId.value_or(member.memberId)] = member.memberId;
  for (std::int32_t rank = 0; const auto& [order, id] : ids) {
    protocol::ConsumerProtocolAssignment assignment;
    if (rank < 2) assignment.assignedPartitions.push_back({peer.name("t1"), {1 - rank}});
    if (rank == 0) assignment.assignedPartitions.push_back({peer.name("t2"), {0, 1}});
    if (hasUserData) assignment.userData = Buffer::copyOf("user data");
    peer.words["share " + id] = protocol::encodeVersioned(assignment, /*version=*/0)->text();
    ++rank;
  }
}

/// Returns true if the join would downgrade a group in mid-rebalance: see docs/deviations.md.
bool downgradesEarly(const DescribedGroup& group, const Member& who) {
  const auto isOther = [&](const auto& groupMember) {
    return groupMember.memberType == 1 && groupMember.instanceId != who.instance;
  };
  const auto isReplaced = [&](const auto& groupMember) {
    return groupMember.memberType == 1 && groupMember.instanceId == who.instance;
  };
  return who.instance && group.groupState == "Reconciling" && hasMember(group, isReplaced) &&
         !hasMember(group, isOther);
}

// --- transactions ----------------------------------------------------------------------------------------------------

/// Sends the request in a transaction, and fetches the group's offsets before the transaction ends.
void transact(Peer& peer, protocol::TxnOffsetCommitRequest request, std::int16_t version, bool commits) {
  const auto producer = initProducer(peer);
  const std::string id = peer.name("writer");
  request.transactionalId = id;
  request.producerId = producer.producerId;
  request.producerEpoch = producer.producerEpoch;
  const bool addsImplicitly = version >= 5;
  if (!addsImplicitly)
    (void)peer.call(protocol::AddOffsetsToTxnRequest{.transactionalId = id,
                                                     .producerId = producer.producerId,
                                                     .producerEpoch = producer.producerEpoch,
                                                     .groupId = request.groupId},
                    /*version=*/3);
  peer.send(kControl, request, version);
  peer.send(kControl,
            protocol::OffsetFetchRequest{
                .groupId = request.groupId, .topics = {{{peer.name("t1"), {0, 1}}}}, .requireStable = true},
            /*version=*/7);
  peer.awaitResponses(kControl);
  (void)peer.call(protocol::EndTxnRequest{.transactionalId = id,
                                          .producerId = producer.producerId,
                                          .producerEpoch = producer.producerEpoch,
                                          .committed = commits},
                  addsImplicitly ? 5 : 4);
  (void)initProducer(peer);
}

// --- sequences -------------------------------------------------------------------------------------------------------

/// Members a, b, r and s mostly use the new protocol, and c, d and e the classic one. Members d, r and s share an
/// instance id. Any member may send the other protocol's requests.
class ConsumerSteps final : public GroupSteps {
 public:
  using GroupSteps::GroupSteps;

  [[nodiscard]] std::vector<Step> make() override {
    steps_ = {{"topics t1 and t2 with 3 and 2 partitions",
               [](Peer& peer) {
                 createTopic(peer, "t1", 3);
                 createTopic(peer, "t2", 2);
                 awaitMetadata(peer);
               },
               true}};
    const bool migrates = choices_.percent(65);
    for (int phase = 0; phase < 4; ++phase) {
      const int percentInMigration = phase % 2 == 0 ? 85 : 30;
      classicPercent_ = migrates ? percentInMigration : 3;
      for (auto left = choices_.between(5, 20); left > 0; --left) addSteps();
      if (phase == 1 && choices_.percent(2)) steps_.push_back(restartIfStable());
      if (migrates && phase % 2 == 1) addRetreat();
      steps_.push_back(describeConsumers());
    }
    return std::move(steps_);
  }

 private:
  enum class Scenario {
    Plain,
    Pattern,       ///< only one, and topics do not change, because Kafka resolves patterns at most every 10 seconds
    TopicChanges,  ///< t2 is deleted and created
    Uniform,       ///< no two members share a topic, so that the uniform assignor has only one valid result
  };

  void addSteps() {
    isClassic_ = choices_.percent(classicPercent_);
    if (choices_.percent(35)) {
      steps_.push_back(offsetsOrAdmin());
      return;
    }
    if (!isClassic_) {
      steps_.push_back(stepFor(choices_.percent(10) ? departure(member()) : beat()));
      return;
    }
    const std::size_t kind = choices_.weighted({55, 20, 17, 8});
    if (kind > 0) {
      if (kind == 1)
        steps_.push_back(sync());
      else if (kind == 2)
        steps_.push_back(heartbeat());
      else
        steps_.push_back(leave());
      return;
    }
    const Member who = member();
    steps_.push_back(joinOf(who));
    if (choices_.percent(75)) steps_.push_back(syncOf(who));
  }

  /// The members of the new protocol leave, which downgrades the group.
  void addRetreat() {
    for (const char* name : {"a", "b", "s", "r"})
      if (name != std::string("s") || choices_.percent(50))
        steps_.push_back(stepFor({.who = named(name, "g1"), .epoch = -1}));
    steps_.push_back(joinOf(named("d", "g1")));
    steps_.push_back(describe());
  }

  /// Kafka forgets the rebalance that follows a downgrade: see docs/deviations.md.
  static Step restartIfStable() {
    return {restart().text, [](Peer& peer) {
              for (const char* group : {"g1", "g2"})
                if (classicGroup(peer, peer.name(group)).groupState.ends_with("Rebalance")) return;
              restart().run(peer);
            }};
  }

  /// Kafka's classic groups overlook a static member's new subscription: see docs/deviations.md.
  Step deleteConsumerOffsets() {
    const Step step = deleteOffsets();
    return {step.text, [step](Peer& peer) {
              for (const char* group : {"g1", "g2"})
                if (!classicGroup(peer, peer.name(group)).members.empty()) return;
              step.run(peer);
            }};
  }

  Step offsetsOrAdmin() {
    if (scenario_ == Scenario::TopicChanges && choices_.percent(12)) return changeTopic();
    using Kind = Step (ConsumerSteps::*)();
    constexpr std::array<Kind, 9> kKinds = {&ConsumerSteps::commit,
                                            &ConsumerSteps::commitInTransaction,
                                            &ConsumerSteps::fetch,
                                            &ConsumerSteps::describeConsumers,
                                            &ConsumerSteps::describe,
                                            &ConsumerSteps::list,
                                            &ConsumerSteps::deleteConsumerOffsets,
                                            &ConsumerSteps::deleteGroups,
                                            &ConsumerSteps::leave};
    return (this->*kKinds.at(choices_.weighted({26, 7, 15, 24, 5, 8, 6, 5, 4})))();
  }

  static Member named(const std::string& name, std::string group) {
    Member chosen{.group = std::move(group), .name = name};
    if (name == "s" || name == "d" || name == "r") chosen.instance = "static-d";
    return chosen;
  }
  Member member() override {
    const bool isClassic = isClassic_ != choices_.percent(4);
    const std::string name =
        choices_.oneOf(isClassic ? Words{"c", "c", "c", "e", "d", "d"} : Words{"a", "a", "a", "b", "b", "s", "s", "r"});
    return named(name, group());
  }
  std::int16_t oldestOffsetsVersion() override { return choices_.percent(80) ? 9 : 1; }
  std::size_t metadataSize() override { return 4; }  // see docs/deviations.md

  Words topicsOf(const Member& who) {
    if (scenario_ == Scenario::Uniform) {
      if (who.name == "a") return {"t1"};
      return {who.name == "b" ? "t2" : "unknown"};
    }
    return choices_.oneOf<Words>({{"t1"}, {"t1"}, {"t1"}, {"t1"}, {"t2", "t1"}, {"t2", "t1"}, {"t2"}, {"unknown"}, {}});
  }
  OwnedPartitions claim() { return static_cast<OwnedPartitions>(choices_.weighted({58, 20, 15, 7})); }

  HeartbeatPlan beat() {
    HeartbeatPlan plan{.who = member(),
                       .identity = identity(),
                       .version = choices_.version(scenario_ == Scenario::Pattern ? 1 : 0, 1)};
    if (choices_.percent(6)) plan.epoch = 0;
    plan.isFull = choices_.percent(12);
    plan.subscribes = choices_.percent(12);
    plan.topics = topicsOf(plan.who);
    if (scenario_ == Scenario::Pattern && choices_.percent(70)) plan.hasPattern = choices_.percent(65);
    // Kafka breaks a tie by hash table order, so a sequence names only one assignor.
    if (choices_.percent(40)) plan.assignor = scenario_ == Scenario::Uniform ? "uniform" : "range";
    plan.claim = claim();
    plan.omitsInstance = choices_.percent(30);
    plan.losesResponse = choices_.percent(12);
    if (choices_.percent(8)) plan.defect = choices_.oneOf(kDefects);
    return plan;
  }
  HeartbeatPlan departure(const Member& who) {
    return {.who = who,
            .identity = identity(),
            .version = choices_.version(0, 1),
            .epoch = choices_.percent(who.instance ? 70 : 10) ? -2 : -1,
            .claim = claim(),
            .omitsInstance = choices_.percent(10)};
  }
  static Step stepFor(const HeartbeatPlan& plan) {
    return {plan.text(), [plan](Peer& peer) { sendBeat(peer, plan); }};
  }

  Step joinOf(const Member& who);
  Step describeConsumers();
  Step commitInTransaction();
  Step changeTopic();

  const Scenario scenario_ = static_cast<Scenario>(choices_.weighted({45, 25, 15, 15}));
  std::uint64_t classicPercent_ = 0;
  bool isClassic_ = false;  ///< the kind of member in the current step
  std::vector<Step> steps_;
};

Step ConsumerSteps::joinOf(const Member& who) {
  const bool restarts = who.instance && choices_.percent(30);
  const std::int16_t version = choices_.version(5, 9);
  const std::int16_t layout = choices_.version(0, 3);
  const Words protocols =
      std::array<Words, 3>{{{"range"}, {"range", "spread"}, {"other"}}}[choices_.weighted({80, 18, 2})];
  const std::string type = choices_.percent(98) ? "consumer" : "connect";
  const Words topics = topicsOf(who);
  const OwnedPartitions owns = claim();
  const bool hasUserData = choices_.percent(2);
  return {formatted("{} joins {} (version {}, type '{}', protocols {}, subscription v{}, topics {}, owns {}{}){}",
                    who.text(), who.group, version, type, protocols, layout, topics,
                    kOwnedPartitionsTexts.at(static_cast<std::size_t>(owns)), hasUserData ? ", assigns user data" : "",
                    restarts ? " after a restart" : ""),
          [=](Peer& peer) {
            if (peer.isBusy(who.name)) return;
            protocol::JoinGroupRequest request{.groupId = peer.name(who.group),
                                               .sessionTimeoutMs = kLongTimeout,
                                               .rebalanceTimeoutMs = kLongTimeout,
                                               .memberId = restarts ? "" : who.id(peer),
                                               .groupInstanceId = who.instance,
                                               .protocolType = type};
            const DescribedGroup before = describedGroup(peer, request.groupId);
            if (downgradesEarly(before, who)) return;
            if (before.groupState == "Empty") request.memberId = "";  // see docs/deviations.md
            const OwnedPartitions claims =
                before.members.empty() ? OwnedPartitions::Nothing : owns;  // only our upgrade honours a claim
            for (const std::string& name : protocols)
              request.protocols.push_back({name, subscriptionOf(peer, who, topics, claims, layout)});
            const auto hook = [&peer, who, hasUserData](const protocol::JoinGroupResponse& response, Json& json) {
              aliasMember(peer, who, response.memberId);
              learn(peer, who, response, json);
              planAssignments(peer, response, hasUserData);
              const auto rebalances = peer.numbers.find("rebalances " + peer.name(who.group));
              if (rebalances != peer.numbers.end() && !response.members.empty() && !response.skipAssignment)
                ++rebalances->second;
            };
            peer.words["sent " + who.name] = "join";
            if (request.memberId.empty() && !who.instance) {
              peer.send(who.name, request, version, hook);
              peer.awaitResponses(who.name);
              // A consumer group accepts any id, and a random one would decide the member's range.
              if (who.id(peer).size() == kGeneratedIdLength) peer.words[who.key("id")] = who.name;
              request.memberId = who.id(peer);
            }
            peer.send(who.name, request, version, hook);
          }};
}

Step ConsumerSteps::describeConsumers() {
  const protocol::ConsumerGroupDescribeRequest plan{.groupIds = {choices_.percent(95) ? group() : ""},
                                                    .includeAuthorizedOperations = choices_.percent(30)};
  const std::int16_t version = choices_.version(0, 1);
  return {formatted("a tool describes consumer group '{}' (version {})", plan.groupIds.front(), version),
          [=](Peer& peer) {
            auto request = plan;
            if (!plan.groupIds.front().empty()) request.groupIds = {peer.name(plan.groupIds.front())};
            peer.send(kControl, request, version, [&peer](const protocol::ConsumerGroupDescribeResponse&, Json& json) {
              Json& members = json["groups"][0]["members"];
              for (Json& member : members) {
                peer.sort(member["subscribedTopicNames"]);
                sortPartitions(peer, member["assignment"]);
                sortPartitions(peer, member["targetAssignment"]);
              }
              peer.sort(members);
            });
          }};
}

Step ConsumerSteps::commitInTransaction() {
  const Member who = member();
  const MemberIdentity how = identity();
  const std::int16_t version = choices_.version(2, 6);
  const bool asMember = version >= 3 && choices_.percent(85);
  const auto partition = static_cast<std::int32_t>(choices_.between(0, 1));
  const std::int64_t offset = choices_.between(0, 50);
  const bool commits = choices_.percent(70);
  return {
      formatted("a producer sends offset {} of t1-{} to {} for {} (version {}) and {}{}", offset, partition, who.group,
                asMember ? who.text() : "no member", version, commits ? "commits" : "aborts", textOf(how)),
      [=](Peer& peer) {
        protocol::TxnOffsetCommitRequest request{.groupId = peer.name(who.group)};
        if (asMember) {
          request.generationIdOrMemberEpoch = generationOf(peer, who, how);
          request.memberId = idOf(peer, who, how);
          request.groupInstanceId = who.instance;
        }
        request.topics.push_back({peer.name("t1"),
                                  topicId(peer, "t1"),
                                  {{.partitionIndex = partition,
                                    .committedOffset = offset,
                                    .committedLeaderEpoch = -1,
                                    .committedMetadata = "note"}}});
        transact(peer, std::move(request), version, commits);
      }};
}

Step ConsumerSteps::changeTopic() {
  const auto partitions = static_cast<std::int32_t>(choices_.between(0, 3));
  return {partitions == 0 ? "t2 is deleted" : formatted("t2 is created again with {} partitions", partitions + 1),
          [=](Peer& peer) {
            deleteTopic(peer, "t2");
            if (partitions > 0) createTopic(peer, "t2", partitions + 1);
            awaitMetadata(peer);
          }};
}

/// After a downgrade, Kafka picks the leader in hash table order. The `groups` sequences check the other cases.
Verdict allowAnyLeader(const Json& ours, const Json& kafkas) {
  const auto leaderOf = [](const Json& response) { return response.is_object() ? response.value("leader", "") : ""; };
  const bool isFree = !leaderOf(ours).empty() && !leaderOf(kafkas).empty() && leaderOf(ours) != leaderOf(kafkas);
  return isFree ? Verdict::Undecided : Verdict::Different;
}

}  // namespace

Suite consumersSuite() {
  Suite suite = groupsSuite();
  suite.name = "consumers";
  suite.makeSteps = [](Random& random) { return ConsumerSteps(random).make(); };
  suite.check = allowAnyLeader;
  return suite;
}

}  // namespace klamm::differential
