#pragma once
// Syncs the open logs: periodically, and for a clean shutdown.

#include <utility>

#include "base/clock.h"
#include "base/lifetime.h"
#include "log/open_logs.h"
#include "work/executor.h"

namespace klamm::broker::log {

/// Threading: as LogManager.
class LogFlusher {
 public:
  LogFlusher(Disk& disk, OpenLogs& logs, const Clock* clock, Log log)
      : disk_(disk), logs_(logs), clock_(clock), log_(std::move(log)) {}

  /// Starts a pass over all logs, unless one is under way. It syncs the rolled segments on the worker, removes the
  /// files of dropped segments and expires producers. It rolls a log whose records are all deleted, so that their
  /// segment can be dropped too.
  void startPass(Executor& worker);
  /// Flushes and closes the directory's logs on this thread. Returns the first failure.
  [[nodiscard]] Status closeLogs(const LogDirectory& directory);

 private:
  /// Flushes one group of logs, and continues with the next group when the worker has finished.
  void flushFrom(const TopicPartition& first, Executor& worker);
  void removeDeletedFiles(OpenLog& open, std::int64_t nowMillis, Executor& worker);

  Disk& disk_;
  OpenLogs& logs_;
  const Clock* clock_;
  Log log_;
  bool isFlushing_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::log
