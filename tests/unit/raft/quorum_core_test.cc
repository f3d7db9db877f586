// Checks the quorum's guarantees in hand-written schedules. Random ones are in tests/sim/quorum.
#include "raft/quorum_core.h"

#include <gtest/gtest.h>

#include "support/fixtures/state_chart.h"

namespace klamm::broker::raft {
namespace {

using namespace std::chrono_literals;
using Role = QuorumCore::Role;

class QuorumCoreTest : public testing::Test, protected QuorumLog {
 protected:
  QuorumCoreTest() { restart(); }

  void restart(const ElectionState& state = {}, bool abstains = false) {
    const QuorumLog& log = *this;
    core.emplace(QuorumCore::Options{.self = {.id = 1}, .abstains = abstains}, log, state, *random);
  }
  [[nodiscard]] LogEnd end() const override { return last; }
  [[nodiscard]] LogEnd endOf(std::int32_t epoch) const override {
    LogEnd found{0, 0};
    for (const LogEnd& candidate : epochs) {
      if (candidate.epoch <= epoch) found = candidate;
    }
    return found;
  }
  [[nodiscard]] LogEnd start() const override { return {}; }
  [[nodiscard]] std::int64_t durableEnd() const override { return durable; }
  [[nodiscard]] LogEnd snapshot() const override { return {}; }
  [[nodiscard]] const VoterHistory& voterHistory() const override { return history; }
  void setVoters(std::vector<Voter> all, std::int16_t version = 0) {
    history = VoterHistory({std::move(all), version});
  }

  template <class T>
  std::vector<T> take() {
    std::vector<T> found;
    for (Action& action : core->takeActions()) {
      if (auto* candidate = std::get_if<T>(&action)) found.push_back(std::move(*candidate));
    }
    return found;
  }
  void grow(std::int64_t offset, std::int32_t epoch) {
    last = {offset, epoch};
    durable = offset;
    epochs.push_back(last);
    core->onLogChanged(now);
  }
  [[nodiscard]] VoteRequest vote(std::int32_t from, std::int32_t epoch, bool isPreVote = false) const {
    return {.epoch = epoch, .candidate = {.id = from}, .end = last, .isPreVote = isPreVote};
  }
  /// Makes this node the leader of `epoch`, with node 2's votes.
  void lead(std::int32_t epoch) {
    core->start(now);
    core->onResponse(2, vote(1, epoch - 1, /*isPreVote=*/true), {.isGranted = true}, now);
    core->onResponse(2, vote(1, epoch), {.isGranted = true}, now);
    ASSERT_TRUE(core->isLeader());
    (void)core->takeActions();
  }
  FetchResponse fetch(std::int32_t from, std::int64_t offset, std::int32_t epoch, Uuid directory = {}) {
    return core->onFetch({.replica = {from, directory}, .epoch = core->epoch(), .end = {offset, epoch}}, now);
  }

  VoterHistory history{VoterSet{.voters = {{.id = 1}, {.id = 2}, {.id = 3}}}};
  std::vector<LogEnd> epochs;
  LogEnd last;
  std::int64_t durable = 0;
  std::unique_ptr<Random> random = seededRandom(7);
  TimePoint now{1h};
  std::optional<QuorumCore> core;
};

TEST_F(QuorumCoreTest, ARestartedLeaderGrantsNoVoteInItsOwnEpoch) {
  restart({.leaderId = 1, .leaderEpoch = 4, .voters = {1, 2, 3}});
  core->start(now);
  EXPECT_EQ(core->role(), Role::Resigned);
  EXPECT_FALSE(core->onVote(vote(2, 4), now).isGranted);
  EXPECT_TRUE(core->onVote(vote(2, 5), now).isGranted);
}

TEST_F(QuorumCoreTest, ARestartedLeaderDoesNotReportItselfAsLeader) {
  restart({.leaderId = 1, .leaderEpoch = 4, .voters = {1, 2, 3}});
  core->start(now);
  now = core->nextTick();
  core->tick(now);
  EXPECT_EQ(core->role(), Role::Prospective);
  EXPECT_EQ(core->leaderId(), -1);
  for (const LeaderChanged& change : take<LeaderChanged>()) EXPECT_EQ(change.leadership.leaderId, -1);
  EXPECT_EQ(fetch(2, 0, 0).known.leaderId, -1) << "other nodes would fetch from a node that is no longer the leader";
}

TEST_F(QuorumCoreTest, AVoteIsPersistedBeforeItIsSent) {
  core->start(now);
  (void)core->takeActions();
  EXPECT_TRUE(core->onVote(vote(2, 3), now).isGranted);
  const auto actions = core->takeActions();
  ASSERT_FALSE(actions.empty());
  const auto* first = std::get_if<Persist>(&actions.front());
  ASSERT_NE(first, nullptr);
  EXPECT_EQ(first->state.voted.id, 2);
  restart(first->state);
  EXPECT_FALSE(core->onVote(vote(3, 3), now).isGranted) << "should vote only once per epoch, even after a restart";
  EXPECT_TRUE(core->onVote(vote(2, 3), now).isGranted) << "should grant the same vote again if the response was lost";
}

TEST_F(QuorumCoreTest, RejectsPreVotesWhileTheLeaderIsAlive) {
  restart({.leaderId = 2, .leaderEpoch = 4, .voters = {1, 2, 3}});
  core->start(now);
  const auto sent = take<Send>();
  core->onResponse(2, std::get<FetchRequest>(sent.at(0).request), {.known = {2, 4}, .highWatermark = 0}, now);
  EXPECT_FALSE(core->onVote(vote(3, 4, /*isPreVote=*/true), now).isGranted)
      << "should reject a pre-vote while the leader is alive";
  EXPECT_EQ(core->epoch(), 4);
  EXPECT_TRUE(take<Persist>().empty()) << "a pre-vote should not write to disk";
}

TEST_F(QuorumCoreTest, ACandidateWithAnOlderLogGetsNoVote) {
  grow(10, 3);
  core->start(now);
  VoteRequest longer = vote(2, 5);
  longer.end = {99, 2};
  EXPECT_FALSE(core->onVote(longer, now).isGranted) << "the candidate's log is longer, but ends in an earlier epoch";
  EXPECT_TRUE(core->onVote(vote(3, 5), now).isGranted);
}

TEST_F(QuorumCoreTest, RecordsOfEarlierEpochsCommitOnlyWithARecordOfTheCurrentEpoch) {
  grow(40, 1);
  restart({.leaderEpoch = 1, .voters = {1, 2, 3}});
  lead(2);
  (void)fetch(2, 40, 1);
  EXPECT_EQ(core->highWatermark(), 0) << "a majority has the records, but another leader could still truncate them";
  grow(41, 2);
  (void)fetch(2, 41, 2);
  EXPECT_EQ(core->highWatermark(), 41);
}

TEST_F(QuorumCoreTest, ANewLeaderReportsNoHighWatermarkUntilItCommitsInItsEpoch) {
  grow(40, 1);
  restart({.leaderId = 2, .leaderEpoch = 1, .voters = {1, 2, 3}});
  core->start(now);
  const auto sent = std::get<FetchRequest>(take<Send>().at(0).request);
  core->onResponse(2, sent, {.known = {2, 1}, .highWatermark = 30},
                   now);  // the leader then commits all 40 records and dies
  core->onNoResponse(2, std::get<FetchRequest>(take<Send>().at(0).request), /*isRefused=*/true, now);
  core->onResponse(3, vote(1, 1, /*isPreVote=*/true), {.isGranted = true}, now);
  core->onResponse(3, vote(1, 2), {.isGranted = true}, now);
  ASSERT_TRUE(core->isLeader());
  EXPECT_EQ(fetch(3, 40, 1).highWatermark, -1) << "a starting node would mistake stale metadata for current";
  grow(41, 2);
  EXPECT_EQ(fetch(3, 41, 2).highWatermark, 41);
}

TEST_F(QuorumCoreTest, ACommitRequiresDurableCopiesOnAMajority) {
  lead(1);
  grow(5, 1);
  EXPECT_EQ(core->highWatermark(), 0);
  last = {9, 1};  // written, not synced
  epochs.back() = last;
  (void)fetch(2, 9, 1);
  EXPECT_EQ(core->highWatermark(), 5);
}

TEST_F(QuorumCoreTest, ElectionsAndCommitsNeedAMajorityForEveryQuorumSize) {
  for (int count = 2; count <= 7; ++count) {
    SCOPED_TRACE(count);
    std::vector<Voter> all;
    for (int id = 1; id <= count; ++id) all.push_back({.id = id});
    setVoters(all);
    epochs.clear();
    last = {};
    durable = 0;
    restart();
    core->start(now);
    const int majority = count / 2 + 1;
    for (const bool isPreVote : {true, false}) {
      for (int id = 2; id <= majority; ++id) {
        ASSERT_EQ(core->role(), isPreVote ? Role::Prospective : Role::Candidate);
        core->onResponse(id, vote(1, core->epoch(), isPreVote), {.isGranted = true}, now);
      }
    }
    ASSERT_TRUE(core->isLeader());
    grow(5, 1);
    for (int id = 2; id <= majority; ++id) {
      EXPECT_EQ(core->highWatermark(), 0);
      (void)fetch(id, 5, 1);
    }
    EXPECT_EQ(core->highWatermark(), 5);
  }
}

TEST_F(QuorumCoreTest, AVoterWithADifferentDirectoryIdDoesNotCount) {
  setVoters({{1, {}}, {2, Uuid{1, 1}}, {3, {}}});
  lead(1);
  grow(5, 1);
  (void)fetch(2, 5, 1, Uuid{9, 9});
  EXPECT_EQ(core->highWatermark(), 0);
  (void)fetch(2, 5, 1, Uuid{1, 1});
  EXPECT_EQ(core->highWatermark(), 5);
}

TEST_F(QuorumCoreTest, ALeaderResignsWhenFollowersStopFetching) {
  lead(1);
  grow(1, 1);
  now += 2s;
  (void)fetch(2, 1, 1);
  now += 2s;
  core->tick(now);
  EXPECT_TRUE(core->isLeader());
  now += 1500ms;
  core->tick(now);
  EXPECT_EQ(core->role(), Role::Resigned);
  EXPECT_EQ(fetch(3, 1, 1).error, ErrorCode::NotLeaderOrFollower) << "should reject fetches after resigning";
}

TEST_F(QuorumCoreTest, IgnoresALateFetchResponseFromAnEarlierLeader) {
  core->start(now);
  (void)core->onBeginEpoch({.leadership = {2, 4}}, now);
  const auto sent = std::get<FetchRequest>(take<Send>().back().request);
  (void)core->onBeginEpoch({.leadership = {3, 5}}, now);
  (void)core->takeActions();
  core->onResponse(2, sent, {.known = {2, 4}, .highWatermark = 7, .records = Buffer::copyOf(asBytes("late"))}, now);
  EXPECT_TRUE(take<AppendFetched>().empty());
}

TEST_F(QuorumCoreTest, TruncatesToTheEndOffsetOfTheDivergingEpoch) {
  grow(100, 2);
  restart({.leaderEpoch = 2, .voters = {1, 2, 3}});
  core->start(now);
  (void)core->onBeginEpoch({.leadership = {2, 4}}, now);
  const auto sent = std::get<FetchRequest>(take<Send>().back().request);
  core->onResponse(2, sent, {.known = {2, 4}, .diverging = LogEnd{80, 2}}, now);
  const auto cuts = take<Truncate>();
  ASSERT_EQ(cuts.size(), 1U);
  EXPECT_EQ(cuts[0].offset, 80);
}

TEST_F(QuorumCoreTest, ARefusedConnectionToTheLeaderStartsAnElection) {
  core->start(now);
  (void)core->onBeginEpoch({.leadership = {2, 4}}, now);
  const auto sent = take<Send>().back();
  core->onNoResponse(2, sent.request, /*isRefused=*/true, now);
  EXPECT_EQ(core->role(), Role::Prospective);
  EXPECT_EQ(take<Send>().size(), 2U);
  core->onResponse(3, vote(1, 4, /*isPreVote=*/true), {.known = {-1, 4}, .isGranted = true}, now);
  core->onResponse(3, vote(1, 5), {.known = {-1, 5}, .isGranted = true}, now);
  EXPECT_TRUE(core->isLeader()) << "should be elected without waiting for a timeout";
}

TEST_F(QuorumCoreTest, RetriesASplitVoteQuicklyWhenTheThirdVoterIsDown) {
  core->start(now);
  core->onResponse(2, vote(1, 0, /*isPreVote=*/true), {.isGranted = true}, now);
  ASSERT_EQ(core->role(), Role::Candidate);
  for (const bool isGoneFirst : {true, false}) {
    if (isGoneFirst) core->onNoResponse(3, vote(1, core->epoch()), /*isRefused=*/true, now);
    core->onResponse(2, vote(1, core->epoch()), {.known = {-1, core->epoch()}}, now);
    if (!isGoneFirst) core->onNoResponse(3, vote(1, core->epoch()), /*isRefused=*/true, now);
    EXPECT_LE(core->nextTick(), now + 100ms);
    now += 100ms;
    core->tick(now);
    EXPECT_EQ(core->role(), Role::Prospective);
    core->onResponse(2, vote(1, core->epoch(), /*isPreVote=*/true), {.known = {-1, core->epoch()}, .isGranted = true},
                     now);
    ASSERT_EQ(core->role(), Role::Candidate);
  }
}

TEST_F(QuorumCoreTest, AfterMutualPreVotesOneNodeWaitsForTheOthersVoteRequest) {
  restart();
  setVoters({{.id = 0}, {.id = 1}, {.id = 2}});
  core->start(now);
  EXPECT_TRUE(core->onVote(vote(0, 0, /*isPreVote=*/true), now).isGranted);
  core->onResponse(0, vote(1, 0, /*isPreVote=*/true), {.isGranted = true}, now);
  now += 150ms;
  core->tick(now);
  EXPECT_EQ(core->role(), Role::Prospective);
  EXPECT_TRUE(core->onVote(vote(0, 1), now).isGranted);
}

TEST_F(QuorumCoreTest, ASingleVoterBecomesLeaderImmediatelyAndSetsNoTimer) {
  setVoters({{.id = 1}});
  core->start(now);
  EXPECT_TRUE(core->isLeader());
  const auto actions = core->takeActions();
  EXPECT_EQ(
      std::count_if(actions.begin(), actions.end(), [](const Action& a) { return std::holds_alternative<Persist>(a); }),
      1);
  EXPECT_EQ(core->nextTick(), TimePoint::max());
}

TEST_F(QuorumCoreTest, RejectsAVoteRequestAddressedToAnotherNode) {
  core->start(now);
  VoteRequest request = vote(2, 3);
  request.voterId = 3;
  EXPECT_EQ(core->onVote(request, now).error, ErrorCode::InvalidVoterKey);
}

TEST_F(QuorumCoreTest, RejectsRequestsWithImpossibleEpochsIdsOrOffsets) {
  lead(1);
  const auto expectRejected = [this](std::int32_t sender, std::int32_t epoch, ErrorCode error) {
    SCOPED_TRACE(testing::Message() << "node " << sender << ", epoch " << epoch);
    EXPECT_EQ(core->onVote(vote(sender, epoch), now).error, error);
    EXPECT_EQ(core->onVote(vote(sender, epoch, /*isPreVote=*/true), now).error, error);
    EXPECT_EQ(core->onBeginEpoch({.leadership = {sender, epoch}}, now).error, error);
    EXPECT_EQ(core->onEndEpoch({.leadership = {sender, epoch}}, now).error, error);
  };
  for (const std::int32_t epoch : {2 + kMaxEpochJump, 1 << 30, INT32_MAX - 1, INT32_MAX})
    expectRejected(2, epoch, ErrorCode::UnknownLeaderEpoch);
  expectRejected(2, INT32_MIN, ErrorCode::FencedLeaderEpoch);
  for (const std::int32_t sender : {1, -1, INT32_MIN}) expectRejected(sender, 2, ErrorCode::InvalidRequest);
  for (const LogEnd end : {LogEnd{-1, 1}, LogEnd{5, -1}, LogEnd{5, 3}})
    EXPECT_EQ(core->onVote({.epoch = 2, .candidate = {.id = 2}, .end = end}, now).error, ErrorCode::InvalidRequest);
  EXPECT_EQ(fetch(2, -1, 0).error, ErrorCode::InvalidRequest);
  EXPECT_TRUE(core->isLeader());
  EXPECT_TRUE(core->takeActions().empty());
}

TEST_F(QuorumCoreTest, ANodeThatIsFarBehindLearnsTheEpochFromAResponse) {
  core->start(now);
  for (const Leadership known : {Leadership{2, INT32_MAX - 1}, Leadership{-1, kMaxCredibleEpoch + 1}}) {
    core->onResponse(2, vote(1, 0, /*isPreVote=*/true), {.error = ErrorCode::FencedLeaderEpoch, .known = known}, now);
    core->onResponse(2, EpochResponse{.known = known}, now);
    core->onResponse(2, FetchRequest(), {.known = known}, now);
    EXPECT_FALSE(core->onResponse(2, SnapshotRequest(), {.known = known}, now));
    EXPECT_EQ(core->epoch(), 0);
  }
  core->onResponse(2, vote(1, 0, /*isPreVote=*/true), {.error = ErrorCode::FencedLeaderEpoch, .known = {2, 5'000'000}},
                   now);
  EXPECT_EQ(core->leadership(), (Leadership{2, 5'000'000}));
}

TEST_F(QuorumCoreTest, StopsInsteadOfOverflowingTheEpoch) {
  setVoters({{.id = 1}});
  grow(1, INT32_MAX);
  restart();
  core->start(now);
  EXPECT_EQ(take<FatalError>().size(), 1U);
  EXPECT_EQ(core->epoch(), INT32_MAX);
}

TEST_F(QuorumCoreTest, IgnoresImpossibleTruncationsAndSnapshots) {
  grow(100, 2);
  for (FetchResponse response :
       {FetchResponse{.diverging = LogEnd{-1, 2}}, FetchResponse{.diverging = LogEnd{500, 2}},
        FetchResponse{.snapshot = LogEnd{500, 5}}, FetchResponse{.snapshot = LogEnd{INT64_MAX, 4}}}) {
    restart({.leaderId = 2, .leaderEpoch = 4});
    core->start(now);
    response.known = {2, 4};
    core->onResponse(2, std::get<FetchRequest>(take<Send>().at(0).request), response, now);
    EXPECT_TRUE(core->takeActions().empty());
    EXPECT_LE(core->nextTick(), now + 100ms) << "should fetch again soon";
  }
}

TEST_F(QuorumCoreTest, AbstainsUntilALeaderHasOutlastedItsTimeoutWithoutThisNode) {
  restart({}, /*abstains=*/true);
  core->start(now);
  EXPECT_EQ(std::get<FetchRequest>(take<Send>().at(0).request).replica.id, -1);
  EXPECT_FALSE(core->onVote(vote(2, 3, /*isPreVote=*/true), now).isGranted);
  EXPECT_FALSE(core->onVote(vote(2, 4), now).isGranted);
  (void)core->onBeginEpoch({.leadership = {2, 4}}, now);
  // The second response is late, which proves nothing about the leader.
  for (const auto delay : {0s, 7s, 0s}) {
    now += delay;
    ASSERT_TRUE(core->abstains());
    const auto sent = std::get<FetchRequest>(take<Send>().at(0).request);
    EXPECT_EQ(sent.replica.id, -1) << "the leader should not count this node";
    core->onResponse(2, sent, {.known = {2, 4}, .highWatermark = 0}, now);
  }
  EXPECT_EQ(take<ResumeVoting>().size(), 1U);
  EXPECT_FALSE(core->onVote(vote(3, 4), now).isGranted) << "it may have voted in this epoch";
  EXPECT_TRUE(core->onVote(vote(3, 5), now).isGranted);
}

TEST_F(QuorumCoreTest, TheAdviceForRejectedVoterChangesWorks) {
  const auto voter = [](std::int32_t id, Uuid directory) { return Voter{id, directory, {{"C", "host", 1}}}; };
  const auto advises = [](const Result<VoterSet>& next, const char* text) {
    return !next && next.error().context().find(text) != std::string::npos;
  };
  setVoters({voter(1, {}), voter(2, {}), voter(3, {})});
  const QuorumLog& log = *this;
  core.emplace(QuorumCore::Options{.self = {1, Uuid{1, 1}}}, log, ElectionState(), *random);
  lead(1);
  grow(1, 1);
  (void)fetch(2, 1, 1, Uuid{1, 2});
  EXPECT_TRUE(advises(core->withVoterAdded(voter(4, Uuid{1, 4}), now), "kraft.version=1"));
  EXPECT_TRUE(advises(core->withDynamicVoters(), "voter 3 has not fetched from this leader: start it first"));
  (void)fetch(3, 1, 1, Uuid{1, 3});
  setVoters(core->withDynamicVoters().value().voters, kDynamicVoters);
  EXPECT_TRUE(advises(core->withVoterAdded(voter(4, Uuid{1, 4}), now), "start it first"));
  (void)fetch(4, 1, 1, Uuid{1, 4});
  EXPECT_TRUE(core->withVoterAdded(voter(4, Uuid{1, 4}), now));
}

/// Node 1 leads the dynamic voters 1 and 2, and has not committed yet.
class VoterChanges : public QuorumCoreTest {
 protected:
  VoterChanges() {
    setVoters({voter(1), voter(2)}, kDynamicVoters);
    lead(1);
    grow(1, 1);
  }
  static Voter voter(std::int32_t id) { return {id, Uuid{1, static_cast<std::uint64_t>(id)}, {{"C", "host", 1}}}; }
  static ErrorCode errorOf(const Result<VoterSet>& next) { return next ? ErrorCode::None : next.error().code(); }
  void catchUp(std::int32_t id) { (void)fetch(id, last.offset, 1, voter(id).directory); }
  void append(const Result<VoterSet>& next) {
    history.add({next.value().voters, kDynamicVoters, last.offset});
    grow(last.offset + 1, 1);
    core->onVotersAppended(now);
  }
};

TEST_F(VoterChanges, WaitForTheFirstCommitOfTheEpochAndForEachOther) {
  catchUp(3);
  EXPECT_EQ(errorOf(core->withVoterAdded(voter(3), now)), ErrorCode::RequestTimedOut);
  catchUp(2);
  append(core->withVoterAdded(voter(3), now));
  EXPECT_EQ(errorOf(core->withVoterRemoved(voter(2).key())), ErrorCode::RequestTimedOut);
  catchUp(3);
  EXPECT_EQ(errorOf(core->withVoterRemoved(voter(2).key())), ErrorCode::None)
      << "the new voter should count immediately";
}

TEST_F(VoterChanges, RejectNodesThatCannotVote) {
  catchUp(2);
  EXPECT_EQ(errorOf(core->withVoterAdded(voter(2), now)), ErrorCode::DuplicateVoter);
  EXPECT_EQ(errorOf(core->withVoterAdded(voter(3), now)), ErrorCode::RequestTimedOut) << "the node has never fetched";
  catchUp(3);
  EXPECT_EQ(errorOf(core->withVoterAdded(voter(3), now + 10s)), ErrorCode::RequestTimedOut)
      << "the node has stopped fetching";
  EXPECT_EQ(errorOf(core->withVoterAdded({3, voter(3).directory}, now)), ErrorCode::InvalidRequest)
      << "should reject a voter without a listener";
  EXPECT_EQ(errorOf(core->withVoterRemoved({2, Uuid{9, 9}})), ErrorCode::VoterNotFound);
  append(core->withVoterRemoved(voter(2).key()));
  EXPECT_EQ(errorOf(core->withVoterRemoved(voter(1).key())), ErrorCode::VoterNotFound)
      << "the last voter cannot be removed";
}

TEST_F(VoterChanges, ALeaderThatRemovesItselfResignsAfterTheCommit) {
  catchUp(2);
  append(core->withVoterRemoved(voter(1).key()));
  core->tick(now);
  EXPECT_TRUE(core->isLeader());
  EXPECT_EQ(core->highWatermark(), 1) << "the leader's own copy should not count";
  catchUp(2);
  ASSERT_LE(core->nextTick(), now);
  core->tick(now);
  EXPECT_EQ(core->role(), Role::Resigned);
}

TEST(QuorumRoles, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(QuorumCore::kRoles, "broker-ref/src/raft/quorum_core.h"));
}

}  // namespace
}  // namespace klamm::broker::raft
