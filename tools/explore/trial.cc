#include "explore/trial.h"

#include <klamm/admin.h>
#include <klamm/exceptions.h>

#include <algorithm>
#include <exception>
#include <thread>

#include "base/check.h"
#include "base/format.h"
#include "base/process.h"
#include "explore/report.h"
#include "faults/fault_table.h"

namespace klamm::explore {
namespace {

constexpr int kMaxRestarts = 3;
constexpr Millis kWatchInterval{40};
/// A longer await-held would back off, and a crash would come late.
constexpr Millis kHeldWait{7};
/// Before crash-before, the program gets time for whatever it does without waiting for the response. Crash-after gives
/// it none, so that work in the background stays unfinished.
constexpr Millis kTimeToRunOn{30};
/// Before kill-leader, the program gets time to read the acknowledgement.
constexpr Millis kTimeToAcknowledge{200};
constexpr Millis kDescribeTimeout{5000};
/// An entry gets its error with the response, so the latest ones are read again.
constexpr std::int64_t kReadAgain = 32;
/// A member of a share group keeps its records when it is removed. It loses them by stalling for this long.
constexpr Millis kLongestLock{60'000};
constexpr std::size_t kMaxRequests = 200'000;

[[nodiscard]] std::string_view commandOf(const Fault& fault) {
  switch (fault.kind) {
    case FaultKind::None:
      break;
    case FaultKind::LoseRequest:
      return "drop-requests";
    case FaultKind::LoseResponse:
      return "drop-responses";
    case FaultKind::KillNode:
    case FaultKind::CrashAfter:
      return "hold-responses";
    case FaultKind::Reject:
    case FaultKind::RejectLong:
      return "fail-requests";
    case FaultKind::Evict:
    case FaultKind::CrashBefore:
    case FaultKind::KillLeader:
    case FaultKind::CrashInHang:
      return "hold-requests";
  }
  return "";
}

/// Returns true if the trial must act as soon as the request is held. It learns of the other faults from the journal.
[[nodiscard]] bool holds(const Fault& fault) { return commandOf(fault).starts_with("hold") && !fault.isLong(); }

/// Returns the nodes of the replicated partitions of each topic. Leaves out a topic that cannot be described.
[[nodiscard]] std::map<std::string, std::set<int>> replicasOf(const Topics& topics, const Config& client) {
  std::map<std::string, std::set<int>> nodes;
  if (topics.empty()) return nodes;
  Admin admin(client);
  const auto described = admin.describeTopics({topics.begin(), topics.end()}, {.timeout = kDescribeTimeout});
  for (const auto& [topic, description] : described.values) {
    try {
      std::set<int> ids;
      for (const TopicPartitionInfo& partition : description.get().partitions)
        for (const Node& replica : partition.replicas)
          if (partition.replicas.size() > 1) ids.insert(replica.id);
      nodes[topic] = ids;
    } catch (const KafkaException&) {  // the test may have deleted the topic, or stopped the nodes
    }
  }
  return nodes;
}

}  // namespace

Config ownClient(const std::map<std::string, std::string>& connection) {
  Config config{{"retry.backoff.ms", 10}, {"reconnect.backoff.ms", 10}};
  for (const auto& [key, value] : connection) config.set(key, value);
  config.set("client.id", std::string(broker::faults::kInjectorClientId)).setLogger(nullptr);
  return config;
}

std::string hangOf(std::string_view step, Millis timeout) {
  return formatted("the {} was still running after {:g} s", step, std::chrono::duration<double>(timeout).count());
}

void Trial::runGuarded(const std::function<void()>& commands) {
  try {
    if (!outcome_.error) commands();
  } catch (const std::exception& error) {
    outcome_.error = {formatted("a command to the cluster failed in the run '{}'", fault_.text()), error.what()};
  }
}

void Trial::open(bool ownsMembers) {
  runGuarded([&] {
    const Requests earlier = readJournal(latest_);
    if (!earlier.empty()) latest_ = earlier.back().number;
    opened_ = latest_;
    for (const RecordedRequest& request : earlier)
      if (ownsMembers && isJoin(request)) requests_[request.number] = request;
    arm();
  });
  const MutexLock lock(mutex_);
  activeGroups_.clear();
  idleSince_.reset();
  stoppedAt_.reset();
  isCrashDue_ = false;
  isOpen_ = true;
  watcher_ = startThread([this] { runGuarded([this] { watch(); }); });
}

void Trial::arm() {
  const auto seen = std::ranges::count_if(requests_, [this](const auto& entry) { return fault_.counts(entry.second); });
  isArmed_ = !outcome_.isReached && seen < fault_.ordinal;
  if (!isArmed_) return;
  cluster_.runScenario(formatted("{} {} {} skip={} count={}{}", commandOf(fault_), fault_.api,
                                 fault_.isRejection() ? rejectionOf(fault_.api) : "", fault_.ordinal - 1 - seen,
                                 fault_.isLong() ? "all" : "1", fault_.filter()));
}

void Trial::watch() {
  while (isOpen_) {
    const std::int64_t now = systemClock().wallMillis();
    if (isFaultLasting() && Millis(now - lastingSince_) >= kLongFault) {
      isCrashDue_ = fault_.isCrash();
      if (!isCrashDue_) endLongFault();
    }
    if (!isFaultLasting() && transactions_.isAbortDue(now, longWait_, fault_.waitsLonger)) abortLeftTransactions();
    if (isArmed_ && holds(fault_)) {
      for (auto n = kWatchInterval / kHeldWait; n > 0 && isArmed_ && isOpen_; --n) injectIfHeld(kHeldWait);
    } else {
      const MutexLock lock(mutex_);
      if (closed_.waitUntil(mutex_, systemClock().now() + kWatchInterval, [this] { return !isOpen_; })) return;
    }
    refresh();
  }
}

void Trial::stopWatching() {
  {
    const MutexLock lock(mutex_);
    isOpen_ = false;
  }
  closed_.notifyAll();
  if (watcher_.joinable()) watcher_.join();
}

void Trial::close() {
  if (!isOpen_) return;
  stopWatching();
  runGuarded([this] {
    if (isArmed_ && holds(fault_)) injectIfHeld({});  // a program can end without waiting for its last response
    if (isCrashDue_ || (isArmed_ && fault_.isLong()))
      cluster_.dropHeld(fault_.api);
    else if (isArmed_)
      cluster_.release(fault_.api);
    refresh();
    if (isFaultLasting()) endLongFault();
    outcome_.replicated = topicsWrittenBy(history(), "acks=1");
    for (const auto& [topic, nodes] : replicasOf(outcome_.replicated, client_))
      if (nodes.empty()) outcome_.replicated.erase(topic);
  });
}

void Trial::endLongFault() {
  KLAMM_CHECK(fault_.isLong());
  outcome_.faultDuration = Millis(systemClock().wallMillis() - lastingSince_);
  addEvent(formatted("the {} after {}{}", fault_.isCrash() ? "hanging requests are dropped" : "rejections end",
                     secondsText(outcome_.faultDuration),
                     isOpen_ || isCrashDue_ ? "" : ", because the program has ended"));
  cluster_.release(fault_.api);
  isArmed_ = false;
  hasLongFaultEnded_ = true;
  lastingSince_ = 0;
}

bool Trial::allowsStop() {
  if (isCrashDue_ || isFaultLasting()) return false;
  if (!fault_.isLong() || hasLongFaultEnded_) return true;
  return !fault_.firstHitIn(readJournal(opened_));  // the watcher may not have seen it yet
}

void Trial::injectIfHeld(Millis timeout) {
  KLAMM_CHECK(isArmed_ && !outcome_.isReached);  // a run gets its fault only once
  int node = 0;
  try {
    node = cluster_.awaitHeld(fault_.api, 1, timeout);
  } catch (const TimeoutException&) {
    return;
  }
  isArmed_ = false;
  outcome_.isReached = true;
  inject(node);
}

void Trial::inject(int node) {
  if (fault_.isCrash()) {
    if (fault_.kind == FaultKind::CrashBefore) std::this_thread::sleep_for(kTimeToRunOn);
    isCrashDue_ = true;
  } else if (fault_.kind == FaultKind::Evict) {
    evict();
  } else if (fault_.kind == FaultKind::KillLeader) {
    killLeader(node);
  } else {
    killAndRestart(node, "release " + fault_.api);
  }
}

void Trial::evict() {
  refresh();
  outcome_.isReached = expireMembers();
  if (std::ranges::any_of(requests_, [](const auto& entry) { return entry.second.api == "ShareFetch"; })) {
    addEvent(formatted("{} pass for the cluster, which ends the program's locks", secondsText(kLongestLock)));
    cluster_.advance(kLongestLock);
  }
  cluster_.release(fault_.api);
}

void Trial::killLeader(int node) {
  refresh();
  const RecordedRequest hit = fault_.firstHitIn(history()).value_or(RecordedRequest());
  std::set<int> followers;
  for (auto& [topic, nodes] : replicasOf(topicsWrittenBy({hit}, "acks=1"), client_)) followers.merge(nodes);
  followers.erase(node);
  outcome_.isReached = !followers.empty();
  if (followers.empty()) {
    cluster_.release(fault_.api);
    return;
  }
  addEvent(formatted("node {} is cut off from its followers ({}), and only then gets the write", node,
                     joinedWith(followers, ", ")));
  std::string healing;
  for (const int follower : followers) {
    cluster_.cut(node, follower);
    healing += formatted("heal-link {} {}\n", node, follower);
  }
  cluster_.release(fault_.api);
  std::this_thread::sleep_for(kTimeToAcknowledge);
  refresh();
  outcome_.isReached = requests_.at(hit.number).error.empty();  // the node may not have been the leader
  killAndRestart(node, healing);
  cluster_.advance(Millis(0));  // waits until the new leaders show all their records to the check
}

/// The node must come back, because it may have the only replica of a partition.
void Trial::killAndRestart(int node, std::string_view commandsBetween) {
  addEvent(formatted("node {} is killed and restarted", node));
  cluster_.runScenario(formatted("kill {0}\n{1}\nrestart {0}", node, commandsBetween));
}

bool Trial::expireMembers() {
  std::map<std::string, std::set<std::string>> members;
  for (const auto& [number, request] : requests_)
    if (isJoin(request)) members[request.group].insert(isWord(request.clientId) ? request.clientId : "");
  const std::size_t skippedGroups = std::erase_if(members, [](const auto& group) { return !isWord(group.first); });
  if (skippedGroups > 0)
    note(
        "Members cannot be removed from a group whose id is not a single word, so a restart waits for their sessions.");
  for (const auto& [group, clients] : members) {
    addEvent(formatted("any sessions{} in group {} expire", clients.contains("") ? "" : " of the program", group));
    for (const std::string& client : clients) cluster_.expireMembers(group, client);
  }
  return !members.empty();
}

/// `advance` would reach their timeout, but it would also expire old records.
void Trial::abortLeftTransactions() {
  const std::int64_t now = systemClock().wallMillis();
  Admin admin(client_);
  bool hasAborted = false;
  for (const TransactionListing& listed : admin.listTransactions({.states = {"Ongoing"}}).get()) {
    const std::string& id = listed.transactionalId;
    const TransactionDescription transaction = admin.describeTransactions({id}).values.at(id).get();
    if (transaction.state != "Ongoing" || !transactions_.contains(transaction.startTimestamp.value_or(0))) continue;
    addEvent(formatted("the open transaction of {} is aborted, as after its timeout of {}", id,
                       secondsText(transaction.timeout)));
    admin.forceTerminateTransaction(id).get();
    hasAborted = true;
  }
  transactions_.endAt(now, hasAborted);
}

std::string Trial::reasonToRestart(const Failure& failure, int restarts) const {
  if (isCrashDue_) return "the program is killed";
  if (!outcome_.isReached || restarts >= kMaxRestarts) return {};
  if (failure) return failure.description;
  return fault_.waitsLonger && wasHitWhileStopping() ? "the program has met the fault while it was stopping" : "";
}

bool Trial::wasHitWhileStopping() const {
  const auto hit = fault_.firstHitIn(history());
  return hit && stoppedAt_ && hit->time + outcome_.faultDuration.count() > *stoppedAt_;
}

Failure Trial::supervise(Separation separation, Millis timeout, const std::function<Failure(Millis)>& start) {
  outcome_.separation = separation;
  shortWait_ = timeout / 6;  // by default, that is twice the default interval of automatic commits
  if (fault_.isLong()) shortWait_ = std::min(shortWait_, kLongFault);  // the short faults cover a longer back-off
  longWait_ = timeout / 2;
  {
    const MutexLock lock(mutex_);
    topics_.clear();
  }
  for (int restarts = 0;; ++restarts) {
    const Millis limit = fault_.isLong() && !outcome_.isReached ? timeout + kLongFault : timeout;
    open();
    Failure failure = start(limit);
    close();
    if (failure.isFinal) addEvent("the program is ended, because it has exceeded a limit");
    if (separation == Separation::None || failure.isFinal) return failure;
    const std::string reason = reasonToRestart(failure, restarts);
    const bool needsRestart = !reason.empty();
    if (needsRestart) addEvent(reason + ", and starts again");
    runGuarded([&] {
      expireMembers();
      if (!needsRestart && transactions_.mayBeOpen()) abortLeftTransactions();
      if (transactions_.usesTransactions()) cluster_.advance(Millis(0));  // waits for the markers, for the check
    });
    if (failure && restarts == kMaxRestarts) failure.description += formatted(" even after {} restarts", restarts);
    outcome_.wasHitWhileStopping |= !needsRestart && wasHitWhileStopping();
    if (!needsRestart || outcome_.error) return failure;
    transactions_.leaveAt(systemClock().wallMillis());
  }
}

Requests Trial::readJournal(std::int64_t after) {
  constexpr std::string_view kLost = R"({"lost":)";
  for (std::int64_t margin = 1;; margin *= 8) {
    try {
      return cluster_.requests({}, after);
    } catch (const IllegalStateException&) {
      const std::string lines = cluster_.runScenario(formatted("requests api=EndTxn after={}", after));
      if (!lines.starts_with(kLost)) throw;
      after = std::stoll(lines.substr(kLost.size())) + margin;
    }
  }
}

void Trial::refresh() {
  const Requests recent = readJournal(std::max(opened_, latest_ - kReadAgain));
  hasOverflowed_ |= requests_.size() >= kMaxRequests || (!recent.empty() && recent[0].number > latest_ + kReadAgain);
  const MutexLock lock(mutex_);
  for (const RecordedRequest& request : recent) {
    const bool isHit = fault_.hits(request);
    const bool killsNode = fault_.kind == FaultKind::KillNode || fault_.kind == FaultKind::KillLeader;
    const bool mayLoseCommit = isHit && (fault_.api == "OffsetCommit" || fault_.api == "ShareAcknowledge" || killsNode);
    const bool isWork = hasDefaultApi(request) || isJoin(request);
    if (request.number > latest_ && (idleSince_ ? isWork : mayLoseCommit)) idleSince_ = systemClock().now();
    latest_ = std::max(latest_, request.number);
    if (isHit && fault_.isLong() && !outcome_.isReached) lastingSince_ = request.time;
    outcome_.isReached |= isHit && !holds(fault_);
    if (outcome_.separation != Separation::None) transactions_.add(request, isHit);
    if (request.api.ends_with("OffsetCommit")) committed_.insert(request.topics.begin(), request.topics.end());
    if (request.api == "Produce") written_.insert(request.topics.begin(), request.topics.end());
    if (requests_.size() < kMaxRequests) requests_[request.number] = request;
    if (request.group.empty() || request.topics.empty()) continue;
    activeGroups_.insert(request.group);
    topics_[request.group].insert(request.topics.begin(), request.topics.end());
  }
}

Requests Trial::history() const {
  Requests history;
  for (const auto& [number, request] : requests_) history.push_back(request);
  return history;
}

void Trial::addEvent(std::string text) {
  const MutexLock lock(mutex_);
  events_.push_back({.time = systemClock().wallMillis(), .text = std::move(text)});
}

std::set<std::string> Trial::topicsOf(const std::string& group) {
  const MutexLock lock(mutex_);
  return activeGroups_.contains(group) ? topics_[group] : std::set<std::string>();
}

bool Trial::mayBeChangelog(const std::string& topic) {
  const MutexLock lock(mutex_);
  return (written_.contains(topic) || fault_.changelogs.contains(topic)) && !committed_.contains(topic);
}

Millis Trial::waitForFirstCommit(const Topics& topics) const {
  return std::ranges::includes(fault_.changelogs, topics) ? Millis(0) : longWait_;
}

bool Trial::hasGivenUpCommit() {
  const Millis limit = fault_.waitsLonger ? longWait_ : shortWait_;
  const MutexLock lock(mutex_);
  return idleSince_ && systemClock().now() - *idleSince_ >= limit;
}

void Trial::addStop(StopReason stop, std::string_view reason, const Topics& changelogs) {
  stop_ = std::max(stop_, stop);
  stoppedAt_ = systemClock().wallMillis();
  changelogs_.insert(changelogs.begin(), changelogs.end());
  addEvent(formatted("the program gets SIGTERM, because {}", reason));
}

void Trial::note(std::string sentence) {
  const MutexLock lock(mutex_);
  notes_.insert(std::move(sentence));
}

Outcome Trial::outcome(Failure failure) {
  if (hasOverflowed_ && !fault_.isLong())
    note("The program sent too many requests to record them all. Give it less input.");
  Outcome outcome = outcome_;
  outcome.failure = std::move(failure);
  outcome.history = history();
  outcome.changelogs = changelogs_;
  outcome.wasFenced = transactions_.wasFenced();
  outcome.stop = stop_;
  const MutexLock lock(mutex_);
  outcome.events = events_;
  outcome.notes = notes_;
  return outcome;
}

}  // namespace klamm::explore
