#pragma once
// Deletes the records that have outlived retention.ms or retention.bytes.

#include "log/log_manager.h"
#include "replica/replica_manager.h"
#include "work/time_slicer.h"
#include "work/timer.h"

namespace klamm::broker {

/// Periodically advances the log start offset of the partitions that this broker leads, as DeleteRecords does. The
/// followers adopt it, and each replica drops its segments after its next checkpoint. Threading: the loop.
class RetentionChecker {
 public:
  struct Options {
    ReplicaManager& replicas;
    log::LogManager& logs;
    net::Loop& loop;
    TimeSlicer& slicer;
    Millis interval;  ///< log.retention.check.interval.ms
    Log log = {};
  };
  explicit RetentionChecker(Options options);
  /// Checks one partition now. Returns true if any records have expired.
  bool check(Partition& partition);

 private:
  void checkAll();

  Options options_;
  Timer timer_{options_.loop, [this] { checkAll(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker
