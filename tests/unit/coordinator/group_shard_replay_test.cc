// Checks that replay restores exactly the live state. A shard gets random requests, rejected appends and timeouts. At
// random moments a new shard loads its log, plain or compacted, and their durable states are compared.
//
// KLAMM_SEED=n repeats one history, KLAMM_REPLAY_SEEDS=n runs that many.

#include <cstdlib>
#include <set>

#include "base/bytes.h"
#include "record/batch_builder.h"
#include "support/fixtures/slowdown.h"
#include "unit/coordinator/compacted_log.h"
#include "unit/coordinator/durable_state.h"
#include "unit/coordinator/group_fixture.h"
#include "unit/coordinator/test_topics.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

const std::vector<std::string> kTopics = {"t0", "t1", "t2"};

/// A simplified model of a group member.
struct Client {
  std::string group = {};
  std::optional<std::string> instance = {};
  std::int16_t version = 9;
  std::string id = {};
  std::int32_t generation = -1;
  bool isAssigned = false;
  std::vector<std::string> members = {};  ///< the member list, which only the leader receives
  std::optional<Call<JoinGroupResponse>> joining = {};
  std::optional<Call<SyncGroupResponse>> syncing = {};
};

class Replay : public GroupFixture {
 protected:
  void run(std::uint64_t seed) {
    random_ = seededRandom(seed);
    config_.initialRebalanceDelay = pick(2) == 0 ? 0s : 3s;
    config_.offsetsRetention = 1h;
    start();
    for (const std::string& topic : kTopics) createTopic(topic);
    runtime_->shard().onTopics(topics_.image(), {}, runtime_->moment());
    for (int i = 0; i < 8; ++i)
      clients_.push_back({.group = "g" + std::to_string(i % 3),
                          .instance = i % 4 == 0 ? std::optional("i" + std::to_string(i)) : std::nullopt,
                          .version = i == 5 ? std::int16_t{3} : std::int16_t{9}});
    for (int i = 0; i < 600 && !HasFailure(); ++i) {
      step();
      if (pick(20) == 0) compare();
    }
    compare();
  }

  std::uint64_t pick(std::uint64_t bound) { return random_->below(bound); }
  template <class Response, class Event>
  Call<Response> send(Event event) {
    Call<Response> call;
    runtime_->run([&](GroupShard& shard, Moment now) { return event(shard, call.callback(), now); });
    return call;
  }

  void step() {
    writer_.refuseWith = pick(12) == 0 ? std::optional(ErrorCode::KafkaStorageError) : std::nullopt;
    wasRefused_ = wasRefused_ || writer_.refuseWith;
    if (pick(10) == 0) writer_.autoCommit = !writer_.autoCommit;
    if (writer_.autoCommit) writer_.commitAll();
    Client& client = clients_[pick(clients_.size())];
    switch (pick(24)) {
      case 0:
        advance(Millis(pick(12'000)));
        break;
      case 1:
        if (pick(4) == 0) advance(Millis(pick(4'000'000)));
        break;
      case 2:
        leave(client);
        break;
      case 3:
        client = {.group = client.group, .instance = client.instance, .version = client.version};  // the client crashes
        break;
      case 4:
        commitFromOutside(client.group + (pick(2) == 0 ? "" : "-offsets"));
        break;
      case 5:
        deleteOffsets(client.group + (pick(2) == 0 ? "" : "-offsets"));
        break;
      case 6:
        if (pick(3) == 0) deleteGroup(client.group + (pick(2) == 0 ? "" : "-offsets"));
        break;
      case 7:
        changeTopics();
        break;
      case 8:
        if (client.isAssigned) client.generation = -1;  // rejoins for no reason
        break;
      default:
        act(client);
        break;
    }
    for (Client& each : clients_) collect(each);
  }

  /// Performs the client's next action.
  void act(Client& client) {
    if (client.joining || client.syncing) return;
    if (client.generation < 0) {
      join(client);
      return;
    }
    if (!client.isAssigned) {
      sync(client);
      return;
    }
    if (pick(3) == 0) {
      commitAsMember(client);
      return;
    }
    HeartbeatRequest request;
    request.groupId = client.group;
    request.memberId = client.id;
    request.generationId = client.generation;
    request.groupInstanceId = client.instance;
    const auto call = send<HeartbeatResponse>([&](GroupShard& shard, auto response, Moment now) {
      return shard.heartbeat(request, std::move(response), now);
    });
    if (call.hasResponse()) handleError(client, call->errorCode);
  }
  void join(Client& client) {
    JoinGroupRequest request;
    request.groupId = client.group;
    request.memberId = client.id;
    request.groupInstanceId = client.instance;
    request.sessionTimeoutMs = static_cast<std::int32_t>(6'000 + pick(20'000));
    request.rebalanceTimeoutMs = pick(10) == 0 ? -1 : static_cast<std::int32_t>(1'000 + pick(20'000));
    request.protocolType = "consumer";
    // Always include "range", so that the members have a common protocol.
    std::vector<std::string> names = {"range"};
    if (pick(2) == 0) names.insert(pick(2) == 0 ? names.begin() : names.end(), "sticky");
    std::vector<std::string> subscribed;
    for (const std::string& topic : kTopics)
      if (pick(2) == 0) subscribed.push_back(topic);
    for (const std::string& name : names) {
      request.protocols.emplace_back();
      request.protocols.back().name = name;
      request.protocols.back().metadata = Buffer::copyOf(pick(10) == 0 ? "?" : subscriptionTo(subscribed));
    }
    const RequestInfo info{.version = client.version,
                           .clientId = "client " + std::to_string(pick(3)),
                           .clientHost = "/127.0.0." + std::to_string(pick(3))};
    client.joining = send<JoinGroupResponse>([&](GroupShard& shard, auto response, Moment now) {
      return shard.join(info, request, std::move(response), now);
    });
  }
  void sync(Client& client) {
    SyncGroupRequest request;
    request.groupId = client.group;
    request.memberId = client.id;
    request.generationId = client.generation;
    request.groupInstanceId = client.instance;
    for (const std::string& member : client.members) {
      if (pick(10) == 0) continue;
      request.assignments.emplace_back();
      request.assignments.back().memberId = member;
      request.assignments.back().assignment = Buffer::copyOf("part " + std::to_string(pick(100)));
    }
    client.syncing = send<SyncGroupResponse>(
        [&](GroupShard& shard, auto response, Moment now) { return shard.sync(request, std::move(response), now); });
  }
  void leave(Client& client) {
    LeaveGroupRequest request;
    request.groupId = client.group;
    request.members.emplace_back();
    request.members.back().memberId = client.instance && pick(2) == 0 ? "" : client.id;
    request.members.back().groupInstanceId = client.instance;
    (void)send<LeaveGroupResponse>(
        [&](GroupShard& shard, auto response, Moment now) { return shard.leave(request, std::move(response), now); });
  }

  OffsetCommitRequest offsetsOf(const std::string& group) {
    OffsetCommitRequest request;
    request.groupId = group;
    for (const std::string& topic : kTopics) {
      const image::TopicImage* found = topics_.image()->topic(topic);
      if (found == nullptr || pick(2) == 0) continue;
      request.topics.emplace_back();
      request.topics.back().name = topic;
      if (pick(5) != 0) request.topics.back().topicId = found->id;
      for (std::int32_t partition = 0; partition < 3; ++partition) {
        request.topics.back().partitions.emplace_back();
        request.topics.back().partitions.back().partitionIndex = partition;
        request.topics.back().partitions.back().committedOffset = static_cast<std::int64_t>(pick(1'000));
        request.topics.back().partitions.back().committedLeaderEpoch = static_cast<std::int32_t>(pick(5)) - 1;
        request.topics.back().partitions.back().committedMetadata = "note " + std::to_string(pick(10));
      }
    }
    return request;
  }
  void commitOffsets(const OffsetCommitRequest& request) {
    (void)send<OffsetCommitResponse>([&](GroupShard& shard, auto response, Moment now) {
      return shard.offsetManager().commitOffsets({.version = 9}, request, std::move(response), now);
    });
  }
  void commitAsMember(const Client& client) {
    OffsetCommitRequest request = offsetsOf(client.group);
    request.memberId = client.id;
    request.generationIdOrMemberEpoch = client.generation;
    request.groupInstanceId = client.instance;
    commitOffsets(request);
  }
  void commitFromOutside(const std::string& group) {
    OffsetCommitRequest request = offsetsOf(group);
    request.generationIdOrMemberEpoch = -1;
    if (pick(3) == 0) request.retentionTimeMs = static_cast<std::int64_t>(pick(2'000'000));
    commitOffsets(request);
  }
  void deleteOffsets(const std::string& group) {
    protocol::OffsetDeleteRequest request;
    request.groupId = group;
    for (const std::string& topic : kTopics) {
      request.topics.emplace_back();
      request.topics.back().name = topic;
      request.topics.back().partitions.resize(3);
      for (std::int32_t i = 0; i < 3; ++i)
        request.topics.back().partitions[static_cast<std::size_t>(i)].partitionIndex = i;
    }
    (void)send<protocol::OffsetDeleteResponse>([&](GroupShard& shard, auto response, Moment) {
      return shard.offsetManager().deleteOffsets(request, std::move(response));
    });
  }
  void deleteGroup(const std::string& group) {
    (void)send<protocol::DeleteGroupsResponse::DeletableGroupResult>(
        [&](GroupShard& shard, auto response, Moment) { return shard.deleteGroup(group, std::move(response)); });
  }
  void createTopic(const std::string& name) {
    ++lastTopicId_;
    topics_.add(name, lastTopicId_);
  }
  void changeTopics() {
    const std::string& topic = kTopics[pick(kTopics.size())];
    const image::TopicImage* found = topics_.image()->topic(topic);
    std::vector<std::string> deleted;
    if (found != nullptr) {
      topics_.remove(found->id.high);
      deleted.push_back(topic);
    }
    if (found == nullptr || pick(2) == 0) createTopic(topic);
    runtime_->shard().onTopics(topics_.image(),
                               deleted.empty() ? nullptr : std::make_shared<const std::vector<std::string>>(deleted),
                               runtime_->moment());
  }

  void collect(Client& client) {
    if (client.joining && client.joining->hasResponse()) {
      const JoinGroupResponse response = **std::exchange(client.joining, std::nullopt);
      if (response.errorCode == ErrorCode::MemberIdRequired) {
        client.id = response.memberId;
      } else if (response.errorCode == ErrorCode::None) {
        client.id = response.memberId;
        client.generation = response.generationId;
        client.isAssigned = false;
        client.members.clear();
        for (const auto& member : response.members) client.members.push_back(member.memberId);
      } else {
        handleError(client, response.errorCode);
      }
    }
    if (client.syncing && client.syncing->hasResponse()) {
      const ErrorCode error = (**std::exchange(client.syncing, std::nullopt)).errorCode;
      client.isAssigned = error == ErrorCode::None;
      handleError(client, error);
    }
  }
  static void handleError(Client& client, ErrorCode error) {
    if (error == ErrorCode::None) return;
    client.isAssigned = false;
    client.generation = -1;
    if (error == ErrorCode::UnknownMemberId || error == ErrorCode::FencedInstanceId) client.id.clear();
  }

  // --- the log -------------------------------------------------------------------------------------------------------

  std::vector<LogRecord> log() { return recordsIn(writer_.batches(kPartition)); }
  /// Returns the state of a coordinator that loads this log.
  std::string stateFrom(const std::vector<LogRecord>& records) {
    test::MemoryPartitionWriter writer = logWith(records, kPartition);
    const auto random = seededRandom(1);
    ShardRuntime<GroupShard> loaded(kPartition, writer, config_, clock_, *random, Log());
    loaded.elect();
    while (loaded.load()) {
    }
    for (const auto& [id, any] : loaded.shard().groups()) {
      const ClassicGroup& group = std::get<ClassicGroup>(any);
      EXPECT_TRUE(group.isIn(GroupState::Stable) || group.isIn(GroupState::Empty)) << id;
      EXPECT_TRUE(group.pendingJoin().empty()) << id;
    }
    return durableState(loaded.shard(), kTopics);
  }

  void compare() {
    // If a background write is rejected, the shard retries it shortly.
    writer_.refuseWith.reset();
    if (wasRefused_) advance(1s);
    wasRefused_ = false;
    const std::vector<LogRecord> records = log();
    const std::string replayed = stateFrom(records);
    const std::size_t dirty = pick(records.size() + 1);
    EXPECT_EQ(stateFrom(compacted(records, dirty, /*dropsDeletions=*/false)), replayed)
        << "compacted up to record " << dirty;
    EXPECT_EQ(stateFrom(compacted(records, records.size(), /*dropsDeletions=*/true)), replayed) << "compacted";
    EXPECT_EQ(withoutRebalances(replayed), durableState(runtime_->shard(), kTopics));
    ++coverage_.compared;
    for (const auto& [id, any] : runtime_->shard().groups()) {
      const ClassicGroup& group = std::get<ClassicGroup>(any);
      const bool isStable = group.isIn(GroupState::Stable);
      coverage_.stable += isStable && group.members().size() > 1 ? 1 : 0;
      coverage_.later += isStable && group.generation() > 3 ? 1 : 0;
      coverage_.offsets += runtime_->shard().offsets().ofGroup(id) != nullptr ? 1 : 0;
    }
  }
  /// Masks the groups that are rebalancing in the live shard, because the log holds only their last completed
  /// generation. The comparison with the compacted log has already checked that record.
  std::string withoutRebalances(const std::string& replayed) {
    std::string text;
    bool skipping = false;
    std::size_t begin = 0;
    while (begin < replayed.size()) {
      const std::size_t end = replayed.find('\n', begin) + 1;
      const std::string line = replayed.substr(begin, end - begin);
      begin = end;
      if (line.starts_with("group '")) {
        const std::string id = line.substr(7, line.find('\'', 7) - 7);
        const ClassicGroup* live = group(id);
        skipping = live != nullptr && !live->isIn(GroupState::Stable) && !live->isIn(GroupState::Empty);
        if (skipping) text += "group '" + id + "' in a rebalance\n";
      } else if (!line.starts_with("    ")) {
        skipping = false;
      }
      if (!skipping) text += line;
    }
    return text;
  }

  TestTopics topics_;
  std::uint64_t lastTopicId_ = 0;
  std::vector<Client> clients_;
  bool wasRefused_ = false;

  /// Counts what the comparisons covered, because an uneventful history proves nothing.
  struct Coverage {
    std::size_t compared = 0;
    std::size_t stable = 0;   ///< groups with an assignment for several members
    std::size_t later = 0;    ///< groups that have been through several rebalances
    std::size_t offsets = 0;  ///< groups with offsets
  };
  Coverage coverage_;
};

std::uint64_t numberFrom(const char* variable, std::uint64_t otherwise) {
  const char* text = std::getenv(variable);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

/// One history per instance, so that a long run needs no more memory than a short one.
class ReplayRun final : public Replay {
 public:
  void TestBody() override {}
  void runSeed(std::uint64_t seed) { run(seed); }
  [[nodiscard]] const Coverage& coverage() const noexcept { return coverage_; }
};

TEST(ReplayTest, RestoresExactlyTheLiveState) {
  const std::uint64_t only = numberFrom("KLAMM_SEED", 0);
  const std::uint64_t first = only == 0 ? 1 : only;
  const std::uint64_t count = only == 0 ? numberFrom("KLAMM_REPLAY_SEEDS", 40 / kSlowdown) : 1;
  std::size_t compared = 0;
  std::size_t stable = 0;
  std::size_t later = 0;
  std::size_t offsets = 0;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    SCOPED_TRACE("repeat with KLAMM_SEED=" + std::to_string(seed));
    ReplayRun history;
    history.runSeed(seed);
    compared += history.coverage().compared;
    stable += history.coverage().stable;
    later += history.coverage().later;
    offsets += history.coverage().offsets;
    if (::testing::Test::HasFailure()) return;
  }
  std::cout << count << " histories, " << compared << " comparisons, of " << stable << " groups with several members, "
            << later << " after several rebalances, " << offsets << " with offsets\n";
  if (count < 40) return;
  EXPECT_GT(stable, count);
  EXPECT_GT(later, count);
  EXPECT_GT(offsets, count);
}

// --- regression tests ------------------------------------------------------------------------------------------------

class ReplayCases : public Replay {};

TEST_F(ReplayCases, RestoresTheSubscriptionOfTheLatestGeneration) {
  const JoinedMember first = stableMember({.protocols = {{"range", subscriptionTo({"t0"})}}});
  const std::vector<std::pair<std::string, std::string>> both = {{"sticky", subscriptionTo({"t0", "t1"})},
                                                                 {"range", subscriptionTo({"t0", "t1"})}};
  const auto again = GroupFixture::join({.memberId = first.id, .protocols = both});
  ASSERT_EQ(GroupFixture::sync(first.id, again->generationId, {{first.id, "A"}})->errorCode, ErrorCode::None);
  const std::string live = durableState(runtime_->shard(), kTopics);
  restart();
  EXPECT_EQ(durableState(runtime_->shard(), kTopics), live);
  EXPECT_EQ(group()->protocolName(), "sticky");
  EXPECT_TRUE(group()->isSubscribedTo("t1"));
  EXPECT_EQ(GroupFixture::join({.protocols = {{"sticky", "m"}}})->errorCode, ErrorCode::MemberIdRequired);
}

TEST_F(ReplayCases, AnEmptyGroupStaysEmptyAfterItsRecordWasRejected) {
  const JoinedMember member = stableMember();
  writer_.refuseWith = ErrorCode::KafkaStorageError;
  GroupFixture::leave(member.id);
  EXPECT_EQ(state(), GroupState::Empty);
  writer_.refuseWith.reset();
  advance(1s);
  restart();
  EXPECT_EQ(state(), GroupState::Empty);
  EXPECT_EQ(group()->generation(), 2);
}

TEST_F(ReplayCases, ARejoinThatExceedsTheGroupByteLimitTriggersARebalance) {
  const auto [leader, follower] = stablePair();
  config_.maxGroupBytes = 100;
  EXPECT_EQ(GroupFixture::join({.memberId = follower.id, .protocols = {{"range", std::string(200, 'x')}}})->errorCode,
            ErrorCode::GroupMaxSizeReached);
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  EXPECT_EQ(heartbeat(leader.id, leader.generation), ErrorCode::RebalanceInProgress);
}

}  // namespace
}  // namespace klamm::broker::coordinator
