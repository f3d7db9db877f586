#pragma once
// Chooses the logs to compact.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "base/random.h"
#include "replica/cleaning_pass.h"
#include "work/time_slicer.h"

namespace klamm::broker {

/// The broker's log.cleaner.* settings that are not defaults for topics. Threading: value type.
struct CleanerConfig {
  std::size_t threads = 1;  ///< 0 turns compaction off
  Millis backoff{15'000};
  std::size_t dedupeBufferBytes = 128U << 20;  ///< for all threads together
  double loadFactor = 0.9;
  std::size_t ioBufferBytes = 512U << 10;  ///< for all threads together
  double maxBytesPerSecond = 0;            ///< for all threads together; 0: no limit
  bool operator==(const CleanerConfig&) const = default;
};

/// Starts a CleaningPass for the dirtiest log whenever a thread is free. If no log is due, looks again after
/// log.cleaner.backoff.ms. Leaders and followers compact their logs independently. Threading: the loop.
class LogCleanerManager {
 public:
  struct Options {
    ReplicaManager& replicas;
    log::LogManager& logs;
    std::function<Executor&(std::size_t)> cleanerAt;  ///< returns the cleaner thread with this index
    net::Loop& loop;
    TimeSlicer& slicer;
    Random& random;
    Log log = {};
  };
  LogCleanerManager(Options options, const CleanerConfig& config);
  /// Applies new settings. Running passes keep their buffers.
  void configure(const CleanerConfig& config);
  /// Returns true if the partition is being compacted or is due. In that case, ends the backoff.
  [[nodiscard]] bool skipBackoffIfDue(Partition& partition);

 private:
  struct LogToClean {
    TopicPartition partition = {};
    double ratio = -1;  ///< -1: none
  };

  void search();
  [[nodiscard]] bool hasPass(const Partition& partition) const;
  /// Returns the partition's dirty section if a pass may start now.
  [[nodiscard]] std::optional<log::DirtySection> dueSection(Partition& partition) const;
  void finishSearch(const LogToClean& dirtiest);
  void startPass(Partition& partition, std::int64_t endOffset);
  [[nodiscard]] TimePoint throttle(std::uint64_t bytes);

  Options options_;
  CleanerConfig config_;
  std::map<std::size_t, std::unique_ptr<CleaningPass>> passes_;  ///< by thread
  bool isSearching_ = false;
  bool hasCleaned_ = false;  ///< since the last checkpoint that this class requested
  TimePoint throttledUntil_ = {};
  Timer timer_{options_.loop, [this] { search(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker
