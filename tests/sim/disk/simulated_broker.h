#pragma once
// A complete broker without sockets or threads, on a faulty disk.

#include <klamm/record.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/broker_config.h"
#include "node/node.h"
#include "replica/replica_manager.h"
#include "sim/core/scheduler.h"
#include "sim/disk/expected_log.h"
#include "support/fakes/faulty_disk.h"
#include "support/fakes/seeded_executor.h"

namespace klamm::disk_sim {

/// Starts and stops one broker repeatedly on a continuous clock. Calls return after the virtual time that they need.
/// Threading: one thread.
class SimulatedBroker {
 public:
  struct Options {
    std::uint64_t seed = 0;
    std::vector<std::string> directories = {};          ///< log.dirs
    std::string metadataDirectory = {};                 ///< empty: not set
    sim::Trace::Listener listener = {};                 ///< also receives the broker's log lines
    broker::config::BrokerConfig::Entries config = {};  ///< further settings
  };
  SimulatedBroker(test::FaultyDisk& disk, const Options& options);
  ~SimulatedBroker();
  SimulatedBroker(const SimulatedBroker&) = delete;
  SimulatedBroker& operator=(const SimulatedBroker&) = delete;

  void setDirectories(std::vector<std::string> directories) { options_.directories = std::move(directories); }
  [[nodiscard]] const std::vector<std::string>& directories() const noexcept { return options_.directories; }

  [[nodiscard]] Status start(int boot);
  /// Like SIGTERM.
  [[nodiscard]] Status stop();
  /// Like SIGKILL. The disk accepts no more writes from this process.
  void kill();
  [[nodiscard]] bool isRunning() const noexcept { return node_ != nullptr; }
  [[nodiscard]] broker::BrokerContext& context() { return node_->context(); }
  /// Returns why the broker asked to be stopped.
  [[nodiscard]] const std::optional<Error>& failure() const noexcept { return failure_; }

  [[nodiscard]] sim::Trace& trace() noexcept { return scheduler_.trace(); }
  void pass(Millis time);
  [[nodiscard]] Millis now() const noexcept {
    return std::chrono::duration_cast<Millis>(scheduler_.now().time_since_epoch());
  }
  [[nodiscard]] std::int64_t wallMillis() const { return scheduler_.clock().wallMillis(); }
  /// Lets time pass until `isDone()`, the process has ended, or the time is up. Returns true if the condition was met.
  template <class Condition>
  bool await(const Condition& isDone, Millis limit) {
    for (const Millis end = now() + limit; !isDone() && now() < end && !disk_.hasProcessEnded();) pass(Millis(5));
    return isDone();
  }

  // --- requests that complete at once ---
  struct Appended {
    Error error = {};
    std::int64_t offset = -1;
    bool duplicate = false;
  };
  [[nodiscard]] Appended append(const TopicPartition& partition, const Buffer& batch,
                                const broker::AppendParams& params = {.timeout = Millis(0)});
  [[nodiscard]] Result<ReadLog> readAll(const TopicPartition& partition);
  /// Sets a segment size far below the minimum that a topic's configuration allows.
  void makeSegmentsTiny(const std::string& topic);

 private:
  class BrokerLoop;
  /// A stopped broker's leftover tasks must not run.
  void dropTasks();

  test::FaultyDisk& disk_;
  Options options_;
  std::unique_ptr<Random> random_;
  const bool writesSnapshots_ = seededRandom(options_.seed + 1)->below(4) == 0;  ///< they replace the metadata log
  sim::Scheduler scheduler_{options_.listener, TimePoint(), Duration::zero()};
  std::optional<Error> failure_;
  std::optional<broker::config::BrokerConfig> config_;
  std::unique_ptr<BrokerLoop> loop_;
  std::map<std::size_t, SeededExecutor> workers_;  ///< by log directory
  std::unique_ptr<SeededExecutor> cleaner_;
  std::unique_ptr<broker::Node> node_;
};

}  // namespace klamm::disk_sim
