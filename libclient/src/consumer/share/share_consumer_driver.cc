// The I/O thread's half of a share consumer (KIP-932). It drives the membership and one ShareSession for each broker,
// as Java's ShareHeartbeatRequestManager and ShareConsumeRequestManager do. Every event leads to run().
//
// - A fetch acquires records: it starts their locks and uses up a delivery. So nothing is read ahead. A poll that holds
//   no records sets wantsRecords, and the first response clears it.
// - Closing a session releases its records. So we close one only when the application holds none, or at close().
// - An acknowledgement goes to the session that acquired its records, whatever the assignment and the leaders are by
//   then. Sessions are therefore never erased. Each acknowledgement gets exactly one result.
// - A commit is a call that waits for the results of its acknowledgements. Its `done` is empty once it has returned.
// - leaveBy_ is set once close() has begun. At that time, the member leaves even if a session is still open.

#include "consumer/share/share_consumer_driver.h"

#include <iterator>
#include <set>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/health_board.h"
#include "client/errors/cause.h"
#include "consumer/common/needs_report.h"

namespace klamm::consumer {
namespace {

constexpr std::int16_t kRecordLimitVersion = 2;  ///< of ShareFetch
constexpr std::int16_t kRenewingVersion = 2;     ///< of ShareAcknowledge

/// Returns true if poll() must throw a partition's error. CORRUPT_MESSAGE counts as retriable, but damage does not
/// pass. UNKNOWN_SERVER_ERROR does not count as retriable, but is retried as in an ordinary Fetch.
bool isPermanentShareError(ErrorCode code) {
  return code == ErrorCode::CorruptMessage || (!isRetriable(code) && code != ErrorCode::UnknownServerError);
}

/// Returns part `index` of `total`, divided as evenly as possible, but at least 1.
/// A broker that is asked for 0 records would never deliver any.
std::int32_t evenPart(std::int32_t total, std::int32_t parts, std::int32_t index) {
  const std::int32_t remainder = index < total % parts ? 1 : 0;
  return std::max(total / parts + remainder, 1);
}

}  // namespace

ShareConsumerDriver::ShareConsumerDriver(const ShareSettings& settings, ShareConsumerShared& shared,
                                         client::Client& client)
    : settings_(settings),
      shared_(shared),
      client_(client),
      clock_(client.loop().clock()),
      group_("share group '" + settings.groupId + "'"),
      heartbeatLog_(client.log(), {.activity = "send heartbeats to"}),
      fetchLog_(client.log(), {.activity = "fetch"}),
      acknowledgeLog_(client.log(), {.activity = "acknowledge records of",
                                     .advice = "they may be delivered again",
                                     .warnAfter = Duration::zero(),
                                     .affectsHealth = false}),
      coordinator_(client.coordinators(), settings.groupId, settings.requestTimeout,
                   [this](const Status& found) {
                     if (!found) perform(membership_.onFailure(found.error(), clock_.now()));
                     run();
                   }),
      membership_(settings, systemRandom()),
      metadataListener_(client.metadata().addListener(
          lifetime_.guard([this](const client::Snapshot& cluster) { onClusterChanged(*cluster); }))) {}

ShareConsumerDriver::~ShareConsumerDriver() { client_.metadata().removeListener(metadataListener_); }

void ShareConsumerDriver::run() {
  if (shared_.failed) return;
  const TimePoint now = clock_.now();
  // A request or a lookup has failed at once, and its callback has called us from inside step(). A nested step would
  // change the sessions under the outer one.
  if (isRunning_) {
    runAgainBy(now);
    return;
  }

  isRunning_ = true;
  wakeAt_ = TimePoint::max();
  step(now);
  isRunning_ = false;
  if (wakeAt_ < timerAt_) armTimer();  // an early timer is cheaper than moving it for each fetch
}

void ShareConsumerDriver::armTimer() {
  if (timer_ != 0) client_.loop().cancel(timer_);
  timerAt_ = wakeAt_;
  timer_ = client_.loop().schedule(timerAt_, lifetime_.guard([this] {
    timer_ = 0;
    timerAt_ = TimePoint::max();
    run();
  }));
}

void ShareConsumerDriver::step(TimePoint now) {
  takeApplicationRequests();
  // During a close, runClose() runs the membership, after the sessions.
  if (!leaveBy_) runMembership(now);
  // New metadata, a new subscription or a new assignment can each move partitions between the sessions.
  if (needsRouting_ || routedAssignment_ != membership_.assignmentVersion()) routePartitions(now);
  runSessions(now);
  finishCommits(now);
  if (leaveBy_) runClose(*leaveBy_, now);
}

void ShareConsumerDriver::takeApplicationRequests() {
  std::optional<std::set<std::string>> topics;
  std::vector<Acknowledgements> outgoing;
  {
    const MutexLock lock(shared_.mutex);
    topics.swap(shared_.subscription);
    outgoing.swap(shared_.outgoing);
    wantsRecords_ = shared_.wantsRecords;
    leaveBy_ = shared_.leaveBy;
  }
  enqueue(std::move(outgoing));

  // A new subscription. An empty one means unsubscribe().
  if (!topics) return;
  clearProblem(client_.log(), &membership_);  // the application has polled again, or no longer has to
  client_.metadata().setTopics({topics->begin(), topics->end()});
  needsRouting_ = true;
  if (topics->empty()) {
    membership_.leave();
    return;
  }
  membership_.join(std::move(*topics));
}

void ShareConsumerDriver::runClose(TimePoint leaveBy, TimePoint now) {
  // As in Java, the last acknowledgements go before the member leaves. But a leader that does not respond must not keep
  // the member in the group.
  const auto isClosed = [](const auto& session) { return session.second.isClosed(); };
  const bool sessionsAreClosed = std::ranges::all_of(sessions_, isClosed);
  if (sessionsAreClosed || now >= leaveBy)
    membership_.leave();
  else
    runAgainBy(leaveBy);
  runMembership(now);

  if (!sessionsAreClosed) return;
  // With a known coordinator, the last heartbeat is under way, and its response calls run(). Otherwise wait for the
  // lookup, but neither past the deadline nor once it has failed: close() should not hang while the brokers are down.
  if (membership_.isLeaving()) {
    if (coordinator_.node()) return;
    if (now < leaveBy && !coordinator_.isLookupFailing()) {
      runAgainBy(now + GroupCoordinatorLink::kWatchInterval);
      return;
    }
    client_.log().info("{}: cannot leave without a coordinator; the session will expire", group_);
  }

  const MutexLock lock(shared_.mutex);
  shared_.hasClosed = true;
  shared_.notify();
}

// ---- membership -----------------------------------------------------------------------------------------------------

void ShareConsumerDriver::runMembership(TimePoint now) {
  // A stuck application should get no share of the partitions. One that is closing need not poll.
  if (membership_.isActive() && !leaveBy_) {
    const TimePoint pollBy = shared_.polledAt() + settings_.maxPollInterval;
    runAgainBy(pollBy);
    if (now >= pollBy) {
      const std::string problem = formatted(
          "leaving {}: poll() was not called within max.poll.interval.ms ({}); raise it, or lower max.poll.records",
          group_, settings_.maxPollInterval.count());
      client_.log().warn("{}", problem);
      reportLastingProblem(client_.log(), &membership_, problem);
      membership_.leave();
      rejoinAtNextPoll();
    }
  }

  if (const TimePoint due = membership_.dueAt(); due > now) {
    runAgainBy(due);
    return;
  }
  coordinator_.lookUpIfUnknown(now);
  if (const auto node = coordinator_.node()) sendHeartbeat(*node, now);
}

void ShareConsumerDriver::sendHeartbeat(client::NodeId node, TimePoint now) {
  using Request = ShareMembership::Request;
  {
    const MutexLock lock(shared_.mutex);
    ++shared_.metrics.heartbeats;
    shared_.metrics.heartbeatSentAt = now;
  }

  ShareMembership::Heartbeat heartbeat = membership_.heartbeat(now);
  auto respond = [this, node, ticket = std::move(heartbeat.ticket)](const Result<Request::Response>& response) {
    const client::StallLog::Subject subject(group_);
    if (const Error error = response ? Error(response->errorCode) : response.error())
      heartbeatLog_.fail(subject, error, clock_.now(), {.node = node});
    else
      heartbeatLog_.succeed(subject, clock_.now());
    ShareMembership::Actions actions = membership_.onResponse(ticket, response, clock_.now());
    if (actions.forgetCoordinator) coordinator_.markUnknown(node);
    perform(std::move(actions));
    run();
  };
  client_.network().send<Request>(node, client::Channel::Coordinator, std::move(heartbeat.request),
                                  {.timeout = settings_.requestTimeout}, lifetime_.guard(std::move(respond)));
}

void ShareConsumerDriver::perform(ShareMembership::Actions actions) {
  if (actions.loss) client_.log().warn("lost the membership of {}: {}; joining again", group_, actions.loss.message());
  if (!actions.report) return;
  shared_.raise(std::move(actions.report));
  // A fatal error has ended the membership. Its cause may pass, so the poll after the one that throws tries again.
  if (!membership_.isActive()) rejoinAtNextPoll();
}

void ShareConsumerDriver::rejoinAtNextPoll() {
  const MutexLock lock(shared_.mutex);
  shared_.needsJoin = true;
  shared_.notify();
}

void ShareConsumerDriver::onClusterChanged(const client::ClusterSnapshot& cluster) {
  needsRouting_ = true;
  run();

  // A denied topic is reported only while the application waits for records, or has no partitions. A worker that sleeps
  // after each exception would otherwise always find the next one, and never the records of its other topics.
  const bool reportsDenial = wantsRecords_ || membership_.assignment().empty();
  for (const std::string& name : membership_.topics()) {
    const client::TopicMetadata* topic = cluster.topic(name);
    const ErrorCode code = topic == nullptr ? ErrorCode::None : topic->error;
    if (code == ErrorCode::TopicAuthorizationFailed && !reportsDenial) continue;
    if (client::refusesTopic(code)) shared_.raise(client::topicError(code, name));
  }
}

bool ShareConsumerDriver::isAnyTopicDenied(const client::ClusterSnapshot& cluster) const {
  return std::ranges::any_of(membership_.topics(), [&](const std::string& name) {
    const client::TopicMetadata* topic = cluster.topic(name);
    return topic != nullptr && topic->error == ErrorCode::TopicAuthorizationFailed;
  });
}

void ShareConsumerDriver::routePartitions(TimePoint now) {
  const client::Snapshot cluster = client_.metadata().snapshot();
  std::map<client::NodeId, SharePartitions> byLeader;
  std::string names;
  bool isComplete = true;

  // An unknown topic id needs new metadata. But a denied topic has no id in the metadata, so refreshing would not help.
  // Each refresh would make a poll throw, and the other topics would starve.
  const bool isAnyDenied = isAnyTopicDenied(*cluster);
  for (const SharePartitionId& id : membership_.assignment()) {
    const client::TopicMetadata* topic = cluster->topic(id.topic);
    if (topic == nullptr && !isAnyDenied) isComplete = false;
    // The assignment lags behind the subscription, and may still have a topic that the application has dropped.
    if (topic == nullptr || !membership_.topics().contains(topic->name)) continue;
    const TopicPartition name{topic->name, id.partition};
    names.append(" ").append(name.toString());

    // A session needs a leader whose address we know.
    const client::PartitionMetadata* partition = cluster->partition(name.topic, name.partition);
    if (partition != nullptr && partition->leader >= 0 && client_.network().node(partition->leader)) {
      byLeader[partition->leader].emplace(id, name);
      sessions_.try_emplace(partition->leader, settings_, membership_.memberId(), partition->leader);
    } else {
      fetchLog_.fail(name, ErrorCode::LeaderNotAvailable, now);
      isComplete = false;
    }
  }

  assignSessions(std::move(byLeader));
  needsRouting_ = false;
  if (!isComplete) client_.metadata().requestUpdate("the leader of an assigned partition is unknown");
  reportAssignment(std::move(names));
}

void ShareConsumerDriver::assignSessions(std::map<client::NodeId, SharePartitions> byLeader) {
  const auto leaders = static_cast<std::int32_t>(byLeader.size());
  std::int32_t index = 0;
  for (auto& [node, session] : sessions_) {
    SharePartitions& partitions = byLeader[node];
    std::int32_t maxRecords = settings_.maxPollRecords;
    // By default, all brokers are asked at once, so those with partitions divide max.poll.records. Asking each for all
    // of it would lock too much, and releasing the surplus would use up its deliveries.
    if (settings_.acquireMode == AcquireMode::Unset && !partitions.empty()) {
      maxRecords = evenPart(settings_.maxPollRecords, leaders, index);
      ++index;
    }
    session.assign(std::move(partitions), maxRecords);
  }
}

void ShareConsumerDriver::reportAssignment(std::string names) {
  if (names != loggedAssignment_)
    client_.log().info("{}: assigned:{}", group_, names.empty() ? " no partitions" : names);
  loggedAssignment_ = std::move(names);
  const bool isNew = routedAssignment_ != membership_.assignmentVersion();
  routedAssignment_ = membership_.assignmentVersion();
  const MutexLock lock(shared_.mutex);
  // Leaving empties the assignment, but is not a rebalance.
  if (isNew && membership_.isActive()) ++shared_.metrics.rebalances;
}

// ---- sessions -------------------------------------------------------------------------------------------------------

/// With share.acquire.mode=record_limit, only one broker may acquire at a time. They take turns in the order of their
/// ids, so that a backlog at one cannot starve the others.
client::NodeId ShareConsumerDriver::acquiringNode(TimePoint now) const {
  client::NodeId first = -1;
  client::NodeId afterLast = -1;
  for (const auto& [node, session] : sessions_) {
    // Its fetch may bring the whole limit, so no other broker may acquire until it ends.
    if (session.isAcquiring()) return node;
    // A broker that is busy, has no partitions or is backing off misses its turn, or the others would wait for it.
    if (session.hasRequestInFlight() || session.assigned().empty() || session.retryAt() > now) continue;
    if (first < 0) first = node;
    if (afterLast < 0 && node > lastAcquiring_) afterLast = node;
  }
  return afterLast >= 0 ? afterLast : first;
}

void ShareConsumerDriver::runSessions(TimePoint now) {
  using Goal = ShareSession::Goal;
  const bool usesOneBrokerAtATime = settings_.acquireMode == AcquireMode::RecordLimit;
  const client::NodeId acquiring = usesOneBrokerAtATime ? acquiringNode(now) : -1;

  for (auto& [node, session] : sessions_) {
    Goal goal = Goal::Nothing;
    // A session without partitions is no longer needed. Closing releases its records, so it waits until the application
    // wants records, and therefore holds none. A broker that must wait for its turn only learns its partitions.
    if (leaveBy_ || (wantsRecords_ && session.assigned().empty()))
      goal = Goal::Close;
    else if (wantsRecords_)
      goal = !usesOneBrokerAtATime || node == acquiring ? Goal::Records : Goal::Partitions;

    ShareSession::Request request = session.next(goal, now);
    if (session.isAcquiring()) lastAcquiring_ = node;
    if (auto* fetch = std::get_if<protocol::ShareFetchRequest>(&request)) send(node, std::move(*fetch));
    if (auto* acknowledge = std::get_if<protocol::ShareAcknowledgeRequest>(&request))
      send(node, std::move(*acknowledge));
    if (session.retryAt() > now) runAgainBy(session.retryAt());
  }
}

void ShareConsumerDriver::send(client::NodeId node, protocol::ShareFetchRequest request) {
  using Request = protocol::ShareFetchRequest;
  client::CallOptions options{.timeout = settings_.requestTimeout + Millis(request.maxWaitMs)};
  // An older version would silently ignore the mode that the user has set.
  if (settings_.acquireMode == AcquireMode::RecordLimit) options.minVersion = kRecordLimitVersion;

  auto build = [request = std::move(request), undivided = settings_.maxPollRecords](std::int16_t version) {
    Request built = request;
    // An older broker hands out whole batches anyway, so dividing the limit gains nothing. A request for 0 records only
    // updates the session's partitions, and must stay so.
    if (version < kRecordLimitVersion && built.maxRecords > 0) {
      built.maxRecords = undivided;
      built.batchSize = undivided;
    }
    return Result<Request>(std::move(built));
  };

  auto onResponse = [this, node, sentAt = clock_.now()](Result<Request::Response> response) {
    onFetched(node, sentAt, std::move(response));
    run();
  };
  client_.network().sendBuilt<Request>(node, client::Channel::Fetch, std::move(build), options,
                                       lifetime_.guard(std::move(onResponse)));
}

void ShareConsumerDriver::send(client::NodeId node, protocol::ShareAcknowledgeRequest request) {
  using Request = protocol::ShareAcknowledgeRequest;
  client::CallOptions options{.timeout = settings_.requestTimeout};
  // Older versions have no renewals. The request then fails before it is sent, which keeps the session open.
  if (request.isRenewAck) options.minVersion = kRenewingVersion;
  auto onResponse = [this, node](const Result<Request::Response>& response) {
    ShareResults results;
    sessions_.at(node).onResponse(response, clock_.now(), results);
    publish(results);
    run();
  };
  client_.network().send<Request>(node, client::Channel::Fetch, std::move(request), options,
                                  lifetime_.guard(std::move(onResponse)));
}

void ShareConsumerDriver::onFetched(client::NodeId node, TimePoint sentAt,
                                    Result<protocol::ShareFetchResponse> response) {
  const TimePoint now = clock_.now();
  const Error error = response ? Error(response->errorCode) : response.error();
  const std::int32_t throttleMs = response ? response->throttleTimeMs : 0;
  ShareSession& session = sessions_.at(node);
  const bool wasAcquiring = session.isAcquiring();
  ShareResults results;
  session.onResponse(std::move(response), now, results);
  if (!error) {
    const MutexLock lock(shared_.mutex);
    shared_.metrics.onFetch(results.bytes, throttleMs, sentAt, now);
  }
  reportFetch(node, error, results, now);
  // Even an empty response ends the demand for records, so fetching stops when the application stops polling. A request
  // that only updated the partitions ends it only if it has brought records all the same.
  publish(results, /*endsFetch=*/wasAcquiring || !results.acquired.empty());
  if (!results.hints.empty()) client_.metadata().applyHints(results.hints, results.nodes);
}

void ShareConsumerDriver::reportFetch(client::NodeId node, const Error& error, const ShareResults& results,
                                      TimePoint now) {
  // The leader may have moved.
  if (error || !results.fetchErrors.empty()) client_.metadata().requestUpdate("a share fetch has failed");
  // The broker may be too old only for this mode, so the error names the setting.
  if (error.code() == ErrorCode::UnsupportedVersion && settings_.acquireMode == AcquireMode::RecordLimit)
    shared_.raise(client::errorAbout(error, "share.acquire.mode=record_limit"));
  else if (needsReport(error))
    shared_.raise(error);

  std::set<TopicPartition> failed;
  for (const auto& [name, reason] : results.fetchErrors) {
    failed.insert(name);
    fetchLog_.fail(name, reason, now, {.node = node});
    if (isPermanentShareError(reason.code()))
      shared_.raise(client::withTopic(client::errorAbout(reason, "fetching topic '" + name.topic + "'"), name.topic));
  }

  // Note which partitions are stalled or have recovered. Usually none is, and visiting them all would be wasted.
  if (!error && fetchLog_.isEmpty()) return;
  for (const auto& [id, name] : sessions_.at(node).assigned()) {
    if (error)
      fetchLog_.fail(name, error, now, {.node = node});
    else if (!failed.contains(name))
      fetchLog_.succeed(name, now);
  }
}

// ---- acknowledgements -----------------------------------------------------------------------------------------------

void ShareConsumerDriver::enqueue(std::vector<Acknowledgements> outgoing) {
  ShareResults results;
  for (Acknowledgements& acknowledgements : outgoing) {
    const auto& commit = acknowledgements.commit;
    // Watch each commit once. Its acknowledgements are adjacent.
    if (commit && (commits_.empty() || commits_.back() != commit)) commits_.push_back(commit);
    ShareSession& session = sessions_.at(acknowledgements.acquisition->node);
    session.enqueue(std::move(acknowledgements), results);
  }
  publish(results);
}

/// Gives a failed acknowledgement the code that Java's users expect, or a message that says what to do.
void ShareConsumerDriver::rewriteError(Acknowledgements& failed) const {
  const Acquisition& from = *failed.acquisition;
  if (failed.error.code() == ErrorCode::ShareSessionNotFound) {  // Java has these two codes for it
    const client::Snapshot cluster = client_.metadata().snapshot();
    const client::PartitionMetadata* partition = cluster->partition(from.name.topic, from.name.partition);
    const bool hasMoved = partition != nullptr && partition->leader >= 0 && partition->leader != from.node;
    failed.error = Error(hasMoved ? ErrorCode::NotLeaderOrFollower : ErrorCode::NetworkException,
                         "the share session that acquired the records has ended");
  } else if (failed.error.code() == ErrorCode::InvalidRecordState) {
    failed.error = Error(ErrorCode::InvalidRecordState,
                         "this member no longer holds the lock of a record; acknowledge or renew it within the group's "
                         "share.record.lock.duration.ms");
  }
}

void ShareConsumerDriver::complete(Acknowledgements& result, TimePoint now) {
  const TopicPartition& name = result.acquisition->name;
  if (result.error) {
    rewriteError(result);
    acknowledgeLog_.fail(name, result.error, now, {.node = result.acquisition->node});
    result.error = client::partitionError(result.error, "acknowledging records of", name);
  } else {
    acknowledgeLog_.succeed(name, now);
  }

  // No call waits for this result, or it has already timed out.
  const std::shared_ptr<ShareCommit> commit = std::move(result.commit);
  if (!commit || !commit->done) return;
  const auto pending = commit->pending.find(name);
  KLAMM_CHECK(pending != commit->pending.end());  // each acknowledgement gets one result
  if (pending != commit->pending.end()) commit->pending.erase(pending);
  // A partition may have several acknowledgements in a commit. A success must not hide another's failure.
  if (result.error) commit->results[name] = result.error;
}

void ShareConsumerDriver::publish(ShareResults& results, bool endsFetch) {
  // If such a renewal has failed because the locks are lost, the records' acknowledgements will say so.
  std::erase_if(results.finished, [](const Acknowledgements& result) { return result.renewsUnread; });
  if (results.finished.empty() && !endsFetch) return;

  const TimePoint now = clock_.now();
  std::uint64_t failures = 0;
  for (Acknowledgements& result : results.finished) {
    complete(result, now);
    if (result.error) failures += result.size();
  }

  bool isAwaited = false;
  {
    const MutexLock lock(shared_.mutex);
    std::ranges::move(results.finished, std::back_inserter(shared_.finished));
    std::ranges::move(results.acquired, std::back_inserter(shared_.acquired));
    shared_.metrics.acknowledgementsFailed += failures;
    if (endsFetch) shared_.wantsRecords = false;
    isAwaited = shared_.change();
  }
  if (isAwaited) shared_.wake.signal();

  // An empty response does not restart the timer, or an idle consumer would never free its spare buffers.
  if (!results.finished.empty() || !results.acquired.empty()) spareTimer_.restart();
}

/// Acknowledgements outlive the timeout of their commit, and the application's callback gets their real result.
void ShareConsumerDriver::finishCommits(TimePoint now) {
  for (const auto& commit : commits_) {
    if (!commit->pending.empty() && now < commit->deadline) {
      runAgainBy(commit->deadline);
      continue;
    }
    for (const TopicPartition& name : commit->pending)
      commit->results[name] = client::partitionError(ErrorCode::RequestTimedOut, "acknowledging records of", name);
    const DoneCallback done = std::exchange(commit->done, nullptr);
    if (done) done({});
  }
  std::erase_if(commits_, [](const auto& commit) { return !commit->done; });
}

void ShareConsumerDriver::failAcknowledgements() {
  std::vector<Acknowledgements> outgoing;
  {
    const MutexLock lock(shared_.mutex);
    outgoing.swap(shared_.outgoing);
  }

  // Once the sessions have ended, enqueue() fails the acknowledgements that had not reached them.
  ShareResults results;
  for (auto& [node, session] : sessions_) session.end(ErrorCode::Closed, results);
  publish(results);
  enqueue(std::move(outgoing));
  finishCommits(TimePoint::max());
}

}  // namespace klamm::consumer
