#include "ui/collector.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/process.h"

namespace klamm::tools::ui {
namespace {

constexpr Millis kRefreshInterval{1000};
/// Gives a cluster some rest even if reading it takes the whole interval.
constexpr Millis kMinPause{250};
constexpr Millis kScrapeTimeout{9000};

}  // namespace

Collector::Collector(const PropertyMap& client, Millis timeout, Timeline& timeline, bool alwaysRuns)
    : inspector_(clientConfig(client, ClientKind::Admin), timeout),
      details_(client, timeout),
      timeline_(timeline),
      alwaysRuns_(alwaysRuns),
      thread_(startThread([this] { run(); })) {}

Collector::~Collector() {
  stop();
  thread_.join();
}

void Collector::stop() {
  inspector_.close();
  const MutexLock lock(mutex_);
  isStopped_ = true;
  changed_.notifyAll();
}

SnapshotView Collector::view(const PageNeeds& needs) {
  const MutexLock lock(mutex_);
  subscriptions_.subscribe(needs, systemClock().now());
  if (!covers(startedScope_, needs)) isUrgent_ = true;
  changed_.notifyAll();
  SnapshotView view = view_;
  view.isPending = wasIdle_ || (view.error.empty() && !covers(view.scope, needs));
  return view;
}

SnapshotView Collector::scrape() {
  const MutexLock lock(mutex_);
  isScraped_ = true;
  changed_.notifyAll();
  const std::uint64_t next = started_ + 1;
  changed_.waitUntil(mutex_, systemClock().now() + kScrapeTimeout,
                     [&]() KLAMM_REQUIRES(mutex_) { return isStopped_ || finished_ >= next; });
  if (finished_ >= next && (!view_.error.empty() || covers(view_.scope, {.offsets = true, .groups = true})))
    return view_;
  return {.error = "the cluster did not respond in time"};
}

std::vector<std::string> Collector::liveBrokers() {
  const MutexLock lock(mutex_);
  std::vector<std::string> addresses;
  if (wasIdle_ || !view_.snapshot || !view_.error.empty()) return addresses;
  for (const inspect::NodeStatus& node : view_.snapshot->nodes)
    if (node.state == inspect::NodeStatus::State::Up) addresses.push_back(node.address);
  return addresses;
}

void Collector::refresh() {
  const MutexLock lock(mutex_);
  isUrgent_ = true;
  changed_.notifyAll();
}

std::optional<inspect::Scope> Collector::awaitNextSnapshot() {
  const MutexLock lock(mutex_);
  changed_.waitUntil(mutex_, std::max(startedAt_ + kRefreshInterval, systemClock().now() + kMinPause),
                     [this]() KLAMM_REQUIRES(mutex_) { return isStopped_ || isUrgent_; });
  while (!isStopped_ && !alwaysRuns_ && !isScraped_ && !subscriptions_.scope(systemClock().now())) {
    wasIdle_ = true;
    changed_.wait(mutex_);
  }
  if (isStopped_) return std::nullopt;
  startedAt_ = systemClock().now();
  startedScope_ = subscriptions_.scope(startedAt_).value_or(inspect::Scope());
  if (alwaysRuns_ || isScraped_) {
    startedScope_.offsetsOf = std::nullopt;
    startedScope_.groups = std::nullopt;
  }
  isUrgent_ = false;
  isScraped_ = false;
  KLAMM_CHECK(finished_ == started_);  // scrape() relies on one snapshot at a time
  ++started_;
  return startedScope_;
}

bool Collector::showsTopics() {
  const MutexLock lock(mutex_);
  const auto shown = subscriptions_.scope(systemClock().now());
  return shown && (!shown->offsetsOf || !shown->replicasOf.empty());
}

inspect::Snapshot Collector::takeOrFail(const inspect::Scope& scope) {
  try {
    inspect::Snapshot snapshot = inspector_.take(scope);
    if (showsTopics()) details_.addTo(snapshot, inspect::TopicDetails::kBriefWait);
    return snapshot;
  } catch (const std::exception& error) {
    return {.takenAt = std::chrono::system_clock::now(), .error = error.what()};
  }
}

void Collector::run() {
  std::shared_ptr<const inspect::Snapshot> last;
  while (const auto scope = awaitNextSnapshot()) {
    const auto snapshot = std::make_shared<const inspect::Snapshot>(takeOrFail(*scope));
    record(last.get(), *snapshot);
    const MutexLock lock(mutex_);
    if (snapshot->error.empty()) {
      last = snapshot;
      view_ = {.snapshot = snapshot, .scope = *scope};
    }
    view_.error = snapshot->error;
    finished_ = started_;
    wasIdle_ = false;
    changed_.notifyAll();
  }
}

void Collector::record(const inspect::Snapshot* before, const inspect::Snapshot& now) {
  // Snapshots that a page has asked for would crowd the charts.
  const bool isEarly = before != nullptr && std::chrono::abs(now.takenAt - before->takenAt) < kRefreshInterval / 2;
  if (!isEarly) history_.add(millisOf(now.takenAt), measure(now));
  if (before == nullptr || !now.error.empty()) return;
  for (Event& event : changesBetween(*before, now)) timeline_.add(std::move(event));
}

}  // namespace klamm::tools::ui
