#pragma once
// A ParallelConsumer whose handlers are slow, fail, reject and defer, and the checks of its group.

#include <klamm/parallel_consumer.h>

#include <map>
#include <set>
#include <string>

#include "sim/clients/workload/context.h"
#include "sim/clients/workload/draw.h"

namespace klamm::sim {

/// What the processors of a run have done. Threading: only the simulation's thread.
class ProcessingHistory {
 public:
  using Position = std::pair<std::int32_t, std::int64_t>;  ///< partition and offset in the source topic
  static constexpr const char* kGroup = "processors";
  static constexpr const char* kRetryTopic = "orders.processors.retry-200";
  static constexpr const char* kDeadLetterTopic = "orders.dlq";

  /// If the plan has processors, creates the dead-letter topic and checks every commit.
  explicit ProcessingHistory(Context& context);

  [[nodiscard]] Ordering ordering() const;
  /// Returns the name of the records that must keep their order with this one, or an empty string.
  [[nodiscard]] std::string laneOf(std::int32_t partition, const std::string& key) const;
  void checkOrder(Position position);
  void handled(Position position) { handled_.insert(position); }
  /// Returns true if every record is handled or dead-lettered, and committed.
  [[nodiscard]] bool isComplete();

 private:
  struct Stored {
    Position origin;
    std::string lane;
  };
  void readLogs();
  void readBatch(const std::string& topic, std::int32_t partition, const Buffer& batch);
  [[nodiscard]] bool isFinished(Position position) const;
  void checkCommit(const ObservedCommit& commit);

  Context& context_;
  std::map<TopicPartition, std::vector<Stored>> logs_;  ///< up to the high watermarks
  std::map<TopicPartition, std::size_t> batchesRead_;
  std::map<TopicPartition, std::int64_t> committed_;  ///< the highest offsets so far
  std::set<Position> handled_, retried_, deadLettered_;
};

/// Threading: its own simulated thread, and those of its handlers.
class Processor {
 public:
  Processor(Context& context, const App& app, ProcessingHistory& history)
      : context_(context), app_(app), history_(history), draw_(app.seed) {}
  void run();

 private:
  using Consumer = ParallelConsumer<std::string, std::string>;
  [[nodiscard]] bool isDone();
  [[nodiscard]] ParallelOptions<std::string, std::string> options();
  void runOnce();
  void handle(const Consumer::Record& record, Attempt& attempt);

  Context& context_;
  const App& app_;
  ProcessingHistory& history_;
  Draw draw_;
  int concurrency_ = 0;
  std::multiset<std::string> running_;  ///< lanes
};

}  // namespace klamm::sim
