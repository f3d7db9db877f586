#include "explore/trial.h"

#include <fmt/format.h>
#include <klamm/admin.h>
#include <klamm/exceptions.h>

#include <algorithm>
#include <exception>
#include <thread>

#include "base/process.h"
#include "faults/board.h"

namespace klamm::explore {
namespace {

constexpr int kMaxRestarts = 3;
constexpr Millis kWatchInterval{40};
/// A longer await-held would back off, and a crash would come late.
constexpr Millis kHeldWait{7};
/// Before crash-before, the program gets time for whatever it does without waiting for the response. Crash-after gives
/// it none, so that work in the background stays unfinished.
constexpr Millis kTimeToRunOn{30};
/// An entry gets its error with the response, so the latest ones are read again.
constexpr std::int64_t kReadAgain = 32;
/// A member of a share group keeps its records when it is removed. It loses them by stalling for this long.
constexpr Millis kLongestLock{60'000};
constexpr std::size_t kMaxRequests = 200'000;

/// In the order of Kind.
constexpr std::string_view kCommands[] = {"",
                                          "drop-requests",
                                          "drop-responses",
                                          "hold-responses",
                                          "fail-requests",
                                          "hold-requests",
                                          "hold-requests",
                                          "hold-responses"};

[[nodiscard]] std::string_view commandOf(const Fault& fault) { return kCommands[static_cast<std::size_t>(fault.kind)]; }
[[nodiscard]] bool holds(const Fault& fault) { return commandOf(fault).starts_with("hold"); }

/// A successor with another transactional id would wait for their timeout. `advance` would also expire old records.
void abortOpenTransactions(const Config& client) {
  Admin admin(client);
  for (const TransactionListing& transaction : admin.listTransactions().get())
    if (transaction.state == "Ongoing") admin.forceTerminateTransaction(transaction.transactionalId).get();
}

}  // namespace

Config ownClient(const std::map<std::string, std::string>& connection) {
  Config config{{"retry.backoff.ms", 10}, {"reconnect.backoff.ms", 10}};
  for (const auto& [key, value] : connection) config.set(key, value);
  config.set("client.id", std::string(broker::faults::kInjectorClientId)).setLogger(nullptr);
  return config;
}

std::string hangOf(std::string_view step, Millis timeout) {
  return fmt::format("the {} was still running after {:g} s", step, std::chrono::duration<double>(timeout).count());
}

void Trial::guarded(const std::function<void()>& commands) {
  try {
    if (!outcome_.error) commands();
  } catch (const std::exception& error) {
    outcome_.error = {fmt::format("a command to the cluster failed in the run '{}'", fault_.text()), error.what()};
  }
}

void Trial::open(bool ownsMembers) {
  guarded([&] {
    const Requests earlier = readJournal(latest_);
    opened_ = latest_ = earlier.empty() ? latest_ : earlier.back().number;
    for (const RecordedRequest& request : earlier)
      if (ownsMembers && isJoin(request)) requests_[request.number] = request;
    arm();
  });
  const MutexLock lock(mutex_);
  activeGroups_.clear();
  idleSince_.reset();
  isCrashDue_ = false;
  isOpen_ = true;
  watcher_ = startThread([this] { guarded([this] { watch(); }); });
}

void Trial::arm() {
  const auto seen = std::ranges::count_if(requests_, [this](const auto& one) { return fault_.counts(one.second); });
  isArmed_ = !outcome_.isReached && seen < fault_.ordinal;
  if (!isArmed_) return;
  cluster_.runScenario(fmt::format("{} {} {} skip={}{}", commandOf(fault_), fault_.api,
                                   fault_.kind == Kind::Reject ? rejectionOf(fault_.api) : "",
                                   fault_.ordinal - 1 - seen, fault_.filter()));
}

void Trial::watch() {
  for (; isOpen_; refresh()) {
    if (isArmed_ && holds(fault_)) {
      for (auto n = kWatchInterval / kHeldWait; n > 0 && isArmed_ && isOpen_; --n) injectIfHeld(kHeldWait);
      continue;
    }
    const MutexLock lock(mutex_);
    if (closed_.waitUntil(mutex_, systemClock().now() + kWatchInterval, [this] { return !isOpen_; })) return;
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
  guarded([this] {
    if (isArmed_ && holds(fault_)) injectIfHeld({});  // a program can end without waiting for its last response
    if (isArmed_) cluster_.release(fault_.api);
    if (isCrashDue_) cluster_.dropHeld(fault_.api);
    refresh();
  });
}

void Trial::injectIfHeld(Millis timeout) {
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
    if (fault_.kind == Kind::CrashBefore) std::this_thread::sleep_for(kTimeToRunOn);
    isCrashDue_ = true;
  } else if (fault_.kind == Kind::Evict) {
    refresh();
    outcome_.isReached = expireMembers();
    if (std::ranges::any_of(requests_, [](const auto& one) { return one.second.api == "ShareFetch"; }))
      cluster_.advance(kLongestLock);
    cluster_.release(fault_.api);
  } else {  // the node must come back, because it may have the only replica of a partition
    addEvent(fmt::format("node {} is killed and restarted", node));
    cluster_.runScenario(fmt::format("kill {0}\nrelease {1}\nrestart {0}", node, fault_.api));
  }
}

bool Trial::expireMembers() {
  std::set<std::pair<std::string, std::string>> members;
  for (const auto& [number, request] : requests_)
    if (isJoin(request)) members.emplace(request.group, request.clientId);
  bool hasExpired = false;
  for (const auto& [group, client] : members) {
    hasExpired |= isWord(group);
    if (isWord(group))
      cluster_.runScenario("expire-members " + group + (isWord(client) ? " client=" + client : ""));
    else
      note(
          "Members cannot be removed from a group whose id is not a single word, so a restart waits for their "
          "sessions.");
  }
  return hasExpired;
}

Failure Trial::supervise(Separation separation, const Config& client, const std::function<Failure()>& start) {
  outcome_.separation = separation;
  {
    const MutexLock lock(mutex_);
    topics_.clear();
  }
  for (int restarts = 0;; ++restarts) {
    open();
    Failure failure = start();
    close();
    if (separation == Separation::None || failure.isFinal) return failure;
    const bool needsRestart = isCrashDue_ || (failure && outcome_.isReached && restarts < kMaxRestarts);
    if (needsRestart) addEvent((isCrashDue_ ? "the program is killed" : failure.what) + ", and starts again");
    guarded([&] {
      expireMembers();
      if (hasTransactions_ && needsRestart) abortOpenTransactions(client);
      if (hasTransactions_) cluster_.advance(Millis(0));  // waits for the markers, which the check must see
    });
    if (failure && restarts == kMaxRestarts) failure.what += fmt::format(" even after {} restarts", restarts);
    if (!needsRestart || outcome_.error) return failure;
  }
}

Requests Trial::readJournal(std::int64_t after) {
  constexpr std::string_view kLost = R"({"lost":)";
  for (std::int64_t margin = 1;; margin *= 8) {
    try {
      return cluster_.requests({}, after);
    } catch (const IllegalStateException&) {
      const std::string lines = cluster_.runScenario(fmt::format("requests api=EndTxn after={}", after));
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
    const bool mayLoseCommit =
        isHit && (fault_.api == "OffsetCommit" || fault_.api == "ShareAcknowledge" || fault_.kind == Kind::KillNode);
    const bool isWork = hasDefaultApi(request) || isJoin(request);
    if (request.number > latest_ && (idleSince_ ? isWork : mayLoseCommit)) idleSince_ = systemClock().now();
    latest_ = std::max(latest_, request.number);
    outcome_.isReached |= isHit && !holds(fault_);
    hasTransactions_ |= request.detail == "transactional" || request.api.find("Txn") != std::string::npos;
    if (requests_.size() >= kMaxRequests) continue;
    requests_[request.number] = request;
    if (request.group.empty() || request.topics.empty()) continue;
    activeGroups_.insert(request.group);
    topics_[request.group].insert(request.topics.begin(), request.topics.end());
  }
}

void Trial::addEvent(std::string text) {
  const MutexLock lock(mutex_);
  events_.push_back({.time = systemClock().wallMillis(), .detail = std::move(text)});
}

std::set<std::string> Trial::topicsOf(const std::string& group) {
  const MutexLock lock(mutex_);
  return activeGroups_.contains(group) ? topics_[group] : std::set<std::string>();
}

bool Trial::hasGivenUpCommit(Millis timeout) {
  // A sixth of the default timeout is twice the default interval of automatic commits.
  const Millis limit = timeout / (fault_.waitsLonger ? 2 : 6);
  const MutexLock lock(mutex_);
  return idleSince_ && systemClock().now() - *idleSince_ >= limit;
}

void Trial::addStop(Stop stop, std::string_view reason) {
  stop_ = std::max(stop_, stop);
  addEvent(fmt::format("the program gets SIGTERM, because {}", reason));
}

void Trial::note(std::string sentence) {
  const MutexLock lock(mutex_);
  notes_.insert(std::move(sentence));
}

Outcome Trial::outcome(Failure failure) {
  if (hasOverflowed_) note("The program sent too many requests to record them all. Give it less input.");
  Outcome outcome = outcome_;
  outcome.failure = std::move(failure);
  for (const auto& request : requests_) outcome.history.push_back(request.second);
  outcome.stop = stop_;
  const MutexLock lock(mutex_);
  for (const RecordedRequest& event : events_) {
    const auto isLater = [&](const RecordedRequest& request) { return request.time > event.time; };
    outcome.history.insert(std::ranges::find_if(outcome.history, isLater), event);
  }
  outcome.notes = notes_;
  return outcome;
}

}  // namespace klamm::explore
