#pragma once
// Syncs the open logs: periodically, and for a clean shutdown.

#include <unordered_set>
#include <utility>

#include "base/clock.h"
#include "base/lifetime.h"
#include "log/open_logs.h"

namespace klamm::broker::log {

/// Threading: as LogManager.
class LogFlusher {
 public:
  LogFlusher(Disk& disk, OpenLogs& logs, const Clock* clock, Log log)
      : disk_(disk), logs_(logs), clock_(clock), log_(std::move(log)) {}

  /// Starts a pass over the directory's logs, unless one is under way. It syncs the rolled segments on the worker,
  /// removes the files of dropped segments and expires producers. It rolls a log whose records are all deleted, so that
  /// their segment can be dropped too.
  void startPass(const LogDirectory& directory);
  /// Flushes and closes the directory's logs on this thread. Returns the first failure.
  [[nodiscard]] Status closeLogs(const LogDirectory& directory);

 private:
  /// Flushes one group of logs, and continues with the next group when the worker has finished.
  void flushFrom(const TopicPartition& first, const LogDirectory& directory);
  void removeDeletedFiles(OpenLog& open, std::int64_t nowMillis);

  Disk& disk_;
  OpenLogs& logs_;
  const Clock* clock_;
  Log log_;
  std::unordered_set<const LogDirectory*> flushing_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::log
