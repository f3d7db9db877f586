#pragma once
// A thread that sends records and checks their results.

#include <klamm/producer.h>

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "sim/clients/workload/budgets.h"
#include "sim/clients/workload/context.h"

namespace klamm::sim {

using SimProducer = Producer<std::string, std::string>;

/// Several may share a producer. In some applications, they mix the blocking calls with those for event loops.
/// Threading: one simulated thread.
class SendingThread {
 public:
  /// Without faults or lingering, a record completes within this time.
  static constexpr Millis kDelivery{500};

  SendingThread(Context& context, const App& app, SimProducer& producer, SendBudget& budget, std::string name,
                std::uint64_t seed)
      : context_(context),
        app_(app),
        producer_(producer),
        budget_(budget),
        name_(std::move(name)),
        random_(seededRandom(seed)),
        calls_(app.usesNonBlockingCalls() ? seededRandom(~seed) : nullptr),
        linger_(app.time("linger.ms")),
        maxBlock_(app.time("max.block.ms")),
        deliveryTimeout_(app.time("delivery.timeout.ms")) {}

  /// Sends, flushes and pauses while `shouldContinue` returns true.
  void workWhile(const std::function<bool()>& shouldContinue);
  /// Sends the writer's share of each Backlog in the plan, at its time.
  void sendBacklogs();
  /// Sends to this partition, or to any partition if it is -1.
  void sendOne(std::int32_t partition);
  /// Flushes. Every record that this thread has sent must then have a result.
  void flush(Millis limit);
  void close();
  [[nodiscard]] std::size_t open() const noexcept { return open_.size(); }
  [[nodiscard]] int failures() const noexcept { return failures_; }

 private:
  void sendBurst();
  [[nodiscard]] bool isFloodDue();
  /// Sends enough to one partition for its batches to grow.
  void sendFlood();
  [[nodiscard]] std::string incompressiblePadding(std::size_t size);
  void send(std::int32_t partition, const std::string& padding);
  /// Makes one call. Returns false if the producer refuses the record with WouldBlock.
  [[nodiscard]] bool offer(detail::SendMode mode, const SimProducer::Record& record, SentRecord& sent);
  [[nodiscard]] bool avoidsBlocking() { return calls_ != nullptr && calls_->below(2) == 0; }
  /// Extends a limit of delivery.timeout.ms, because that starts only when a queued record enters its batch.
  [[nodiscard]] Millis limitWithQueued(Millis limit) const;
  [[nodiscard]] SentRecord& nextRecord(std::int32_t partition, const std::string& padding);
  void onRejected(SentRecord& sent, const Error& error, std::int32_t partition);
  void onResult(SentRecord& sent, const RecordMetadata& where, const Error& error);
  [[nodiscard]] bool lacksMetadata(const SentRecord& sent) const;
  void checkResult(const SentRecord& sent);

  Context& context_;
  const App& app_;
  SimProducer& producer_;
  SendBudget& budget_;
  const std::string name_;
  std::unique_ptr<Random> random_;
  std::unique_ptr<Random> calls_;  ///< chooses the form of each call; null if all block
  const Millis linger_;
  const Millis maxBlock_;
  const Millis deliveryTimeout_;
  int count_ = 0;
  int failures_ = 0;
  int floods_ = 0;
  std::set<int> open_;  ///< records without a result
};

}  // namespace klamm::sim
