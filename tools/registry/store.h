#pragma once
// The registry's topic, as a log that several processes read and extend.
//
// All writers have one transactional.id, so only one transaction is open at a time. A writer sends its record, reads
// everything before it, and commits only if it found nothing new. It then reads on: the log, not the response to the
// commit, decides whether the record is stored.

#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace klamm::registry {

/// Calls retry transient failures until the deadline, and throw KafkaException. Nothing is read between calls.
/// Threading: one thread at a time, except for stop().
class Store {
 public:
  /// Receives each committed record, in order. The store never passes a record that this function refuses.
  using Apply = std::function<Status(std::string_view record)>;

  Store(const Config& config, std::string topic, Apply apply);
  ~Store();

  void setDeadline(TimePoint deadline) { deadline_ = deadline; }
  /// Creates the topic, or checks and reads it.
  void open();
  /// Reads to the end that the partition's leader reports.
  void catchUp();
  /// Call it after catchUp(). It also reads the records that a replaced leader, which may still respond, does not have.
  void confirmEnd();
  /// Stores and applies a record directly after those applied so far. Returns false if it is not stored and never will
  /// be. After an exception, the outcome is unknown.
  [[nodiscard]] bool append(std::string_view record);
  /// Makes the running call and all later ones fail.
  void stop() { isStopped_ = true; }

 private:
  [[nodiscard]] bool create();
  void checkSettings();
  void describe();
  void readTo(std::int64_t end);
  [[nodiscard]] bool readUntilStall(std::int64_t end, Millis limit);
  void takeOver();
  [[nodiscard]] std::int64_t send(std::string_view record);
  void endTransaction(bool commits);
  void dropProducer();
  void dropConsumer();

  void retry(const std::function<void()>& step);
  void backOff(int failures, Millis lostTime) const;
  void checkTime(Millis grace = {}) const;
  [[nodiscard]] Millis timeLeft() const;
  template <class Future>
  auto await(Future future) const;
  void awaitDone(const std::function<void(DoneCallback)>& start) const;
  [[noreturn]] void refuse(std::string_view problem) const;

  const std::string topic_;
  const TopicPartition partition_{topic_, 0};
  const Apply apply_;
  Config config_;
  Admin admin_{config_};
  std::optional<Consumer<std::string_view, std::string_view>> consumer_;
  std::optional<Producer<std::string_view, std::string_view>> producer_;
  bool isInTransaction_ = false;
  std::string topicId_;
  std::vector<Node> replicas_;
  std::int64_t position_ = 0;
  std::int64_t lastApplied_ = -1;  ///< an offset
  TimePoint deadline_;
  std::atomic<bool> isStopped_ = false;
};

}  // namespace klamm::registry
