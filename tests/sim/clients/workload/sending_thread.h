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

/// Several may share a producer. Threading: one simulated thread.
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
        linger_(app.time("linger.ms")),
        maxBlock_(app.time("max.block.ms")),
        deliveryTimeout_(app.time("delivery.timeout.ms")) {}

  /// Sends, flushes and pauses while `shouldContinue` returns true.
  void workWhile(const std::function<bool()>& shouldContinue);
  /// Sends to this partition, or to any partition if it is -1.
  void sendOne(std::int32_t partition);
  /// Flushes. Every record that this thread has sent must then have a result.
  void flush(Millis limit);
  [[nodiscard]] std::size_t open() const noexcept { return open_.size(); }
  [[nodiscard]] int failures() const noexcept { return failures_; }

 private:
  void sendBurst();
  [[nodiscard]] bool isFloodDue();
  /// Sends enough to one partition for its batches to grow.
  void sendFlood();
  void send(std::int32_t partition, const std::string& padding);
  [[nodiscard]] Sent& nextRecord(std::int32_t partition, const std::string& padding);
  void onRejected(Sent& sent, const Error& error);
  void onResult(Sent& sent, const RecordMetadata& where, const Error& error);
  [[nodiscard]] bool lacksMetadata(const Sent& sent) const;
  void checkResult(const Sent& sent);

  Context& context_;
  const App& app_;
  SimProducer& producer_;
  SendBudget& budget_;
  const std::string name_;
  std::unique_ptr<Random> random_;
  const Millis linger_;
  const Millis maxBlock_;
  const Millis deliveryTimeout_;
  int count_ = 0;
  int failures_ = 0;
  int floods_ = 0;
  std::set<int> open_;  ///< records without a result
};

}  // namespace klamm::sim
