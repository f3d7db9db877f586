#pragma once
// Executes fault commands.

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "faults/command.h"
#include "faults/nodes.h"

namespace klamm::broker::faults {

/// Threading: any thread. A command that waits does not block other callers.
class Injector {
 public:
  /// Receives each command that has changed the cluster, and when it began, in milliseconds since 1970.
  using Listener = std::function<void(std::string_view command, std::int64_t time)>;

  /// Setting `isCancelled` ends all waits and fails the remaining commands.
  Injector(FaultTable& faultTable, Nodes& nodes, const std::atomic<bool>& isCancelled, Journal* journal = nullptr,
           Listener listener = {})
      : faultTable_(faultTable),
        nodes_(nodes),
        isCancelled_(isCancelled),
        journal_(journal),
        listener_(std::move(listener)) {}

  /// Parses the whole scenario, runs it up to the first failure, and returns its output.
  [[nodiscard]] Result<std::string> run(std::string_view scenario);

 private:
  /// The lines that a command prints. Only queries have a value, which may be empty.
  using Output = Result<std::optional<std::string>>;
#define KLAMM_COMMAND(method, syntax, summary) Output method(const Command& command);
#include "faults/commands.def"
#undef KLAMM_COMMAND

  static Output noOutput(const Status& status) { return status ? Output() : fail(status.error()); }
  static Output printNodeId(const Result<std::int32_t>& id);
  /// Repeats `attempt` while it fails with a retriable error.
  Output retry(Millis timeout, const std::function<Output()>& attempt);
  Output addRequestFault(Action action, const Command& command);
  /// Ends the request faults of one API, or of all APIs if `api` is unset.
  Output endRequestFaults(std::optional<protocol::ApiKey> api, Millis timeout, bool dropsHeld = false);
  /// Ends the transactions that are due. With `runsChecks`, also expires and compacts everything that is due.
  Status runDueWork(const Command& command, TimePoint deadline, bool runsChecks);
  void forgetHeld(Slot node);

  FaultTable& faultTable_;
  Nodes& nodes_;
  const std::atomic<bool>& isCancelled_;
  const Journal* journal_;
  const Listener listener_;
  Mutex mutex_;  ///< held while request faults are added or ended, and while an advance is added
  std::uint32_t lastSerial_ KLAMM_GUARDED_BY(mutex_) = 0;
};

}  // namespace klamm::broker::faults
