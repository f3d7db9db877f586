#pragma once
// Refreshes the snapshot that all pages share.

#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/thread.h"
#include "inspect/inspector.h"
#include "inspect/topic_details.h"
#include "ui/history.h"
#include "ui/page_subscriptions.h"
#include "ui/timeline.h"

namespace klamm::tools::ui {

struct SnapshotView {
  std::shared_ptr<const inspect::Snapshot> snapshot = {};  ///< the last one that succeeded, if any
  inspect::Scope scope = {};                               ///< of that snapshot
  std::string error = {};                                  ///< why the last attempt failed, if it did
  bool isPending = false;                                  ///< what the page needs is still being read
};

/// Threading: any thread. It has a thread of its own.
class Collector {
 public:
  /// With `alwaysRuns`, it reads all offsets and groups even if no page is in view.
  Collector(const PropertyMap& client, Millis timeout, Timeline& timeline, bool alwaysRuns);
  ~Collector();

  /// Returns at once, and notes that a page is in view.
  [[nodiscard]] SnapshotView view(const PageNeeds& needs);
  /// Waits for a new snapshot of all offsets and groups, for less than Prometheus's default timeout.
  [[nodiscard]] SnapshotView scrape();
  /// Returns the addresses of the brokers that respond and are not fenced. Returns none without a current snapshot.
  [[nodiscard]] std::vector<std::string> liveBrokers();
  /// Takes the next snapshot early, because something has changed.
  void refresh();
  /// Ends all waits.
  void stop();

  [[nodiscard]] const History& history() const noexcept { return history_; }

 private:
  void run();
  [[nodiscard]] std::optional<inspect::Scope> awaitNextSnapshot();
  [[nodiscard]] bool showsTopics();
  [[nodiscard]] inspect::Snapshot takeOrFail(const inspect::Scope& scope);
  void record(const inspect::Snapshot* before, const inspect::Snapshot& now);

  inspect::Inspector inspector_;
  inspect::TopicDetails details_;
  Timeline& timeline_;
  const bool alwaysRuns_;
  History history_;

  Mutex mutex_;
  CondVar changed_;
  PageSubscriptions subscriptions_ KLAMM_GUARDED_BY(mutex_);
  SnapshotView view_ KLAMM_GUARDED_BY(mutex_);
  inspect::Scope startedScope_ KLAMM_GUARDED_BY(mutex_);
  TimePoint startedAt_ KLAMM_GUARDED_BY(mutex_) = {};
  std::uint64_t started_ KLAMM_GUARDED_BY(mutex_) = 0;
  std::uint64_t finished_ KLAMM_GUARDED_BY(mutex_) = 0;
  bool wasIdle_ KLAMM_GUARDED_BY(mutex_) = true;  ///< since view_ was read
  bool isUrgent_ KLAMM_GUARDED_BY(mutex_) = true;
  bool isScraped_ KLAMM_GUARDED_BY(mutex_) = false;
  bool isStopped_ KLAMM_GUARDED_BY(mutex_) = false;
  Thread thread_;
};

}  // namespace klamm::tools::ui
