#pragma once
// Injects the fault of one run, using only the fault commands that any test can use.

#include <klamm/config.h>

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/thread.h"
#include "explore/abandoned_transactions.h"
#include "explore/outcome.h"

namespace klamm::explore {

/// A run's cluster sets these to 1, because the default of 50 partitions takes long to create and to delete.
inline constexpr const char* kInternalPartitionKeys[] = {"offsets.topic.num.partitions",
                                                         "transaction.state.log.num.partitions"};

/// Returns Failure::what for a step that has taken too long.
[[nodiscard]] std::string hangOf(std::string_view step, Millis timeout);

/// Returns the settings for a client of the explorer, which neither meets faults nor appears in the journal.
[[nodiscard]] Config ownClient(const std::map<std::string, std::string>& connection);

/// Requests belong to the program, and can meet the fault, only between open() and close(). Meanwhile, a thread reads
/// the journal and waits for the chosen request. A failed fault command becomes Outcome::error.
///
/// Threading: one thread. The cluster must have a journal, and must be running until close() has returned.
class Trial {
 public:
  /// `client` comes from ownClient().
  Trial(broker::Faults& cluster, Config client, Fault fault)
      : cluster_(cluster), client_(std::move(client)), fault_(std::move(fault)) {}
  ~Trial() { stopWatching(); }

  /// With `ownsMembers`, the members that have joined earlier belong to the program too.
  void open(bool ownsMembers = false);
  /// Does nothing unless the trial is open.
  void close();
  /// Calls `start` between open() and close(). If the program is separate from its check, restarts it as a supervisor
  /// would. `start` must kill the program and return when isCrashDue(). It gets the time that the program may take,
  /// which is `timeout` plus that of a long fault.
  [[nodiscard]] Failure supervise(Separation separation, Millis timeout, const std::function<Failure(Millis)>& start);

  [[nodiscard]] const Config& client() const { return client_; }
  [[nodiscard]] bool isCrashDue() const { return isCrashDue_; }
  [[nodiscard]] bool isFaultLasting() const { return lastingSince_ != 0; }
  /// Returns false if stopping the program would prevent a crash, or cut a long fault short.
  [[nodiscard]] bool allowsStop();
  /// Returns the topics whose offsets the program has read or committed for a group, also before a restart. Returns
  /// none until it has done so since open().
  [[nodiscard]] std::set<std::string> topicsOf(const std::string& group);
  /// Returns true if the program writes this topic itself, and has never tried to commit it.
  [[nodiscard]] bool mayBeChangelog(const std::string& topic);
  /// Returns how long to wait for the first commit of such topics. A retry topic gets one, and a changelog does not.
  [[nodiscard]] Millis waitForFirstCommit(const Topics& topics) const;
  /// Returns true if the fault may have cost the program a commit since open(), and the program has since been idle for
  /// a part of its timeout. A correct service may leave a failed commit to its next record, which never comes.
  [[nodiscard]] bool hasGivenUpCommit();
  /// Records that the program gets SIGTERM, with the topics that were taken for changelogs.
  void addStop(StopReason stop, std::string_view reason, const Topics& changelogs);
  /// Adds a line to the timeline.
  void addEvent(std::string text);
  /// Adds a sentence to the report.
  void note(std::string sentence);
  [[nodiscard]] Outcome outcome(Failure failure);

 private:
  void runGuarded(const std::function<void()>& commands);
  void arm();
  void watch();
  void stopWatching();
  void injectIfHeld(Millis timeout);
  void inject(int node);
  void evict();
  void killLeader(int node);
  void killAndRestart(int node, std::string_view commandsBetween);
  void endLongFault();
  /// Returns a clause that says why the program must start again, or an empty string.
  [[nodiscard]] std::string reasonToRestart(const Failure& failure, int restarts) const;
  [[nodiscard]] bool wasHitWhileStopping() const;
  /// Returns false if the program has joined no group.
  bool expireMembers();
  void abortLeftTransactions();
  [[nodiscard]] Requests readJournal(std::int64_t after);
  void refresh();
  [[nodiscard]] Requests history() const;

  broker::Faults& cluster_;
  const Config client_;
  const Fault fault_;
  Thread watcher_;
  StopReason stop_ = StopReason::Never;
  std::optional<std::int64_t> stoppedAt_;  ///< since open(), in milliseconds since 1970
  Topics changelogs_;

  // These change only while the trial is closed.
  std::int64_t opened_ = 0;  ///< the last request before open()
  Millis shortWait_ = {};
  Millis longWait_ = {};

  std::atomic<std::int64_t> lastingSince_ = 0;  ///< milliseconds since 1970
  std::atomic<bool> hasLongFaultEnded_ = false;
  std::atomic<bool> isOpen_ = false;
  std::atomic<bool> isCrashDue_ = false;

  // These belong to the watcher while it runs.
  bool isArmed_ = false;
  bool hasOverflowed_ = false;
  AbandonedTransactions transactions_;
  std::int64_t latest_ = 0;
  std::map<std::int64_t, RecordedRequest> requests_;
  Outcome outcome_;

  Mutex mutex_;
  std::map<std::string, std::set<std::string>> topics_ KLAMM_GUARDED_BY(mutex_);
  std::set<std::string> activeGroups_ KLAMM_GUARDED_BY(mutex_);
  Topics written_ KLAMM_GUARDED_BY(mutex_);
  Topics committed_ KLAMM_GUARDED_BY(mutex_);
  std::vector<Event> events_ KLAMM_GUARDED_BY(mutex_);
  std::set<std::string> notes_ KLAMM_GUARDED_BY(mutex_);
  std::optional<TimePoint> idleSince_ KLAMM_GUARDED_BY(mutex_);
  CondVar closed_;
};

}  // namespace klamm::explore
