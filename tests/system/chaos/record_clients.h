#pragma once
// The clients of a run. Each has its own thread.

#include <klamm/config.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <atomic>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "system/chaos/record_history.h"
#include "system/chaos/run_plan.h"

namespace klamm::chaos {

inline constexpr const char* kTopic = "chaos";

/// State shared by the clients of a run. Threading: any thread.
class RunLog {
 public:
  /// Writes the clients' logs to `file`.
  RunLog(const RunPlan& plan, const std::string& file) : plan(plan), lines_(file) {}
  /// Returns a log sink that adds the time and the client's name to each line.
  [[nodiscard]] LogSink sink(const std::string& name);
  void sent(RecordId id) {
    const MutexLock lock(mutex_);
    history_.sent(id);
  }
  void completed(RecordId id, SendOutcome outcome) {
    const MutexLock lock(mutex_);
    history_.completed(id, outcome);
  }
  void addReading(PartitionRead reading) {
    const MutexLock lock(mutex_);
    history_.addReading(std::move(reading));
  }
  void failure(std::string text) {
    const MutexLock lock(mutex_);
    failures_.push_back(std::move(text));
  }
  /// Notes that a group member received this record.
  void readByGroup(std::int32_t partition, std::int64_t offset) {
    const MutexLock lock(mutex_);
    groupRead_.insert({partition, offset});
  }
  [[nodiscard]] std::size_t groupReadCount() const {
    const MutexLock lock(mutex_);
    return groupRead_.size();
  }
  /// Call after all clients have stopped.
  [[nodiscard]] RecordHistory takeHistory() {
    const MutexLock lock(mutex_);
    return std::move(history_);
  }
  [[nodiscard]] std::vector<std::string> takeFailures() {
    const MutexLock lock(mutex_);
    return std::move(failures_);
  }

  const RunPlan& plan;

 private:
  mutable Mutex mutex_;
  std::ofstream lines_ KLAMM_GUARDED_BY(mutex_);
  RecordHistory history_ KLAMM_GUARDED_BY(mutex_);
  std::vector<std::string> failures_ KLAMM_GUARDED_BY(mutex_);
  std::set<std::pair<std::int32_t, std::int64_t>> groupRead_ KLAMM_GUARDED_BY(mutex_);
};

/// Describes a consumed record. It is intact if it matches payloadOf().
[[nodiscard]] SeenRecord seen(const RunPlan& plan, const ConsumerRecord<std::string_view, std::string_view>& record);

/// Sends at its plan's pace until it is stopped. Threading: one thread.
class ProducerThread {
 public:
  ProducerThread(RunLog& log, std::int32_t number, std::string bootstrap);
  /// Stops sending, closes the producer and waits. close() must respect its timeout.
  void stop();

 private:
  void run();
  void sendOne(Producer<std::string_view, std::string_view>& producer, std::int64_t sequence);

  RunLog& log_;
  const std::int32_t number_;
  const std::string bootstrap_;
  std::atomic<bool> stop_ = false;
  std::thread thread_;
};

/// Polls until stopped, either standalone with all partitions assigned or as a member of the run's group.
/// Threading: one thread; position() from any.
class ReaderThread {
 public:
  ReaderThread(RunLog& log, std::string name, bool inGroup, std::string bootstrap);
  /// Returns the offset after the last record received from a partition.
  [[nodiscard]] std::int64_t position(std::int32_t partition) const {
    return positions_[static_cast<std::size_t>(partition)].load();
  }
  void stop();

 private:
  class Pieces;
  void run();
  void take(const ConsumerRecords<std::string_view, std::string_view>& records, Pieces& pieces);
  void commit(Consumer<std::string_view, std::string_view>& consumer);

  RunLog& log_;
  const std::string name_;
  const bool inGroup_;
  const std::string bootstrap_;
  std::vector<std::atomic<std::int64_t>> positions_;
  std::atomic<bool> stop_ = false;
  std::thread thread_;
};

/// Reads the whole topic up to its current end. Passes on the consumer's exceptions, and throws std::runtime_error
/// after a minute.
[[nodiscard]] std::vector<PartitionRead> readBack(const RunPlan& plan, const std::string& bootstrap);

}  // namespace klamm::chaos
