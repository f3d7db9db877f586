#pragma once
// A ParallelConsumer whose handlers take records or batches, and are slow, fail, reject, postpone and defer. Also the
// checks of its group.

#include <klamm/parallel_consumer.h>

#include <map>
#include <set>
#include <span>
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
  /// Returns true if a good record fails only in an outage. Other runs have random failures too.
  [[nodiscard]] bool isStrict() const;
  [[nodiscard]] bool isOutage() const;
  [[nodiscard]] static bool isInvalid(std::int64_t offset) { return offset % 37 == 5; }
  [[nodiscard]] static bool alwaysFails(std::int64_t offset) { return offset % 23 == 7; }
  /// Notes a consumer that has met the outage.
  void allowGivingUp() { allowedGoodDeadLetters_ += kMostGivenUp; }
  /// `before` has the records that precede this one in its batch.
  void checkOrder(Position position, const std::set<Position>& before);
  void handled(Position position) { handled_.insert(position); }
  /// Returns true if every record is handled or dead-lettered, and committed.
  [[nodiscard]] bool isComplete();

 private:
  /// With few keys, a consumer gives up three records at once, and others after 1, 3 and 7 s.
  static constexpr int kMostGivenUp = 6;
  static constexpr Millis kLongestOutage{10'000};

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
  int allowedGoodDeadLetters_ = 0;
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
  void control(Consumer& consumer, const bool& hasEnded);
  /// Checks a batch against the history and those that run. Returns its lanes.
  [[nodiscard]] std::set<std::string> check(std::span<const Consumer::Record> records);
  [[nodiscard]] bool meetsOutage();
  void handle(std::span<const Consumer::Record> records, Attempt& attempt);

  Context& context_;
  const App& app_;
  ProcessingHistory& history_;
  Draw draw_;
  int concurrency_ = 0;
  BatchLimits limits_;
  bool hasMetOutage_ = false;
  int running_ = 0;
  std::set<std::string> runningLanes_;
};

}  // namespace klamm::sim
