#pragma once
// A complete broker without sockets or threads, on a faulty disk.

#include <klamm/record.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/broker_config.h"
#include "node/node.h"
#include "replica/replica_manager.h"
#include "sim/disk/expected_log.h"
#include "support/fakes/faulty_disk.h"
#include "support/fakes/seeded_executor.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::disk_sim {

/// Starts and stops one broker repeatedly on a continuous clock. Calls return after the virtual time that they need.
/// Threading: one thread.
class SimulatedBroker {
 public:
  struct Options {
    std::uint64_t seed = 0;
    std::vector<std::string> directories = {};  ///< log.dirs
    std::string metadataDirectory = {};         ///< empty: not set
    Log log = {};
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

  void pass(Millis time);
  [[nodiscard]] Millis now() const noexcept { return elapsed_; }
  [[nodiscard]] std::int64_t wallMillis() const { return loop_->clock().wallMillis(); }
  /// Lets time pass until `isDone()`, the process has ended, or the time is up. Returns true if the condition was met.
  template <class Condition>
  bool await(const Condition& isDone, Millis limit) {
    for (const Millis end = elapsed_ + limit; !isDone() && elapsed_ < end && !disk_.hasProcessEnded();) pass(Millis(5));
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
  test::FaultyDisk& disk_;
  Options options_;
  std::unique_ptr<Random> random_;
  Millis elapsed_{0};
  std::optional<Error> failure_;
  std::optional<broker::config::BrokerConfig> config_;
  std::unique_ptr<test::VirtualLoop> loop_;
  std::unique_ptr<SeededExecutor> worker_;
  std::unique_ptr<SeededExecutor> cleaner_;
  std::unique_ptr<broker::Node> node_;
};

}  // namespace klamm::disk_sim
