#pragma once
// The registry's topic, as a log that several processes read and append to.
//
// Two registries must not both append a change that is based on the same state, or they could assign one id twice. So
// all use one transactional.id, and Kafka allows only one open transaction among them. A writer sends its record, reads
// everything before it, and commits only if it found nothing new. The response to the commit can be lost, so the writer
// then reads on, and sees in the log whether the record is stored.
//
// If the topic is deleted or loses records, the registries write their History back, each in one transaction. Some may
// have missed the last changes, so the one that knows most should go first. The others wait, and reserve the ids that
// those changes may have used:
//
//     registry                                    waits   reserves ids
//     the last writer, if it is still not fenced   no     none: it knows every change
//     another one that has read the topic          2 s    the next 1,000, which a dead writer may have assigned
//     a new one, if the transactional.id exists    5 s    up to a random one, which no client is likely to have cached
//
// The wait ends once the topic has its first change or a reservation again. A registry that knows more then adds the
// rest. To give it time, all registries pause for 3 s after a new reservation. Another deletion restarts neither wait.

#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <atomic>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "registry/history.h"

namespace klamm::registry {

/// Calls retry transient failures until the deadline, and throw KafkaException. Nothing is read between calls.
/// Threading: one thread at a time, except for stop().
class Store {
 public:
  /// Calls `apply` for each new record. If that fails, the store stops at that record and never skips it.
  Store(const Config& config, std::string topic, History::Apply apply);
  ~Store();

  void setDeadline(TimePoint deadline) { deadline_ = deadline; }
  /// Creates the topic, or checks and reads it.
  void open();
  /// Reads to the end that the partition's leader reports. Restores the topic if it was deleted or has lost records.
  void catchUp();
  /// Like catchUp(), but stops at an open transaction, and disturbs no other writer unless the topic needs restoring.
  void watch();
  /// Makes sure that no stored record is still unread. Call it after catchUp(), which trusts the leader: a leader that
  /// has been replaced may still respond, and lacks the newest records. This call asks all replicas for their ends. If
  /// their responses are inconclusive, it writes and aborts an empty record, which only the real leader can
  /// acknowledge.
  void confirmEnd();
  /// Stores and applies a record directly after those applied so far. Returns false if it is not stored and never will
  /// be. After an exception, the outcome is unknown.
  [[nodiscard]] bool append(const std::string& record);
  /// Makes the running call and all later ones fail.
  void stop() { isStopped_ = true; }

 private:
  /// Thrown inside the store if the topic may no longer be the one that was read. The next refresh() finds out.
  struct TopicChanged {};
  /// The offsets of a transaction's first and last record.
  struct SentOffsets {
    std::int64_t first = 0;
    std::int64_t last = 0;
  };

  void create();
  [[nodiscard]] TopicDescription describe();
  void requireSameTopic();
  void rewind(std::int64_t start);
  void inspect();
  [[nodiscard]] bool wasEverWritten();
  void checkSettings(bool mayCorrect);
  [[nodiscard]] bool needsRestoring() const;
  void restore();
  void readRecord(const ConsumerRecord<std::string_view, std::string_view>& record);

  void refresh(bool stopsAtOpenTransaction);
  void readTo(std::int64_t end);
  [[nodiscard]] bool readUntilStall(std::int64_t end, Millis limit);
  void takeOver();
  [[nodiscard]] SentOffsets send(std::span<const std::string> records);
  [[nodiscard]] SentOffsets sendOnce(std::span<const std::string> records);
  bool commitUnlessOvertaken(SentOffsets offsets, const std::string* change = nullptr);
  void endTransaction(bool commits);
  void abandonTransaction();
  void dropProducer();
  void dropConsumer();

  void retry(const std::function<void()>& step);
  void backOff(int failures, Millis lostTime) const;
  void checkTime(Millis grace = {}) const;
  [[nodiscard]] Millis timeLeft() const;
  template <class Future>
  auto await(Future future) const;
  template <class Future>
  auto awaitWhileSameTopic(Future future);
  [[noreturn]] void refuse(std::string_view problem) const;

  const std::string topic_;
  const TopicPartition partition_{topic_, 0};
  History history_;
  Config config_;
  Admin admin_{config_};
  std::optional<Consumer<std::string_view, std::string_view>> consumer_;
  std::optional<Producer<std::string_view, std::string_view>> producer_;
  bool isInTransaction_ = false;
  bool isLastWriter_ = false;  ///< unless producer_ is fenced, there is no change that history_ lacks
  std::string topicId_;
  std::size_t partitionCount_ = 0;
  std::vector<Node> replicas_;
  bool isInspected_ = false;
  bool hadEarlierTopic_ = false;
  std::optional<TimePoint> lossSeenAt_;
  std::optional<TimePoint> pausedUntil_;  ///< cleared by the first complete read after it
  std::int64_t start_ = 0;                ///< the log start offset
  std::int64_t position_ = 0;
  std::int64_t lastRead_ = -1;  ///< the offset of a committed record
  TimePoint deadline_;
  std::atomic<bool> isStopped_ = false;
};

}  // namespace klamm::registry
