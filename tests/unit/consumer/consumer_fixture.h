#pragma once
// A whole consumer on one thread: the real backend and driver over a mock network with a small scripted broker.

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "batches.h"
#include "consumer/application/network_consumer.h"
#include "consumer/application/parallel_access.h"
#include "consumer/assignors/range.h"
#include "consumer/group/consumer_protocol.h"
#include "protocol/03_metadata.h"
#include "support/fakes/manual_clock.h"
#include "support/fakes/mock_network_client.h"

namespace klamm::consumer {

inline const TopicPartition kT0{"t", 0};
inline const TopicPartition kT1{"t", 1};

/// Topic t with four partitions, led by node 1. Threading: the test's thread.
class FakeMetadata final : public client::Metadata {
 public:
  FakeMetadata() { setTopic("t", 4); }
  void setTopic(const std::string& name, int partitions, ErrorCode error = ErrorCode::None, std::int32_t epoch = 5) {
    auto next = std::make_shared<client::ClusterSnapshot>(*snapshot_);
    ++next->version;
    next->hasAllTopics = hasAllTopics_;
    next->clusterId = clusterId_;
    next->nodes[1] = {.id = 1, .host = "one", .port = 9092, .rack = {}};
    auto topic = std::make_shared<client::TopicMetadata>();
    topic->name = name;
    topic->id = topicId_;
    topic->error = error;
    topic->isInternal = name.rfind("__", 0) == 0;
    for (int i = 0; i < partitions; ++i)
      topic->partitions.push_back({.partition = i, .leader = leader_, .leaderEpoch = epoch});
    next->topics[name] = topic;
    if (const auto* former = snapshot_->topic(name)) next->namesById.erase(former->id);
    if (!topicId_.isZero()) next->namesById[topicId_] = name;
    snapshot_ = next;
    for (const auto& listener : listeners_) {
      if (listener) listener(snapshot_);
    }
  }
  client::Snapshot snapshot() const override { return snapshot_; }
  std::uint64_t version() const noexcept override { return snapshot_->version; }
  void touch(std::string_view) override {}
  void setTopics(std::vector<std::string> topics) override { topics_ = std::move(topics); }
  void setTopicIds(std::vector<Uuid> ids) override { ids_ = std::move(ids); }
  void setAllTopics(bool all) override { all_ = all; }
  void requestUpdate(std::string_view) override { ++updates_; }
  void applyHints(const std::vector<client::LeaderHint>&, const std::vector<Node>&) override {}
  std::uint64_t addListener(Listener listener) override {
    listeners_.push_back(std::move(listener));
    return listeners_.size();
  }
  void removeListener(std::uint64_t id) override { listeners_[id - 1] = nullptr; }
  void shutDown(const Error&) override {}
  void await(std::uint64_t, TimePoint, Waiter waiter) override { waiters_.push_back(std::move(waiter)); }

  Uuid topicId_;                   ///< for the next setTopic()
  std::string clusterId_ = "one";  ///< for the next setTopic()
  client::NodeId leader_ = 1;      ///< for the next setTopic()
  bool hasAllTopics_ = true;       ///< for the next setTopic()
  std::vector<std::string> topics_;
  std::vector<Uuid> ids_;
  bool all_ = false;
  int updates_ = 0;
  std::vector<Waiter> waiters_;  ///< only the test calls them

 private:
  std::shared_ptr<const client::ClusterSnapshot> snapshot_ = std::make_shared<client::ClusterSnapshot>();
  std::vector<Listener> listeners_;
};

/// Reports node 1 as every group's coordinator, or no coordinator at all. Threading: the test's thread.
class FakeCoordinators final : public client::CoordinatorFinder {
 public:
  void find(client::CoordinatorType, std::string_view, TimePoint, Callback callback) override {
    if (error_)
      callback(klamm::fail(error_));
    else if (known_)
      callback(1);
    else
      waiting_ = std::move(callback);
  }
  std::optional<client::NodeId> known(client::CoordinatorType, std::string_view) const override {
    return known_ ? std::optional(1) : std::nullopt;
  }
  bool isFailing(client::CoordinatorType, std::string_view) const override { return isFailing_; }
  void markUnknown(client::CoordinatorType, std::string_view, client::NodeId) override { ++forgotten_; }
  bool known_ = true;
  bool isFailing_ = false;
  Error error_;
  int forgotten_ = 0;
  Callback waiting_;
};

/// The fake broker's state and behavior. Threading: the test's thread.
struct FakeBroker {
  bool silent = false;
  std::map<TopicPartition, std::vector<Buffer>> logs = {};
  std::map<TopicPartition, std::int64_t> ends = {};
  OffsetMap committed = {};
  std::vector<OffsetMap> commits = {};
  std::vector<ErrorCode> commitErrors = {};  ///< errors for the next commits, in order
  TopicPartitions assignment = {{"t", 0}};
  std::int32_t generation = 1;
  ErrorCode heartbeat = ErrorCode::None;
  ErrorCode joinError = ErrorCode::None;
  std::optional<std::string> left = {};
  int joins = 0;
  bool holdsGroup = false;  ///< the test answers JoinGroup and SyncGroup itself
  bool holdsCommits = false;
  /// The heartbeats of group.protocol=consumer, which the test answers. Only the leaving ones are answered here.
  std::deque<test::MockNetworkClient::TakenCall<protocol::ConsumerGroupHeartbeatRequest>> heartbeats = {};
  std::vector<std::int32_t> leavingEpochs = {};
  ErrorCode fetchError = ErrorCode::None;
  int allTopicsLost = 0;  ///< number of all-topics responses to drop
  std::function<void()> onLost = {};
  std::optional<std::int64_t> epochEnd = {};  ///< the offset that OffsetForLeaderEpoch returns

  void append(const TopicPartition& partition, int count) {
    std::int64_t& end = ends[partition];
    logs[partition].push_back(makeBatch({.baseOffset = end, .count = count}));
    end += count;
  }
  /// Answers the pending requests. A Fetch keeps waiting if there is no data.
  void respondToPending(test::MockNetworkClient& network) {
    while (!silent && (join(network) || topics(network) || group(network) || offsets(network) || fetches(network))) {
    }
  }
  /// Expires the waiting long polls.
  void expireFetches(test::MockNetworkClient& network) {
    respondToPending(network);
    if (silent) return;
    expired_ = true;
    respondToPending(network);
    expired_ = false;
  }

 private:
  template <class Request>
  static test::MockNetworkClient::TakenCall<Request> findUnless(bool isHeld, test::MockNetworkClient& network) {
    return isHeld ? test::MockNetworkClient::TakenCall<Request>() : network.find<Request>();
  }
  bool join(test::MockNetworkClient& network) {
    if (holdsGroup) return false;
    auto call = network.find<protocol::JoinGroupRequest>();
    if (!call) return false;
    ++joins;
    protocol::JoinGroupResponse response;
    response.generationId = generation;
    response.protocolName = "range";
    response.memberId = "m1";
    response.leader = "other";
    response.errorCode = joinError;
    call.respond(response);
    return true;
  }
  bool topics(test::MockNetworkClient& network) {
    auto call = network.find<protocol::MetadataRequest>();
    if (!call) return false;
    if (allTopicsLost > 0) {
      --allTopicsLost;
      if (onLost) onLost();
      call.fail(ErrorCode::NetworkException);
      return true;
    }
    protocol::MetadataResponse response;
    response.topics.emplace_back().name = "t";
    call.respond(response);
    return true;
  }
  bool group(test::MockNetworkClient& network) {
    if (auto call = findUnless<protocol::SyncGroupRequest>(holdsGroup, network)) {
      protocol::SyncGroupResponse response;
      response.assignment = *encodeAssignment({assignment});
      call.respond(response);
      return true;
    }
    if (auto call = network.find<protocol::HeartbeatRequest>()) {
      protocol::HeartbeatResponse response;
      response.errorCode = std::exchange(heartbeat, ErrorCode::None);
      call.respond(response);
      return true;
    }
    if (auto call = network.find<protocol::LeaveGroupRequest>()) {
      left = call.request.members.at(0).memberId;
      call.respond({});
      return true;
    }
    while (auto call = network.find<protocol::ConsumerGroupHeartbeatRequest>()) {
      if (call.request.memberEpoch >= 0 || holdsGroup) {
        heartbeats.push_back(std::move(call));
        continue;
      }
      leavingEpochs.push_back(call.request.memberEpoch);
      call.respond({});
      return true;
    }
    return false;
  }
  bool offsets(test::MockNetworkClient& network) {
    if (auto call = findUnless<protocol::OffsetCommitRequest>(holdsCommits, network)) {
      OffsetMap offsets;
      ErrorCode error = ErrorCode::None;
      if (!commitErrors.empty()) {
        error = commitErrors.front();
        commitErrors.erase(commitErrors.begin());
      }
      protocol::OffsetCommitResponse response;
      for (const auto& topic : call.request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const auto& requested : topic.partitions) {
          offsets[{topic.name, requested.partitionIndex}] = {requested.committedOffset, requested.committedLeaderEpoch,
                                                             *requested.committedMetadata};
          auto& entry = result.partitions.emplace_back();
          entry.partitionIndex = requested.partitionIndex;
          entry.errorCode = error;
        }
      }
      if (error == ErrorCode::None) {
        commits.push_back(offsets);
        for (const auto& [partition, offset] : offsets) committed[partition] = offset;
      }
      call.respond(response);
      return true;
    }
    if (auto call = network.find<protocol::OffsetFetchRequest>()) {
      EXPECT_TRUE(call.request.requireStable);
      protocol::OffsetFetchResponse response;
      auto& result = response.groups.emplace_back();
      for (const auto& topic : *call.request.groups.at(0).topics) {
        auto& entry = result.topics.emplace_back();
        entry.name = topic.name;
        for (const std::int32_t partition : topic.partitionIndexes) {
          auto& stored = entry.partitions.emplace_back();
          stored.partitionIndex = partition;
          const auto found = committed.find({topic.name, partition});
          stored.committedOffset = found == committed.end() ? -1 : found->second.offset;
          stored.committedLeaderEpoch = found == committed.end() ? -1 : found->second.leaderEpoch.value_or(-1);
          stored.metadata = found == committed.end() ? "" : found->second.metadata;
        }
      }
      call.respond(response);
      return true;
    }
    if (auto call = network.find<protocol::ListOffsetsRequest>()) {
      protocol::ListOffsetsResponse response;
      for (const auto& topic : call.request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const auto& requested : topic.partitions) {
          auto& entry = result.partitions.emplace_back();
          entry.partitionIndex = requested.partitionIndex;
          entry.offset = requested.timestamp == -2 ? 0 : ends[{topic.name, requested.partitionIndex}];
          entry.leaderEpoch = 5;
        }
      }
      call.respond(response);
      return true;
    }
    if (auto call = network.find<protocol::OffsetForLeaderEpochRequest>()) {
      protocol::OffsetForLeaderEpochResponse response;
      for (const auto& topic : call.request.topics) {
        auto& result = response.topics.emplace_back();
        result.topic = topic.topic;
        for (const auto& requested : topic.partitions) {
          auto& entry = result.partitions.emplace_back();
          entry.partition = requested.partition;
          entry.leaderEpoch = requested.leaderEpoch;
          entry.endOffset = epochEnd.value_or(ends[{topic.topic, requested.partition}]);
        }
      }
      call.respond(response);
      return true;
    }
    return false;
  }
  bool fetches(test::MockNetworkClient& network) {
    while (auto call = network.find<protocol::FetchRequest>()) pendingJoinsAndSyncs_.push_back(std::move(call));
    for (auto at = pendingJoinsAndSyncs_.begin(); at != pendingJoinsAndSyncs_.end(); ++at) {
      protocol::FetchResponse response;
      bool any = at->request.sessionEpoch < 0 || fetchError != ErrorCode::None || std::exchange(expired_, false);
      for (const auto& topic : at->request.topics) {
        auto& result = response.responses.emplace_back();
        result.topic = topic.topic;
        for (const auto& requested : topic.partitions) {
          auto& entry = result.partitions.emplace_back();
          entry.partitionIndex = requested.partition;
          entry.highWatermark = ends[{topic.topic, requested.partition}];
          entry.errorCode = fetchError;
          if (fetchError != ErrorCode::None) continue;
          std::vector<Buffer> found;
          for (const Buffer& batch : logs[{topic.topic, requested.partition}]) {
            if (record::BatchHeader::parse(batch)->nextOffset() > requested.fetchOffset) found.push_back(batch);
          }
          any = any || !found.empty();
          entry.records = BufferChain(joined(found));
        }
      }
      if (!any) continue;
      auto call = std::move(*at);
      pendingJoinsAndSyncs_.erase(at);
      fetchError = ErrorCode::None;
      call.respond(response);
      return true;
    }
    return false;
  }
  std::vector<test::MockNetworkClient::TakenCall<protocol::FetchRequest>> pendingJoinsAndSyncs_;
  bool expired_ = false;
};

/// One consumer with all its dependencies.
///
/// A task for the I/O thread runs as soon as it is posted, which no real thread can promise. With `delaysTasks`, it
/// runs only when the call that posted it waits or has returned. The suite unit.consumer.delayed runs all tests that
/// way.
///
/// Threading: the test's thread.
struct ConsumerFixture {
  explicit ConsumerFixture(ConsumerSettings base = {}, bool group = true) {
    settings = std::move(base);
    settings.hasGroup = group;
    settings.group.groupId = "g";
    if (settings.assignors.empty()) settings.assignors = {std::make_shared<RangeAssignor>()};
    if (!group) settings.autoCommit = false;
    auto owned = std::make_unique<ConsumerShared>(settings.reset, waitClock);
    auto thread = std::make_unique<Thread>(*this, *owned);
    driver_ = &thread->driver();
    shared = owned.get();
    backend = std::make_unique<NetworkConsumer>(settings, std::move(owned), std::move(thread));
  }
  ~ConsumerFixture() {
    if (!backend) return;  // a test has moved the backend into a Consumer
    broker.silent = false;
    broker.holdsCommits = false;
    run();
    backend.reset();
  }

  /// Runs tasks, and lets the broker answer. Threading: the test's thread.
  struct Thread final : DriverThread {
    Thread(ConsumerFixture& fixture, ConsumerShared& shared)
        : fixture(fixture),
          driver_(fixture.settings, shared,
                  DriverContext{.network = fixture.network,
                                .metadata = fixture.metadata,
                                .coordinators = fixture.coordinators,
                                .clock = fixture.clock,
                                .random = *fixture.random,
                                .log = fixture.driverLog,
                                .wakeAt = [&fixture](TimePoint when) { fixture.wakeAt = when; }}) {}
    ConsumerDriver& driver() override { return driver_; }
    client::Metadata& metadata() override { return fixture.metadata; }
    const Clock& clock() const override { return fixture.clock; }
    const Log& log() const override { return fixture.log; }
    bool post(net::Task task) override {
      if (stopped) return false;
      if (fixture.isBusy || fixture.delaysTasks) {
        fixture.waiting.push_back(std::move(task));
        return true;
      }
      task();
      fixture.broker.respondToPending(fixture.network);
      return true;
    }
    void stop() override {
      fixture.runDelayedTasks();
      stopped = true;
    }
    ConsumerFixture& fixture;
    ConsumerDriver driver_;
    bool stopped = false;
  };

  /// The consumer reads this clock only when it is about to sleep, so the delayed tasks run then.
  struct WaitClock final : Clock {
    explicit WaitClock(ConsumerFixture& owner) : fixture(owner) {}
    TimePoint now() const noexcept override {
      fixture.runDelayedTasks();
      return fixture.clock.now();
    }
    std::int64_t wallMillis() const noexcept override { return fixture.clock.wallMillis(); }
    ConsumerFixture& fixture;
  };

  /// Runs the delayed tasks after each `backend->call()`, except for those of a listener or another thread.
  struct Backend : std::unique_ptr<NetworkConsumer> {
    using unique_ptr::operator=;
    struct Call {
      ~Call() {
        if (isOwn && --backend.depth == 0) backend.fixture.runDelayedTasks();
      }
      NetworkConsumer* operator->() const { return backend.get(); }
      Backend& backend;
      bool isOwn;
    };
    explicit Backend(ConsumerFixture& owner) : fixture(owner) {}
    Call operator->() {
      const bool isOwn = std::this_thread::get_id() == thread;
      if (isOwn) ++depth;
      return {*this, isOwn};
    }
    ConsumerFixture& fixture;
    const std::thread::id thread = std::this_thread::get_id();
    int depth = 0;
  };

  void runDelayedTasks() {
    if (isBusy) return;
    for (net::Task& task : std::exchange(waiting, {})) {
      ++delayedTasksRun;
      task();
      broker.respondToPending(network);
    }
  }
  /// Runs the tasks that were posted while the I/O thread was busy.
  void runPostedTasks() {
    isBusy = false;
    for (net::Task& task : std::exchange(waiting, {})) task();
    run();
  }
  /// Advances time, runs the timers and lets the broker answer.
  void advance(Millis by) {
    clock.advance(by);
    run();
  }
  void run() {
    runDelayedTasks();
    driver().run();
    broker.respondToPending(network);
  }
  ConsumerDriver& driver() { return *driver_; }
  /// Simulates the expiry of fetch.max.wait.ms.
  void expireFetches() {
    runDelayedTasks();
    broker.expireFetches(network);
  }
  /// Like pollOnce(), but repeats an empty poll whose tasks were delayed, so that it gets as far as without the delay.
  std::vector<std::int64_t> poll(Error* error = nullptr) {
    for (;;) {
      const int before = delayedTasksRun;
      std::vector<std::int64_t> offsets = pollOnce(error);
      if (!offsets.empty() || (error != nullptr && *error) || delayedTasksRun == before || !isPollable())
        return offsets;
    }
  }
  bool isPollable() {
    if (!backend->assignment()) return false;
    const MutexLock lock(shared->mutex);
    return shared->subscriptions.type() != SubscriptionType::None;
  }
  /// Polls without waiting, and returns the records' offsets.
  std::vector<std::int64_t> pollOnce(Error* error = nullptr) {
    detail::FetchedRecords out;
    const Error result = backend->poll(Millis(0), out).error_or({});
    if (error != nullptr)
      *error = result;
    else
      EXPECT_FALSE(result) << result.message();
    std::vector<std::int64_t> offsets;
    for (const detail::RecordRun& run : out.runs) {
      const std::byte* at = run.first;
      for (int i = 0; i < run.count; ++i, at = detail::recordEnd(at))
        offsets.push_back(detail::decodeRecord(run, at).offset);
    }
    EXPECT_EQ(offsets.size(), out.count);
    return offsets;
  }
  /// Starts fetching without taking any records.
  void prefetch() {
    broker.silent = true;
    EXPECT_TRUE(poll().empty());
    broker.silent = false;
    run();
  }
  Error pollError() {
    Error error;
    (void)poll(&error);
    return error;
  }

  test::ManualClock clock;
  WaitClock waitClock{*this};
  std::unique_ptr<Random> random = seededRandom(3);
  test::MockNetworkClient network;
  FakeMetadata metadata;
  FakeCoordinators coordinators;
  FakeBroker broker;
  Log log;
  std::string warnings;  ///< those of the driver
  Log driverLog{[this](LogLevel, std::string_view line) { warnings.append(line).append("\n"); }, LogLevel::Warn};
  bool isBusy = false;  ///< if true, the I/O thread's tasks wait until runPostedTasks()
  bool delaysTasks = std::getenv("KLAMM_TEST_DELAYS_TASKS") != nullptr;
  int delayedTasksRun = 0;
  std::vector<net::Task> waiting;
  TimePoint wakeAt = TimePoint::max();  ///< the driver's timer
  ConsumerSettings settings;
  ConsumerShared* shared = nullptr;
  ConsumerDriver* driver_ = nullptr;
  Backend backend{*this};
};

/// Records its callbacks, such as "revoked t-0 t-1". Threading: the test's thread.
struct Listener final : RebalanceListener {
  void onPartitionsRevoked(const TopicPartitions& partitions) override { note("revoked", partitions, inRevoked); }
  void onPartitionsAssigned(const TopicPartitions& partitions) override { note("assigned", partitions, inAssigned); }
  void onPartitionsLost(const TopicPartitions& partitions) override { note("lost", partitions, inLost); }
  void note(std::string line, const TopicPartitions& partitions, const std::function<void()>& then) {
    for (const TopicPartition& partition : partitions) line += " " + partition.toString();
    lines.push_back(line);
    if (then) then();
  }
  std::vector<std::string> lines;
  std::function<void()> inRevoked;
  std::function<void()> inAssigned;
  std::function<void()> inLost;
};

inline ConsumerSettings earliest() {
  ConsumerSettings settings;
  settings.reset.kind = ResetPolicy::Kind::Earliest;
  return settings;
}

/// Like earliest(), with enable.auto.commit=false.
inline ConsumerSettings manualCommits() {
  ConsumerSettings settings = earliest();
  settings.autoCommit = false;
  settings.followsLoop = false;
  return settings;
}

}  // namespace klamm::consumer
