#pragma once
// An application that sends records.

#include "sim/clients/workload/sending_thread.h"

namespace klamm::sim {

/// Sends until the faults end and the cluster recovers. Then sends one last record to each partition, which must
/// arrive soon. Some writers have a second thread that sends with the same producer, and a third sends the backlogs.
/// Threading: one simulated thread.
class Writer {
 public:
  Writer(Context& context, const App& app) : context_(context), app_(app), budget_(context, app) {}
  void run();

 private:
  /// The interval between checks for results.
  static constexpr Millis kPollInterval{20};
  /// Number of attempts to race flush() against send(), in runs where lingering would be detectable.
  static constexpr int kRaces = 20;
  void work(SimProducer& producer, SendingThread& self);
  void sendToAll(SendingThread& self);
  /// Waits until a whole round of records succeeds, or until the recovery deadline.
  void awaitRecovery(SendingThread& self);
  void flushWhileSending(SendingThread& self, SendingThread& second);
  [[nodiscard]] Millis flushLimit() const;
  [[nodiscard]] bool writesUntilDeadline() const;

  Context& context_;
  const App& app_;
  SendBudget budget_;
};

}  // namespace klamm::sim
