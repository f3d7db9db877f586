// Sends the Metadata requests that MetadataCore plans, and publishes each new snapshot. It corresponds to the
// DefaultMetadataUpdater of Java's NetworkClient.
//
// Any thread may change the topics or wait for an update. That only changes the core and schedules run(). Requests,
// timers and callbacks run on the I/O thread.
// A *listener* is called for new snapshots until it is removed. A *waiter* is called exactly once: with a snapshot that
// is newer than the version it has given, or with an error.
//
// Invariants:
// - Listeners and waiters are called without mutex_, because they call back into this class.
// - version_ is the version of the core's snapshot, for readers that cannot afford the mutex.
// - Once closed_ is set, no request is made, no response is applied and no waiter is added.

#include "client/metadata/metadata_driver.h"

#include <algorithm>
#include <utility>

#include "base/health_board.h"
#include "client/errors/cause.h"
#include "protocol/60_describe_cluster.h"
#include "protocol/field_versions.h"

namespace klamm::client {
namespace {

/// Before Kafka 2.4, brokers report an old leader epoch throughout a reassignment. The leader would reject every
/// request that has it (KAFKA-9212).
constexpr std::int16_t kFirstWithReliableEpochs = 9;

/// Returns true if bootstrap.controllers points at a broker (the first two codes), or if the user may not describe the
/// cluster.
bool refusesControllerLookup(ErrorCode code) noexcept {
  return code == ErrorCode::MismatchedEndpointType || code == ErrorCode::UnsupportedEndpointType ||
         code == ErrorCode::ClusterAuthorizationFailed;
}

void dropLeaderEpochs(protocol::MetadataResponse& response) noexcept {
  for (auto& topic : response.topics) {
    for (auto& partition : topic.partitions) partition.leaderEpoch = -1;
  }
}

}  // namespace

MetadataDriver::MetadataDriver(const ClientSettings& settings, net::Loop& loop, NetworkClient& network, Random& random,
                               Log log)
    : settings_(settings), loop_(loop), network_(network), random_(random), log_(std::move(log)), core_(settings) {}

Snapshot MetadataDriver::snapshot() const {
  MutexLock lock(mutex_);
  return core_.snapshot();
}

// ---- Interest (any thread) -----------------------------------------------------------------------------------------

void MetadataDriver::touch(std::string_view topic) {
  MutexLock lock(mutex_);
  const bool isNew = core_.touch(topic, loop_.now());
  if (isNew) scheduleRunLocked();
}

void MetadataDriver::setTopics(std::vector<std::string> topics) {
  MutexLock lock(mutex_);
  core_.setTopics(std::move(topics));
  scheduleRunLocked();
}

void MetadataDriver::setTopicIds(std::vector<Uuid> ids) {
  MutexLock lock(mutex_);
  core_.setTopicIds(std::move(ids));
  scheduleRunLocked();
}

void MetadataDriver::setAllTopics(bool all) {
  MutexLock lock(mutex_);
  core_.setAllTopics(all);
  scheduleRunLocked();
}

void MetadataDriver::requestUpdate(std::string_view reason) {
  log_.debug("metadata: retrying: {}", reason);
  MutexLock lock(mutex_);
  core_.requestUpdate();
  scheduleRunLocked();
}

void MetadataDriver::forgetEpochs() {
  MutexLock lock(mutex_);
  core_.forgetEpochs();
}

void MetadataDriver::applyHints(const std::vector<LeaderHint>& hints, const std::vector<Node>& all) {
  // A node without a host must not enter the snapshot, where it would look like a reachable leader.
  std::vector<Node> nodes;
  std::copy_if(all.begin(), all.end(), std::back_inserter(nodes), [](const Node& node) { return !node.isEmpty(); });

  {
    MutexLock lock(mutex_);
    if (!core_.applyHints(hints, nodes)) return;
    version_.store(core_.snapshot()->version, std::memory_order_release);
  }

  network_.learn(nodes);
  loop_.post([this] { publish(); });
}

std::uint64_t MetadataDriver::addListener(Listener listener) {
  MutexLock lock(mutex_);
  ++lastListener_;
  listeners_.emplace(lastListener_, std::make_shared<Listener>(std::move(listener)));
  return lastListener_;
}

void MetadataDriver::removeListener(std::uint64_t id) {
  MutexLock lock(mutex_);
  listeners_.erase(id);
}

void MetadataDriver::await(std::uint64_t after, TimePoint deadline, Waiter waiter) {
  Error closed;
  {
    MutexLock lock(mutex_);
    closed = closed_;
    if (!closed) {
      waiters_.push_back({after, deadline, std::move(waiter)});
      firstDeadline_ = std::min(firstDeadline_, deadline);
      // A client without topics, such as an admin client, requests nothing by itself. Its first waiter would time out.
      if (core_.snapshot()->version == 0) core_.requestUpdate();
      // The update may have arrived since the caller read the version, and the next may be minutes away.
      if (core_.snapshot()->version > after) loop_.post([this] { serveWaiters(); });
      scheduleRunLocked();
      return;
    }
  }
  // shutDown() has failed the waiters already, so nothing would ever call this one.
  waiter(fail(std::move(closed)));
}

// ---- Requests (loop thread) ----------------------------------------------------------------------------------------

void MetadataDriver::scheduleRunLocked() {
  // One run() serves all changes before it. The flag is set last, so that it stays false if post() throws.
  if (isRunScheduled_ || closed_) return;
  loop_.post([this] { run(); });  // run() blocks on the lock that we hold
  isRunScheduled_ = true;
}

void MetadataDriver::run() {
  const TimePoint now = loop_.now();
  expireWaiters(now);

  std::optional<protocol::MetadataRequest> request;
  TimePoint wake;
  {
    MutexLock lock(mutex_);
    isRunScheduled_ = false;
    if (closed_) return;
    if (core_.shouldSend(now)) request = core_.request(now);
    wake = std::min(core_.nextAttempt(), firstDeadline_);
  }

  // One timer serves the next request and the waiters' deadlines. If there is neither, an event schedules the next run.
  loop_.cancel(timer_);
  timer_ = 0;
  if (wake != TimePoint::max()) timer_ = loop_.schedule(wake, [this] { run(); });
  if (request) send(*std::move(request));
}

void MetadataDriver::send(protocol::MetadataRequest request) {
  if (settings_.toControllers) {
    sendDescribeCluster();
    return;
  }

  // The version is known only once a connection is chosen. It tells whether the response's epochs can be trusted.
  auto build = [this, request = std::move(request)](std::int16_t version) -> Result<protocol::MetadataRequest> {
    requestVersion_ = version;
    return request;
  };
  auto done = [this](Result<protocol::MetadataResponse> response) {
    if (response && requestVersion_ < kFirstWithReliableEpochs) dropLeaderEpochs(*response);
    onResponse(std::move(response));
  };
  network_.sendBuilt<protocol::MetadataRequest>(kAnyNode, Channel::General, std::move(build),
                                                {.timeout = settings_.requestTimeout}, std::move(done));
}

/// Controllers do not serve Metadata, so list them with DescribeCluster (KIP-919).
void MetadataDriver::sendDescribeCluster() {
  protocol::DescribeClusterRequest request;
  request.endpointType = kControllerEndpoints;

  // The core gets the controllers as the brokers of a Metadata response without topics.
  auto done = [this](Result<protocol::DescribeClusterResponse> response) {
    if (!response) {
      onResponse(fail(response.error()));
      return;
    }
    protocol::MetadataResponse metadata;
    metadata.errorCode = response->errorCode;
    metadata.clusterId = response->clusterId;
    metadata.controllerId = response->controllerId;
    for (const auto& from : response->brokers) {
      auto& node = metadata.brokers.emplace_back();
      node.nodeId = from.brokerId;
      node.host = from.host;
      node.port = from.port;
      node.rack = from.rack;
    }
    onResponse(std::move(metadata));
  };

  // Version 0 has no endpoint type, so it cannot ask for controllers.
  network_.send(kAnyNode, Channel::General, std::move(request),
                {.timeout = settings_.requestTimeout,
                 .minVersion = protocol::versions::describe_cluster_request::kEndpointType.first},
                std::move(done));
}

void MetadataDriver::onResponse(Result<protocol::MetadataResponse> response) {
  const StallLog::Subject subject("the metadata");
  MetadataCore::Outcome outcome;
  Error failure;
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    const TimePoint now = loop_.now();
    outcome = response ? core_.onResponse(*response, now, random_) : core_.onFailure(now, random_);
    if (outcome == MetadataCore::Outcome::Updated) {
      version_.store(core_.snapshot()->version, std::memory_order_release);
    } else {
      failure = response ? errorAbout(response->errorCode, "requesting metadata") : response.error();
    }
    lastFailure_ = failure;
    scheduleRunLocked();
  }

  if (outcome != MetadataCore::Outcome::Updated) {
    // A broker that is starting may list no brokers, and set no error code. `failure` is then empty.
    const bool listsNoBroker = response && response->errorCode == ErrorCode::None;
    updates_.fail(subject, listsNoBroker ? Error(ErrorCode::None, "the cluster has no active broker") : failure,
                  loop_.now());
    // A retry will not soon cure a failed login or a wrong setting. The waiters get that error now, instead of a
    // timeout later. After any other failure they keep waiting for the retry.
    if (failure.fatal() || refusesControllerLookup(failure.code())) failWaiters(failure);
    if (outcome == MetadataCore::Outcome::Rebootstrap) network_.rebootstrap();
    return;
  }

  updates_.succeed(subject, loop_.now());
  applyUpdate();
}

/// Publishes the last response.
void MetadataDriver::applyUpdate() {
  const Snapshot cluster = snapshot();
  std::vector<Node> nodes;
  for (const auto& [id, node] : cluster->nodes) nodes.push_back(node);
  // The network must have the addresses before a listener sends to a new leader.
  network_.setClusterId(cluster->clusterId);
  network_.learn(nodes);
  network_.retain(nodes);
  reportTopics(*cluster);
  publish();
}

/// Logs the topics' errors. A topic that is being created is unknown for a moment, so a transient error causes a
/// warning only if it lasts. Any other error is logged at once.
void MetadataDriver::reportTopics(const ClusterSnapshot& cluster) {
  // A producer touches a topic after each update while a call waits for it, and then keeps it for metadata.max.idle.ms.
  // One send to a missing topic must not make it unhealthy for that long.
  const TimePoint now = loop_.now();
  const TimePoint since = std::min(std::exchange(topicsReportedAt_, now), now - StallLog::kWarnAfter);

  // A topic with a permanent error is visited even if the response lacks it, because it decides the client's health.
  std::vector<std::string> names = cluster.topics.differences(lastTopics_);
  names.insert(names.end(), reported_.begin(), reported_.end());
  lastTopics_ = cluster.topics;

  std::string problem;
  for (const std::string& name : names) {
    const TopicMetadata* topic = cluster.topic(name);
    if (topic == nullptr) {
      reported_.erase(name);
      continue;
    }
    if (std::string text = reportTopic(*topic, since, now); !text.empty()) problem = std::move(text);
  }

  if (problem.empty())
    clearProblem(log_, &reported_);
  else
    reportProblem(log_, &reported_, problem, now);
}

std::string MetadataDriver::reportTopic(const TopicMetadata& topic, TimePoint idleSince, TimePoint now) {
  const StallLog::Subject subject(topic.name);
  const auto isIdle = [&] {
    MutexLock lock(mutex_);
    return core_.isIdleSince(topic.name, idleSince);
  };
  if (topic.error != ErrorCode::None && isIdle()) {
    topics_.forget(subject);
    return {};
  }

  const bool isTransient = isRetriable(topic.error);
  if (isTransient)
    topics_.fail(subject, topic.error, now);
  else if (topic.error == ErrorCode::None)
    topics_.succeed(subject, now);

  // Each refresh repeats a permanent error. Log it again only if the topic has been free of it in between.
  if (isTransient || topic.error == ErrorCode::None) {
    reported_.erase(topic.name);
    return {};
  }
  std::string problem = formatted("topic '{}': {}", topic.name, errorSentence(topic.error));
  if (reported_.insert(topic.name).second) log_.warn("{}", problem);
  return problem;
}

void MetadataDriver::reportLeaders(const Snapshot& cluster) {
  const Snapshot before = std::exchange(logged_, cluster);
  if (!before) return;
  for (const std::string& name : cluster->topics.differences(before->topics)) {
    const TopicMetadata* topic = cluster->topic(name);
    if (topic == nullptr) continue;
    for (const PartitionMetadata& now : topic->partitions) {
      const PartitionMetadata* was = before->partition(name, now.partition);
      // A partition that is new to the snapshot has no former leader to report.
      if (was == nullptr || was->leader == now.leader) continue;
      log_.debug("the leader of {}-{} has changed from node {} to node {} in epoch {}", name, now.partition,
                 was->leader, now.leader, now.leaderEpoch);
    }
  }
}

/// Calls listeners before waiters, so that waiters see the listeners' updates.
void MetadataDriver::publish() {
  std::vector<std::shared_ptr<Listener>> listeners;
  Snapshot snapshot;
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    snapshot = core_.snapshot();
    for (const auto& [id, listener] : listeners_) listeners.push_back(listener);
  }
  // The comparison visits every partition of a full response, so skip it unless its lines are logged.
  if (log_.enabled(LogLevel::Debug)) reportLeaders(snapshot);
  for (const auto& listener : listeners) (*listener)(snapshot);
  serveWaiters();
}

void MetadataDriver::serveWaiters() {
  std::vector<Waiter> ready;
  Snapshot snapshot;
  {
    MutexLock lock(mutex_);
    snapshot = core_.snapshot();
    ready = takeWaiters([&](const PendingWait& wait) { return snapshot->version > wait.after; });
  }
  for (Waiter& waiter : ready) waiter(snapshot);
}

std::vector<Metadata::Waiter> MetadataDriver::takeWaiters(const std::function<bool(const PendingWait&)>& isDue) {
  std::vector<Waiter> due;
  TimePoint first = TimePoint::max();
  std::erase_if(waiters_, [&](PendingWait& wait) {
    if (!isDue(wait)) {
      first = std::min(first, wait.deadline);
      return false;
    }
    due.push_back(std::move(wait.waiter));
    return true;
  });
  firstDeadline_ = first;
  return due;
}

void MetadataDriver::expireWaiters(TimePoint now) {
  std::vector<Waiter> late;
  Error cause;
  {
    MutexLock lock(mutex_);
    // Each new waiter causes a run(), and thousands of topics may have one.
    if (now < firstDeadline_) return;
    cause = lastFailure_;
    late = takeWaiters([now](const PendingWait& wait) { return wait.deadline <= now; });
  }

  if (late.empty()) return;
  // The timeout should name its cause. A request that still waits for a connection has not failed yet, so only the
  // network knows why no broker can be reached.
  if (!cause) cause = network_.status(kAnyNode, Channel::General).lastFailure;
  const Error error = timeoutAfter(cause, "no metadata received in time");
  for (Waiter& waiter : late) waiter(fail(error));
}

void MetadataDriver::failWaiters(const Error& error) {
  std::vector<PendingWait> waiters;
  {
    MutexLock lock(mutex_);
    waiters.swap(waiters_);
    firstDeadline_ = TimePoint::max();
  }
  for (PendingWait& wait : waiters) wait.waiter(fail(error));
}

void MetadataDriver::shutDown(const Error& reason) {
  {
    MutexLock lock(mutex_);
    closed_ = reason;
  }
  loop_.cancel(timer_);
  failWaiters(reason);
}

}  // namespace klamm::client
