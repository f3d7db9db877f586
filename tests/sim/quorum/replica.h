#pragma once
// One node of the simulated quorum: the real driver, core and log on a faulty disk.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "raft/raft_driver.h"
#include "sim/core/scheduler.h"
#include "support/fakes/faulty_disk.h"
#include "support/fakes/seeded_executor.h"

namespace klamm::quorum_sim {

using broker::raft::QuorumNetwork;
using broker::raft::Voter;

/// Threading: one thread.
class Replica {
 public:
  struct Options {
    std::int32_t id = 0;
    std::vector<Voter> voters = {};  ///< the static voters
    std::size_t bootstrapServers = 0;
    sim::Scheduler* scheduler = nullptr;
    Random* random = nullptr;
    QuorumNetwork* network = nullptr;
    broker::raft::RaftDriver::Listener listener = {};
    Log log = {};
  };
  explicit Replica(const Options& options)
      : options_(options), disk_(options.random->next()), directory_("/data/__cluster_metadata-0") {
    const std::string root = "/";
    (void)disk_.createDirectory("/data");
    (void)disk_.sync({&root, 1});
  }

  /// Sets the initial dynamic voters, as kafka-storage does.
  void format(std::vector<Voter> voters);
  [[nodiscard]] Voter asVoter() const { return {id(), Uuid{1, static_cast<std::uint64_t>(id())}, {{"C", "host", 1}}}; }
  /// Starts the process. Returns false if a disk error prevents it.
  bool start();
  /// Simulates kill -9. With `losesPower`, unsynced data may be lost too.
  void kill(bool losesPower);
  /// Simulates SIGSTOP, then SIGCONT after `time`.
  void freeze(Duration time) {
    if (process_) process_->frozenUntil = options_.scheduler->now() + time;
  }

  /// For the next `time`, each disk access may take up to half a second.
  void slowDisk(Duration time) {
    if (running_) running_->worker.slowUntil(options_.scheduler->now() + time);
  }

  [[nodiscard]] std::int32_t id() const noexcept { return options_.id; }
  [[nodiscard]] bool isUp() const noexcept { return running_ != nullptr; }
  [[nodiscard]] const std::shared_ptr<sim::Process>& process() const noexcept { return process_; }
  [[nodiscard]] broker::raft::RaftDriver& driver() noexcept { return *running_->driver; }
  [[nodiscard]] broker::raft::MetadataLog& log() noexcept { return *running_->log; }
  [[nodiscard]] test::FaultyDisk& disk() noexcept { return disk_; }
  /// Returns true if the disk has failed since the process last started.
  [[nodiscard]] bool hasDiskFailed() const noexcept {
    return disk_.permanentFailures() > failuresBefore_ || disk_.hasProcessEnded();
  }
  /// Returns the current contents of the quorum-state file.
  [[nodiscard]] broker::raft::ElectionState storedState() const;
  [[nodiscard]] TimePoint now() const noexcept { return options_.scheduler->now(); }

 private:
  struct NodeProcess {
    NodeProcess(sim::Scheduler& scheduler, Random& random) : loop(scheduler), worker(loop, random) {}
    sim::ProcessLoop loop;
    disk_sim::SeededExecutor worker;
    std::unique_ptr<broker::raft::MetadataLog> log;
    std::unique_ptr<broker::raft::RaftDriver> driver;
  };

  Options options_;
  test::FaultyDisk disk_;
  std::string directory_;
  std::shared_ptr<sim::Process> process_;
  std::unique_ptr<NodeProcess> running_;
  bool hasLostPower_ = true;
  int failuresBefore_ = 0;
};

}  // namespace klamm::quorum_sim
